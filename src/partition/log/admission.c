/* SPDX-License-Identifier: Apache-2.0 */
/* Admission of submits: room in the journal, in memory for tails, and in the ballast.
 *
 * Invariants: a submit that waits for room makes all later ones of the shard wait behind it; what
 * is admitted has a place in the ballast until it is in a segment. A full disk refuses what would
 * write more (ESK_ERR_NO_SPACE) and lets deletions pass: the journal keeps room for them. From the
 * first refusal on the disk is asked by a timer whether there is room again, so that the first
 * write after that is taken, and the log and /readyz say how it stands. */
#include "partition/log/log.h"

#include "base/assert.h"
#include "storage/reserve.h"

#include <stdlib.h>

#define TELL_NO_SPACE_NS UINT64_C(10000000000) /* 10 s between two lines about a full disk */
#define ROOM_RETRY_NS UINT64_C(20000000)       /* 20 ms: how often who waits looks again */
#define REFUSAL_WAITS_NS UINT64_C(2000000000)  /* 2 s: a journal file is made within them */
#define FULL_RETRY_NS UINT64_C(1000000000)     /* 1 s: the same while nobody waits for the answer */

/* ESK_OK: admitted. ESK_ERR_AGAIN: it has to wait. */
static enum esk_err try_to_admit(struct esk_shard *shard, const struct esk_submit *submit) {
    if (shard->failed) {
        return ESK_ERR_UNAVAILABLE;
    }
    enum esk_err err;
    if (!esk_journal_has_room(shard->journal, &err) &&
        !(err == ESK_ERR_NO_SPACE && submit->frees_room)) {
        return err;
    }
    if (!esk_entry_has_batch(submit->kind)) {
        return ESK_OK;
    }
    uint64_t size = submit->block->size;
    if (shard->admission.tail_bytes > 0 &&
        shard->admission.tail_bytes + size > shard->options.tail_bytes_max) {
        return shard->mover.stuck ? ESK_ERR_NO_SPACE : ESK_ERR_AGAIN;
    }
    err = esk_reserve_take(shard->options.storage->reserve, size);
    if (err == ESK_OK) {
        shard->admission.tail_bytes += size;
        shard->admission.reserved_bytes += size;
        shard->admission.admitted++;
        esk_counter_set(&shard->metrics.tail_bytes, shard->admission.tail_bytes);
        uint64_t ahead = esk_reserve_wanted(shard->options.storage->reserve);
        if (ahead > 0) {
            eski_ballast_change(shard, false, ahead);
        }
        return ESK_OK;
    }
    eski_ballast_change(shard, false, size); /* also after NO_SPACE: there may be room by now */
    return err;
}

static uint64_t no_room_count(const struct esk_shard *shard) {
    return shard->admission.no_room_count + esk_journal_no_room_count(shard->journal);
}

/* What is known of a full disk is as old as the last try. So a refusal waits until one has failed
 * that began behind the submit, which is the second to end: the first write after somebody made
 * room is taken. */
static enum esk_err admit(struct esk_shard *shard, struct esk_submit *submit) {
    enum esk_err err = try_to_admit(shard, submit);
    if (err != ESK_ERR_NO_SPACE) {
        return err;
    }
    uint64_t now_ns = esk_loop_now_ns(shard->loop);
    uint64_t tries = no_room_count(shard);
    if (submit->refused_at_ns == 0) {
        submit->refused_at_ns = now_ns + REFUSAL_WAITS_NS;
        submit->refused_after = tries + 2;
    }
    return tries < submit->refused_after && now_ns < submit->refused_at_ns ? ESK_ERR_AGAIN : err;
}

static void watch_room(struct esk_shard *shard) {
    esk_timer_start(shard->loop, &shard->admission.full_timer,
                    esk_loop_now_ns(shard->loop) + FULL_RETRY_NS);
}

/* The journal and the moves try by themselves, and the ballast is made to: there is room again when
 * none of them has failed for a while. */
void eski_room_look(struct esk_timer *timer) {
    struct esk_shard *shard = ESK_CONTAINER(timer, struct esk_shard, admission.full_timer);
    if (shard->failed || shard->stopping) {
        return;
    }
    uint64_t tries = no_room_count(shard);
    if (tries != shard->admission.no_room_seen || shard->admission.growing) {
        shard->admission.no_room_seen = tries;
        eski_ballast_change(shard, false, shard->admission.grow_bytes);
        watch_room(shard);
        return;
    }
    esk_counter_set(&shard->metrics.is_full, 0);
    shard->admission.no_space_told_ns = 0;
    ESK_LOG(shard->options.log, ESK_LOG_INFO, "produce_space",
            "there is room on the disk: produces are taken again",
            esk_field_u64("shard", shard->options.journal.shard));
}

/* A line at the first refusal, and again while it goes on. */
static void tell_no_space(struct esk_shard *shard, enum esk_err err) {
    uint64_t now = esk_loop_now_ns(shard->loop);
    if (err == ESK_ERR_NO_SPACE && esk_counter_get(&shard->metrics.is_full) == 0) {
        esk_counter_set(&shard->metrics.is_full, 1);
        shard->admission.no_room_seen = 0;
        watch_room(shard);
    }
    if (err == ESK_ERR_NO_SPACE && now >= shard->admission.no_space_told_ns) {
        shard->admission.no_space_told_ns = now + TELL_NO_SPACE_NS;
        ESK_LOG(shard->options.log, ESK_LOG_WARN, "produce_no_space",
                "the disk is full: produces are refused until there is room",
                esk_field_u64("shard", shard->options.journal.shard));
    }
}

static void wait_for_room(struct esk_shard *shard) {
    esk_timer_start(shard->loop, &shard->admission.room_timer,
                    esk_loop_now_ns(shard->loop) + ROOM_RETRY_NS);
    eski_mover_kick(shard);
}

static void take_out(struct esk_submit *submit, enum esk_err err) {
    struct esk_partition *partition = submit->partition;
    struct esk_shard *shard = partition->shard;
    esk_list_remove(&submit->link);
    if (err == ESK_OK) {
        eski_submit_now(submit);
    } else {
        tell_no_space(shard, err);
        eski_submit_fail(submit, err);
    }
    eski_partition_release(partition);
}

void eski_waiting_kick(struct esk_shard *shard) {
    struct esk_link *link;
    while ((link = esk_list_first(&shard->admission.waiting)) != NULL) {
        struct esk_submit *submit = ESK_CONTAINER(link, struct esk_submit, link);
        enum esk_err err = admit(shard, submit);
        if (err == ESK_ERR_AGAIN) {
            wait_for_room(shard);
            return;
        }
        take_out(submit, err);
    }
}

void eski_waiting_drop_removed(struct esk_shard *shard) {
    struct esk_link *next;
    for (struct esk_link *link = shard->admission.waiting.next; link != &shard->admission.waiting;
         link = next) {
        struct esk_submit *submit = ESK_CONTAINER(link, struct esk_submit, link);
        next = link->next;
        if (submit->partition->removed) {
            take_out(submit, ESK_ERR_NOT_FOUND);
        }
    }
}

void esk_partition_submit(struct esk_partition *partition, struct esk_submit *submit) {
    struct esk_shard *shard = partition->shard;
    eski_assert_in_loop(shard);
    submit->partition = partition;
    submit->refused_at_ns = 0;
    ESK_ASSERT(esk_entry_has_batch(submit->kind) || partition->machine != NULL);
    ESK_ASSERT((submit->kind == ESK_ENTRY_PRODUCER) == (submit->sequences != NULL));
    if (!partition->serving || shard->stopping) {
        eski_submit_fail(submit, ESK_ERR_UNAVAILABLE);
        return;
    }
    enum esk_err err =
        esk_list_empty(&shard->admission.waiting) ? admit(shard, submit) : ESK_ERR_AGAIN;
    if (err == ESK_OK) {
        eski_submit_now(submit);
    } else if (err == ESK_ERR_AGAIN) {
        eski_partition_retain(partition);
        esk_list_append(&shard->admission.waiting, &submit->link);
        wait_for_room(shard);
    } else {
        tell_no_space(shard, err);
        eski_submit_fail(submit, err);
    }
}
