/* SPDX-License-Identifier: Apache-2.0 */
/* The in-memory state of a shard and its partitions. It belongs to the shard's event loop or,
 * before the start, to the recovery thread. */
#ifndef ESK_PARTITION_LOG_STATE_H
#define ESK_PARTITION_LOG_STATE_H

#include "base/map.h"
#include "partition/log/downtime.h"
#include "partition/log/flush/segment_writer.h"
#include "partition/log/raft/pending_entry.h"
#include "partition/log/raft/replica.h"
#include "partition/log/read/batch_cache.h"
#include "partition/log/read/reads.h"
#include "partition/log/repairer.h"
#include "partition/log/segment_state.h"
#include "partition/log/write/admission.h"
#include "partition/log/write/direct_writer.h"
#include "partition/producers/producer_state.h"
#include "partition/shard.h"
#include "storage/tail.h"

#include <stdatomic.h>

/* The point at which recovery truncates a partition's files: the checkpoint, or the end of the last
 * batch that the journal references. */
struct eski_cut {
    bool due; /* Recovery has not truncated the segment file yet. */
    uint64_t segment_offset, bytes;
    uint64_t reference_index; /* The Raft index of the last batch reference. */
    /* The bytes in the file's last disk block, as copied in batch references. */
    struct esk_buffer edge;
    uint64_t edge_end_offset; /* The offset after the batches in `edge`. */
};

struct esk_partition {
    struct esk_shard *shard;
    uint64_t group_id;
    struct esk_topic_config settings;
    struct esk_state_machine *machine;
    struct esk_raft_group *group;
    struct eski_replica *replica; /* NULL if this is the group's only replica. */
    struct eski_leader_state leadership;

    int64_t clock_ms;  /* The partition's clock minus the monotonic clock (clock.c). */
    int64_t newest_ms; /* When the newest applied record was written, by the partition's clock. */
    struct eski_downtime downtime;

    /* The log as of the last submit, which determines the offset and segment of the next entry. */
    uint64_t submit_offset;
    /* The base offset of the last segment roll submitted in this period of leadership. */
    uint64_t submit_segment_offset;
    uint64_t submit_segment_bytes;
    uint64_t submit_segment_limit;
    bool submitted_empty_stays;
    struct esk_link pending;
    struct esk_link *unapplied; /* The first unapplied entry in `pending`; NULL if none. */
    struct eski_direct_write_state direct_write;

    /* The following members describe the log as of the last applied entry. */
    /* The last index that is both committed and in this replica's journal, and so may be
     * applied. */
    uint64_t commit_index;
    uint64_t applied_index, applied_term;
    uint64_t durable_index, durable_term;
    uint64_t next_offset;
    uint64_t log_start;
    uint64_t epoch_start;           /* The first offset of the current term. */
    struct eski_segment **segments; /* In ascending order. The last segment is the active one. */
    size_t segment_count, segment_capacity;
    struct esk_tail tail;
    struct eski_cached_batches cached;
    bool machine_changed; /* The state machine has changed since its last snapshot. */

    struct eski_producers producers;
    struct esk_link awaits; /* Duplicates and refusals that wait for records in flight. */
    size_t queued;          /* The number of produces that wait for a producer lock. */
    /* Continues freeing a removed partition. The removal sets its `run`. */
    struct esk_mail reap_mail;

    /* Compaction state. */
    uint64_t cleaned_offset; /* Below this offset, each key is known to occur only once. */
    bool cleaned_known;      /* cleaned_offset has been loaded. */
    /* The offset up to which some replica needs this log compacted, for a repair or to remove
     * tombstones. */
    uint64_t cleaned_offset_wanted;
    /* A repair owns the files, so no compaction, deletion or direct write may begin. */
    bool is_repairing;

    /* The following members describe what has been flushed to the partition's files. */
    uint64_t flushed_offset;
    bool names_dirty, flushing, checkpointing;
    struct esk_checkpoint checkpoint; /* The newest durable checkpoint. */
    /* The node in the segment writer's `oldest` queue, keyed by the journal position of the oldest
     * entry that is not checkpointed. */
    struct esk_deadline oldest;
    struct esk_link full; /* The link in the shard's list of tails to flush. */
    /* The link in the shard's list of requested checkpoints. */
    struct esk_link checkpoint_requests;
    /* The link in the list of partitions for which the running retention pass waits. */
    struct esk_link retention_wait;

    struct esk_link reads;   /* The reads that wait at the log end. */
    struct esk_link watches; /* A list of struct esk_watch. */
    uint32_t busy;           /* The reference count, held by pending entries, jobs and reads. */
    bool serving;            /* The partition can be read. */
    bool has_served, removed, never_goes_back;
    struct esk_partition_creation *creation;
    bool headless; /* Recovery: files below the first segment were being deleted. */
    /* Recovery: if `headless` is set, the base offset of a segment below the first one that is
     * missing or has no index. */
    uint64_t headless_offset;
    struct eski_cut cut;  /* Recovery: where the partition's files are truncated. */
    bool strays;          /* Recovery: there are leftover files that no segment index refers to. */
    bool discarded_files; /* Recovery: there are segment files after the truncation point `cut`. */
    uint64_t void_offset; /* Recovery: the base offset of the last segment file after that point. */
    bool is_salvaged;     /* Recovery: this start found the replica to be lost. */
    bool is_from_files;   /* Recovery: the replica is loaded without its journal entries. */
    bool is_padded;       /* Recovery: bytes missing from segment files were replaced with zeros. */
    bool has_failed_to_load; /* Recovery: another salvage pass is needed. */
    bool is_contradicted; /* The group continued without entries that this replica had committed. */
    /* The state found in the journal, but with the latest applied configuration. */
    struct esk_raft_group_state recovered;
    uint64_t records_in, bytes_in, records_out, bytes_out;
};

/* The callbacks through which the log reaches cleaning, which is a higher layer. */
struct eski_cleaner {
    void (*log_start_applied)(struct esk_partition *partition);
    /* Called when a checkpoint of the partition has become durable. */
    void (*on_checkpoint)(struct esk_partition *partition);
    /* Makes cleaning stop waiting and finish soon. */
    void (*stop)(struct esk_shard *shard);
    bool (*runs)(const struct esk_shard *shard);
};

/* The callbacks through which the parts of the log (admission, submit, segment writer, ballast,
 * reads) report completed work. The parts call only lower layers directly, and the supervisor
 * decides what runs next. */
struct eski_supervisor {
    void (*room)(struct esk_shard *shard); /* Called when waiting submits may now fit. */
    void (*advance)(struct esk_shard *shard);
    void (*step_stop)(struct esk_shard *shard);
    void (*fail)(struct esk_shard *shard, const struct esk_error *error);
};

struct esk_shard {
    struct esk_shard_options options;
    const struct eski_supervisor *supervisor;
    const struct eski_cleaner *cleaner;
    struct eski_cleaning *cleaning; /* The cleaner's private state. */
    const struct eski_repairer *repairer;
    struct eski_repairs *repairs; /* The repairer's private state. */
    struct esk_loop *loop;
    struct esk_platform *platform;
    struct esk_journal_recovery *recovery;
    struct esk_journal *journal;
    /* The thread that does the file work of flushes, checkpoints, retention and removal, in
     * order. */
    struct esk_executor *writer;
    struct esk_u64_map partitions;
    struct eski_producer_index producers;
    struct esk_shard_metrics metrics;

    struct eski_write_admission admission;
    struct eski_segment_writer segment_writer;
    struct eski_direct_writer direct_writer;
    struct eski_reads reads;
    struct eski_batch_cache batch_cache;
    struct eski_replication replicas;
    struct eski_kept_files files;

    /* The time that a majority of the nodes confirmed, minus the monotonic clock (downtime.c). */
    struct esk_time_bounds cluster_time;
    bool knows_cluster_time;

    bool failed, started;
    bool is_salvaged; /* Recovery: the journal has lost entries. */
    bool no_waits;    /* Reads no longer wait at a log end. */
    bool stopping;
    /* Limits the time that a stop spends on work that the next start can also do. */
    struct esk_timer stop_timer;
    atomic_bool files_stay;  /* The stop has timed out, so workers must stop deleting files. */
    atomic_bool flushes_end; /* The stop has timed out, so the writer must stop flushing tails. */
    bool closing;            /* The journal is being closed. */
    void (*done)(void *context); /* The callback of the start or the stop. */
    void *done_context;
    size_t starting; /* The number of Raft groups that the shard's start still waits for. */
    size_t removing; /* The number of partition removals that are not finished. */
    struct esk_mail mail;
};

#endif
