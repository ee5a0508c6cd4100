/* SPDX-License-Identifier: Apache-2.0 */
/* Removes producers. A catalogue entry removes the name, so that its next use gets a new numeric
 * id. Then each shard removes the old id's sequence windows, over several loop iterations. Windows
 * left by a crash are removed at the next start, because their ids are not in the catalogue. */
#include "broker/produce/producers.h"
#include "broker/produce/producers_private.h"

#include <stdlib.h>

/* The most sequence windows (a producer's recent sequence numbers in one partition) removed per
 * loop iteration. Each takes about 0.2 us. */
#define WINDOWS_PER_ITERATION 1000

static enum eski_visited forget_some(struct eski_visits *visits, struct esk_broker_shard *shard) {
    const struct eski_producer_expiry *expiry =
        ESK_CONTAINER(visits, struct eski_producer_expiry, visits);
    size_t *next = &expiry->next[shard->index];
    size_t budget = WINDOWS_PER_ITERATION;
    /* Limit the ids per iteration too, because an id without windows also takes time. */
    size_t end = *next + WINDOWS_PER_ITERATION;
    while (*next < expiry->count && *next < end &&
           esk_log_shard_forget_producer(shard->owned->log, expiry->ids[*next], &budget)) {
        (*next)++;
    }
    return *next == expiry->count ? ESKI_VISIT_DONE : ESKI_VISIT_AGAIN;
}

static void all_forgotten(struct eski_visits *visits) {
    struct eski_producer_expiry *expiry =
        ESK_CONTAINER(visits, struct eski_producer_expiry, visits);
    free(expiry->next);
    expiry->done(expiry);
}

void eski_producer_expiry_start(struct eski_producer_expiry *expiry) {
    expiry->next = esk_alloc_zeroed(expiry->home->broker->journal_count, sizeof(size_t));
    expiry->visits.home = expiry->home;
    expiry->visits.visit = forget_some;
    expiry->visits.done = all_forgotten;
    eski_visits_start(&expiry->visits);
}

struct following {
    struct eski_producer_expiry expiry;
    uint64_t ids[];
};

static void following_done(struct eski_producer_expiry *expiry) {
    free(ESK_CONTAINER(expiry, struct following, expiry));
}

void eski_producers_forgotten_elsewhere(struct esk_broker_shard *home, struct esk_slice ids) {
    struct following *following = esk_alloc(sizeof(*following) + ids.size);
    following->expiry = (struct eski_producer_expiry){
        .home = home, .done = following_done, .ids = following->ids, .count = ids.size / 8};
    for (size_t i = 0; i < following->expiry.count; i++) {
        following->ids[i] = esk_load_u64(ids.data + 8 * i);
    }
    eski_producer_expiry_start(&following->expiry);
}

/* Returns whether to keep a producer's windows. In a cluster, an id that this node's catalogue has
 * not issued yet is also kept, because the partitions may be ahead of the catalogue. */
static bool keeps(void *context, uint64_t producer_id) {
    const struct esk_broker_shard *shard = context;
    const struct esk_producers *producers = &shard->catalogue.producers;
    return esk_producer_by_id(producers, producer_id) != nullptr ||
           (!esk_broker_is_standalone(shard) && producer_id >= producers->next_id);
}

void eski_producers_purge(struct esk_broker_shard *shard) {
    esk_log_shard_forget_unknown_producers(shard->owned->log, keeps, shard);
}

/* --- Removing a producer by name --- */

struct removal_job {
    struct esk_change change;
    struct eski_producer_expiry expiry;
    struct esk_producer_removal *removal;
    uint64_t id;
    uint8_t id_bytes[8];
};

static enum esk_err decide(struct esk_change *change, const struct esk_catalogue *catalogue,
                           struct esk_catalogue_change *entry, struct esk_error *error) {
    struct removal_job *job = ESK_CONTAINER(change, struct removal_job, change);
    struct esk_slice name = job->removal->producer_id;
    const struct esk_producer *producer = esk_producer_find(&catalogue->producers, name);
    if (producer == nullptr) {
        return esk_fail(error, ESK_ERR_NOT_FOUND, "producer '%.*s' does not exist",
                        name.size > 200 ? 200 : (int)name.size, (const char *)name.data);
    }
    job->id = producer->id;
    esk_store_u64(job->id_bytes, producer->id);
    entry->kind = ESK_CATALOGUE_PRODUCERS_FORGOTTEN;
    entry->producers_forgotten.ids = esk_slice(job->id_bytes, sizeof(job->id_bytes));
    return ESK_OK;
}

static void finish_removal(struct removal_job *job, enum esk_err err) {
    struct esk_producer_removal *removal = job->removal;
    removal->error = job->change.error;
    eski_operation_end(job->expiry.home);
    free(job);
    removal->done(removal, err);
}

static void windows_gone(struct eski_producer_expiry *expiry) {
    finish_removal(ESK_CONTAINER(expiry, struct removal_job, expiry), ESK_OK);
}

static void changed(struct esk_change *change, enum esk_err err) {
    struct removal_job *job = ESK_CONTAINER(change, struct removal_job, change);
    if (err != ESK_OK) {
        finish_removal(job, err);
        return;
    }
    job->expiry.ids = &job->id;
    job->expiry.count = 1;
    job->expiry.done = windows_gone;
    eski_producer_expiry_start(&job->expiry);
}

void esk_broker_producer_remove(struct esk_broker_shard *shard,
                                struct esk_producer_removal *removal) {
    struct removal_job *job = esk_alloc_zeroed(1, sizeof(*job));
    eski_operation_begin(shard);
    job->removal = removal;
    job->expiry.home = shard;
    job->change.decide = decide;
    job->change.done = changed;
    job->change.frees_room = true;
    esk_change_submit(shard, &job->change);
}
