/* SPDX-License-Identifier: Apache-2.0 */
/* Validates a produce against its producer's window. Each sequence is new, a duplicate, or out of
 * order. */
#include "partition/producers/windows.h"

#include "base/min_max.h"
#include "base/mutation.h"

static uint64_t lowest(const struct esk_sequences *sequences) {
    uint64_t low = UINT64_MAX;
    for (uint32_t i = 0; i < sequences->count; i++) {
        uint64_t sequence = (uint64_t)sequences->items[i].sequence;
        low = ESK_MIN(sequence, low);
    }
    return low;
}

/* Returns whether the produce repeats all of the last produce that added records. That produce
 * began at most one window before its first new sequence, which gives a lower bound on the number
 * of known sequences that a full retry must contain. */
static bool is_last_again(const struct esk_sequences *sequences) {
    const struct eski_producer *producer = sequences->producer;
    uint64_t known = 0;
    for (uint32_t i = 0; i < sequences->count; i++) {
        known += (uint64_t)sequences->items[i].sequence < producer->next;
    }
    return sequences->low == producer->low &&
           known + ESK_SEQUENCE_WINDOW > producer->next - producer->low;
}

/* Returns whether to refuse a produce that would extend an oversized window while memory is full.
 * Retries that each add some records can build a window of many runs. */
static bool is_too_long(const struct esk_sequences *sequences, uint64_t next) {
    const struct eski_producer *producer = sequences->producer;
    return sequences->new_count > 0 && producer->count > ESK_SEQUENCE_WINDOW &&
           next - sequences->low > ESK_SEQUENCE_WINDOW &&
           !eski_producer_index_has_room(producer->owner->index);
}

enum esk_sequence_verdict esk_sequences_validate(struct esk_sequences *sequences) {
    const struct eski_producer *producer = sequences->producer;
    bool known = producer->known;
    uint64_t next = producer->next;
    /* This injected bug ignores in-flight sequences. */
    if (ESK_MUTATED(RETRY_WRITTEN_TWICE) && sequences->count > 0 &&
        (uint64_t)sequences->items[0].sequence < next) {
        known = producer->applied;
        next = producer->applied_next;
    }
    if (eski_sequences_are_stale(sequences) ||
        (!known && !eski_producer_index_has_room(producer->owner->index))) {
        return ESK_SEQUENCE_FULL;
    }
    sequences->new_count = 0;
    sequences->first = 0;
    sequences->awaited = 0;
    sequences->low = lowest(sequences);
    const uint64_t floor = eski_window_begin(
        is_last_again(sequences) ? sequences->low : producer->next, producer->next);
    for (uint32_t i = 0; i < sequences->count; i++) {
        struct esk_sequence *item = &sequences->items[i];
        uint64_t sequence = (uint64_t)item->sequence;
        sequences->failed = i;
        sequences->expected = next;
        item->duplicate = item->here = false;
        if (!known || sequence == next) {
            if (sequences->new_count == 0) {
                sequences->first = sequence;
            }
            item->here = true;
            item->offset = sequences->new_count++;
            known = true;
            next = sequence + 1;
            continue;
        }
        item->duplicate = true;
        if (sequence > next) {
            return ESK_SEQUENCE_GAP;
        }
        item->here = sequences->new_count > 0 && sequence >= sequences->first;
        item->offset = item->here ? sequence - sequences->first : 0;
        if (!item->here &&
            (sequence < floor || !eski_producer_offset(producer, sequence, &item->offset))) {
            return ESK_SEQUENCE_TOO_LOW;
        }
        if (!item->here && sequence >= producer->applied_next && sequence >= sequences->awaited) {
            sequences->awaited = sequence + 1;
        }
    }
    return is_too_long(sequences, next) ? ESK_SEQUENCE_FULL : ESK_SEQUENCE_FITS;
}

void esk_sequences_keep_known(struct esk_sequences *sequences) {
    const uint32_t count = sequences->count;
    sequences->count = 0;
    sequences->awaited = 0;
    for (uint32_t i = 0; i < count; i++) {
        struct esk_sequence item = sequences->items[i];
        item.duplicate =
            eski_producer_offset(sequences->producer, (uint64_t)item.sequence, &item.offset);
        if (item.duplicate) {
            sequences->awaited = ESK_MAX((uint64_t)item.sequence + 1, sequences->awaited);
            sequences->items[sequences->count++] = item;
        }
    }
}
