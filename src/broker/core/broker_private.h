/* SPDX-License-Identifier: Apache-2.0 */
/* The state that all folders of the broker share. A broker shard belongs to its event loop. The
 * broker's own fields are set before the loops run and, except for the atomics, are constant
 * afterwards. */
#pragma once

#include "base/assert.h"
#include "broker/core/budgets_private.h"
#include "broker/core/delays.h"
#include "broker/core/memory.h"
#include "broker/core/shards.h"
#include "catalogue/catalogue.h"
#include "groups/offsets/offsets.h"
#include "partition/shard.h"
#include "platform/pacer.h"
#include "storage/space/ballast.h"
#include "storage/space/pool.h"

/* The state of a shard that has a journal. Such a shard is the owner of its Raft groups. */
/* The expired records that queues kept in a shard's last retention pass. */
struct eski_held_space {
    uint64_t bytes;
    struct eski_hold {
        uint64_t bytes, topic, offset;
        uint32_t partition;
        char queue[ESK_ID_BYTES_MAX + 1];
    } largest;
};

struct eski_owned {
    struct esk_broker_shard *shard;
    struct esk_log_shard *log;
    struct esk_pacer pacer; /* Paces the appends to this shard's partitions. */
    struct eski_replica_reconciler *replica_reconciler;
    struct eski_leader_reconciler *leader_reconciler;
    struct eski_slice_cache *slice_cache;
    /* Indexed by offset partition; nullptr where another shard owns the partition. */
    struct esk_offsets **offsets;
    /* Coordinates the consumer groups in this shard's offset partitions. */
    struct eski_group_coordinator *coordinator;
    /* Coordinates the transactional ids in this shard's offset partitions. */
    struct eski_transaction_coordinator *transaction_coordinator;
    struct eski_backup_shard *backup; /* This shard's part in a cluster backup. */
    struct eski_removals *removals;   /* See progress/overtaken.c; nullptr while there are none. */
    struct eski_orphans *orphans;     /* Open transactions that are unknown to every coordinator. */
    struct esk_timer retention_timer;
    struct esk_retention_pass retention_pass;
    struct eski_held_space held_space;
    struct esk_timer compaction_timer;
    struct esk_compaction_pass compaction_pass;
    char *journal_folder;
    struct eski_mirror_records *mirror_records; /* nullptr until the shard sees a mirror. */
    struct esk_counter mirror_copied_bytes;
    struct eski_coordinator_terms *coordinator_terms; /* A single allocation. */
};

struct esk_broker_shard {
    struct esk_broker *broker;
    uint32_t index;
    struct esk_loop *loop;
    struct eski_owned
        *owned; /* nullptr if the shard has no journal, and only serves connections. */
    struct esk_read_queue reads; /* Used if `owned` is nullptr; otherwise the log has a queue. */
    struct esk_transport *transport; /* nullptr in a standalone broker. */
    struct eski_leaders *leaders;
    uint64_t revision; /* The last catalogue revision whose effects are complete on this node. */

    /* Raft group 0's state machine in shard 0, and a copy in the other shards. */
    struct esk_catalogue catalogue;
    /* The last entry of each subject's retry queue; see registry/retries.c. */
    struct esk_map schema_retries;
    struct esk_map letter_counts; /* See queues/redrive_backlog.c. */
    struct esk_request_memory_share request_memory[ESK_BUDGETS];
    struct eski_key_wait *key_waits;  /* A list; see produce/first_key.c. */
    struct esk_timer producers_timer; /* Shard 0 only; runs while producers_armed is set. */
    bool producers_armed;
    struct esk_mail producers_expedite; /* Posted to shard 0 while is_expediting is set. */
    bool is_expediting;
    /* The number of unfinished operations that began in this shard, including topic changes and
     * cleaning passes. A stop waits until it is 0. */
    unsigned operations;
    bool stopping;
    struct eski_token_cache *token_cache; /* See authenticate.c; nullptr until first used. */
    struct eski_key_monitor *key_monitor; /* See key_monitor.c; nullptr until first used. */
    struct esk_metrics *metrics;
    /* The most entries that one step of a listing has handled; see steps.h. */
    struct esk_counter step_entries_max;
    struct esk_connection_source *connection_source; /* Borrowed; see report/connections.h. */
    struct esk_u64_map fetch_readers;                /* See progress/fetch_positions.h. */
    struct esk_fetch_position *ended_positions;      /* An owned array, or nullptr. */
    uint64_t fetch_position_bytes;
    struct eski_rpc_state *rpcs;
    uint64_t source_bytes, source_record_bytes; /* See source/budget.h. */
    struct esk_mail mail; /* Runs the steps of a start or stop in this shard. */
};

struct esk_consumer_group_state;
struct esk_group_view;

struct esk_broker {
    /* options.platform is `guard`, which wraps the platform that the caller gave. */
    struct esk_broker_options options;
    struct esk_platform *guard;
    uint32_t node;
    uint64_t start;              /* A random, non-zero id of this run of the process. */
    struct esk_uuid uuid;        /* The cluster's uuid; unset in a standalone broker. */
    struct esk_uuid former_uuid; /* The cluster that a refounding gave up; may be unset. */
    /* The catalogue replica id that this node got when it joined; 0 if it founded the cluster. */
    uint64_t catalogue_replica;
    bool is_refounding;           /* This start turns the folder into a new cluster of one node. */
    struct esk_cluster *cluster;  /* nullptr in a standalone broker. */
    struct eski_changes *changes; /* Owned by shard 0. */
    struct eski_registration *registration;     /* Owned by shard 0. */
    struct eski_mirror_control *mirror_control; /* Owned by shard 0. */
    struct eski_integrity *integrity;           /* nullptr in a standalone broker. */
    struct esk_executor *readers;               /* The threads that read the partitions' files. */
    struct esk_platform *disk_timer;            /* nullptr in a standalone broker. */
    atomic_bool can_lead;                       /* This node currently accepts leaderships. */
    atomic_bool has_failed_mirror;              /* Only in the leader of the catalogue. */

    /* Set only in the first start after a restore or data loss (lifecycle/reconcile_private.h). */
    struct eski_reconciliation *reconciliation;

    struct esk_counter balancer_passes; /* Written by shard 0. */
    atomic_bool descriptors_short;      /* The shortage of file descriptors has been logged. */
    char *data_folder;
    char *groups_folder;
    struct esk_file *lock;
    struct esk_storage storage;
    struct esk_executor *helpers;
    struct esk_compute_pool *compute;
    struct eski_tier_manager *tier_manager; /* nullptr without tiered storage. */
    bool has_missed_tier; /* Shard 0 has logged the warning that tiered storage is off. */
    struct esk_usage_registry *usages; /* The usage of each API key. */
    struct esk_pace pace;
    struct esk_budget_table *quota_budgets;      /* The budgets of the catalogue's client quotas. */
    atomic_uint_fast64_t throttle_granted_ns[2]; /* Leader and follower; see throttle.c. */
    struct esk_broker_shard *shards;
    uint32_t shard_count;
    /* This many shards, from shard 0 on, have a journal and own the Raft groups. */
    uint32_t journal_count;
    int64_t started_ms;  /* Milliseconds since 1970. */
    uint64_t started_ns; /* By the monotonic clock. */
    /* Records the metrics history. Owned by shard 0; may be nullptr. */
    struct eski_history_recorder *recorder;
    uint64_t layout; /* The number of the current journal layout; see layout.h. */
    struct eski_budgets budgets;
    atomic_uint_fast64_t active_ns; /* When any shard last persisted an entry. */
    struct esk_node_links *links;
    atomic_uint_fast64_t spare_key_map_bytes; /* See struct esk_log_shard_options. */
    struct esk_read_memory *read_memory;
    atomic_uint feature_level; /* The highest feature level that may be used. It never decreases. */
    /* The catalogue's clock minus the monotonic clock. Shard 0 writes it. */
    atomic_int_fast64_t catalogue_clock_ms;
    atomic_bool serving;
    atomic_bool disk_fills_up;     /* The disk will be full within hours. Shard 0 writes it. */
    atomic_uint raised_conditions; /* See esk_broker_set_condition. */
    atomic_uint_fast64_t split_keys_group; /* A Raft group of esk_split_keys_topic, or 0. */
    uint64_t disk_lost_bytes; /* See esk_disk_trend.lost_bytes. Only shard 0 uses it. */
    atomic_int_fast64_t certificate_until_ms; /* When the first certificate expires; 0 if none. */
    atomic_int_fast64_t authority_until_ms;   /* The same for the authorities. */
    /* The ESK_SETTING_BIT of each setting that --topic-default lacks. Only shard 0 uses it. */
    uint64_t defaults_not_given;
    struct esk_referrals *referrals; /* See report/clients/referrals.h. */
    /* A standalone broker's advertised Kafka addresses, as in a node's entry of the catalogue. They
     * may be read once is_advertised is set. */
    char *advertised_kafka, *advertised_listeners;
    atomic_bool is_advertised;
    struct esk_delay_state delays;
    /* Fills in the signs (groups/signs.h) that only a share group has. broker/queues sets it. */
    void (*add_queue_signs)(const struct esk_broker_shard *shard,
                            const struct esk_consumer_group_state *state, struct esk_arena *arena,
                            struct esk_group_view *view);
    atomic_bool is_failing, failed;
    struct esk_error failure; /* Written after is_failing is set and before `failed` is set. */
    atomic_uint waiting;    /* Shards that have not finished the current step of a start or stop. */
    atomic_uint operations; /* During a stop: the sum of the shards' unfinished operations. */
    atomic_uint full;       /* During a stop: the number of shards whose disk is full. */
};

static inline void eski_operation_begin(struct esk_broker_shard *shard) {
    shard->operations++;
}

static inline void eski_operation_end(struct esk_broker_shard *shard) {
    ESK_ASSERT(shard->operations > 0);
    shard->operations--;
}

static inline struct esk_broker_shard *eski_owner(struct esk_broker *broker, uint64_t group_id) {
    return &broker->shards[group_id % broker->journal_count];
}

/* Returns the state of the owner after `owned`, of the first if it is nullptr, and nullptr at the
 * end. */
static inline struct eski_owned *eski_next_owned(const struct esk_broker *broker,
                                                 const struct eski_owned *owned) {
    uint32_t index = owned == nullptr ? 0 : owned->shard->index + 1;
    return index < broker->journal_count ? broker->shards[index].owned : nullptr;
}

/* Lets the other shards read the catalogue's clock. Shard 0 calls it at the start, and repeatedly
 * in a cluster, where that clock can jump. */
void eski_publish_catalogue_clock(struct esk_broker_shard *shard0);
/* Returns the time by the catalogue's clock. Any shard may call it. */
int64_t eski_catalogue_time_ms(const struct esk_broker *broker);

/* Returns this shard's first offset partition at or after `from`, or options.offset_partitions if
 * there is none. */
static inline uint32_t eski_next_offsets(const struct esk_broker_shard *shard, uint32_t from) {
    while (from < shard->broker->options.offset_partitions &&
           shard->owned->offsets[from] == nullptr) {
        from++;
    }
    return from;
}

/* Schedules `run` in the loop of shard `to`, which may be the calling shard. */
static inline void eski_post(struct esk_broker_shard *to, struct esk_mail *mail,
                             void (*run)(struct esk_mail *mail)) {
    mail->run = run;
    esk_post(&to->loop->executor, mail);
}

/* Publishes the feature level of shard 0's catalogue to all threads. Only the thread that owns that
 * catalogue may call it. */
void eski_broker_update_level(struct esk_broker *broker);

/* Logs a fatal error and requests the end of the process. Only the first call has an effect. Any
 * loop may call it. */
void eski_broker_fail(struct esk_broker *broker, const char *event, const struct esk_error *error);

/* Initializes the shard's request memory (memory.c). */
void eski_memory_start(struct esk_broker_shard *shard);

/* Returns the topic if clients may use it, or nullptr. */
static inline struct esk_topic *eski_serving_topic(const struct esk_broker_shard *shard,
                                                   struct esk_slice name) {
    struct esk_topic *topic = esk_catalogue_find(&shard->catalogue, name);
    return topic != nullptr && topic->serving ? topic : nullptr;
}

enum esk_err eski_unknown_topic(struct esk_slice name, struct esk_error *error);
enum esk_err eski_unknown_partition(struct esk_slice topic, uint64_t partition,
                                    struct esk_error *error);
/* Returns the error for a partition without a local replica. In a standalone broker the partition
 * was deleted after the lookup; in a cluster it may be on other nodes. */
static inline enum esk_err eski_missing_partition(const struct esk_broker_shard *shard) {
    return shard->transport == nullptr ? ESK_ERR_NOT_FOUND : ESK_ERR_NOT_LEADER;
}
/* Checks that this node leads the partition and accepts the client's leader epoch, which is -1 if
 * the client gave none. `partition` may be nullptr. */
enum esk_err eski_check_leader(const struct esk_broker_shard *shard,
                               const struct esk_partition *partition, int32_t epoch);
enum esk_err eski_no_leader(struct esk_error *error); /* Sets and returns ESK_ERR_UNAVAILABLE. */
/* Fills *error with a readable text for an error code that came without a text. Returns err. */
enum esk_err eski_explain(enum esk_err err, struct esk_error *error);
