/* SPDX-License-Identifier: Apache-2.0 */
/* Validates and applies the batches of Kafka's producers, and expires their states. */
#include "partition/producers/producer_state.h"

#include "base/assert.h"
#include "base/min_max.h"
#include "base/mutation.h"
#include "model/producer_id.h"

#include <stdlib.h>

/* The most producer states that one ESK_ENTRY_EXPIRE_PRODUCERS entry expires, which takes about 1
 * ms. */
#define ENDED_MAX 10000

void eski_producer_state_discard(struct eski_producers *producers) {
    for (struct esk_link *link = producers->states.next; link != &producers->states;) {
        struct eski_producer_state *window =
            ESK_CONTAINER(link, struct eski_producer_state, in_partition);
        link = link->next;
        free(window->in_flight);
        window->in_flight = nullptr;
        if (window->applied.count == 0) {
            eski_producer_state_destroy(window);
        }
    }
}

bool eski_producer_state_reap(struct eski_producers *producers, size_t most) {
    for (; most > 0 && !esk_list_empty(&producers->states); most--) {
        eski_producer_state_destroy(
            ESK_CONTAINER(producers->states.next, struct eski_producer_state, in_partition));
    }
    return esk_list_empty(&producers->states);
}

/* --- Validating and applying a producer's batches --- */

/* Adds `steps` to a sequence, wrapping from 2^31 - 1 to 0. */
static int32_t sequence_after(int32_t sequence, int32_t steps) {
    return (int32_t)(((uint32_t)sequence + (uint32_t)steps) & INT32_MAX);
}

static void remember_batch(struct eski_last_batches *last, const struct esk_batch_header *header,
                           uint64_t base_offset, bool begins_anew) {
    uint8_t count = begins_anew ? 0 : last->count;
    memmove(last->batches + 1, last->batches, sizeof(last->batches) - sizeof(last->batches[0]));
    last->batches[0] = (struct eski_last_batch){
        .first_sequence = header->base_sequence,
        .last_sequence = sequence_after(header->base_sequence, header->last_offset_delta),
        .base_offset = base_offset,
    };
    last->count = count < ESKI_PRODUCER_STATE_BATCHES ? (uint8_t)(count + 1) : count;
    last->epoch = header->producer_epoch;
}

static enum eski_batch_verdict validate_batch(const struct eski_last_batches *last,
                                              const struct esk_batch_header *header,
                                              uint64_t *original_offset) {
    int32_t first = header->base_sequence;
    if (last->count == 0) {
        return ESKI_BATCH_BEGINS_ANEW;
    }
    if (header->producer_epoch < last->epoch) {
        return ESKI_BATCH_OLD_EPOCH;
    }
    if (header->producer_epoch > last->epoch) {
        return first == 0 ? ESKI_BATCH_BEGINS_ANEW : ESKI_BATCH_OUT_OF_ORDER;
    }
    if (first == sequence_after(last->batches[0].last_sequence, 1)) {
        return ESKI_BATCH_CONTINUES;
    }
    for (uint8_t i = 0; i < last->count; i++) {
        if (last->batches[i].first_sequence == first &&
            last->batches[i].last_sequence == sequence_after(first, header->last_offset_delta)) {
            *original_offset = last->batches[i].base_offset;
            return ESKI_BATCH_DUPLICATE;
        }
    }
    return ESKI_BATCH_OUT_OF_ORDER;
}

static const struct eski_last_batches *submitted_batches(const struct eski_producer_state *window) {
    static const struct eski_last_batches none = {0};
    if (window == nullptr) {
        return &none;
    }
    return window->in_flight != nullptr ? &window->in_flight->submitted : &window->applied;
}

static void add_in_flight(struct eski_producer_state *window, const struct esk_batch_header *header,
                          uint64_t base_offset, bool begins_anew, uint64_t owner) {
    if (window->in_flight == nullptr) {
        window->in_flight = esk_alloc(sizeof(*window->in_flight));
        *window->in_flight = (struct eski_batches_in_flight){.submitted = window->applied};
    }
    remember_batch(&window->in_flight->submitted, header, base_offset, begins_anew);
    window->in_flight->count++;
    window->in_flight->owner = owner;
}

/* Returns whether a transactional batch that does not continue the producer's sequence goes back to
 * a sequence from before its transaction. librdkafka sends such a batch after an abort during which
 * a response was lost: it gives the sequence of the aborted records to new ones. A batch in flight
 * belongs to the current transaction, because the previous marker has been applied. */
static bool reuses_sequence(const struct eski_producer_state *window,
                            const struct esk_batch_header *header, enum eski_batch_verdict verdict,
                            uint64_t original_offset) {
    const struct esk_participant *open =
        esk_participants_find_open(&window->producers->transactions.participants, window->id);
    const struct eski_last_batches *applied = &window->applied;
    if (applied->count == 0 || applied->epoch != header->producer_epoch) {
        return false;
    }
    if (verdict == ESKI_BATCH_DUPLICATE) {
        return open != nullptr ? original_offset < open->first_offset
                               : original_offset <= applied->batches[0].base_offset;
    }
    int32_t behind = sequence_after(applied->batches[0].last_sequence, -header->base_sequence);
    return verdict == ESKI_BATCH_OUT_OF_ORDER && open == nullptr && behind < INT32_MAX / 2;
}

/* Returns whether a transaction's first batch is missing. A producer without a state may normally
 * begin at any sequence, but a transaction with an epoch of its own must begin at 0. */
static bool skips_first_batch(const struct eski_producers *producers,
                              const struct esk_batch_header *header,
                              struct esk_verification_guard verification_guard) {
    uint64_t id = (uint64_t)header->producer_id;
    return verification_guard.has_own_epoch && header->base_sequence != 0 &&
           esk_u64_map_get(&producers->states_by_id, id) == nullptr &&
           esk_participants_find_open(&producers->transactions.participants, id) == nullptr;
}

/* Returns whether the producer id belongs to another owner. The id itself encodes its owner, which
 * also protects partitions that the producer has not written to yet. The owner in the state covers
 * ids from older releases and ids that clients invent. */
static bool has_other_owner(const struct eski_producers *producers, uint64_t id, uint64_t owner) {
    const struct eski_producer_state *window = esk_u64_map_get(&producers->states_by_id, id);
    uint64_t known = 0;
    if (window != nullptr) {
        known = window->in_flight != nullptr ? window->in_flight->owner : window->owner;
    }
    return owner != 0 && (!esk_producer_id_fits(id, owner) || (known != 0 && known != owner));
}

enum eski_batch_verdict eski_producer_state_admit(struct eski_producers *producers,
                                                  const struct esk_batch_header *header,
                                                  const struct esk_submit *submit,
                                                  uint64_t *base_offset) {
    uint64_t id = (uint64_t)header->producer_id;
    const struct esk_verification_guard verification_guard = submit->verification_guard;
    ESK_ASSERT(header->producer_id >= 0);
    ESK_ASSERT((verification_guard.serial > 0) ==
               ((header->attributes & ESK_BATCH_TRANSACTIONAL) != 0));
    if (header->attributes & ESK_BATCH_CONTROL) {
        static const enum eski_batch_verdict verdicts[] = {
            [ESKI_MARKER_NEW] = ESKI_BATCH_CONTINUES,
            [ESKI_MARKER_IN_FLIGHT] = ESKI_BATCH_DUPLICATE,
            [ESKI_MARKER_APPLIED] = ESKI_BATCH_MARKED_ALREADY,
        };
        return verdicts[eski_transactions_close(&producers->transactions, id,
                                                verification_guard.serial, base_offset)];
    }
    /* For a transactional batch, the coordinator has already checked the owner. */
    if (verification_guard.serial == 0 && has_other_owner(producers, id, submit->owner)) {
        return ESKI_BATCH_OTHER_OWNER;
    }
    enum esk_err err =
        eski_transactions_check(&producers->transactions, id, verification_guard.serial);
    if (err != ESK_OK) {
        return err == ESK_ERR_TRANSACTION_BUSY ? ESKI_BATCH_AWAITS_MARKER
                                               : ESKI_BATCH_OUTSIDE_TRANSACTION;
    }
    if (header->base_sequence < 0 || skips_first_batch(producers, header, verification_guard)) {
        return ESKI_BATCH_OUT_OF_ORDER;
    }
    struct eski_producer_state *window = esk_u64_map_get(&producers->states_by_id, id);
    enum eski_batch_verdict verdict =
        validate_batch(submitted_batches(window), header, base_offset);
    if (ESK_MUTATED(REPEAT_WRITTEN_TWICE) && verdict == ESKI_BATCH_DUPLICATE) {
        verdict = validate_batch(&window->applied, header, base_offset);
    }
    if (verdict != ESKI_BATCH_CONTINUES && verdict != ESKI_BATCH_BEGINS_ANEW) {
        bool is_reused =
            verification_guard.serial > 0 && reuses_sequence(window, header, verdict, *base_offset);
        return is_reused ? ESKI_BATCH_SEQUENCE_REUSED : verdict;
    }
    if (window == nullptr && !eski_producer_state_has_room(producers->index, submit->client_id)) {
        return ESKI_BATCH_NO_MEMORY;
    }
    if (window == nullptr && submit->has_predecessor) {
        return ESKI_BATCH_OVERTAKES;
    }
    window = window != nullptr ? window : eski_producer_state_use(producers, id);
    add_in_flight(window, header, *base_offset, verdict == ESKI_BATCH_BEGINS_ANEW, submit->owner);
    eski_producer_state_touch(window, submit->client_id);
    eski_producer_state_trim(producers->index);
    return verdict;
}

enum esk_err eski_batch_verdict_err(enum eski_batch_verdict verdict) {
    switch (verdict) {
    case ESKI_BATCH_OLD_EPOCH:
        return ESK_ERR_PRODUCER_EPOCH;
    case ESKI_BATCH_OTHER_OWNER:
        return ESK_ERR_FORBIDDEN;
    case ESKI_BATCH_OUTSIDE_TRANSACTION:
        return ESK_ERR_TRANSACTION_STATE;
    case ESKI_BATCH_AWAITS_MARKER:
        return ESK_ERR_TRANSACTION_BUSY;
    case ESKI_BATCH_SEQUENCE_REUSED:
        return ESK_ERR_PRODUCER_UNKNOWN;
    case ESKI_BATCH_NO_MEMORY:
        return ESK_ERR_LIMIT;
    case ESKI_BATCH_OVERTAKES:
        return ESK_ERR_EARLIER_BATCH_REFUSED;
    case ESKI_BATCH_MARKED_ALREADY:
        return ESK_OK;
    default:
        return ESK_ERR_SEQUENCE_GAP;
    }
}

void eski_producer_state_apply(struct eski_producers *producers,
                               const struct esk_batch_header *header,
                               const struct eski_producer_state_trailer *trailer, uint64_t index) {
    if (trailer->serial > 0) {
        eski_transactions_apply(&producers->transactions, header, trailer, index);
        eski_producers_count_aborted(producers);
        eski_producers_mark_changed(producers, index);
    }
    if (header->attributes & ESK_BATCH_CONTROL) {
        /* A marker has no sequence, but lets the state become idle. */
        struct eski_producer_state *ended =
            esk_u64_map_get(&producers->states_by_id, (uint64_t)header->producer_id);
        if (ended != nullptr && ended->client != nullptr) {
            eski_producer_state_touch(ended, 0);
        }
        return;
    }
    struct eski_producer_state *window =
        eski_producer_state_use(producers, (uint64_t)header->producer_id);
    if (index <= window->index) {
        return; /* The snapshot was newer than its checkpoint and includes this entry. */
    }
    remember_batch(&window->applied, header, (uint64_t)header->base_offset, trailer->begins_anew);
    window->index = index;
    window->owner = trailer->owner;
    window->used_ms = trailer->used_ms;
    window->timestamp_ms = header->max_timestamp_ms;
    if (window->in_flight ==
        nullptr) { /* The entry is being replayed, or came from another leader. */
        eski_producer_state_touch(window, trailer->owner);
    } else if (--window->in_flight->count == 0) {
        free(window->in_flight);
        window->in_flight = nullptr;
    }
    eski_producers_mark_changed(producers, index);
}

/* --- Expiring the states of idle producers --- */

uint64_t eski_producer_state_idle_index(const struct eski_producers *producers, int64_t since_ms) {
    const struct esk_link *link = producers->states.next;
    uint64_t index = 0;
    for (size_t i = 0; i < ENDED_MAX && link != &producers->states; i++, link = link->next) {
        const struct eski_producer_state *window =
            ESK_CONTAINER(link, struct eski_producer_state, in_partition);
        if (window->used_ms > since_ms ||
            esk_participants_find_open(&producers->transactions.participants, window->id) !=
                nullptr) {
            break;
        }
        index = ESK_MAX(window->index, index);
    }
    return index;
}

void eski_producer_state_expire(struct eski_producers *producers, uint64_t idle_index) {
    struct esk_link *link = producers->states.next;
    while (link != &producers->states) {
        struct eski_producer_state *window =
            ESK_CONTAINER(link, struct eski_producer_state, in_partition);
        link = link->next;
        if (window->index > idle_index) {
            return;
        }
        window->applied.count = 0;
        if (window->in_flight == nullptr) {
            eski_producer_state_destroy(window);
        }
    }
}

void eski_producer_state_view(const struct eski_producer_state *window, struct esk_buffer *views) {
    const struct esk_participant *last =
        esk_u64_map_get(&window->producers->transactions.participants.by_id, window->id);
    const struct esk_producer_state_view view = {
        .producer_id = window->id,
        .group_id = window->producers->group_id,
        .owner = window->owner,
        .used_ms = window->used_ms,
        .timestamp_ms = window->timestamp_ms,
        .transaction_offset = last != nullptr && last->is_open ? (int64_t)last->first_offset : -1,
        .ended_serial = last != nullptr && last->serial > 0 ? last->serial - last->is_open : 0,
        .last_sequence = window->applied.batches[0].last_sequence,
        .epoch = window->applied.epoch,
    };
    if (window->applied.count > 0) {
        esk_buffer_append(views, &view, sizeof(view));
    }
}
