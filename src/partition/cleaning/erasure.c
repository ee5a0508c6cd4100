/* SPDX-License-Identifier: Apache-2.0 */
/* Implements partition/erasure.h in three steps, each of which needs the previous one:
 * 1. Each replica is sealed, checkpointed and compacted up to its offset. Its entries below that
 *    offset are then never written to the journal again.
 * 2. The journal removes the files that have had the topic's payloads.
 * 3. The pool is emptied, and the data directory is searched for other copies.
 *
 * The progress of steps 2 and 3 is kept under a hash of the request and of the replicas' origins.
 * If a replica arrives, leaves or installs a snapshot meanwhile, these steps therefore run again.
 */
#include "partition/erasure.h"

#include "base/counted_by.h"
#include "base/hash.h"
#include "base/min_max.h"
#include "base/time_units.h"
#include "journal/erasure.h"
#include "partition/cleaning/compact_private.h"
#include "partition/cleaning/residue_private.h"
#include "partition/log/raft/raft.h"
#include "partition/transactions.h"
#include "storage/space/erasure.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

#define ERASURES_MAX 64 /* A further erasure replaces the one that was advanced least recently. */
/* A journal that needs longer is reported as an obstacle, so that the caller's wait can end. */
#define JOURNAL_WAIT_NS (600 * ESK_NS_PER_S)

struct erasure {
    uint64_t hash;
    uint64_t begun_ns, advanced_ns;
    uint64_t last_journal_file;
    uint64_t pool_number_end;
    bool is_searching, is_complete;
    enum esk_erasure_reason reason; /* What the last search has found. */
    char path[ESK_ERASURE_SUBJECT_BYTES];
};

struct eski_erasures {
    struct esk_compaction_pass pass;
    bool awaits_pass;
    uint64_t recent_runs[ERASURES_MAX]; /* A ring. */
    size_t run_count;
    struct erasure all[ERASURES_MAX];
};

/* One call of esk_log_shard_erase. */
struct call {
    struct esk_log_shard *shard;
    const struct esk_erasure_scope *scope;
    const enum esk_erasure_place *places;
    struct esk_erasure_waits *waits;
};

static void add_wait(const struct call *call, enum esk_erasure_reason reason, const char *subject) {
    char *first = call->waits->subjects[reason];
    if (call->waits->counts[reason] == 0) {
        snprintf(first, ESK_ERASURE_SUBJECT_BYTES, "%s", subject);
    } else if (strcmp(first, subject) == 0) {
        return; /* Another shard has reported the same. */
    }
    call->waits->counts[reason]++;
}

static void add_partition_wait(const struct call *call, enum esk_erasure_reason reason,
                               uint32_t number) {
    char subject[32];
    snprintf(subject, sizeof(subject), "partition %" PRIu32, number);
    add_wait(call, reason, subject);
}

static struct esk_partition *find_replica(const struct call *call, uint32_t number) {
    return esk_log_shard_find(call->shard, esk_partition_group(&call->scope->groups, number));
}

/* --- Step 1: compacting the replicas --- */

/* Returns the offset to compact up to. A segment without batches is never sealed. */
static uint64_t compaction_end(const struct esk_partition *partition, uint64_t offset) {
    const struct eski_segment *active = eski_active_segment(partition);
    return active->bytes == 0 ? ESK_MIN(offset, active->base_offset) : offset;
}

static bool has_reached(const struct esk_partition *partition, uint64_t offset) {
    return partition != nullptr && eski_is_serving(partition) && partition->next_offset >= offset;
}

static bool is_compacted(const struct esk_partition *partition, uint64_t end) {
    const struct eski_cleaned_state *cleaned = &partition->cleaned;
    const struct eski_segment *first = partition->segments[0];
    if (first->base_offset >= end) {
        return true;
    }
    return cleaned->is_known && cleaned->offset >= end &&
           first->end_offset > partition->log_start &&
           ESK_MAX(first->base_offset, cleaned->start_reached) >=
               ESK_MIN(partition->log_start, end);
}

/* Has the next pass compact up to `end`, and returns what that waits for. */
static enum esk_erasure_reason request_compaction(struct esk_partition *partition, uint64_t end) {
    struct eski_cleaned_state *cleaned = &partition->cleaned;
    const struct eski_segment *last = eski_segment_at(partition, end - 1);
    cleaned->offset_wanted = ESK_MAX(cleaned->offset_wanted, end);
    cleaned->start_wanted = ESK_MAX(cleaned->start_wanted, ESK_MIN(partition->log_start, end));
    if (!last->sealed) {
        if (eski_partition_takes_entries(partition) &&
            partition->submit.segment_offset <= last->base_offset) {
            eski_submit_roll(partition, nullptr);
        }
        return ESK_ERASURE_NOT_SEALED;
    }
    const int64_t lag_ms = partition->settings.min_compaction_lag_ms;
    if (esk_partition_stable_offset(partition) < last->end_offset) {
        return ESK_ERASURE_OPEN_TRANSACTION;
    }
    if (lag_ms > 0 && esk_partition_time_ms(partition) - last->timestamp_ms < lag_ms) {
        return ESK_ERASURE_COMPACTION_LAG;
    }
    if (eski_partition_is_sending_snapshot(partition)) {
        return ESK_ERASURE_REPLICA_COPY;
    }
    if (partition->shard->segment_writer.stuck) {
        return ESK_ERASURE_DISK_FULL;
    }
    return cleaned->has_failed || cleaned->failed_passes > 0 ? ESK_ERASURE_COMPACTION_FAILED
                                                             : ESK_ERASURE_COMPACTION;
}

static void pass_done(struct esk_compaction_pass *pass) {
    ESK_CONTAINER(pass, struct eski_erasures, pass)->awaits_pass = false;
}

/* A new run retries failed compactions at once. Otherwise it would report an obstacle that the
 * user has removed, for as long as the backoff and the retry last. */
static void end_backoff_for_new_run(const struct call *call) {
    struct eski_erasures *erasures = call->shard->cleaning->erasures;
    for (size_t i = 0; i < ERASURES_MAX; i++) {
        if (erasures->recent_runs[i] == call->scope->run) {
            return;
        }
    }
    erasures->recent_runs[erasures->run_count++ % ERASURES_MAX] = call->scope->run;
    for (uint32_t i = 0; i < call->scope->groups.count; i++) {
        struct esk_partition *partition = find_replica(call, i);
        if (partition != nullptr) {
            partition->cleaned.has_failed = false;
            partition->cleaned.failed_passes = 0;
        }
    }
}

/* Returns whether all replicas are compacted. */
static bool compact_replicas(const struct call *call) {
    struct eski_erasures *erasures = call->shard->cleaning->erasures;
    bool are_compacted = true, needs_pass = false;
    for (uint32_t i = 0; i < call->scope->groups.count; i++) {
        struct esk_partition *partition = find_replica(call, i);
        const uint64_t offset = call->scope->offsets[i];
        if (partition == nullptr && call->places[i] != ESK_ERASURE_HERE) {
            continue;
        }
        if (!has_reached(partition, offset) ||
            partition->log_start < call->scope->start_offsets[i]) {
            add_partition_wait(call, ESK_ERASURE_REPLICA_BEHIND, i);
            are_compacted = false;
        } else if (!is_compacted(partition, compaction_end(partition, offset))) {
            const enum esk_erasure_reason reason =
                request_compaction(partition, compaction_end(partition, offset));
            add_partition_wait(call, reason, i);
            are_compacted = false;
            /* A pass before the tombstones are sealed would rewrite the older segments in vain. */
            needs_pass |= reason != ESK_ERASURE_NOT_SEALED;
        }
    }
    if (needs_pass && !erasures->awaits_pass) {
        erasures->awaits_pass = true;
        erasures->pass.done = pass_done;
        esk_log_shard_run_compaction(call->shard, &erasures->pass);
    }
    return are_compacted;
}

/* --- Step 2: erasing the journal --- */

static uint64_t hash_of(const struct call *call) {
    uint64_t hash = call->scope->run;
    for (uint32_t i = 0; i < call->scope->groups.count; i++) {
        const struct esk_partition *partition = find_replica(call, i);
        uint64_t parts[] = {hash, call->scope->groups.first, call->scope->offsets[i], 0, 0, 0};
        if (partition != nullptr) {
            parts[3] = partition->replica != nullptr ? partition->replica->id : 1;
            parts[4] = partition->recovered.install_index;
            parts[5] = partition->cleaned.start_reached;
        }
        hash = esk_hash64(parts, sizeof(parts));
    }
    return hash | 1; /* An unused erasure has 0. */
}

static uint64_t erase_journal(const struct call *call) {
    const struct esk_topic_groups *groups = &call->scope->groups;
    ESK_CLEANUP_FREE uint64_t *group_ids = esk_alloc(groups->count * sizeof(*group_ids));
    for (uint32_t i = 0; i < groups->count; i++) {
        group_ids[i] = esk_partition_group(groups, i);
    }
    return esk_journal_erase(call->shard->journal, group_ids, groups->count);
}

/* Finds or begins the erasure. Returns nullptr if all are in use. */
static struct erasure *obtain_erasure(const struct call *call) {
    struct erasure *all = call->shard->cleaning->erasures->all, *oldest = nullptr;
    const uint64_t hash = hash_of(call), now_ns = esk_loop_now_ns(call->shard->loop);
    for (struct erasure *each = all; each < all + ERASURES_MAX; each++) {
        if (each->hash == hash) {
            each->advanced_ns = now_ns;
            return each;
        }
        if (!each->is_searching && (oldest == nullptr || each->advanced_ns < oldest->advanced_ns)) {
            oldest = each;
        }
    }
    if (oldest != nullptr) {
        *oldest = (struct erasure){
            .hash = hash, .begun_ns = now_ns, .advanced_ns = now_ns, .reason = ESK_ERASURE_FILES};
        oldest->last_journal_file = erase_journal(call);
    }
    return oldest;
}

static bool await_journal(const struct call *call, const struct erasure *erasure) {
    enum esk_err err = esk_journal_erasure_result(call->shard->journal, erasure->last_journal_file);
    if (err == ESK_ERR_NO_SPACE) {
        add_wait(call, ESK_ERASURE_DISK_FULL, "the journal");
    } else if (err == ESK_ERR_AGAIN && erasure->advanced_ns < erasure->begun_ns + JOURNAL_WAIT_NS) {
        add_wait(call, ESK_ERASURE_JOURNAL, "");
    } else if (err != ESK_OK) {
        add_wait(call, ESK_ERASURE_JOURNAL_STUCK, "");
    }
    eski_segment_writer_kick(call->shard); /* The journal needs checkpoints. */
    return err == ESK_OK;
}

/* --- Step 3: emptying the pool, and searching for other files --- */

struct search {
    struct eski_job job;
    struct erasure *erasure;
    enum esk_remaining_file found;
    char *path;
    size_t count;
    struct esk_erased_partition partitions[] ESK_COUNTED_BY(count);
};

static void search_files(struct eski_job *job) {
    struct search *search = ESK_CONTAINER(job, struct search, job);
    search->found =
        esk_storage_erase(job->shard->options.storage, search->partitions, search->count,
                          &search->erasure->pool_number_end, &search->path);
}

static void files_searched(struct eski_job *job) {
    static const enum esk_erasure_reason reasons[] = {
        [ESK_REMAINING_NONE] = ESK_ERASURE_FILES,
        [ESK_REMAINING_OBSOLETE] = ESK_ERASURE_OBSOLETE_FILE,
        [ESK_REMAINING_POOLED] = ESK_ERASURE_REUSED_FILE,
        [ESK_REMAINING_LOST] = ESK_ERASURE_LOST_FILE,
        [ESK_REMAINING_BACKUP] = ESK_ERASURE_BACKUP,
    };
    struct search *search = ESK_CONTAINER(job, struct search, job);
    struct erasure *erasure = search->erasure;
    erasure->is_searching = false;
    erasure->is_complete = search->found == ESK_REMAINING_NONE;
    erasure->reason = reasons[search->found];
    snprintf(erasure->path, sizeof(erasure->path), "%s",
             search->path != nullptr ? search->path : "");
    for (size_t i = 0; i < search->count; i++) {
        free(search->partitions[i].segments);
    }
    free(search->path);
    free(search);
}

static void start_search(const struct call *call, struct erasure *erasure) {
    const struct esk_topic_groups *groups = &call->scope->groups;
    struct search *search =
        esk_alloc_zeroed(1, sizeof(*search) + groups->count * sizeof(*search->partitions));
    for (uint32_t i = 0; i < groups->count; i++) {
        if (call->places[i] == ESK_ERASURE_OTHER_SHARD) {
            continue;
        }
        const struct esk_partition *partition = find_replica(call, i);
        const size_t index = search->count++;
        struct esk_erased_partition *erased = &search->partitions[index];
        erased->group_id = esk_partition_group(groups, i);
        erased->end_offset = call->scope->offsets[i];
        if (partition == nullptr) {
            continue;
        }
        erased->segment_count = partition->segment_count;
        erased->segments = esk_alloc_zeroed(erased->segment_count, sizeof(*erased->segments));
        for (size_t s = 0; s < erased->segment_count; s++) {
            erased->segments[s].base_offset = partition->segments[s]->base_offset;
            erased->segments[s].revision = partition->segments[s]->revision;
        }
    }
    erasure->is_searching = true;
    search->erasure = erasure;
    search->job = eski_shard_job(call->shard);
    eski_job_start(&search->job, eski_compactor_of(call->shard), search_files, files_searched);
}

/* A topic may have been tiered before it became compacted. Objects are never rewritten. */
static void report_objects(const struct call *call) {
    for (uint32_t i = 0; i < call->scope->groups.count; i++) {
        const struct esk_partition *partition = find_replica(call, i);
        if (partition != nullptr && partition->producers.manifest != nullptr) {
            add_partition_wait(call, ESK_ERASURE_TIERED, i);
        }
    }
}

void esk_log_shard_erase(struct esk_log_shard *shard, const struct esk_erasure_scope *scope,
                         const enum esk_erasure_place *places, struct esk_erasure_waits *waits) {
    const struct call call = {shard, scope, places, waits};
    eski_assert_in_loop(shard);
    if (!shard->started || eski_cleaning_is_stopping(shard)) {
        add_wait(&call, ESK_ERASURE_NODE_STOPPING, "");
        return;
    }
    if (shard->cleaning->erasures == nullptr) {
        shard->cleaning->erasures = esk_alloc_zeroed(1, sizeof(struct eski_erasures));
    }
    end_backoff_for_new_run(&call);
    if (!compact_replicas(&call)) {
        return;
    }
    eski_reused_files_trim(shard); /* Another shard's search may wait for that. */
    struct erasure *erasure = obtain_erasure(&call);
    if (erasure == nullptr) {
        add_wait(&call, ESK_ERASURE_FILES, "");
    } else if (erasure->is_complete) {
        report_objects(&call);
    } else if (await_journal(&call, erasure)) {
        add_wait(&call, erasure->reason, erasure->path);
        if (!erasure->is_searching) {
            start_search(&call, erasure);
        }
    }
}
