/* SPDX-License-Identifier: Apache-2.0 */
/* Removes from a partition's producer state all that refers to records which a recovery has lost. A
 * producer that sent such a record again would otherwise be told that it is stored. Runs in the
 * recovery thread, while nothing is in flight. */
#include "partition/producers/key_window.h"
#include "partition/producers/producer_state.h"

struct lost {
    uint64_t first, end;
};

static bool is_lost(struct lost lost, uint64_t offset) {
    return offset >= lost.first && offset < lost.end;
}

/* Returns the window's first sequence at or above `offset`, or its next sequence. */
static uint64_t sequence_from(const struct eski_producer *producer, uint64_t offset) {
    const struct eski_sequence_run *runs = producer->runs + producer->head;
    for (uint32_t i = 0; i < producer->count; i++) {
        const uint64_t end = i + 1 < producer->count ? runs[i + 1].sequence : producer->next;
        if (offset < runs[i].offset + (end - runs[i].sequence)) {
            return runs[i].sequence + (offset > runs[i].offset ? offset - runs[i].offset : 0);
        }
    }
    return producer->next;
}

/* If the newest records are lost, the producer is expected to continue with the first of them. If
 * older ones are lost, their sequences become too low. */
static bool forget_sequences(struct eski_producer *producer, struct lost lost) {
    const uint64_t first = sequence_from(producer, lost.first);
    const uint64_t end = sequence_from(producer, lost.end);
    struct eski_sequence_run *runs = producer->runs + producer->head;
    const struct eski_sequence_run *last = &runs[producer->count - 1];
    /* After a recovery by release 0.10, records at reused offsets may follow lost ones. */
    if (first >= end || last->offset + (producer->next - last->sequence) <= lost.first) {
        return false;
    }
    if (end == producer->next) {
        while (producer->count > 0 && runs[producer->count - 1].sequence >= first) {
            producer->count--;
        }
        producer->next = producer->applied_next = first;
        producer->known = producer->applied = producer->count > 0;
    } else {
        for (; producer->count > 1 && runs[1].sequence <= end; runs++) {
            producer->head++;
            producer->count--;
        }
        *runs = (struct eski_sequence_run){end, runs->offset + (end - runs->sequence)};
    }
    producer->low = producer->applied_low = runs->sequence;
    eski_producer_release(producer);
    return true;
}

static bool forget_batches(struct eski_producer_state *state, struct lost lost) {
    struct eski_last_batches *last = &state->applied;
    const uint8_t count = last->count;
    last->count = 0;
    for (uint8_t i = 0; i < count; i++) {
        if (!is_lost(lost, last->batches[i].base_offset)) {
            last->batches[last->count++] = last->batches[i];
        }
    }
    const bool has_changed = last->count < count;
    if (last->count == 0) {
        eski_producer_state_destroy(state);
    }
    return has_changed;
}

/* A transaction of which some records remain stays open, so that a marker decides them. */
static bool forget_transactions(struct esk_participants *participants, struct lost lost) {
    const size_t count = participants->by_id.count;
    for (struct esk_link *link = participants->open.next; link != &participants->open;) {
        const struct esk_participant *open = ESK_CONTAINER(link, struct esk_participant, link);
        link = link->next;
        if (lost.end == UINT64_MAX && open->first_offset >= lost.first) {
            esk_participants_remove(participants, open->producer_id);
        }
    }
    return participants->by_id.count < count;
}

bool eski_producers_forget_lost(struct eski_producers *producers, uint64_t first, uint64_t end) {
    const struct lost lost = {first, end};
    bool has_changed = eski_keys_forget_lost(producers, first, end);
    for (struct esk_link *link = producers->list.next; link != &producers->list;) {
        struct eski_producer *producer = ESK_CONTAINER(link, struct eski_producer, link);
        link = link->next;
        has_changed |= producer->count > 0 && forget_sequences(producer, lost);
    }
    for (struct esk_link *link = producers->states.next; link != &producers->states;) {
        struct eski_producer_state *state =
            ESK_CONTAINER(link, struct eski_producer_state, in_partition);
        link = link->next;
        has_changed |= forget_batches(state, lost);
    }
    /* New records may get these offsets. */
    has_changed |= esk_offset_set_count_in(&producers->holes, first, end) > 0;
    has_changed |= esk_offset_set_count_in(&producers->transactions.unread, first, end) > 0;
    esk_offset_set_remove(&producers->holes, first, end);
    esk_offset_set_remove(&producers->transactions.unread, first, end);
    /* A Kafka client's new empty values may get lower offsets than its first lost record had. */
    if (end == UINT64_MAX && producers->empty_stays_from != UINT64_MAX &&
        producers->empty_stays_from > first) {
        producers->empty_stays_from = first;
        has_changed = true;
    }
    return forget_transactions(&producers->transactions.participants, lost) || has_changed;
}
