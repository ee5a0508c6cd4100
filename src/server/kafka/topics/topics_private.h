/* SPDX-License-Identifier: Apache-2.0 */
/* Code shared by the handlers in this folder. All functions run in the call's loop, and results are
 * allocated in the call's arena. */
#pragma once

#include "broker/metadata/catalogue_barrier.h"
#include "broker/topics/partition_stats.h"
#include "broker/topics/topics.h"
#include "server/kafka/protocol/arrays.h"
#include "server/kafka/protocol/entries.h"
#include "server/kafka/protocol/nodes.h"
#include "server/kafka/protocol/server.h"
#include "server/kafka/topics/handlers.h"

/* --- outcomes.c: the result of one item of a request --- */

struct eski_outcome {
    int16_t code;             /* The Kafka error code; NONE on success. */
    struct esk_slice message; /* Null on success. */
    enum esk_err err;         /* The broker's error, for the audit log. */
};
#define ESKI_ACCEPTED ((struct eski_outcome){0})

/* Returns an outcome with `code` and a formatted message, and marks the call as failed. */
[[gnu::format(printf, 3, 4)]]
struct eski_outcome eski_outcome_refused(struct esk_kafka_call *call, int16_t code,
                                         const char *format, ...);
/* Converts a broker result to an outcome, and marks the call as failed unless `err` is ESK_OK.
 * ESK_ERR_INVALID becomes `invalid_code`. */
struct eski_outcome eski_outcome_of(struct esk_kafka_call *call, enum esk_err err,
                                    const struct esk_error *error, int16_t invalid_code);
/* Return CLUSTER_AUTHORIZATION_FAILED or TOPIC_AUTHORIZATION_FAILED unless the caller has the
 * operation that the API needs. */
struct eski_outcome eski_require_cluster(struct esk_kafka_call *call);
struct eski_outcome eski_require_topic(struct esk_kafka_call *call, struct esk_slice topic);
/* Checks what CreateTopics needs, for any API that creates topics. `error` may be nullptr. */
enum esk_err eski_authorize_creation(const struct esk_kafka_call *call, struct esk_slice topic,
                                     struct esk_error *error);
/* Returns UNKNOWN_TOPIC_OR_PARTITION unless the partition exists. */
struct eski_outcome eski_require_partition(struct esk_kafka_call *call, struct esk_slice topic,
                                           int32_t partition);
/* Fills `set` from a replica list. Returns INVALID_REPLICA_ASSIGNMENT unless the list names one or
 * more distinct nodes of this cluster. */
struct eski_outcome eski_require_replicas(struct esk_kafka_call *call, const int32_t *nodes,
                                          int32_t count, struct esk_node_set *set);
uint32_t eski_node_count(const struct esk_kafka_call *call); /* Includes nodes that are down. */
static inline int16_t eski_default_replicas(const struct esk_kafka_call *call) {
    return eski_node_count(call) >= 3 ? 3 : 1;
}

/* Return the caller's authorized operations (KIP-430) as a bit set, or INT32_MIN if the client did
 * not request them. */
int32_t eski_topic_operations(const struct esk_kafka_call *call, struct esk_slice topic,
                              bool is_asked);
int32_t eski_cluster_operations(const struct esk_kafka_call *call, bool is_asked);

/* --- series.c: processing a request's items; a subject is the topic or other
 * resource that an item names --- */

struct eski_subject {
    int8_t kind; /* Subjects are equal only if both kind and name are equal. */
    struct esk_slice name;
};
enum eski_mention { ESKI_MENTION_ONLY, ESKI_MENTION_FIRST, ESKI_MENTION_REPEATED };
/* Returns, for each item, whether it is the only, the first or a repeated mention of its
 * subject. */
const enum eski_mention *
eski_mentions(struct esk_kafka_call *call, int32_t count,
              struct eski_subject (*subject_of)(const struct esk_kafka_call *call, int32_t index));

struct eski_topic_series;
struct eski_topic_series_ops {
    struct eski_subject (*subject_of)(const struct esk_kafka_call *call, int32_t index);
    /* Validates the current item and fills in the zeroed `operation` and `change`, or returns an
     * error. If operation.name stays null, no operation runs for the item. */
    struct eski_outcome (*prepare)(struct eski_topic_series *series);
    void (*operate)(struct esk_broker_shard *shard, struct esk_topic_operation *operation);
    int16_t invalid_code; /* The Kafka error for an operation that fails with ESK_ERR_INVALID. */
    /* Writes results[item->result_index]. A subject that is named twice has one result. May be
     * nullptr. */
    void (*record)(struct eski_topic_series *series, struct eski_outcome outcome);
    size_t result_bytes;
    void (*finish)(struct eski_topic_series *series); /* Ends the call, now or later. */
    bool takes_repeats; /* If false, a subject that is named twice gets INVALID_REQUEST. */
};

struct eski_topic_item {
    struct eski_topic_series *series;
    int32_t index, result_index;
    struct esk_topic_operation operation;
    struct esk_topic_config_change change;
    struct eski_group_edits *group_edits; /* Used instead of `change` if the item is a group. */
    /* Used instead of `change` if the item is a client metrics subscription. */
    struct eski_subscription_edits *subscription_edits;
    struct eski_broker_edits *broker_edits; /* Used beside `change` if the item is a broker. */
};

struct eski_topic_series {
    struct esk_kafka_call *call;
    struct esk_kafka_entries entries;
    struct eski_topic_item *item; /* The item for which one of the `ops` is being called. */
    bool follows_broker;          /* The previous item configures a broker. */
    bool replaces_configs;        /* The request resets all configs that it does not name. */
    void *results;
    int32_t result_count;
    int64_t partitions_made;  /* Partitions created so far by this request. */
    int64_t partitions_begun; /* Those that the running items may create. */
    const enum eski_mention *mentions;
    const struct eski_topic_series_ops *ops;
    /* The remaining members are private to series.c. */
    struct esk_catalogue_barrier barrier;
    bool has_dropped_items;
    bool has_audited_refusal;
};
/* Processes `count` items in order. If the client disconnects or the broker
 * stops, the remaining items are dropped. */
void eski_topic_series_run(struct esk_kafka_call *call, const struct eski_topic_series_ops *ops,
                           int32_t count);
/* Sets series->item to a new item for the current entry, whose operation ends with `done`. */
void eski_topic_series_open_item(struct eski_topic_series *series,
                                 void (*done)(struct esk_topic_operation *operation,
                                              enum esk_err err));

/* Validates a new topic and fills in the operation that creates it (create.c). */
struct eski_outcome
eski_prepare_creation(struct eski_topic_series *series,
                      const struct esk_kafka_create_topics_request_creatable_topic *topic);
/* Logs that a topic has got one replica more than `factor`, if `factor` is 2 or 4. */
void eski_log_rounded_factor(struct esk_kafka_call *call, struct esk_slice topic, uint32_t factor);

/* --- listing.c: topics with their partitions' stats --- */

struct eski_listed_topic {
    int16_t code; /* The topic's Kafka error; a topic with an error lists no partitions. */
    struct esk_slice name;
    struct esk_kafka_uuid uuid;
    bool is_internal;
    struct esk_topic_groups groups;
    /* The partitions to report: `count` partitions starting at `first`. These are all partitions,
     * unless the handler narrows the range. */
    uint32_t first, count;
    struct esk_stats_row *rows; /* The stats of those partitions, set by eski_listing_collect. */
};

struct eski_topic_listing {
    struct esk_kafka_call *call;
    struct eski_listed_topic *topics;
    int32_t count;
    /* The remaining members are private to listing.c. */
    const struct esk_kafka_nodes *nodes;
    struct esk_stats_query query;
    void (*done)(struct eski_topic_listing *listing);
};
struct eski_topic_listing *eski_listing_create(struct esk_kafka_call *call, size_t capacity);
/* Returns a listing of all topics that the caller may see, sorted by name. */
struct eski_topic_listing *eski_listing_of_all(struct esk_kafka_call *call);
/* Returns the same listing, followed by __consumer_offsets if the caller may see that too. */
struct eski_topic_listing *eski_listing_with_internal(struct esk_kafka_call *call);
struct eski_listed_topic *eski_listing_add_name(struct eski_topic_listing *listing,
                                                struct esk_slice name);
void eski_listing_add_uuid(struct eski_topic_listing *listing, struct esk_kafka_uuid uuid);
/* Collects the listed partitions' stats, then calls `done`. A topic that was deleted meanwhile gets
 * UNKNOWN_TOPIC_OR_PARTITION. */
void eski_listing_collect(struct eski_topic_listing *listing,
                          void (*done)(struct eski_topic_listing *listing));
/* Starts the listing's query once no partition expects a new leader, or after a second. */
void eski_listing_await_leaders(struct eski_topic_listing *listing);

struct eski_node_ids {
    const int32_t *items;
    int32_t count;
};
struct eski_node_ids eski_node_ids(struct esk_kafka_call *call, const struct esk_node_set *set);

struct eski_replicas {
    int16_t code;
    int32_t leader; /* -1 if there is no leader. */
    int32_t epoch;
    struct eski_node_ids all, in_sync, offline;
};
struct eski_replicas eski_replicas_of(const struct eski_topic_listing *listing,
                                      const struct esk_stats_row *row);
/* Returns the node to report as controller: the catalogue's leader if known, otherwise this node.
 * Any broker can serve controller requests. */
int32_t eski_controller(struct esk_kafka_call *call);

/* Returns the partition count for a new topic whose request specifies none. */
static inline uint32_t eski_default_partitions(const struct esk_kafka_call *call) {
    if (call->options->default_partitions > 0) {
        return call->options->default_partitions;
    }
    return call->options->auto_create_partitions > 0 ? call->options->auto_create_partitions : 1;
}

/* Gives the settings with which every topic of a Kafka client begins. */
static inline void eski_give_creation_defaults(const struct esk_kafka_call *call,
                                               struct esk_setting_values *values) {
    esk_setting_give_kafka_partitioner(values);
    if (!call->options->has_kafka_retention) {
        esk_setting_give(values, ESK_SETTING_DEFAULT_RETENTION_MS, ESK_UNLIMITED);
    }
}
