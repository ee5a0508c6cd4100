/* SPDX-License-Identifier: Apache-2.0 */
/* A node's queue of catalogue changes. Only the first change, or the first batch of changes
 * (change_batch.h), has a proposal. A proposal takes effect at most once, so it may be sent any
 * number of times, to any leader. It needs no response: the next revision either is this proposal
 * or proves that the proposal can never take effect.
 *
 * A change that writes nothing gets no such proof that this node's catalogue was current. It leaves
 * the queue to pass a read barrier, and is decided again if the catalogue has changed by then.
 *
 * The callbacks stand for this sequential code:
 *
 *   go to shard 0, and await the change's turn           // esk_change_submit, enqueue
 *   repeat:
 *       decide the change on the current catalogue       // propose_batch, decide_change
 *       if it writes nothing: await a read barrier       // end_without_entry, barrier_passed
 *       send the proposal, again and again               // send_if_due, poll_proposal
 *       await the next revision                          // eski_changes_revised
 *   until that revision is the proposal
 *   return, and await the other nodes                    // eski_change_complete, answer_at_home
 */
#include "broker/metadata/changes_private.h"

#include "base/min_max.h"
#include "base/mutation.h"
#include "base/time_units.h"
#include "broker/metadata/catalogue_barrier.h"
#include "broker/metadata/change_batch.h"

#include <stdlib.h>

#define POLL_MS 20     /* How often a pending proposal checks for a new leader of the catalogue. */
#define REPEAT_MS 1000 /* How often a pending proposal is resent to the same leader. */
/* A batch times out with its first change, which may shorten another change's timeout by this. */
#define BATCH_SPREAD_MS 250

/* A change in progress. Shard 0 owns it from its arrival until the result is mailed back. */
struct eski_pending_change {
    struct esk_mail mail;
    struct esk_link link;
    struct esk_broker_shard *home;
    struct esk_change *change;
    uint64_t arrived_ns;
    bool is_written;
    struct esk_catalogue_barrier barrier; /* Has been started if barrier.done is not nullptr. */
    uint64_t decided_revision;            /* The catalogue's revision before the barrier. */
    enum esk_err err;
    struct esk_error error;
};

/* --- Returning a change's result to the shard that submitted it --- */

static void answer_at_home(struct esk_mail *mail) {
    struct eski_pending_change *pending = ESK_CONTAINER(mail, struct eski_pending_change, mail);
    struct esk_change *change = pending->change;
    change->error = pending->error;
    change->missing.count = 0;
    eski_operation_end(pending->home);
    /* A repeated change writes nothing, but a node may still lack the first attempt. */
    if (pending->is_written || (pending->err == ESK_OK && change->reach == ESK_REACH_ALL_NODES)) {
        eski_change_await_propagation(pending->home, change);
    } else {
        change->done(change, pending->err);
    }
    free(pending);
}

void eski_change_complete(struct eski_pending_change *pending) {
    eski_post(pending->home, &pending->mail, answer_at_home);
}

/* --- The queue of catalogue changes: deciding and proposing the first changes --- */

static struct eski_pending_change *first_in_queue(const struct eski_changes *changes) {
    return ESK_CONTAINER(changes->queue.next, struct eski_pending_change, link);
}

static void send_if_due(struct eski_changes *changes) {
    struct esk_broker_shard *shard0 = changes->shard0;
    uint64_t now_ns = esk_loop_now_ns(shard0->loop);
    uint32_t leader = esk_broker_leader(shard0, ESK_CATALOGUE_GROUP);
    if (leader != 0 &&
        (leader != changes->sent_to || now_ns - changes->sent_ns > REPEAT_MS * ESK_NS_PER_MS) &&
        eski_proposal_send(changes, leader)) {
        changes->sent_to = leader;
        changes->sent_ns = now_ns;
        changes->sent_count++;
    }
    if (!esk_broker_is_standalone(shard0)) {
        esk_timer_start(shard0->loop, &changes->timer, now_ns + POLL_MS * ESK_NS_PER_MS);
    }
}

/* Returns when the change's timeout began. It restarts whenever a change succeeds, so a long queue
 * alone causes no failure. */
static uint64_t waiting_since_ns(const struct eski_changes *changes,
                                 const struct eski_pending_change *pending) {
    return ESK_MAX(pending->arrived_ns, changes->progress_ns);
}

static void enqueue(struct esk_mail *mail);

static void barrier_passed(struct esk_catalogue_barrier *barrier, enum esk_err err) {
    struct eski_pending_change *pending =
        ESK_CONTAINER(barrier, struct eski_pending_change, barrier);
    if (err != ESK_OK) {
        pending->err = eski_explain(err, &pending->error);
    } else if (barrier->home->catalogue.revision != pending->decided_revision) {
        pending->error = (struct esk_error){0};
        enqueue(&pending->mail);
        return;
    }
    eski_change_complete(pending);
}

/* Completes a change that writes nothing, after a read barrier if one is needed. Changes with
 * ESK_REACH_THIS_NODE are background tasks that repeat anyway, so they skip the barrier. */
static void end_without_entry(struct esk_broker_shard *shard0,
                              struct eski_pending_change *pending) {
    const struct esk_change *change = pending->change;
    if (pending->barrier.done != nullptr || change->is_decided_locally ||
        change->reach == ESK_REACH_THIS_NODE || !esk_catalogue_barrier_is_needed(shard0) ||
        ESK_MUTATED(CHANGE_REFUSED_UNCONFIRMED)) {
        eski_change_complete(pending);
        return;
    }
    pending->decided_revision = shard0->catalogue.revision;
    pending->barrier.done = barrier_passed;
    esk_catalogue_barrier_begin(shard0, &pending->barrier);
}

/* Refuses an entry that some node could not read. This is no assertion, because a node that has
 * just restarted may know a lower level than the one at which it began a task. */
static enum esk_err check_level(const struct esk_broker_shard *shard0,
                                const struct esk_catalogue_change *entry, struct esk_error *error) {
    const struct esk_kind_rules *rules = &esk_catalogue_kinds[entry->kind];
    const uint8_t level = rules->levels[esk_catalogue_entry_version(entry)];
    return level <= shard0->catalogue.nodes.level
               ? ESK_OK
               : esk_require_level(shard0->broker, level, rules->name, ESK_ERR_CONFLICT, error);
}

/* Adds the change to the batch, postpones it, or removes it from the queue with its result. */
static void decide_change(struct esk_broker_shard *shard0, struct eski_pending_change *pending,
                          struct esk_change_batch *batch) {
    struct esk_change *change = pending->change;
    struct esk_catalogue_change entry = {0};
    struct esk_buffer placements = {0};
    change->placements = &placements;
    change->batch = batch;
    pending->err = change->decide(change, &shard0->catalogue, &entry, &pending->error);
    change->placements = nullptr;
    change->batch = nullptr;
    if (pending->err == ESK_OK) {
        pending->err = check_level(shard0, &entry, &pending->error);
    }
    if (batch->is_postponed) {
        ESK_ASSERT(pending->err == ESK_ERR_AGAIN);
    } else if (pending->err == ESK_OK && (entry.kind != 0 || placements.size > 0)) {
        esk_change_batch_add(batch, &entry, esk_buffer_slice(&placements));
    } else {
        esk_change_batch_omit(batch);
        esk_list_remove(&pending->link);
        end_without_entry(shard0, pending);
    }
    esk_buffer_fini(&placements);
}

static bool may_join(const struct eski_changes *changes, const struct esk_change_batch *batch,
                     const struct eski_pending_change *next) {
    const struct eski_pending_change *first = first_in_queue(changes);
    return first->change->may_batch && next->change->may_batch &&
           first->change->frees_room == next->change->frees_room && !batch->is_postponed &&
           !esk_change_batch_is_full(batch) &&
           next->arrived_ns <= waiting_since_ns(changes, first) + BATCH_SPREAD_MS * ESK_NS_PER_MS;
}

/* Decides the first change. If that has an entry, proposes it with the changes that may join it. */
static void propose_batch(struct eski_changes *changes) {
    struct eski_proposal *proposal = &changes->proposal;
    struct esk_change_batch batch;
    proposal->number += 2; /* The number stays odd, so it is never 0. */
    esk_change_batch_init(&batch, &changes->shard0->catalogue, proposal->number);
    struct esk_link *next = changes->queue.next;
    do {
        struct eski_pending_change *pending = ESK_CONTAINER(next, struct eski_pending_change, link);
        next = next->next;
        decide_change(changes->shard0, pending, &batch);
    } while (batch.count > 0 && next != &changes->queue &&
             may_join(changes, &batch, ESK_CONTAINER(next, struct eski_pending_change, link)));
    changes->proposed_count = batch.count;
    proposal->payload = esk_change_batch_finish(&batch);
    if (proposal->payload != nullptr) {
        proposal->revision = changes->shard0->catalogue.revision + 1;
        proposal->frees_room = first_in_queue(changes)->change->frees_room;
        changes->sent_to = 0;
        changes->sent_count = 0;
        send_if_due(changes);
    }
}

static void decide_until_proposal(struct eski_changes *changes) {
    while (changes->proposal.payload == nullptr && !esk_list_empty(&changes->queue)) {
        propose_batch(changes);
    }
}

static void resume_queue(struct esk_mail *mail) {
    struct eski_changes *changes = ESK_CONTAINER(mail, struct eski_changes, mail);
    mail->run = nullptr;
    eski_operation_end(changes->shard0);
    decide_until_proposal(changes);
}

static void resume_queue_later(struct eski_changes *changes) {
    if (changes->mail.run == nullptr) {
        eski_operation_begin(changes->shard0);
        eski_post(changes->shard0, &changes->mail, resume_queue);
    }
}

/* Drops the current proposal. The queue resumes in a later loop iteration, because this may run
 * while the log applies an entry. */
static void end_proposal(struct eski_changes *changes) {
    esk_block_release(changes->proposal.payload);
    changes->proposal.payload = nullptr;
    esk_timer_stop(changes->shard0->loop, &changes->timer);
    resume_queue_later(changes);
}

static void fail_proposal(struct eski_changes *changes, enum esk_err err) {
    for (; changes->proposed_count > 0; changes->proposed_count--) {
        struct eski_pending_change *pending = first_in_queue(changes);
        pending->err = eski_explain(err, &pending->error);
        esk_list_remove(&pending->link);
        eski_change_complete(pending);
    }
    end_proposal(changes);
}

struct eski_pending_change *eski_changes_revised(struct eski_changes *changes, uint64_t number) {
    struct esk_catalogue *catalogue = &changes->shard0->catalogue;
    if (changes->proposal.payload == nullptr || catalogue->revision < changes->proposal.revision) {
        return nullptr;
    }
    if (number == 0 && changes->sent_count > 0) {
        fail_proposal(changes, ESK_ERR_OUTCOME_UNKNOWN);
        return nullptr;
    }
    if (number != changes->proposal.number) {
        end_proposal(changes);
        return nullptr;
    }
    if (--changes->proposed_count == 0) {
        end_proposal(changes);
    }
    struct eski_pending_change *pending = first_in_queue(changes);
    changes->progress_ns = esk_loop_now_ns(changes->shard0->loop);
    esk_list_remove(&pending->link);
    pending->is_written = true;
    if (pending->change->applied != nullptr) {
        pending->change->applied(pending->change, catalogue);
    }
    return pending;
}

void eski_changes_refused(struct eski_changes *changes, uint64_t number, enum esk_err err) {
    if (changes->proposal.payload == nullptr || number != changes->proposal.number) {
        return;
    }
    if (esk_broker_is_standalone(changes->shard0) || err == ESK_ERR_AGAIN) {
        fail_proposal(changes, err);
    } else if (err == ESK_ERR_NO_SPACE) {
        fail_proposal(changes, changes->sent_count == 1 ? err : ESK_ERR_AGAIN);
    } else {
        changes->sent_count -= err != ESK_ERR_OUTCOME_UNKNOWN && changes->sent_count > 0;
        changes->sent_to = 0;
    }
}

/* Resends the proposal or times it out. During a stop the timeout is short, because the leader may
 * be gone. */
static void poll_proposal(struct esk_timer *timer) {
    struct eski_changes *changes = ESK_CONTAINER(timer, struct eski_changes, timer);
    uint64_t since_ns = waiting_since_ns(changes, first_in_queue(changes));
    uint64_t timeout_ms = changes->shard0->stopping ? REPEAT_MS / 4 : ESKI_CHANGE_TIMEOUT_MS;
    if (esk_loop_now_ns(changes->shard0->loop) - since_ns < timeout_ms * ESK_NS_PER_MS) {
        send_if_due(changes);
    } else {
        fail_proposal(changes,
                      changes->sent_count > 0 ? ESK_ERR_OUTCOME_UNKNOWN : ESK_ERR_NO_QUORUM);
    }
}

static void enqueue(struct esk_mail *mail) {
    struct eski_pending_change *pending = ESK_CONTAINER(mail, struct eski_pending_change, mail);
    struct eski_changes *changes = pending->home->broker->changes;
    pending->arrived_ns = esk_loop_now_ns(changes->shard0->loop);
    esk_list_append(&changes->queue, &pending->link);
    if (pending->change->may_batch) {
        resume_queue_later(changes); /* The mails that have arrived may have further changes. */
    } else {
        decide_until_proposal(changes);
    }
}

void esk_change_submit(struct esk_broker_shard *shard, struct esk_change *change) {
    ESK_ASSERT(esk_executor_is_current(&shard->loop->executor));
    struct eski_pending_change *pending = esk_alloc_zeroed(1, sizeof(*pending));
    pending->home = shard;
    pending->change = change;
    eski_operation_begin(shard);
    eski_post(&shard->broker->shards[0], &pending->mail, enqueue);
}

void eski_changes_init(struct esk_broker_shard *shard0) {
    struct eski_changes *changes = esk_alloc_zeroed(1, sizeof(*changes));
    changes->shard0 = shard0;
    changes->proposal.node = shard0->broker->node;
    changes->proposal.number = shard0->broker->start | 1;
    changes->timer.run = poll_proposal;
    esk_list_init(&changes->queue);
    esk_list_init(&changes->revisions);
    shard0->broker->changes = changes;
    shard0->catalogue.revised = eski_revision_arrived;
}
