/* SPDX-License-Identifier: Apache-2.0 */
/* Keeps the windows of named producers in memory. Their memory is counted for the whole shard, and
 * unknown producers are refused when the limit is reached. Windows are indexed by producer id in
 * the partition, and in the shard for listing and expiry. Only functions that say so scan all
 * windows. */
#include "partition/producers/windows.h"
#include "partition/producers/producer_state.h"

#include "base/assert.h"
#include "base/mutation.h"
#include "partition/producers/key_window.h"
#include "partition/producers/mirrored_state.h"
#include "tier/manifest.h"

#include <stdlib.h>

/* The memory counted for one window, including its slots in two maps. */
#define PRODUCER_BYTES (sizeof(struct eski_producer) + 96)

/* The windows of one producer id in all partitions of a shard. */
struct ring {
    struct esk_link producers;
};

void eski_producer_index_init(struct eski_producer_index *index, uint64_t bytes_max,
                              struct esk_counter *counter) {
    *index = (struct eski_producer_index){.bytes_max = bytes_max, .counter = counter};
    esk_u64_map_init(&index->rings);
    esk_u64_map_init(&index->clients);
    esk_list_init(&index->key_windows);
    esk_u64_map_init(&index->key_owners);
    for (size_t list = 0; list < ESKI_STATE_LISTS; list++) {
        esk_list_init(&index->states[list]);
    }
}

void eski_producer_index_fini(struct eski_producer_index *index) {
    esk_u64_map_fini(&index->rings);
    esk_u64_map_fini(&index->clients);
    esk_u64_map_fini(&index->key_owners);
}

bool eski_producer_index_has_room(const struct eski_producer_index *index) {
    return index->bytes_max == 0 || index->bytes <= index->bytes_max;
}

void eski_producers_init(struct eski_producers *producers, struct eski_producer_index *index,
                         uint64_t group_id) {
    *producers = (struct eski_producers){.index = index, .group_id = group_id};
    esk_u64_map_init(&producers->by_id);
    esk_list_init(&producers->list);
    esk_u64_map_init(&producers->states_by_id);
    esk_list_init(&producers->states);
    eski_transactions_init(&producers->transactions);
    producers->empty_stays_from = UINT64_MAX;
}

struct eski_producer *eski_producer_find(const struct eski_producers *producers, uint64_t id) {
    return esk_u64_map_get(&producers->by_id, id);
}

static void join_siblings(struct eski_producer_index *index, struct eski_producer *producer) {
    struct ring *ring = esk_u64_map_get(&index->rings, producer->id);
    if (ring == nullptr) {
        ring = esk_alloc(sizeof(*ring));
        esk_list_init(&ring->producers);
        esk_u64_map_put(&index->rings, producer->id, ring);
    }
    esk_list_append(&ring->producers, &producer->sibling);
}

static void leave_siblings(struct eski_producer_index *index, struct eski_producer *producer) {
    if (esk_list_empty(&producer->sibling)) {
        return; /* The window was already unlinked. */
    }
    struct ring *ring = esk_u64_map_get(&index->rings, producer->id);
    esk_list_remove(&producer->sibling);
    if (esk_list_empty(&ring->producers)) {
        esk_u64_map_remove(&index->rings, producer->id);
        free(ring);
    }
}

struct eski_producer *eski_producer_obtain(struct eski_producers *producers, uint64_t id) {
    struct eski_producer *producer = eski_producer_find(producers, id);
    if (producer != nullptr) {
        return producer;
    }
    producer = esk_alloc_zeroed(1, sizeof(*producer));
    producer->owner = producers;
    producer->id = id;
    esk_list_init(&producer->queue);
    esk_u64_map_put(&producers->by_id, id, producer);
    esk_list_append(&producers->list, &producer->link);
    join_siblings(producers->index, producer);
    eski_producer_bytes_count(producers->index, PRODUCER_BYTES, 0);
    return producer;
}

static void destroy(struct eski_producer *producer) {
    struct eski_producers *producers = producer->owner;
    if (producers->cursor == &producer->link) {
        producers->cursor = producer->link.next;
    }
    leave_siblings(producers->index, producer);
    esk_list_remove(&producer->link);
    esk_u64_map_remove(&producers->by_id, producer->id);
    eski_producer_bytes_count(producers->index, 0,
                              PRODUCER_BYTES +
                                  producer->capacity * sizeof(struct eski_sequence_run));
    free(producer->runs);
    free(producer);
}

bool eski_producers_reap(struct eski_producers *producers, size_t most) {
    struct esk_link *link;
    while ((link = esk_list_first(&producers->list)) != nullptr && most-- > 0) {
        destroy(ESK_CONTAINER(link, struct eski_producer, link));
    }
    return link == nullptr && eski_producer_state_reap(producers, most);
}

void eski_producers_fini(struct eski_producers *producers) {
    eski_producers_reap(producers, SIZE_MAX);
    eski_keys_clear(producers);
    esk_manifest_destroy(producers->manifest);
    eski_mirrored_destroy(producers->copy);
    esk_offset_set_fini(&producers->holes);
    esk_u64_map_fini(&producers->by_id);
    esk_u64_map_fini(&producers->states_by_id);
    eski_transactions_fini(&producers->transactions);
    eski_producers_count_aborted(producers);
}

void eski_producers_count_aborted(struct eski_producers *producers) {
    uint64_t bytes = esk_aborted_bytes(&producers->transactions.aborted);
    if (bytes != producers->aborted_bytes) {
        producers->index->aborted_bytes += bytes - producers->aborted_bytes;
        eski_producer_bytes_count(producers->index, 0, 0);
        producers->aborted_bytes = bytes;
    }
}

void eski_producers_trim_aborted(struct eski_producers *producers, uint64_t offset) {
    esk_aborted_trim(&producers->transactions.aborted, offset);
    esk_offset_set_remove(&producers->transactions.unread, 0, offset);
    eski_producers_count_aborted(producers);
}

void eski_producer_release(struct eski_producer *producer) {
    bool held = producer->holder != nullptr || !esk_list_empty(&producer->queue) ||
                producer->next != producer->applied_next;
    if (!held && (producer->forgotten || !producer->known)) {
        destroy(producer);
    }
}

void eski_producers_discard(struct eski_producers *producers) {
    for (struct esk_link *link = producers->list.next; link != &producers->list;) {
        struct eski_producer *producer = ESK_CONTAINER(link, struct eski_producer, link);
        link = link->next;
        while (producer->count > 0 &&
               producer->runs[producer->head + producer->count - 1].sequence >=
                   producer->applied_next) {
            producer->count--;
        }
        producer->known = producer->applied;
        producer->next = producer->applied_next;
        producer->low = producer->applied_low;
        eski_producer_release(producer);
    }
    eski_producer_state_discard(producers);
    eski_keys_discard(producers);
    eski_transactions_discard(&producers->transactions);
}

/* --- Recording and looking up the sequences of one window --- */

static struct eski_sequence_run *run_add(struct eski_producer *producer) {
    if (producer->head + producer->count == producer->capacity) {
        if (producer->head > producer->capacity / 2) {
            memmove(producer->runs, producer->runs + producer->head,
                    producer->count * sizeof(struct eski_sequence_run));
            producer->head = 0;
        } else {
            uint32_t capacity = producer->capacity == 0 ? 2 : 2 * producer->capacity;
            producer->runs =
                esk_realloc(producer->runs, capacity * sizeof(struct eski_sequence_run));
            eski_producer_bytes_count(
                producer->owner->index,
                (capacity - producer->capacity) * sizeof(struct eski_sequence_run), 0);
            producer->capacity = capacity;
        }
    }
    return &producer->runs[producer->head + producer->count++];
}

void eski_producer_accept(struct eski_producer *producer, uint64_t first, uint64_t count,
                          uint64_t offset) {
    const struct eski_sequence_run *last =
        producer->count == 0 ? nullptr : &producer->runs[producer->head + producer->count - 1];
    if (last == nullptr || last->offset + (first - last->sequence) != offset ||
        first != producer->next) {
        *run_add(producer) = (struct eski_sequence_run){first, offset};
    }
    producer->known = true;
    producer->next = first + count;
}

bool eski_producer_offset(const struct eski_producer *producer, uint64_t sequence,
                          uint64_t *offset) {
    const struct eski_sequence_run *runs = producer->runs + producer->head;
    if (producer->count == 0 || sequence < runs[0].sequence || sequence >= producer->next) {
        return false;
    }
    uint32_t low = 0;
    uint32_t high = producer->count - 1;
    while (low < high) { /* Find the last run that begins at or below the sequence. */
        uint32_t middle = (low + high + 1) / 2;
        if (runs[middle].sequence <= sequence) {
            low = middle;
        } else {
            high = middle - 1;
        }
    }
    *offset = runs[low].offset + (sequence - runs[low].sequence);
    return true;
}

uint64_t eski_window_begin(uint64_t low, uint64_t end) {
    uint64_t begin = end > ESK_SEQUENCE_WINDOW ? end - ESK_SEQUENCE_WINDOW : 0;
    return low < begin && !ESK_MUTATED(LARGE_RETRY_UNKNOWN) ? low : begin;
}

/* Drops the runs that lie wholly below the applied window. */
static void trim(struct eski_producer *producer) {
    uint64_t low = eski_window_begin(producer->applied_low, producer->applied_next);
    while (producer->count > 1 && producer->runs[producer->head + 1].sequence <= low) {
        producer->head++;
        producer->count--;
    }
}

enum esk_err eski_producer_apply(struct eski_producers *producers, struct eski_sequenced *batch,
                                 struct esk_error *error) {
    struct eski_sequence_trailer trailer;
    enum esk_err err = eski_sequence_trailer_read(batch->payload, batch->batch_bytes,
                                                  batch->record_count, &trailer, error);
    if (err != ESK_OK) {
        return err;
    }
    /* An entry that was submitted here already refers to its producer. */
    if (batch->producer == nullptr) {
        batch->producer = eski_producer_obtain(producers, trailer.producer_id);
    }
    struct eski_producer *producer = batch->producer;
    uint64_t end = trailer.first + batch->record_count;
    if (batch->index <= producer->applied_index) {
        return ESK_OK; /* The snapshot was newer than its checkpoint and includes this entry. */
    }
    if (producer->applied && producer->applied_next != trailer.first &&
        !ESK_MUTATED(RETRY_WRITTEN_TWICE)) {
        ESK_ASSERT(!ESK_MUTATED(APPLYING_JUDGES));
        /* The leader had expired the producer, but this replica had not yet. */
        producer->known = false;
        producer->head = producer->count = 0;
    }
    /* An entry that was submitted here is already in the window. */
    if (!producer->known || producer->next < end) {
        eski_producer_accept(producer, trailer.first, batch->record_count, batch->base_offset);
        producer->low = trailer.low;
    }
    producer->applied = true;
    producer->applied_low = trailer.low;
    producer->applied_next = end;
    producer->applied_index = batch->index;
    eski_producers_mark_changed(producers, batch->index);
    trim(producer);
    return ESK_OK;
}

bool eski_producers_covered(const struct eski_producers *producers, uint64_t applied_index) {
    return producers->applied_index <= applied_index;
}

/* --- Listing and forgetting a shard's producers --- */

size_t eski_producer_views(const struct eski_producer_index *index, uint64_t producer_id,
                           size_t from, struct esk_producer_view *views, size_t most) {
    const struct ring *ring = esk_u64_map_get(&index->rings, producer_id);
    size_t count = 0;
    size_t number = 0;
    if (ring == nullptr) {
        return 0;
    }
    for (const struct esk_link *link = ring->producers.next;
         link != &ring->producers && count < most; link = link->next) {
        const struct eski_producer *producer = ESK_CONTAINER(link, struct eski_producer, sibling);
        if (producer->applied && number++ >= from) {
            views[count++] =
                (struct esk_producer_view){producer->owner->group_id, producer->applied_next - 1};
        }
    }
    return count;
}

bool eski_producer_forget(struct eski_producer_index *index, uint64_t producer_id, size_t *budget) {
    const struct ring *ring;
    for (; *budget > 0 && (ring = esk_u64_map_get(&index->rings, producer_id)) != nullptr;
         (*budget)--) {
        struct eski_producer *producer =
            ESK_CONTAINER(esk_list_first(&ring->producers), struct eski_producer, sibling);
        leave_siblings(index, producer);
        producer->forgotten = true;
        eski_producer_release(producer);
        ESK_REACHED(PRODUCER_FORGOTTEN);
    }
    return esk_u64_map_get(&index->rings, producer_id) == nullptr;
}

void eski_producers_forget_unknown(struct eski_producer_index *index,
                                   bool (*keeps)(void *context, uint64_t producer_id),
                                   void *context) {
    uint64_t *ids = esk_alloc((index->rings.count + 1) * sizeof(*ids));
    size_t count = 0;
    size_t position = 0;
    void *ring;
    while (esk_u64_map_next(&index->rings, &position, &ids[count], &ring)) {
        count += !keeps(context, ids[count]);
    }
    for (size_t i = 0; i < count; i++) {
        size_t budget = SIZE_MAX;
        (void)eski_producer_forget(index, ids[i], &budget);
    }
    free(ids);
}
