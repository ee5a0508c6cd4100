/* SPDX-License-Identifier: Apache-2.0 */
/* Creates and removes partitions while the shard runs. A new partition exists once its first state
 * is durable; its first tail flush creates its folder and files. A removed partition leaves the
 * shard's map at once. Its memory is freed when the last operation on it ends, and its files are
 * removed after all jobs that are already queued. The terms are defined in log/state.h and
 * log/file_lock.h. */
#include "partition/cleaning/cleaning.h"

#include "base/assert.h"
#include "base/min_max.h"
#include "base/mutation.h"
#include "base/time_units.h"
#include "partition/recovery/recovery.h"
#include "partition/replication/replication.h"
#include "partition/salvage.h"
#include "storage/incoming.h"

#include <stdlib.h>

#define REMOVAL_RETRY_NS ESK_NS_PER_S

/* The journal append that stores a new Raft group's first state. */
struct bootstrap {
    struct esk_journal_append append;
    struct esk_raft_group_state state;
    struct esk_partition *partition;
};

static void bootstrap_persisted(struct esk_journal_append *) {
}

static void bootstrap_durable(struct esk_journal_append *append) {
    struct bootstrap *bootstrap = ESK_CONTAINER(append, struct bootstrap, append);
    struct esk_partition *partition = bootstrap->partition;
    free(bootstrap);
    if (!eski_is_removed(partition)) {
        eski_partition_begin(partition);
    }
    eski_partition_release(partition);
}

/* Appends bootstrap->state to the journal as a whole state, and starts the partition once the state
 * is durable. Takes `bootstrap`. */
static void store_bootstrap(struct esk_partition *partition, struct bootstrap *bootstrap) {
    bootstrap->partition = partition;
    bootstrap->append.group_id = partition->group_id;
    bootstrap->append.state = &bootstrap->state;
    bootstrap->append.strict = true;
    bootstrap->append.persisted = bootstrap_persisted;
    bootstrap->append.durable = bootstrap_durable;
    eski_partition_retain(partition);
    esk_journal_append(partition->shard->journal, &bootstrap->append);
}

/* Creates the empty replica that `spec` describes, with its Raft group, and appends its first state
 * to the journal. The replica counts for `creation` once that state is durable. */
static void create_empty_replica(struct esk_log_shard *shard, const struct esk_partition_spec *spec,
                                 struct esk_partition_creation *creation) {
    struct esk_partition *partition = eski_partition_create(shard, spec);
    partition->recovered = eski_first_state(shard, spec);
    eski_partition_raise_first_term(partition, spec);
    partition->creation = creation;
    eski_partition_set_state(partition, ESKI_PARTITION_STARTING);
    eski_clock_begin(partition, &partition->recovered.clock);
    partition->checkpoint = partition->recovered.checkpoint;
    if (spec->machine == nullptr) {
        eski_segment_add(partition, 0)->begun_ms = esk_partition_time_ms(partition);
    }
    struct bootstrap *bootstrap = esk_alloc_zeroed(1, sizeof(*bootstrap));
    eski_partition_create_raft_group(partition, &bootstrap->state);
    store_bootstrap(partition, bootstrap);
    eski_claims_update(partition);
    if (partition->replica != nullptr) {
        eski_replication_bootstrap(partition, spec->campaigns_first);
    }
}

void esk_log_shard_create_partitions(struct esk_log_shard *shard,
                                     struct esk_partition_creation *creation) {
    eski_assert_in_loop(shard);
    ESK_ASSERT(creation->count > 0);
    creation->waiting = creation->count;
    for (size_t i = 0; i < creation->count; i++) {
        create_empty_replica(shard, &creation->specs[i], creation);
    }
}

/* --- Renaming and resuming lost replicas --- */

/* Only a whole state includes the replica id. A whole state would also overwrite a newer
 * checkpoint, so no checkpoint may be in progress. */
void esk_partition_rename(struct esk_partition *partition, uint64_t replica) {
    ESK_ASSERT(!eski_file_lock_has(partition, ESKI_USE_CHECKPOINT));
    struct bootstrap *bootstrap = esk_alloc_zeroed(1, sizeof(*bootstrap));
    esk_raft_group_rename(partition->group, replica);
    partition->recovered.replica = partition->replica->id = replica;
    eski_partition_state(partition, &bootstrap->state);
    store_bootstrap(partition, bootstrap);
}

bool esk_partition_resume_alone(struct esk_partition *partition, uint64_t replica, uint64_t term) {
    ESK_ASSERT(esk_partition_is_lost(partition));
    if (!esk_partition_is_idle(partition) || partition->leadership.notified_leads) {
        return false;
    }
    struct bootstrap *bootstrap = esk_alloc_zeroed(1, sizeof(*bootstrap));
    struct esk_raft_group_state *state = &partition->recovered;
    uint64_t own_term = esk_raft_group_term(partition->group);
    state->term = ESK_MAX(term, own_term) + (ESK_MUTATED(LOSS_REUSES_EPOCHS) ? 0 : ESK_TERM_GAP);
    state->replica = state->voted_for = replica;
    state->configuration = esk_configuration_of_one(replica);
    state->configuration.index = partition->applied_index;
    state->install_index = state->install_index == ESK_SNAPSHOT_AWAITED ? 0 : state->install_index;
    partition->is_contradicted = false;
    eski_replication_end(partition);
    eski_admission_drop(partition, eski_leadership_refusal(partition));
    eski_replica_destroy(partition);
    esk_raft_group_destroy(partition->group);
    eski_partition_create_raft_group(partition, &bootstrap->state);
    store_bootstrap(partition, bootstrap);
    return true;
}

/* --- Removing partitions and their files --- */

/* A removal is inside the gate from its request until its files are gone. */
struct removal {
    struct eski_job job;
    struct esk_partition_removal *request;
    /* Repeats a removal whose folder could be neither removed nor renamed. The removal must not
     * complete before that, because a new replica would then find the old replica's files. */
    struct esk_timer retry_timer;
    enum esk_err err;
    struct esk_error error;
    size_t waiting; /* The partitions whose files are still in use. */
};

/* A removal's wait for the files of one partition, which it retains meanwhile. */
struct removal_wait {
    struct eski_file_waiter waiter;
    struct removal *removal;
};

static void files_gone(struct eski_job *job) {
    struct removal *removal = ESK_CONTAINER(job, struct removal, job);
    struct esk_log_shard *shard = job->shard;
    if (removal->err != ESK_OK && removal->err != ESK_ERR_IO) {
        esk_timer_start(shard->loop, &removal->retry_timer,
                        esk_loop_now_ns(shard->loop) + REMOVAL_RETRY_NS);
        return;
    }
    if (removal->err != ESK_OK) {
        eski_shard_fail(shard, &removal->error);
    } else {
        ESK_REACHED(TOPIC_DELETED);
        removal->request->done(removal->request);
    }
    free(removal);
    eski_gate_leave(shard);
}

static void remove_files(struct eski_job *job) {
    struct removal *removal = ESK_CONTAINER(job, struct removal, job);
    struct esk_partition_removal *request = removal->request;
    struct esk_log_shard *shard = job->shard;
    bool is_retry = removal->err != ESK_OK;
    removal->err = ESK_OK;
    for (size_t i = 0; i < request->count && removal->err != ESK_ERR_IO; i++) {
        struct esk_error error;
        if (atomic_load(&shard->files_stay)) {
            request->incomplete = true;
            break;
        }
        enum esk_err err = ESK_ERR_NOT_FOUND;
        if (request->sets_aside != nullptr && request->sets_aside[i]) {
            err = esk_raft_group_files_set_aside(shard->options.storage, request->group_ids[i],
                                                 &error);
        }
        /* Remove the folder even if setting it aside failed, because a new replica needs its
         * name. */
        if (err != ESK_ERR_IO) {
            err =
                esk_raft_group_files_remove(shard->options.storage, request->group_ids[i], &error);
        }
        if (err == ESK_OK && shard->options.peers != nullptr) {
            err = esk_incoming_discard(shard->options.storage, request->group_ids[i], &error);
        }
        if (err != ESK_OK) {
            removal->err = err; /* ESK_ERR_IO may be a failed sync, which is fatal. */
            removal->error = error;
        }
        if (err != ESK_OK && err != ESK_ERR_IO && !is_retry) {
            ESK_LOG(shard->options.log, ESK_LOG_WARN, "files-not-removed",
                    "the files of a deleted replica cannot be removed yet; check the disk and "
                    "their permissions",
                    esk_field_u64("group", request->group_ids[i]),
                    esk_field_text("detail", error.text));
        }
    }
}

static void start_job(struct removal *removal) {
    eski_job_start(&removal->job, removal->job.shard->writer, remove_files, files_gone);
}

static void retry_removal(struct esk_timer *timer) {
    start_job(ESK_CONTAINER(timer, struct removal, retry_timer));
}

static void drop(struct esk_log_shard *shard, struct esk_partition *partition) {
    eski_partition_retain(partition);
    eski_partition_set_state(partition, ESKI_PARTITION_REMOVED);
    eski_partition_recovery_end(partition);
    esk_u64_map_remove(&shard->partitions, partition->group_id);
    esk_deadlines_remove(&shard->segment_writer.oldest, &partition->flush.oldest);
    esk_list_remove(&partition->flush.full);
    esk_list_remove(&partition->flush.checkpoint_requests);
    eski_retention_resume(partition);
    eski_compaction_on_removal(partition);
    /* No entry may follow the group's forget record in the journal. */
    eski_direct_writer_drain(partition);
    eski_replication_end(partition);
    eski_early_batches_end(partition, ESK_ERR_UNAVAILABLE);
    esk_journal_forget(shard->journal, partition->group_id);
    eski_reads_end(partition, ESK_ERR_NOT_FOUND);
    eski_sequences_end(partition);
    if (partition->creation != nullptr) { /* The partition was deleted before it began to serve. */
        struct esk_partition_creation *creation = partition->creation;
        partition->creation = nullptr;
        if (--creation->waiting == 0) {
            creation->done(creation);
        }
    }
    eski_partition_release(partition);
}

static void take_files(struct eski_file_waiter *waiter) {
    struct removal_wait *wait = ESK_CONTAINER(waiter, struct removal_wait, waiter);
    struct removal *removal = wait->removal;
    if (!eski_file_lock_take(waiter)) {
        return;
    }
    eski_partition_release(waiter->partition);
    free(wait);
    if (--removal->waiting == 0) {
        start_job(removal);
    }
}

static void drop_for_removal(struct removal *removal, struct esk_partition *partition) {
    eski_partition_retain(partition);
    eski_admission_drop(partition, ESK_ERR_NOT_FOUND);
    drop(partition->shard, partition);
    if (eski_file_lock_allows(partition, ESKI_USE_REMOVAL)) {
        eski_file_lock_acquire(partition, ESKI_USE_REMOVAL);
    } else if (!ESK_MUTATED(REMOVAL_BESIDE_RANGE)) {
        if (eski_file_lock_has(partition, ESKI_USE_DIRECT_WRITE)) {
            ESK_REACHED(REMOVAL_AWAITS_RANGE);
        }
        struct removal_wait *wait = esk_alloc(sizeof(*wait));
        wait->removal = removal;
        removal->waiting++;
        eski_file_lock_wait(&wait->waiter, partition, ESKI_USE_REMOVAL, take_files);
        return;
    }
    eski_partition_release(partition);
}

void esk_log_shard_remove_partitions(struct esk_log_shard *shard,
                                     struct esk_partition_removal *removal) {
    eski_assert_in_loop(shard);
    struct removal *state = esk_alloc(sizeof(*state));
    *state = (struct removal){
        .job = eski_shard_job(shard), .request = removal, .retry_timer.run = retry_removal};
    removal->incomplete = false;
    eski_gate_enter(shard);
    for (size_t i = 0; i < removal->count; i++) {
        struct esk_partition *partition = esk_log_shard_find(shard, removal->group_ids[i]);
        if (partition != nullptr) {
            drop_for_removal(state, partition);
        }
    }
    if (state->waiting == 0) {
        start_job(state);
    }
}

void esk_log_shard_replace_partition(struct esk_log_shard *shard,
                                     struct esk_partition_creation *creation) {
    ESK_ASSERT(creation->count == 1);
    ESK_ASSERT(creation->specs[0].machine != nullptr);
    drop(shard, esk_log_shard_find(shard, creation->specs[0].group_id));
    esk_log_shard_create_partitions(shard, creation);
}
