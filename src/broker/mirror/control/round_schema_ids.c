/* SPDX-License-Identifier: Apache-2.0 */
/* Refuses to promote records whose schema id means another schema here, if the mirror copies no
 * schemas. A promotion reads each partition's end, then evenly spaced samples, and then as much of
 * the rest as its time allows. It asks the source about each id in them that this cluster's
 * registry has too. If a topic with schema ids was not read whole, it assumes that any local id
 * occurs. */
#include "broker/mirror/control/round_private.h"

#include "base/min_max.h"
#include "base/time_units.h"
#include "broker/consume/walk.h"
#include "broker/topics/mirrored.h"
#include "catalogue/mirrors/mirrored_metadata.h"

#include <stdio.h>

#define SAMPLES 16 /* For each partition, besides its end. */
#define SAMPLE_RECORDS 1000
#define SAMPLE_BYTES (256u << 10)
#define END_RECORDS 100
#define SAMPLING_MS 3000
#define RESOURCE_TOPIC 2

typedef struct esk_kafka_describe_configs_request_describe_configs_resource asked_topic;
typedef struct esk_kafka_describe_configs_response_describe_configs_result description;

struct sampled_partition {
    uint64_t start_offset, next_offset;
    uint64_t read_offset; /* All records below it were read. */
    /* A topic's first partition has these for all its partitions. */
    bool has_ids, is_incomplete;
    uint32_t *ids;
    int32_t id_count;
    int32_t seen_count; /* With is_incomplete, the first so many ids were found in records. */
};

struct search {
    struct eski_round *round;
    struct esk_consume consume;
    struct sampled_partition *partitions; /* One for each of the table's rows. */
    size_t next;                          /* Counts the rows of all passes. */
    uint64_t deadline_ns;
    struct eski_round_call call;
    struct esk_kafka_describe_configs_request request;
};

/* Returns the local schema with this id, unless this mirror has copied it. */
static const struct esk_schema *find_rival(const struct eski_round *round, uint32_t id) {
    const struct esk_schema *first = esk_schemas_find(&round->step.shard->catalogue.schemas, id);
    for (const struct esk_schema *at = first; at != nullptr; at = at->next_same) {
        if (at->mirror_id == round->step.mirror_id) {
            return nullptr;
        }
    }
    return first;
}

/* --- Comparing the schemas --- */

/* Confluent's naming strategies append -key, -value or -RECORD, where RECORD has no hyphen. */
static bool is_registered_for(const struct esk_schema *schema, const char *topic) {
    const size_t size = strlen(topic);
    for (; schema != nullptr; schema = schema->next_same) {
        const char *name = schema->subject->name;
        if (strncmp(name, topic, size) == 0 && strrchr(name, '-') == name + size) {
            return true;
        }
    }
    return false;
}

static struct esk_slice config_name(struct eski_round *round, uint32_t id) {
    char name[sizeof ESK_SCHEMA_CONFIG_PREFIX + 10];
    snprintf(name, sizeof name, ESK_SCHEMA_CONFIG_PREFIX "%u", id);
    return esk_arena_copy(&round->arena, esk_slice_text(name));
}

static void judge_id(struct eski_round *round, const char *topic, uint32_t id, bool is_seen,
                     const description *described) {
    const struct esk_schema *local = find_rival(round, id);
    const struct esk_slice name = config_name(round, id);
    struct esk_slice report = {0};
    for (int32_t i = 0; described != nullptr && i < described->configs.count; i++) {
        if (esk_slice_equal(described->configs.items[i].name, name)) {
            report = described->configs.items[i].value;
        }
    }
    if (local == nullptr || (report.size > 0 ? esk_mirrored_schema_matches(local, report)
                                             : is_registered_for(local, topic))) {
        return;
    }
    eski_round_object(round, ESK_WARN_SCHEMA,
                      "records of topic '%.100s' %s the schema id %u, which %s another schema "
                      "here, in the subject '%.100s'; set schema_registry on the mirror",
                      topic, is_seen ? "have" : "that were not read may have", id,
                      report.size > 0 ? "means" : "may mean", local->subject->name);
}

static void schemas_described(struct eski_round_call *call) {
    const struct search *search = ESK_CONTAINER(call, struct search, call);
    const struct esk_kafka_describe_configs_response *response = call->call.response;
    const struct eski_mirror_table *table = &call->round->table;
    struct esk_map by_topic = {0};
    for (int32_t r = 0; r < response->results.count; r++) {
        const description *result = &response->results.items[r];
        esk_map_put(&by_topic, result->resource_name, (void *)result);
    }
    for (size_t i = 0; i < table->count; i++) {
        const char *topic = table->rows[i].topic;
        for (int32_t k = 0; k < search->partitions[i].id_count; k++) {
            judge_id(call->round, topic, search->partitions[i].ids[k],
                     !search->partitions[i].is_incomplete || k < search->partitions[i].seen_count,
                     esk_map_get(&by_topic, esk_slice_text(topic)));
        }
    }
    esk_map_fini(&by_topic);
}

static void describe_schemas(struct search *search) {
    struct eski_round *round = search->round;
    asked_topic *topics = eski_round_allocate(round, round->table.count, sizeof(*topics));
    int32_t count = 0;
    for (size_t i = 0; i < round->table.count; i++) {
        const struct sampled_partition *first = &search->partitions[i];
        if (first->id_count == 0) {
            continue;
        }
        struct esk_slice *keys = eski_round_allocate(round, (size_t)first->id_count, sizeof(*keys));
        for (int32_t k = 0; k < first->id_count; k++) {
            keys[k] = config_name(round, first->ids[k]);
        }
        topics[count++] = (asked_topic){.resource_type = RESOURCE_TOPIC,
                                        .resource_name = esk_slice_text(round->table.rows[i].topic),
                                        .configuration_keys = {keys, first->id_count}};
    }
    search->request.resources.items = topics;
    search->request.resources.count = count;
    search->call = (struct eski_round_call){.call = {.api = ESK_SOURCE_DESCRIBE_CONFIGS,
                                                     .node = ESK_SOURCE_ANY,
                                                     .request = &search->request},
                                            .respond = schemas_described};
    if (count > 0) {
        eski_round_send(round, &search->call);
    }
}

/* --- Sampling the copies --- */

static void add_id(struct eski_round *round, struct sampled_partition *first, uint32_t id) {
    if (first->id_count == ESK_SCHEMA_CONFIGS_MAX || find_rival(round, id) == nullptr) {
        return;
    }
    for (int32_t k = 0; k < first->id_count; k++) {
        if (first->ids[k] == id) {
            return;
        }
    }
    if (first->ids == nullptr) {
        first->ids = eski_round_allocate(round, ESK_SCHEMA_CONFIGS_MAX, sizeof(*first->ids));
    }
    first->ids[first->id_count++] = id;
}

static void note_id(struct eski_round *round, struct sampled_partition *first,
                    struct esk_schema_part part) {
    struct esk_schema_frame frame;
    if (esk_schema_frame_read(part, &frame, nullptr) == ESK_OK) {
        /* A binary number of 64 bits often begins like an id. */
        first->has_ids |= frame.id != 0 && part.bytes.size != sizeof(uint64_t);
        add_id(round, first, frame.id);
    }
}

/* Ids that were given while a mirror followed lie above those of its source. */
static void assume_all_ids(struct eski_round *round, struct sampled_partition *first) {
    const struct esk_schemas *schemas = &round->step.shard->catalogue.schemas;
    for (size_t i = 0; i < schemas->id_count && first->id_count < ESK_SCHEMA_CONFIGS_MAX &&
                       schemas->ids[i]->id < ESK_RESERVING_SCHEMA_ID_MIN;
         i++) {
        add_id(round, first, schemas->ids[i]->id);
    }
}

static void account_for_unread(struct search *search) {
    struct eski_round *round = search->round;
    size_t unread_count = 0;
    for (size_t i = 0; i < round->table.count; i++) {
        const struct esk_mirror_partition *row = &round->table.rows[i];
        struct sampled_partition *first = &search->partitions[i] - row->partition;
        if (row->phase != ESK_MIRROR_FOLLOWING ||
            search->partitions[i].read_offset >= row->copied_offset) {
            continue;
        }
        unread_count += !first->has_ids;
        if (first->has_ids && !first->is_incomplete) {
            first->is_incomplete = true;
            first->seen_count = first->id_count;
            assume_all_ids(round, first);
        }
    }
    if (unread_count > 0) {
        round->step.warn(
            &round->step, ESK_WARN_SCHEMA,
            "there was no time to read all records of %zu partitions, in whose samples "
            "none has a schema id; if others have one, set schema_registry",
            unread_count);
    }
}

static void sample_next(struct search *search);

static void sampled(struct esk_consume *consume, enum esk_err err) {
    struct search *search = ESK_CONTAINER(consume, struct search, consume);
    struct eski_round *round = search->round;
    const size_t index = search->next % round->table.count;
    const struct esk_mirror_partition *row = &round->table.rows[index];
    struct sampled_partition *partition = &search->partitions[index];
    const uint64_t read_before = partition->read_offset;
    if (err == ESK_OK) {
        struct esk_consume_walk walk;
        bool found;
        esk_consume_walk_begin(&walk, consume);
        while ((err = esk_consume_walk_next(&walk, &found, &consume->error)) == ESK_OK && found) {
            note_id(round, partition - row->partition, esk_schema_part_of(&walk.record, true));
            note_id(round, partition - row->partition, esk_schema_part_of(&walk.record, false));
        }
        partition->start_offset = ESK_MIN(consume->start_offset, row->copied_offset);
        if (search->next >= round->table.count || consume->offset <= consume->start_offset) {
            partition->next_offset = walk.next_offset;
        }
        if (consume->offset <= ESK_MAX(partition->read_offset, consume->start_offset)) {
            partition->read_offset = ESK_MAX(walk.next_offset, partition->read_offset);
        }
        esk_consume_walk_end(&walk);
    }
    if (err != ESK_OK) {
        eski_round_fail(round, ESK_ERR_UNAVAILABLE, "the schema ids of %s/%u cannot be read: %s",
                        row->topic, row->partition, consume->error.text);
    }
    esk_consume_fini(consume);
    /* The last pass stays with a partition for as long as it advances. */
    search->next +=
        search->next / round->table.count <= SAMPLES || partition->read_offset == read_before;
    sample_next(search);
    eski_round_release(round);
}

/* The first pass reads the ends, and also learns the starts. The last reads the rest. */
static uint64_t choose_offset(const struct sampled_partition *partition, uint64_t end_offset,
                              size_t pass) {
    if (pass == 0) {
        return end_offset - ESK_MIN(end_offset, (uint64_t)END_RECORDS);
    }
    if (pass > SAMPLES) {
        return ESK_MAX(partition->read_offset, partition->start_offset);
    }
    const uint64_t offset =
        partition->start_offset + (end_offset - partition->start_offset) / SAMPLES * (pass - 1);
    return ESK_MAX(offset, partition->next_offset);
}

static void sample_next(struct search *search) {
    struct eski_round *round = search->round;
    const size_t count = round->table.count;
    const bool is_late = esk_loop_now_ns(round->step.shard->loop) >= search->deadline_ns;
    if (round->is_cancelled || eski_round_is_refused(round)) {
        return;
    }
    for (; !is_late && search->next < count * (SAMPLES + 2); search->next++) {
        const struct esk_mirror_partition *row = &round->table.rows[search->next % count];
        const uint64_t offset = choose_offset(&search->partitions[search->next % count],
                                              row->copied_offset, search->next / count);
        if (row->phase == ESK_MIRROR_FOLLOWING && offset < row->copied_offset) {
            search->consume = (struct esk_consume){.topic = esk_slice_text(row->topic),
                                                   .partition = row->partition,
                                                   .offset = offset,
                                                   .records_max = SAMPLE_RECORDS,
                                                   .bytes_max = SAMPLE_BYTES,
                                                   .is_response = true,
                                                   .done = sampled};
            round->holds++;
            esk_broker_consume(round->step.shard, &search->consume);
            return;
        }
    }
    account_for_unread(search);
    describe_schemas(search);
}

void eski_round_check_schema_ids(struct eski_round *round) {
    const struct esk_broker_shard *shard = round->step.shard;
    if (round->mirror.settings.schema_registry.size > 0 || shard->catalogue.schemas.id_count == 0 ||
        (round->step.is_forced && !round->is_dry_run)) {
        return;
    }
    struct search *search = eski_round_allocate(round, 1, sizeof(*search));
    search->round = round;
    search->partitions =
        eski_round_allocate(round, round->table.count, sizeof(*search->partitions));
    search->deadline_ns = esk_loop_now_ns(shard->loop) + SAMPLING_MS * ESK_NS_PER_MS;
    sample_next(search);
}
