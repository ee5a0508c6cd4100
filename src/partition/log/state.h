/* SPDX-License-Identifier: Apache-2.0 */
/* The in-memory state of a shard and its partitions. It belongs to the shard's event loop or,
 * before the start, to the recovery thread. */
#pragma once

#include "base/map.h"
#include "partition/log/downtime.h"
#include "partition/log/file_lock.h"
#include "partition/log/flush/segment_writer.h"
#include "partition/log/job.h"
#include "partition/log/raft/early_responses.h"
#include "partition/log/raft/pending_entry.h"
#include "partition/log/raft/replica.h"
#include "partition/log/read/batch_cache.h"
#include "partition/log/read/reads.h"
#include "partition/log/repairer.h"
#include "partition/log/segment_state.h"
#include "partition/log/timeline.h"
#include "partition/log/write/admission.h"
#include "partition/log/write/direct_writer.h"
#include "partition/producers/producer_state.h"
#include "partition/shard.h"
#include "storage/tail.h"

#include <stdatomic.h>

/* The states of a partition. eski_partition_set_state asserts that a change is one of these:
 *
 *     RECOVERING --> STARTING --> FOLLOWING <--> INSTALLING
 *                        |          ^   |
 *                        |          |   v
 *                        +-------> LEADING           any state --> REMOVED
 *
 * Raft's role is kept by the Raft group. A replica that has won an election stays FOLLOWING until
 * its whole log is applied and a majority is alive. It returns to FOLLOWING when it is deposed,
 * has committed nothing for too long, or is lost (salvage.h). */
enum eski_partition_state {
    ESKI_PARTITION_RECOVERING, /* Being loaded from its files and the journal. */
    ESKI_PARTITION_STARTING,   /* Waits for its first Raft state to be durable. */
    ESKI_PARTITION_FOLLOWING,  /* Serves reads and refuses submits. */
    ESKI_PARTITION_LEADING,    /* Accepts submits, which wait during a leadership transfer. */
    ESKI_PARTITION_INSTALLING, /* Installs a snapshot, and neither applies nor serves reads. */
    ESKI_PARTITION_REMOVED,    /* Freed when its last reference is released. */
};

/* The log as of the leader's last submit, which determines the offset and segment of the next
 * entry (write/submit.c). */
struct eski_submit_state {
    uint64_t offset;
    /* The base offset of the last segment roll submitted in this period of leadership. */
    uint64_t segment_offset;
    uint64_t segment_bytes, segment_limit;
    uint64_t undelayed_offset; /* See esk_partition_undelayed_offset. */
    /* ESK_ENTRY_KEEP_EMPTY_VALUES was submitted in this period of leadership. */
    bool keeps_empty_values;
};

/* What the segment writer is doing with the partition (flush/segment_writer.c). */
struct eski_flush_state {
    uint64_t offset;  /* The records below this offset are in their segment files. */
    bool names_dirty; /* The partition's folder needs a sync. */
    /* The node in the segment writer's `oldest` queue, keyed by the journal position of the oldest
     * entry that is not checkpointed. */
    struct esk_deadline oldest;
    struct esk_link full; /* The link in the shard's list of tails to flush. */
    /* The link in the shard's list of requested checkpoints. */
    struct esk_link checkpoint_requests;
};

/* How far the partition is compacted (cleaning/compact.c). */
struct eski_cleaned_state {
    uint64_t offset; /* Below this offset, each key is known to occur only once. */
    bool is_known;   /* `offset` has been loaded. */
    /* The offset up to which some replica needs this log compacted, for a repair, an erasure or
     * to remove tombstones. */
    uint64_t offset_wanted;
    /* A trim leaves records in the first segment. An erasure wants those below start_wanted
     * removed, and those below start_reached are gone. */
    uint64_t start_wanted, start_reached;
    /* The partition's size when compaction began to wait for snapshot senders; 0 if it does not
     * wait. */
    uint64_t paused_bytes;
    uint64_t asked_offset;  /* Where the next query for unfinished jobs begins (retention.c). */
    uint64_t backlog_bytes; /* The partition's part of the shard's compaction_backlog_bytes. */
    /* The state of cleaning/compact_tombstones.c. The history is allocated by the first pass. */
    struct esk_cleaned_history *history;
    bool is_history_unsaved;
    uint64_t swept_offset; /* The tombstones_stay_from of the last complete round. */
    /* The state of cleaning/compact_backoff.c. */
    uint64_t reported_sum;
    uint32_t quiet_passes;
    uint32_t failed_passes;
    bool has_failed;
};

struct esk_partition {
    struct esk_log_shard *shard;
    uint64_t group_id;
    enum eski_partition_state state;
    uint32_t references;     /* Held by pending entries, jobs and reads. */
    bool applies_durably;    /* See struct esk_partition_spec. */
    bool is_restarted;       /* Likewise. */
    uint64_t gap_end_offset; /* Likewise. */
    struct esk_topic_config settings;
    struct esk_state_machine *machine;
    struct esk_raft_group *group;
    struct eski_replica *replica; /* nullptr if this is the group's only replica. */
    struct eski_leader_state leadership;

    int64_t clock_ms;  /* The partition's clock minus the monotonic clock (clock.c). */
    int64_t newest_ms; /* When the newest applied record was written, by the partition's clock. */
    struct eski_downtime downtime;
    struct eski_timeline_state times;

    struct eski_submit_state submit;
    struct esk_link pending;
    struct esk_link *unapplied; /* The first unapplied entry in `pending`; nullptr if none. */
    struct esk_link waiting; /* The submits that wait in the shard's queue (write/admission.h). */
    struct eski_direct_write_state direct_write;
    struct eski_early_batches early;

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
    uint64_t log_version; /* See log_version.h. Code that replaces batches resets it to 0. */
    /* The first retained batch, as a search has found it. It holds while the log has that version
     * and that start. */
    struct {
        uint64_t log_version, log_start, offset;
        int32_t leader_epoch;
    } first_batch;
    struct esk_tail tail;
    struct eski_cached_batches cached;
    bool machine_changed; /* The state machine has changed since its last snapshot. */

    struct eski_producers producers;
    struct esk_link awaits; /* Duplicates and refusals that wait for records in flight. */
    size_t queued;          /* The number of produces that wait for a producer lock. */

    struct eski_cleaned_state cleaned;
    struct eski_file_lock file_lock;

    struct eski_partition_claims claims;
    struct eski_flush_state flush;
    struct esk_checkpoint checkpoint; /* The newest durable checkpoint. */
    /* The link in the list of partitions for which the running retention pass waits. */
    struct esk_link retention_wait;

    struct esk_link reads;   /* The reads that wait at the log end. */
    struct esk_link watches; /* A list of struct esk_watch. */
    struct esk_partition_creation *creation;
    struct eski_partition_recovery *recovery; /* nullptr once the shard has started. */
    bool is_contradicted; /* The group continued without entries that this replica had committed. */
    /* The state found in the journal, but with the latest applied configuration. */
    struct esk_raft_group_state recovered;
    uint64_t records_in, bytes_in, records_out, bytes_out;
};

static inline bool eski_is_leading(const struct esk_partition *partition) {
    return partition->state == ESKI_PARTITION_LEADING;
}

/* Returns whether the partition can be read. */
static inline bool eski_is_serving(const struct esk_partition *partition) {
    return partition->state == ESKI_PARTITION_FOLLOWING || eski_is_leading(partition);
}

static inline bool eski_is_removed(const struct esk_partition *partition) {
    return partition->state == ESKI_PARTITION_REMOVED;
}

/* The callbacks through which the log reaches cleaning, which is a higher layer. */
struct eski_cleaner {
    void (*log_start_applied)(struct esk_partition *partition);
    void (*holes_added)(struct esk_partition *partition);
    /* Called when a checkpoint of the partition has become durable. */
    void (*on_checkpoint)(struct esk_partition *partition);
    /* Makes cleaning stop waiting and finish soon. */
    void (*stop)(struct esk_log_shard *shard);
};

/* The callbacks through which the parts of the log (admission, submit, segment writer, ballast,
 * reads) report completed work. The parts call only lower layers directly, and the supervisor
 * decides what runs next. */
struct eski_supervisor {
    void (*room)(struct esk_log_shard *shard); /* Called when waiting submits may now fit. */
    void (*advance)(struct esk_log_shard *shard);
    void (*step_stop)(struct esk_log_shard *shard);
    void (*fail)(struct esk_log_shard *shard, const struct esk_error *error);
};

struct esk_log_shard {
    struct esk_log_shard_options options;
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
    uint64_t last_log_version;
    struct eski_producer_index producers;
    struct esk_log_shard_metrics metrics;

    struct eski_write_admission admission;
    struct eski_segment_writer segment_writer;
    struct eski_direct_writer direct_writer;
    struct eski_early_responses early;
    struct eski_reads reads;
    struct eski_batch_cache batch_cache;
    struct eski_replication replicas;
    struct eski_kept_files files;
    struct eski_kept_indexes indexes;
    /* The partitions that wait for search/last_record.c. The first one may be in its search. */
    struct esk_link last_record_searches;
    bool is_searching_last_record;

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
    size_t starting;   /* The number of Raft groups that the shard's start still waits for. */
    size_t gate_count; /* The operations inside the gate (job.h), which a stop waits for. */
    struct esk_mail mail;
};
