/* SPDX-License-Identifier: Apache-2.0 */
/* Runs a produce that has a producer_id. The name is resolved in the home shard. On a standalone
 * broker the request then visits the owning shards in ascending order. In each shard it requests
 * the sequence locks of all its partitions at once, validates the sequences, and compares
 * any duplicates. This order prevents deadlock, and keeps one request from overtaking another in
 * any partition.
 *
 * When the last part is valid, all parts are submitted. If any part is invalid, the locks are
 * released and nothing is written. If one shard owns all the partitions, this takes at most one
 * mail. */
#include "broker/produce/produce_private.h"

#include "observe/limits.h"

#include <inttypes.h>
#include <stdlib.h>

/* --- Setting up a request's sequence state, and reading its results --- */

static int compare_parts(const void *a, const void *b) {
    const struct eski_produce_part *left = ((const struct eski_sequenced_part *)a)->part;
    const struct eski_produce_part *right = ((const struct eski_sequenced_part *)b)->part;
    if (left->owner != right->owner) {
        /* Comparing the pointers is valid, because all shards are in one array. */
        return left->owner < right->owner ? -1 : 1;
    }
    return left->partition < right->partition ? -1 : left->partition > right->partition;
}

void eski_sequenced_init(struct eski_produce_job *job) {
    size_t bytes = sizeof(struct eski_sequenced_produce) +
                   job->part_count * sizeof(struct eski_sequenced_part) +
                   job->record_count * sizeof(struct esk_sequence);
    struct eski_sequenced_produce *made = esk_alloc_zeroed(1, bytes);
    job->sequenced = made;
    made->job = job;
    made->parts = (struct eski_sequenced_part *)(made + 1);
    struct esk_sequence *items = (struct esk_sequence *)(made->parts + job->part_count);
    for (uint32_t i = 0; i < job->part_count; i++) {
        made->parts[i].sequenced = made;
        made->parts[i].part = &job->parts[i];
        made->parts[i].sequences.items = items;
        items += job->parts[i].record_count;
    }
    for (uint32_t i = 0; i < job->record_count; i++) {
        struct esk_sequences *sequences = &made->parts[eski_produce_part_index(job, i)].sequences;
        sequences->items[sequences->count++] =
            (struct esk_sequence){.sequence = job->sequences[i], .record = i};
    }
    if (job->part_count > 1) {
        qsort(made->parts, job->part_count, sizeof(made->parts[0]), compare_parts);
    }
    for (uint32_t i = 0; i < job->part_count; i++) {
        made->parts[i].part->sequenced = &made->parts[i];
    }
}

void eski_sequenced_next_run(struct eski_produce_part *part, struct esk_produce_run *run) {
    const struct esk_sequence *item = &part->sequenced->sequences.items[part->next++];
    uint64_t base = part->submit.base_offset;
    *run = (struct esk_produce_run){.partition = part->partition,
                                    .count = 1,
                                    .offset = item->offset + (item->here ? base : 0),
                                    .duplicate = item->duplicate};
}

/* --- Refusing a request --- */

static void refused(struct esk_mail *mail) {
    struct eski_sequenced_produce *sequenced =
        ESK_CONTAINER(mail, struct eski_sequenced_produce, mail);
    enum esk_err err = sequenced->err;
    if (!sequenced->has_error_text) {
        err = eski_explain(err, &sequenced->job->produce->error);
    }
    eski_produce_refuse(sequenced->job, err);
}

static void one_back(struct eski_sequenced_produce *sequenced) {
    if (--sequenced->waiting == 0) {
        refused(&sequenced->mail);
    }
}

static void last_back(struct esk_mail *mail) {
    one_back(ESK_CONTAINER(mail, struct eski_sequenced_produce, mail));
}

static void part_back(struct esk_mail *mail) {
    one_back(ESK_CONTAINER(mail, struct eski_sequenced_part, mail)->sequenced);
}

static void release_run(struct esk_mail *mail) {
    struct eski_sequenced_part *part = ESK_CONTAINER(mail, struct eski_sequenced_part, mail);
    esk_sequences_unlock(&part->sequences);
    eski_post(part->sequenced->job->home, mail, part_back);
}

/* Releases the request's locks in all shards and fails the request. Runs in the shard of the part
 * that failed. */
static void release_locks(struct eski_sequenced_produce *sequenced) {
    const struct esk_broker_shard *here = sequenced->here;
    uint32_t count = sequenced->end;
    sequenced->waiting = 1;
    for (uint32_t i = 0; i < count; i++) {
        const struct eski_sequenced_part *part = &sequenced->parts[i];
        sequenced->waiting += part->held && part->part->owner != here;
    }
    for (uint32_t i = 0; i < count; i++) {
        struct eski_sequenced_part *part = &sequenced->parts[i];
        if (part->held && part->part->owner != here) {
            eski_post(part->part->owner, &part->mail, release_run);
        } else if (part->held) {
            esk_sequences_unlock(&part->sequences);
        }
    }
    eski_post(sequenced->job->home, &sequenced->mail, last_back);
}

enum esk_err eski_sequences_validate(struct esk_sequences *sequences, uint32_t partition,
                                     struct esk_error *error) {
    enum esk_sequence_verdict verdict = esk_sequences_validate(sequences);
    const struct esk_sequence *item = &sequences->items[sequences->failed];
    switch (verdict) {
    case ESK_SEQUENCE_FITS:
        return ESK_OK;
    case ESK_SEQUENCE_GAP:
        return esk_fail(error, ESK_ERR_SEQUENCE_GAP,
                        "sequence gap: records[%" PRIu32 "].sequence is %" PRId64
                        ", partition %" PRIu32 " expects %" PRIu64
                        ": send the missing records first",
                        item->record, item->sequence, partition, sequences->expected);
    case ESK_SEQUENCE_TOO_LOW:
        return esk_fail(
            error, ESK_ERR_SEQUENCE_TOO_LOW,
            "sequence too low: records[%" PRIu32 "].sequence is %" PRId64 ", partition %" PRIu32
            " expects %" PRIu64 " and knows at most the %d before it",
            item->record, item->sequence, partition, sequences->expected, ESK_SEQUENCE_WINDOW);
    case ESK_SEQUENCE_FULL:
        esk_limit_refuse(ESK_LIMIT_PRODUCER_MEMORY);
        return esk_fail(error, ESK_ERR_UNAVAILABLE,
                        "too many producers: there is no memory for another producer's sequence "
                        "numbers; use fewer producer ids, or raise --memory");
    }
    return ESK_ERR_INTERNAL;
}

/* --- Submitting a valid request --- */

static void part_abandoned(struct eski_sequenced_write *write) {
    struct eski_produce_part *part = ESK_CONTAINER(write, struct eski_sequenced_part, write)->part;
    eski_post(part->owner, &part->mail, eski_produce_part_fail);
}

/* Submits a validated part without its duplicates. Runs in the owner's loop, with the part's lock
 * held. */
static void commit_run(struct esk_mail *mail) {
    struct eski_sequenced_part *sequenced = ESK_CONTAINER(mail, struct eski_sequenced_part, mail);
    sequenced->part->submit.done = eski_produce_part_written;
    eski_sequenced_write_start(&sequenced->write);
}

/* Submits all parts once all are valid. Runs in the shard of the last part. */
static void commit(struct eski_sequenced_produce *sequenced) {
    struct eski_produce_job *job = sequenced->job;
    const struct esk_broker_shard *here = sequenced->here;
    uint32_t count = job->part_count;
    job->waiting = count;
    /* The request may be freed once the last part is sent. */
    for (uint32_t i = 0; i < count; i++) {
        struct eski_sequenced_part *part = &sequenced->parts[i];
        if (part->part->owner == here) {
            commit_run(&part->mail);
        } else {
            eski_post(part->part->owner, &part->mail, commit_run);
        }
    }
}

/* --- Acquiring the sequence locks --- */

static void walk(struct eski_sequenced_produce *sequenced);

static void walk_run(struct esk_mail *mail) {
    walk(ESK_CONTAINER(mail, struct eski_sequenced_produce, mail));
}

/* Continues in the next shard, or fails the request, once this shard's parts are compared. */
static void count_comparison(struct eski_sequenced_produce *sequenced) {
    if (--sequenced->waiting > 0) {
        return;
    }
    if (sequenced->err != ESK_OK) {
        release_locks(sequenced);
        return;
    }
    sequenced->at = sequenced->end;
    walk(sequenced);
}

static void compared(struct eski_sequenced_write *write, enum esk_err err) {
    struct eski_sequenced_part *part = ESK_CONTAINER(write, struct eski_sequenced_part, write);
    struct eski_sequenced_produce *sequenced = part->sequenced;
    if (err == ESK_OK && write->different != nullptr && !write->submit->is_conditional) {
        sequenced->err =
            eski_duplicates_explain(write, part->part->partition, &sequenced->job->produce->error);
        sequenced->has_error_text = true;
    } else if (sequenced->err == ESK_OK) {
        sequenced->err = err;
    }
    count_comparison(sequenced);
}

/* Validates this shard's parts. Runs once all lock requests in this shard have completed. */
static void validate(struct eski_sequenced_produce *sequenced) {
    for (uint32_t i = sequenced->at; i < sequenced->end && sequenced->err == ESK_OK; i++) {
        struct eski_sequenced_part *part = &sequenced->parts[i];
        sequenced->err = eski_sequences_validate(&part->sequences, part->part->partition,
                                                 &sequenced->job->produce->error);
        sequenced->has_error_text = sequenced->err != ESK_OK;
    }
    sequenced->waiting = 1;
    for (uint32_t i = sequenced->at; i < sequenced->end && sequenced->err == ESK_OK; i++) {
        struct eski_sequenced_part *part = &sequenced->parts[i];
        part->write =
            (struct eski_sequenced_write){.owner = part->part->owner,
                                          .sequences = &part->sequences,
                                          .submit = &part->part->submit,
                                          .is_encoded = sequenced->job->produce->is_encoded,
                                          .abandoned = part_abandoned};
        if (part->sequences.new_count < part->sequences.count) {
            sequenced->waiting++;
            eski_duplicates_compare(&part->write, compared);
        }
    }
    count_comparison(sequenced);
}

static void count_acquired_lock(struct eski_sequenced_produce *sequenced) {
    if (--sequenced->waiting == 0) {
        validate(sequenced);
    }
}

static void taken(struct esk_sequences *sequences, enum esk_err err) {
    struct eski_sequenced_part *part =
        ESK_CONTAINER(sequences, struct eski_sequenced_part, sequences);
    part->held = err == ESK_OK;
    if (err != ESK_OK) {
        part->sequenced->err = err;
    }
    count_acquired_lock(part->sequenced);
}

/* Requests the lock for part `i`. All of a shard's locks are requested together, so that no later
 * request gets ahead in some of the lock queues. */
static void acquire_shard_locks(struct eski_sequenced_produce *sequenced, uint32_t i) {
    struct eski_sequenced_part *part = &sequenced->parts[i];
    struct esk_partition *partition =
        esk_log_shard_find(sequenced->here->owned->log,
                           esk_partition_group(&sequenced->job->groups, part->part->partition));
    if (partition == nullptr) { /* The topic was deleted after routing. */
        sequenced->err = ESK_ERR_NOT_FOUND;
        return;
    }
    part->sequences.producer_id = sequenced->producer_id;
    part->sequences.taken = taken;
    part->held = esk_sequences_lock(partition, &part->sequences);
    sequenced->waiting += !part->held;
}

/* Fails the request and returns true if the producer was removed after its id was looked up. */
static bool refuse_forgotten(struct eski_sequenced_produce *sequenced) {
    struct esk_produce *produce = sequenced->job->produce;
    if (esk_producer_by_id(&sequenced->here->catalogue.producers, sequenced->producer_id) !=
        nullptr) {
        return false;
    }
    sequenced->has_error_text = true;
    sequenced->err =
        esk_fail(&produce->error, ESK_ERR_UNAVAILABLE,
                 "producer_id '%.*s' was forgotten meanwhile: send it again",
                 (int)produce->producer_id.size, (const char *)produce->producer_id.data);
    return true;
}

/* Moves to the next shard and requests the locks for its parts, or submits the request after the
 * last shard. */
static void walk(struct eski_sequenced_produce *sequenced) {
    struct eski_produce_job *job = sequenced->job;
    if (sequenced->at == job->part_count) {
        commit(sequenced);
        return;
    }
    struct esk_broker_shard *owner = sequenced->parts[sequenced->at].part->owner;
    /* Travel through the home shard, to arrive after earlier requests' mail. */
    if (owner != sequenced->here) {
        sequenced->here = sequenced->here == job->home ? owner : job->home;
        eski_post(sequenced->here, &sequenced->mail, walk_run);
        return;
    }
    sequenced->waiting = 1;
    /* A removed producer's windows are being deleted, so no new window may be created. */
    bool forgotten = refuse_forgotten(sequenced);
    for (sequenced->end = sequenced->at;
         !forgotten && sequenced->end < job->part_count &&
         sequenced->parts[sequenced->end].part->owner == sequenced->here;
         sequenced->end++) {
        acquire_shard_locks(sequenced, sequenced->end);
    }
    count_acquired_lock(sequenced);
}

/* --- Starting a request: resolving the producer's name to its id --- */

/* Starts the locking or, in a cluster, forwards the parts. A request that visits several shards
 * could be overtaken, so it makes esk_broker_produce_waits true. */
static void start_walk(struct eski_sequenced_produce *sequenced) {
    struct eski_produce_job *job = sequenced->job;
    if (job->home->transport != nullptr) {
        job->produce->internal = nullptr;
        eski_produce_forward(job);
        return;
    }
    bool several =
        sequenced->parts[0].part->owner != sequenced->parts[job->part_count - 1].part->owner;
    job->produce->internal = several ? job : nullptr;
    sequenced->here = job->home;
    walk(sequenced);
}

/* A request that waits for its producer name to be registered in the catalogue. */
struct first_use {
    struct eski_producer_use use;
    struct eski_sequenced_produce *sequenced;
};

static void resolved(struct eski_producer_use *use, enum esk_err err) {
    struct first_use *first = ESK_CONTAINER(use, struct first_use, use);
    struct eski_sequenced_produce *sequenced = first->sequenced;
    sequenced->producer_id = use->id;
    if (err != ESK_OK) {
        sequenced->job->produce->error = use->change.error;
    }
    free(first);
    if (err != ESK_OK) {
        eski_produce_refuse(sequenced->job, err);
        return;
    }
    start_walk(sequenced);
}

void eski_sequenced_start(struct eski_produce_job *job) {
    struct eski_sequenced_produce *sequenced = job->sequenced;
    struct esk_produce *produce = job->produce;
    enum esk_err err =
        eski_producer_resolve(job->home, produce->producer_id, produce->owner,
                              job->parts[0].timestamp_ms, &sequenced->producer_id, &produce->error);
    if (err == ESK_OK) {
        start_walk(sequenced);
    } else if (err == ESK_ERR_AGAIN) {
        struct first_use *first = esk_alloc_zeroed(1, sizeof(*first));
        first->sequenced = sequenced;
        first->use.shard = job->home;
        first->use.name = produce->producer_id;
        first->use.owner = produce->owner;
        first->use.done = resolved;
        produce->internal = job;
        eski_producer_use_start(&first->use);
    } else {
        sequenced->err = err;
        sequenced->has_error_text = true;
        eski_post(job->home, &sequenced->mail, refused);
    }
}
