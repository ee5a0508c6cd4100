/* SPDX-License-Identifier: Apache-2.0 */
/* A shard owns a journal, a set of partitions, and their background work: tail flushes, checkpoints
 * and retention.
 *
 * Life cycle: esk_log_shard_recover and the calls up to esk_log_shard_open block, and run in one
 * thread before anything is served. esk_log_shard_start passes the shard to its event loop, which
 * owns it from then on. esk_log_shard_stop ends it. */
#pragma once

#include "journal/journal.h"
#include "model/feature_level.h"
#include "partition/partition.h"
#include "partition/passes.h"
#include "storage/segment/segment.h"

struct esk_log_shard;

struct esk_log_shard_options {
    struct esk_platform *platform;
    struct esk_loop *loop;
    /* Threads for reads that miss the page cache, shared by all shards. */
    struct esk_executor *helpers;
    const struct esk_storage *storage; /* Shared by all shards. */
    /* Shared by all shards; nullptr for no limit. */
    struct esk_read_memory *read_memory;
    uint32_t node;  /* This broker's node id in Raft configurations. */
    uint64_t start; /* What other nodes have as this process's `start` in its health. */
    struct esk_journal_options journal; /* The shard fills in loop, failed, room and context. */
    /* The most bytes in all memory tails of this shard. Beyond it, submits wait for tail
     * flushes. */
    uint64_t tail_bytes_max;
    uint64_t producer_bytes_max; /* The memory for this shard's producer state; 0 for no limit. */
    int64_t producer_expiry_ms;  /* How long an idle Kafka producer is kept; 0 selects a day. */
    uint64_t tail_flush_bytes;   /* A memory tail of this size is flushed to its segment. */
    /* The least bytes that one partition must get at once for a direct write; 0 disables direct
     * writes. */
    uint64_t range_bytes_min;
    bool adapts_range_bytes; /* That size rises while the disk has bandwidth to spare. */
    unsigned open_files_max; /* The most segment files kept open between uses. */
    /* The memory for the indexes of sealed segments. The indexes of active segments are thinned out
     * when they exceed it too. 0 means no limit. */
    uint64_t index_bytes_max;
    uint64_t key_map_bytes; /* The memory that compaction's key map can always have. */
    /* The unused part of the further memory that any shard's key map may borrow. Shared; may be
     * nullptr. */
    atomic_uint_fast64_t *spare_key_map_bytes;
    uint64_t scrub_bytes_per_second; /* The rate of this shard's background scrub; 0 disables it. */
    uint64_t scrub_interval_ms;      /* The pause between two background scrubs. */
    /* The monotonic time at which any shard last persisted an entry. Shared; may be nullptr. */
    atomic_uint_fast64_t *active_ns;
    /* The highest feature level that may be used. Shared; nullptr allows all levels. */
    const atomic_uint *feature_level;
    const struct esk_log *log;
    /* Called once, in the shard's loop, after a fatal error. */
    void (*failed)(void *context, const struct esk_error *error);
    void *context;
    const struct esk_peer_ops *peers; /* See replicas.h; nullptr if there are no other nodes. */
    void *peers_context;
    struct esk_node_links *links; /* See links.h. Shared; needed only with `peers`. */
    /* Returns a group's topic for log messages, or nullptr if it is unknown. Called in the loop
     * with peers_context. The name is borrowed until the next loop iteration. The function may be
     * nullptr. */
    const char *(*topic_of)(void *context, uint64_t group_id, uint32_t *partition);
    /* Likewise returns a node's name, or else its address, or else "". */
    const char *(*node_name_of)(void *context, uint32_t node);
    /* Called in the loop with peers_context when a leader has deleted the records in the offsets
     * [first_offset, end_offset). Must not call the partition. May be nullptr. */
    void (*records_removed)(void *context, uint64_t group_id, uint64_t first_offset,
                            uint64_t end_offset);
    /* Called in the loop with peers_context once in each retention pass, even if the query is
     * empty. If it is nullptr, nothing holds retention back. */
    void (*find_holds)(void *context, struct esk_hold_query *query);
    /* Used in recovery (salvage.h). If nullptr, damage fails the start. */
    struct esk_salvage *salvage;
    bool has_journal; /* An earlier start created a journal, so a missing journal is damage. */
};

enum esk_err esk_log_shard_recover(const struct esk_log_shard_options *options,
                                   struct esk_log_shard **shard, struct esk_error *error);
/* Returns whether the journal has a state for the group. Used to detect leftover groups. */
bool esk_log_shard_knows(const struct esk_log_shard *shard, uint64_t group_id);
/* Returns the replica id that the journal has for the group, or 0 if it has none. */
uint64_t esk_log_shard_stored_replica(const struct esk_log_shard *shard, uint64_t group_id);
/* Loads the partition from its files and its state in the journal, or creates it. `carried` is the
 * partition's state from its old shard if the number of shards has changed, and nullptr otherwise.
 * An ESK_ERR_CORRUPT error names the damaged file. */
enum esk_err esk_log_shard_recover_partition(struct esk_log_shard *shard,
                                             const struct esk_partition_spec *spec,
                                             const struct esk_raft_group_state *carried,
                                             struct esk_partition **partition,
                                             struct esk_error *error);
/* Applies the journal's entries to the partitions recovered so far: to only_group, or to all of
 * them if only_group is UINT64_MAX. */
enum esk_err esk_log_shard_replay(struct esk_log_shard *shard, uint64_t only_group,
                                  struct esk_error *error);
/* Returns ESK_ERR_CORRUPT if files contain later entries than the journal, which means that the
 * journal has lost its end. Called after all shards are replayed. Up to this call, recovery changes
 * nothing on disk unless memory runs short. */
enum esk_err esk_log_shard_verify(const struct esk_log_shard *shard, struct esk_error *error);
/* Writes all applied state to segments and snapshots and syncs them, for a change in the number of
 * shards. The caller must free() *states. Afterwards the shard can only be destroyed. */
enum esk_err esk_log_shard_checkpoint_all(struct esk_log_shard *shard,
                                          struct esk_raft_group_state **states, size_t *count,
                                          struct esk_error *error);
/* These two functions carry the entries that are not known to be committed across a change in the
 * number of shards. Each old shard appends its entries to `entries`. Each new shard, before it
 * opens, takes the entries of its own partitions. */
void esk_log_shard_pack_open_entries(const struct esk_log_shard *shard, struct esk_buffer *entries);
enum esk_err esk_log_shard_unpack_open_entries(struct esk_log_shard *shard,
                                               struct esk_slice entries, struct esk_error *error);
/* Returns the recovered journal, which is borrowed until esk_log_shard_open. */
struct esk_journal_recovery *esk_log_shard_journal_recovery(const struct esk_log_shard *shard);
/* Raises the terms of single-replica groups and begins the journal's next generation. Groups for
 * which no partition was recovered are dropped from the journal. */
enum esk_err esk_log_shard_open(struct esk_log_shard *shard, struct esk_error *error);
/* Frees the shard, either before esk_log_shard_start or after esk_log_shard_stop has called back.
 */
void esk_log_shard_destroy(struct esk_log_shard *shard);

/* Starts the shard. This call and all later ones run in its loop. Calls `done` when every partition
 * can be read and every single-replica partition leads. */
void esk_log_shard_start(struct esk_log_shard *shard, void (*done)(void *context), void *context);
/* Completes the reads that wait at a log end and lets no more wait, in preparation for a stop. */
void esk_log_shard_end_waits(struct esk_log_shard *shard);
/* Stops the shard. All submits and reads must have completed, and no more may arrive. Flushes and
 * checkpoints until one second after esk_log_shard_end_waits (the rest can be replayed), and closes
 * the journal. Before esk_log_shard_start, only closes the journal. */
void esk_log_shard_stop(struct esk_log_shard *shard, void (*done)(void *context), void *context);

bool esk_log_shard_is_open(const struct esk_log_shard *shard);
/* Returns whether the messages and formats of `level` may be written. Any thread may call it. */
bool esk_log_shard_has_level(const struct esk_log_shard *shard, enum esk_feature_level level);
/* Returns false if the journal's disk is full. */
bool esk_log_shard_has_space(const struct esk_log_shard *shard);
/* Returns the monotonic time since which journal writes have been in flight without any completing,
 * or 0 if none is in flight. Any thread may call it until the stop. */
uint64_t esk_log_shard_unfinished_since_ns(const struct esk_log_shard *shard);
struct esk_partition *esk_log_shard_find(const struct esk_log_shard *shard, uint64_t group_id);
/* Returns the next partition, or nullptr at the end. *position starts at 0. No partition may be
 * added or removed during the iteration. */
struct esk_partition *esk_log_shard_next_partition(const struct esk_log_shard *shard,
                                                   size_t *position);

/* A request to create partitions. `done` is called when every new partition can be read and every
 * new single-replica partition leads. `specs` is borrowed until then. */
struct esk_partition_creation {
    const struct esk_partition_spec *specs;
    size_t count;
    void (*done)(struct esk_partition_creation *creation);
    size_t waiting; /* Internal. */
};
void esk_log_shard_create_partitions(struct esk_log_shard *shard,
                                     struct esk_partition_creation *creation);

/* A request to delete partitions. Waiting reads end, waiting submits fail with ESK_ERR_NOT_FOUND,
 * and the journal drops the groups. `done` is called when the files are deleted or have been
 * reported as not removable. An EIO terminates the broker. */
struct esk_partition_removal {
    const uint64_t *group_ids;
    size_t count;
    /* For each group, whether its files are moved to lost/ instead of deleted. May be nullptr. */
    const bool *sets_aside;
    void (*done)(struct esk_partition_removal *removal);
    bool incomplete; /* Output: a stop left some files for the next start to delete. */
};
void esk_log_shard_remove_partitions(struct esk_log_shard *shard,
                                     struct esk_partition_removal *removal);

/* A shard's counters for metrics. Any thread may read them. */
/* The ways in which batches reach a reader, as definitions/metrics.toml describes them. */
enum esk_read_path {
    ESK_READ_PATH_TAIL,
    ESK_READ_PATH_BATCH_CACHE,
    ESK_READ_PATH_SENDFILE,
    ESK_READ_PATH_PAGE_CACHE,
    ESK_READ_PATH_OTHER_SHARD,
    ESK_READ_PATH_HELPER,
    ESK_READ_PATH_TIER,
    ESK_READ_PATHS
};

struct esk_log_shard_metrics {
    struct esk_journal_metrics journal;
    struct esk_counter is_full; /* 1 while produces are refused because the disk is full. */
    struct esk_counter lost_replicas;
    struct esk_counter contradicted_replicas;
    struct esk_counter replicas_awaiting_disk; /* Their next entry is not stored after 1 s. */
    struct esk_counter stuck_leaders;          /* Their next entry is not committed after 5 s. */
    struct esk_counter unthrottled_copies;     /* Snapshots that arrive as fast as they can. */
    /* Until this monotonic time, more missed entries or snapshots are expected. */
    struct esk_counter catching_up_until_ns;
    /* Until this monotonic time, writes count as waiting long for checkpoints. */
    struct esk_counter checkpoints_late_until_ns;
    /* Until this monotonic time, a large batch may keep the disk busy. */
    struct esk_counter large_write_until_ns;
    struct esk_counter tail_bytes;
    struct esk_counter cached_bytes; /* The flushed batches that are kept for consumers. */
    struct esk_counter producer_bytes;
    struct esk_counter idempotency_key_bytes; /* A part of producer_bytes. */
    struct esk_counter index_bytes;
    struct esk_counter received_bytes; /* The bytes of all batches received. */
    /* The bytes of batches for which the journal has only a reference. */
    struct esk_counter direct_bytes;
    /* The bytes of the disk blocks written by tail flushes and direct writes. */
    struct esk_counter segment_bytes;
    struct esk_counter reads[ESK_READ_PATHS];
    struct esk_counter checkpoints;
    struct esk_counter cleanup_passes;
    struct esk_counter cleanup_bytes;
    struct esk_counter cleanup_records;
    struct esk_counter key_map_bytes;
    struct esk_counter records_produced, bytes_produced; /* What was applied as a leader. */
    struct esk_counter compaction_passes;
    struct esk_counter compaction_bytes;
    struct esk_counter compaction_records;
    struct esk_counter compaction_io_bytes;
    struct esk_counter compaction_backlog_bytes;
    /* The Raft group that compaction last skipped because the machine has too little memory, or 0.
     */
    struct esk_counter uncompactable_group;
    struct esk_counter throttled_batches;
    struct esk_counter early_responses; /* Also numbers the early batches (write_caching.h). */
    struct esk_counter scrub_passes;
    struct esk_counter scrub_bytes;
    struct esk_counter damaged_files; /* The files known to be damaged and not yet repaired. */
    struct esk_counter repaired_files;
    /* The reads that hit damage and were served from another copy. */
    struct esk_counter remote_reads;
};
const struct esk_log_shard_metrics *esk_log_shard_metrics(const struct esk_log_shard *shard);
