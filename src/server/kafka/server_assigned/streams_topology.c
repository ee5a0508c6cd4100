/* SPDX-License-Identifier: Apache-2.0 */
/* Converts the topology in a StreamsGroupHeartbeat (KIP-1071) to its stored rows, and creates its
 * internal topics. */
#include "server/kafka/server_assigned/server_assigned_private.h"

#include "broker/metadata/changes.h"
#include "model/limits.h"
#include "model/names.h"
#include "server/kafka/topics/configs_private.h"

#define TOPOLOGY_BYTES_MAX (1u << 20)

typedef struct esk_kafka_streams_group_heartbeat_request_subtopology given_subtopology;
typedef struct esk_kafka_streams_group_heartbeat_request_topic_info given_topic;

/* The state of one topology conversion. No rows are added after the first error. */
struct reading {
    struct esk_kafka_call *call;
    struct esk_slice subtopology; /* The id of the subtopology being read. */
    struct esk_buffer rows;
    size_t count;
    size_t bytes;
    struct eski_outcome outcome;
};

static bool require_that(struct reading *reading, bool holds, const char *fault) {
    if (!holds && reading->outcome.code == 0) {
        reading->outcome = eski_outcome_refused(
            reading->call, ESK_KAFKA_ERR_STREAMS_INVALID_TOPOLOGY, "subtopology '%.*s': %s",
            eski_shown_size(reading->subtopology), (const char *)reading->subtopology.data, fault);
    }
    return reading->outcome.code == 0;
}

static void add_row(struct reading *reading, struct esk_topology_row row) {
    struct esk_error error;
    row.subtopology = reading->subtopology;
    reading->bytes += row.subtopology.size + row.topic.size + row.configs.size;
    require_that(reading,
                 row.role == ESK_ROLE_TASKS || esk_topic_name_check(row.topic, &error) == ESK_OK,
                 error.text);
    if (require_that(reading,
                     reading->count < ESK_TOPOLOGY_ROWS_MAX && reading->bytes <= TOPOLOGY_BYTES_MAX,
                     "the topology exceeds the limit of 5000 topics or 1 MiB")) {
        esk_buffer_append(&reading->rows, &row, sizeof(row));
        reading->count++;
    }
}

static void add_names(struct reading *reading, enum esk_topology_role role,
                      const struct esk_slice *names, int32_t count) {
    for (int32_t i = 0; i < count && reading->outcome.code == 0; i++) {
        add_row(reading, (struct esk_topology_row){.role = role, .topic = names[i]});
    }
}

static void add_internal_topics(struct reading *reading, enum esk_topology_role role,
                                const given_topic *topics, int32_t count) {
    for (int32_t t = 0; t < count && reading->outcome.code == 0; t++) {
        const given_topic *topic = &topics[t];
        struct esk_buffer configs = {0};
        for (int32_t i = 0; i < topic->topic_configs.count; i++) {
            esk_texts_add(&configs, topic->topic_configs.items[i].key);
            esk_texts_add(&configs, topic->topic_configs.items[i].value);
        }
        require_that(reading, role != ESK_ROLE_CHANGELOG || topic->partitions == 0,
                     "the partitions of a changelog cannot be chosen");
        require_that(
            reading, topic->partitions >= 0 && topic->partitions <= ESK_TOPIC_PARTITIONS_MAX,
            "an internal topic's partition count is negative or above the limit for a topic");
        add_row(reading, (struct esk_topology_row){
                             .role = role,
                             .topic = topic->name,
                             .partition_count = (uint32_t)topic->partitions,
                             .replication_factor = topic->replication_factor,
                             .configs = esk_buffer_move_to_arena(&configs, &reading->call->arena),
                         });
    }
}

static void add_copartition(struct reading *reading, const given_subtopology *given, int32_t set) {
    static const char fault[] = "a copartition group refers to an unknown topic";
    const struct esk_kafka_streams_group_heartbeat_request_copartition_group *group =
        &given->copartition_groups.items[set];
    struct esk_topology_row row = {.role = ESK_ROLE_COPARTITION, .set = (uint32_t)set};
    for (int32_t i = 0; i < group->source_topics.count; i++) {
        int16_t at = group->source_topics.items[i];
        if (require_that(reading, at >= 0 && at < given->source_topics.count, fault)) {
            row.topic = given->source_topics.items[at];
            add_row(reading, row);
        }
    }
    for (int32_t i = 0; i < group->repartition_source_topics.count; i++) {
        int16_t at = group->repartition_source_topics.items[i];
        if (require_that(reading, at >= 0 && at < given->repartition_source_topics.count, fault)) {
            row.topic = given->repartition_source_topics.items[at].name;
            add_row(reading, row);
        }
    }
}

static void add_subtopology(struct reading *reading, const given_subtopology *given) {
    if (given->source_topic_regex.count > 0) { /* Kafka also refuses source topic patterns. */
        reading->outcome =
            eski_outcome_refused(reading->call, ESK_KAFKA_ERR_INVALID_REQUEST,
                                 "source topics by pattern need group.protocol=classic");
    }
    add_row(reading, (struct esk_topology_row){.role = ESK_ROLE_TASKS});
    add_names(reading, ESK_ROLE_SOURCE, given->source_topics.items, given->source_topics.count);
    add_names(reading, ESK_ROLE_REPARTITION_SINK, given->repartition_sink_topics.items,
              given->repartition_sink_topics.count);
    add_internal_topics(reading, ESK_ROLE_REPARTITION_SOURCE,
                        given->repartition_source_topics.items,
                        given->repartition_source_topics.count);
    add_internal_topics(reading, ESK_ROLE_CHANGELOG, given->state_changelog_topics.items,
                        given->state_changelog_topics.count);
    for (int32_t set = 0; set < given->copartition_groups.count; set++) {
        add_copartition(reading, given, set);
    }
}

struct eski_outcome
eski_topology_read(struct esk_kafka_call *call,
                   const struct esk_kafka_streams_group_heartbeat_request_topology *topology,
                   struct esk_slice *bytes) {
    struct reading reading = {.call = call};
    struct esk_u64_map ids = {0}; /* Used as a set, to detect duplicate subtopology ids. */
    esk_buffer_grow(&reading.rows, 1);
    for (int32_t i = 0; i < topology->subtopologies.count && reading.outcome.code == 0; i++) {
        reading.subtopology = topology->subtopologies.items[i].subtopology_id;
        require_that(&reading,
                     esk_u64_map_put(&ids, esk_subtopology_id(reading.subtopology), &ids) ==
                         nullptr,
                     "it is listed twice");
        add_subtopology(&reading, &topology->subtopologies.items[i]);
    }
    *bytes = esk_topology_pack((void *)reading.rows.data, reading.count, &call->arena);
    esk_buffer_fini(&reading.rows);
    esk_u64_map_fini(&ids);
    return reading.outcome.code != 0 ? reading.outcome
                                     : eski_topology_require_readable(call, *bytes);
}

struct eski_outcome eski_topology_require_readable(struct esk_kafka_call *call,
                                                   struct esk_slice rows) {
    struct eski_outcome outcome = ESKI_ACCEPTED;
    struct esk_topology_row row;
    while (outcome.code == 0 && esk_topology_next(&rows, &row)) {
        outcome = row.role == ESK_ROLE_TASKS ? outcome : eski_require_readable(call, row.topic);
    }
    return outcome;
}

/* --- Creating the topology's internal topics --- */

struct creations {
    /* Used only for its entries, its items and its count of created partitions. */
    struct eski_topic_series series;
    struct esk_slice rows; /* The topology rows not yet processed. */
    struct eski_outcome refusal;
    void (*done)(void *context, struct eski_outcome refusal);
    void *context;
};

static struct eski_outcome prepare_topic(struct creations *own,
                                         const struct esk_topology_row *row) {
    struct esk_kafka_call *call = own->series.call;
    struct esk_kafka_create_topics_request_creatable_topic topic = {
        .name = row->topic,
        .num_partitions = (int32_t)row->partition_count,
        .replication_factor =
            (int16_t)(row->replication_factor == 0 ? -1 : row->replication_factor),
    };
    int32_t count;
    const struct esk_slice *texts = eski_texts_of(call, row->configs, &count);
    struct esk_kafka_create_topics_request_creatable_topic_config *configs =
        ESK_KAFKA_ITEMS(call, topic.configs, count / 2);
    for (int32_t i = 0; i < count / 2; i++) {
        configs[i].name = *texts++;
        configs[i].value = *texts++;
    }
    return eski_prepare_creation(&own->series, &topic);
}

/* Records the result of a creation. An existing topic is not an error, because other members create
 * the same topics concurrently. */
static void record_outcome(struct creations *own, struct eski_outcome outcome) {
    if (own->refusal.code == 0 && outcome.err != ESK_ERR_CONFLICT) {
        own->refusal = outcome;
    }
}

static void topic_created(struct esk_topic_operation *operation, enum esk_err err) {
    struct eski_topic_series *series =
        ESK_CONTAINER(operation, struct eski_topic_item, operation)->series;
    if (err == ESK_OK) {
        series->partitions_made += operation->partition_count;
        esk_kafka_audit(series->call, operation->name, err);
    }
    record_outcome(
        ESK_CONTAINER(series, struct creations, series),
        eski_outcome_of(series->call, err, &operation->error, ESK_KAFKA_ERR_INVALID_CONFIG));
    esk_kafka_entries_resume(&series->entries, err);
}

static bool create_topic(struct esk_kafka_entries *entries) {
    struct creations *own = ESK_CONTAINER(entries, struct creations, series.entries);
    const struct esk_slice rows_before = own->rows;
    struct esk_topology_row row;
    if (own->refusal.code != 0 || !esk_topology_next(&own->rows, &row) || !row.is_missing) {
        return false;
    }
    eski_topic_series_open_item(&own->series, topic_created);
    struct eski_outcome outcome = prepare_topic(own, &row);
    if (entries->is_postponed) {
        own->rows = rows_before;
        return false;
    }
    if (outcome.code != 0) {
        record_outcome(own, outcome);
        return false;
    }
    esk_broker_topic_create(entries->call->broker, &own->series.item->operation);
    return true;
}

static void finish_creations(struct esk_kafka_entries *entries) {
    struct creations *own = ESK_CONTAINER(entries, struct creations, series.entries);
    entries->call->expedite = nullptr;
    own->done(own->context, own->refusal);
}

void eski_topology_create_topics(struct esk_kafka_call *call, struct esk_slice layout,
                                 void (*done)(void *context, struct eski_outcome refusal),
                                 void *context) {
    struct creations *own;
    ESK_KAFKA_NEW(call, own, 1);
    *own =
        (struct creations){.series.call = call, .rows = layout, .done = done, .context = context};
    int32_t count = 0;
    for (struct esk_topology_row row; esk_topology_next(&layout, &row);) {
        count++;
    }
    static const struct esk_kafka_entries_ops steps = {create_topic, .finish = finish_creations,
                                                       .has_costly_entries = true};
    esk_kafka_entries_init(&own->series.entries, call, &steps, count);
    own->series.entries.width = ESK_BATCHED_CHANGES_MAX;
    esk_kafka_entries_run(&own->series.entries);
}
