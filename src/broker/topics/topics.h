/* SPDX-License-Identifier: Apache-2.0 */
/* Topics: lookups in the catalogue, changes, and partition stats. The asynchronous calls are
 * operations as described in broker.h. */
#pragma once

#include "base/bytes.h"
#include "base/error.h"
#include "broker/cluster/health/partition_condition.h"
#include "model/offset_gaps.h"
#include "model/topic_config.h"
#include "model/topic_groups.h"
#include "model/uuid.h"

struct esk_broker_shard;

struct esk_topic_view {
    struct esk_slice name;
    uint32_t partition_count;
    struct esk_topic_config config;
    struct esk_slice settings; /* The explicitly set settings, in their stored form. */
    struct esk_uuid uuid;
    struct esk_topic_groups groups;
};

/* Returns the number of topics. This function and the lookups below read this shard's copy of the
 * catalogue synchronously. Views are borrowed for this loop iteration, and topics are listed in
 * name order. */
size_t esk_broker_topic_count(const struct esk_broker_shard *shard);
/* Returns how many partition replicas one node may hold. Creating or growing a topic beyond that
 * fails with ESK_ERR_POLICY. */
uint64_t esk_broker_replicas_max(const struct esk_broker_shard *shard);
bool esk_broker_topic_find(const struct esk_broker_shard *shard, struct esk_slice name,
                           struct esk_topic_view *view);
bool esk_broker_topic_find_uuid(const struct esk_broker_shard *shard,
                                const uint8_t uuid[ESK_UUID_BYTES], struct esk_topic_view *view);
struct esk_caller;
/* If the named topic was created automatically, returns a topic that the caller `sees` and whose
 * name it may be a misspelling of. Otherwise returns nullptr. */
const char *
esk_broker_topic_find_intended(const struct esk_broker_shard *shard, struct esk_slice name,
                               bool (*sees)(const struct esk_caller *, struct esk_slice),
                               const struct esk_caller *caller);
/* Returns whether a topic of this name was deleted recently. A restart may forget that. */
bool esk_broker_topic_was_deleted(const struct esk_broker_shard *shard, struct esk_slice name);
void esk_broker_topic_each(const struct esk_broker_shard *shard,
                           void (*visit)(void *context, const struct esk_topic_view *view),
                           void *context);
/* Adds seal_expired to values that give retention_ms with Kafka's meaning, if the cluster's feature
 * level allows the setting. */
void esk_broker_give_seal_expired(struct esk_setting_values *values);
/* Returns the cluster's uuid as text. It is empty only while a full disk prevents the first start
 * from storing it. */
const char *esk_broker_cluster_id(const struct esk_broker_shard *shard);

/* The nodes that a client chose for new partitions. Each partition has `width` distinct nodes, with
 * its preferred leader first. If the topic needs more replicas, the cluster chooses the others. */
struct esk_replica_assignment {
    const uint32_t *nodes; /* nullptr if the cluster places the partitions. */
    uint32_t partition_count, width;
};

/* Creates, configures, grows or deletes a topic. `done` is called when every partition serves and
 * the change is durable and visible in this shard, or when the topic is irrevocably deleted. */
struct esk_topic_operation {
    struct esk_slice name;
    uint32_t partition_count; /* For create and grow: the desired total. */
    /* For create and configure: the settings to change. */
    const struct esk_topic_config_change *config;
    struct esk_replica_assignment assignment; /* For create and grow. */
    bool is_taken;           /* Output: ESK_ERR_CONFLICT means that the topic exists already. */
    bool has_bad_assignment; /* Output: ESK_ERR_INVALID is about `assignment`. */
    bool is_dry_run;         /* Only validates, and changes nothing. */
    /* For create: the topic keeps everything until somebody sets a retention. Otherwise it keeps
     * Kafka's seven days. */
    bool keeps_everything;
    bool is_automatic; /* For create: a client has only asked for the topic's metadata. */
    /* Not 0 if this mirror makes the change. It fails unless the mirror follows the topic. */
    uint64_t mirror_id;
    struct esk_uuid source_uuid; /* For a mirror's create. */
    struct esk_uuid uuid;        /* Output. If set on input, the named topic must have this uuid. */
    bool is_pending; /* Output: the change succeeded, but a new partition has no leader yet. */
    uint32_t partition_count_before; /* Output. */
    void (*done)(struct esk_topic_operation *operation, enum esk_err err);
    struct esk_topic_config resolved; /* Output of create and configure. */
    struct esk_error error;           /* Output. */
    void *internal;
};
void esk_broker_topic_create(struct esk_broker_shard *shard, struct esk_topic_operation *operation);
void esk_broker_topic_configure(struct esk_broker_shard *shard,
                                struct esk_topic_operation *operation);
/* Adds partitions up to partition_count. Fails with ESK_ERR_INVALID if the topic already has more;
 * an equal count is not an error. */
void esk_broker_topic_grow(struct esk_broker_shard *shard, struct esk_topic_operation *operation);
void esk_broker_topic_delete(struct esk_broker_shard *shard, struct esk_topic_operation *operation);

struct esk_partition_view {
    uint32_t partition;
    uint64_t start_offset;
    uint64_t high_watermark;
    uint64_t unstable_count; /* The number of offsets from the oldest open transaction on. */
    uint64_t size_bytes;     /* The logical size of the log. */
    uint32_t segments;
    struct esk_offset_gaps gaps;
    bool is_unavailable; /* No replica responded, so the offsets and sizes are unknown. */
    bool is_unconfirmed;
    enum esk_partition_condition condition;
};
struct esk_topic_description {
    struct esk_slice name;
    bool is_partial; /* An unavailable partition is marked, and does not fail the description. */
    void (*done)(struct esk_topic_description *description, enum esk_err err);
    /* Output, in partition order. The caller releases the array with free(). */
    struct esk_partition_view *partitions;
    uint32_t partition_count;
    struct esk_topic_config config;
    struct esk_error error;
    void *internal;
};
void esk_broker_topic_describe(struct esk_broker_shard *shard,
                               struct esk_topic_description *description);

/* Resets every consumer group's commits on the topic to the partitions' start offsets. */
struct esk_offset_reset {
    struct esk_slice topic;
    void (*done)(struct esk_offset_reset *reset, enum esk_err err);
    uint64_t groups; /* Output: the number of groups that had commits on the topic. */
    struct esk_error error;
};
void esk_broker_offset_reset(struct esk_broker_shard *shard, struct esk_offset_reset *reset);

extern const struct esk_rpc_kind esk_reset_rpc;
