/* SPDX-License-Identifier: Apache-2.0 */
/* Metadata. Requested topics that do not exist are created first, if that is allowed. Then each
 * partition's Raft term is read from its shard, because the term is the leader epoch. */
#include "server/kafka/topics/topics_private.h"

#include "broker/cluster/planned_restart.h"
#include "model/names.h"
#include "server/kafka/protocol/steps.h"

#include <stdcountof.h>

#define FIRST_VERSION_BY_UUID 12
/* Once a request has created this many partitions, its remaining missing topics get
 * UNKNOWN_TOPIC_OR_PARTITION and are created when the client retries. */
#define CREATED_PARTITIONS_MAX 100

typedef struct esk_kafka_metadata_request_metadata_request_topic asked_topic;
typedef struct esk_kafka_metadata_response_metadata_response_topic response_topic;
typedef struct esk_kafka_metadata_response_metadata_response_partition response_partition;

static void fill_topic(const struct eski_topic_listing *listing,
                       const struct eski_listed_topic *topic, response_topic *reported) {
    struct esk_kafka_call *call = listing->call;
    const struct esk_kafka_metadata_request *request = call->request;
    reported->error_code = topic->code;
    reported->name = topic->name;
    reported->topic_id = topic->uuid;
    reported->is_internal = topic->is_internal;
    reported->topic_authorized_operations =
        eski_topic_operations(call, topic->name,
                              request->include_topic_authorized_operations &&
                                  topic->code != ESK_KAFKA_ERR_TOPIC_AUTHORIZATION_FAILED);
    response_partition *partitions = ESK_KAFKA_ITEMS(call, reported->partitions, topic->count);
    for (uint32_t p = 0; p < topic->count; p++) {
        const struct eski_replicas replicas = eski_replicas_of(listing, &topic->rows[p]);
        partitions[p] = (response_partition){
            .error_code = replicas.code,
            .partition_index = (int32_t)p,
            .leader_id = replicas.leader,
            .leader_epoch = replicas.epoch,
            .replica_nodes = {replicas.all.items, replicas.all.count},
            .isr_nodes = {replicas.in_sync.items, replicas.in_sync.count},
            .offline_replicas = {replicas.offline.items, replicas.offline.count},
        };
    }
}

/* The state of the steps that list the requested topics, or that fill the response. */
struct progress {
    const struct eski_topic_series *series;
    struct eski_topic_listing *listing;
    response_topic *topics;
    struct esk_node_set leaders;
    bool has_error;
    struct esk_kafka_metadata_response response;
};

static void fill_next_topic(void *context, int32_t index) {
    struct progress *own = context;
    fill_topic(own->listing, &own->listing->topics[index], &own->topics[index]);
    const response_topic *topic = &own->topics[index];
    own->has_error |= topic->error_code != 0;
    for (int32_t p = 0; p < topic->partitions.count; p++) {
        int32_t leader = topic->partitions.items[p].leader_id;
        own->has_error |= leader <= 0;
        if (leader > 0 && own->leaders.count < ESK_NODES_MAX &&
            !esk_node_set_has(&own->leaders, (uint32_t)leader)) {
            esk_node_set_add(&own->leaders, (uint32_t)leader);
        }
    }
}

/* An error is a reason to ask again and to go nowhere, so such a response is no referral. */
static void note_referrals(const struct progress *own) {
    struct esk_kafka_call *call = own->listing->call;
    const struct esk_kafka_metadata_request *request = call->request;
    bool names_topics = request->topics.count > 0;
    if (own->has_error) {
        return;
    }
    const struct esk_kafka_nodes *nodes = esk_kafka_nodes(call);
    for (int32_t i = 0; i < nodes->count; i++) {
        uint32_t node = (uint32_t)nodes->items[i].id;
        if (names_topics ? esk_node_set_has(&own->leaders, node)
                         : node == esk_broker_node(call->broker)) {
            esk_kafka_note_referral(call, &nodes->items[i],
                                    names_topics ? ESK_REFERRAL_LEADER : ESK_REFERRAL_BROKER);
        }
    }
}

static void send_metadata(void *context) {
    struct progress *own = context;
    note_referrals(own);
    esk_kafka_answer_entries(own->listing->call, own->listing->count, &own->response);
}

static void answer_metadata(struct eski_topic_listing *listing) {
    struct esk_kafka_call *call = listing->call;
    const struct esk_kafka_metadata_request *request = call->request;
    struct progress *own = esk_kafka_alloc(call, 1, sizeof *own);
    own->listing = listing;
    own->response = (struct esk_kafka_metadata_response){
        .cluster_id = esk_kafka_format(call, "%s", esk_broker_cluster_id(call->broker)),
        .controller_id = eski_controller(call),
        .cluster_authorized_operations =
            eski_cluster_operations(call, request->include_cluster_authorized_operations),
    };
    ESK_KAFKA_FILL_NODES(call, own->response.brokers, node_id);
    own->topics = ESK_KAFKA_ITEMS(call, own->response.topics, listing->count);
    esk_kafka_each(call, listing->count, own, fill_next_topic, send_metadata);
}

static bool is_by_uuid(const asked_topic *topic) {
    return topic->name.data == nullptr || !esk_uuid_is_none(topic->topic_id.bytes);
}

static struct eski_subject asked_subject(const struct esk_kafka_call *call, int32_t index) {
    const struct esk_kafka_metadata_request *request = call->request;
    const asked_topic *topic = &request->topics.items[index];
    return is_by_uuid(topic)
               ? (struct eski_subject){1, esk_slice(topic->topic_id.bytes, ESK_UUID_BYTES)}
               : (struct eski_subject){0, topic->name};
}

/* Returns whether `name` is one of Kafka's internal topics. These are never auto-created, because
 * an ordinary topic with such a name would mislead the tools that request it. */
static bool is_kafkas_own(struct esk_slice name) {
    static const char *const names[] = {"__consumer_offsets", "__transaction_state",
                                        "__share_group_state", "__cluster_metadata"};
    for (size_t i = 0; i < countof(names); i++) {
        if (esk_slice_equal(name, esk_slice_text(names[i]))) {
            return true;
        }
    }
    return false;
}

static bool asks_for_creation(const struct esk_kafka_call *call, const asked_topic *topic) {
    const struct esk_kafka_metadata_request *request = call->request;
    struct esk_topic_view view;
    return request->allow_auto_topic_creation && call->options->auto_create_partitions > 0 &&
           !is_by_uuid(topic) && !esk_broker_topic_find(call->broker, topic->name, &view) &&
           esk_topic_name_check(topic->name, nullptr) == ESK_OK && !is_kafkas_own(topic->name);
}

static struct eski_outcome prepare_missing(struct eski_topic_series *series) {
    const struct esk_kafka_call *call = series->call;
    const struct esk_kafka_metadata_request *request = call->request;
    const asked_topic *topic = &request->topics.items[series->item->index];
    if (series->partitions_made + series->partitions_begun >= CREATED_PARTITIONS_MAX &&
        esk_kafka_entries_postpone(&series->entries)) {
        return ESKI_ACCEPTED;
    }
    if (series->partitions_made < CREATED_PARTITIONS_MAX && asks_for_creation(call, topic) &&
        esk_caller_may_describe(call->caller, topic->name) &&
        eski_authorize_creation(call, topic->name, nullptr) == ESK_OK) {
        series->item->operation.name = topic->name;
        series->item->operation.is_automatic = true;
        series->item->operation.partition_count = call->options->auto_create_partitions;
        series->partitions_begun += call->options->auto_create_partitions;
        eski_give_creation_defaults(call, &series->item->change.values);
        /* Kafka reports every topic as unknown to the request that creates it. A client that checks
         * a deletion depends on that, whereas any other client would only have to retry. */
        bool *is_reported_unknown = series->results;
        is_reported_unknown[series->item->index] =
            esk_broker_topic_was_deleted(call->broker, topic->name);
    }
    return ESKI_ACCEPTED;
}

static void list_asked(struct eski_topic_listing *listing, const asked_topic *asked) {
    struct esk_kafka_call *call = listing->call;
    if (!is_by_uuid(asked)) {
        struct eski_listed_topic *topic = eski_listing_add_name(listing, asked->name);
        struct esk_error error;
        if (asks_for_creation(call, asked) &&
            eski_authorize_creation(call, asked->name, &error) != ESK_OK) {
            esk_kafka_note_refused(call, asked->name);
            topic->code = esk_kafka_fail(call, error.code, error.text);
        }
    } else if (call->version >= FIRST_VERSION_BY_UUID) {
        eski_listing_add_uuid(listing, asked->topic_id);
    } else {
        listing->topics[listing->count++] = (struct eski_listed_topic){
            .code = esk_kafka_fail(call, ESK_ERR_INVALID,
                                   "this version of Metadata needs topic names, not ids"),
            .name = asked->name.data != nullptr ? asked->name : esk_slice_text(""),
            .uuid = asked->topic_id,
        };
    }
}

static void list_next_topic(void *context, int32_t index) {
    const struct progress *own = context;
    const struct esk_kafka_metadata_request *request = own->series->call->request;
    const bool *is_reported_unknown = own->series->results;
    if (is_reported_unknown[index]) {
        own->listing->topics[own->listing->count++] =
            (struct eski_listed_topic){.code = ESK_KAFKA_ERR_UNKNOWN_TOPIC_OR_PARTITION,
                                       .name = request->topics.items[index].name};
    } else if (own->series->mentions[index] != ESKI_MENTION_REPEATED) {
        list_asked(own->listing, &request->topics.items[index]);
    }
}

static void collect_stats(void *context) {
    eski_listing_collect(((struct progress *)context)->listing, answer_metadata);
}

static void collect_requested_stats(struct eski_topic_series *series) {
    const struct esk_kafka_metadata_request *request = series->call->request;
    struct progress *own = esk_kafka_alloc(series->call, 1, sizeof *own);
    own->series = series;
    own->listing = eski_listing_create(series->call, (size_t)request->topics.count);
    esk_kafka_each(series->call, request->topics.count, own, list_next_topic, collect_stats);
}

void esk_kafka_metadata(struct esk_kafka_call *call) {
    static const struct eski_topic_series_ops creations = {
        .subject_of = asked_subject,
        .prepare = prepare_missing,
        .operate = esk_broker_topic_create,
        .result_bytes = sizeof(bool),
        .finish = collect_requested_stats,
        .takes_repeats = true,
    };
    const struct esk_kafka_metadata_request *request = call->request;
    esk_broker_note_metadata_request(call->broker);
    if (request->topics.count < 0 || (request->topics.count == 0 && call->version == 0)) {
        eski_listing_collect(eski_listing_with_internal(call), answer_metadata);
    } else {
        eski_topic_series_run(call, &creations, request->topics.count);
    }
}
