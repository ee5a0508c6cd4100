/* SPDX-License-Identifier: Apache-2.0 */
/* Carries a round's hits from the helper thread to the loop. The helper stores each hit in the
 * browse's records, as a struct hit, its subscribed selectors and the encoded record. The loop then
 * filters and renders them with the functions of each follower's own browse, so a selector only has
 * to be necessary for a match. */
#include "broker/browse/dispatcher_private.h"

#include "base/min_max.h"
#include "broker/browse/partition_cursor_private.h"

#include <stdlib.h>

/* A larger record is not copied, because a helper thread should render it. */
#define RECORD_BYTES_MAX (64u << 10)
#define HIT_WORK_BYTES 32 /* The fixed cost of picking a hit, in bytes of copying. */

struct hit {
    struct esk_batch_header batch;
    uint64_t offset;
    uint32_t partition;
    uint32_t selector_bytes;
    uint32_t record_bytes; /* 0 if the record is left out. */
};

/* A link in the chain of a selection's hits. */
struct chained_hit {
    uint32_t position;
    uint32_t previous; /* Like `last_hit`; 0 at the chain's end. */
};

/* --- On the helper thread --- */

bool eski_hit_detect(const struct esk_browse *browse, const struct esk_record *record, uint64_t *) {
    struct eski_dispatcher *dispatcher = ESK_CONTAINER(browse, struct eski_dispatcher, browse);
    struct esk_buffer *list = &dispatcher->selectors;
    size_t kept = 0;
    list->size = 0;
    dispatcher->list_selectors(record, list);
    for (size_t at = 0; at < list->size; at += sizeof(uint64_t)) {
        const uint64_t selector = esk_load_u64(list->data + at);
        pthread_mutex_lock(&dispatcher->mutex);
        const bool is_subscribed = esk_u64_map_get(&dispatcher->selections, selector) != nullptr;
        pthread_mutex_unlock(&dispatcher->mutex);
        if (is_subscribed) {
            esk_store_u64(list->data + kept, selector);
            kept += sizeof selector;
        }
    }
    list->size = kept;
    return kept > 0;
}

void eski_hit_store(const struct esk_browse *browse, const struct esk_consume_walk *walk,
                    struct esk_buffer *out) {
    const struct esk_buffer *list =
        &ESK_CONTAINER(browse, struct eski_dispatcher, browse)->selectors;
    const size_t size = (size_t)(walk->iterator.at - walk->record_start);
    const struct hit hit = {.batch = walk->batch,
                            .offset = walk->record_offset,
                            .partition = walk->consume->partition,
                            .selector_bytes = (uint32_t)list->size,
                            .record_bytes = size <= RECORD_BYTES_MAX ? (uint32_t)size : 0};
    esk_buffer_append(out, &hit, sizeof hit);
    esk_buffer_append(out, list->data, list->size);
    esk_buffer_append(out, walk->record_start, hit.record_bytes);
}

/* --- In the loop --- */

/* Returns the address of the hit's selectors. */
static const uint8_t *load_hit(const struct eski_hits *hits, uint32_t position, struct hit *hit) {
    const uint8_t *at = hits->dispatcher->browse.records.data + position;
    memcpy(hit, at, sizeof *hit);
    return at + sizeof *hit;
}

static const struct chained_hit *chained_at(const struct eski_hits *hits, uint32_t index) {
    return (const struct chained_hit *)(const void *)hits->chains.data + index - 1;
}

static void chain(struct eski_hits *hits, struct eski_selection *selection, uint32_t position) {
    struct eski_dispatcher *dispatcher = hits->dispatcher;
    if (selection->round != dispatcher->round) {
        selection->round = dispatcher->round;
        selection->last_hit = 0;
        for (struct esk_link *link = selection->entries.next; link != &selection->entries;
             link = link->next) {
            struct esk_link *due =
                &ESK_CONTAINER(link, struct eski_selection_entry, link)->subscription->due_link;
            esk_list_remove(due);
            esk_list_append(&dispatcher->due, due);
        }
    } else if (chained_at(hits, selection->last_hit)->position == position) {
        return; /* The record repeats a header. */
    }
    const struct chained_hit chained = {position, selection->last_hit};
    esk_buffer_append(&hits->chains, &chained, sizeof chained);
    selection->last_hit = (uint32_t)(hits->chains.size / sizeof chained);
}

void eski_hits_init(struct eski_hits *hits, struct eski_dispatcher *dispatcher) {
    *hits = (struct eski_hits){.dispatcher = dispatcher};
    for (uint32_t position = 0; position < dispatcher->browse.records.size;) {
        struct hit hit;
        const uint8_t *selectors = load_hit(hits, position, &hit);
        for (uint32_t at = 0; at < hit.selector_bytes; at += sizeof(uint64_t)) {
            struct eski_selection *selection =
                esk_u64_map_get(&dispatcher->selections, esk_load_u64(selectors + at));
            if (selection != nullptr) {
                chain(hits, selection, position);
            }
        }
        position += (uint32_t)sizeof hit + hit.selector_bytes + hit.record_bytes;
    }
    esk_buffer_append(&hits->result.next, dispatcher->browse.next.data,
                      dispatcher->browse.next.size);
}

void eski_hits_fini(struct eski_hits *hits) {
    esk_buffer_fini(&hits->chains);
    esk_buffer_fini(&hits->picked);
    esk_buffer_fini(&hits->result.records);
    esk_buffer_fini(&hits->result.next);
}

static bool has_passed(const struct esk_browse *browse, const struct esk_buffer *positions,
                       const struct hit *hit) {
    const size_t at = (browse->partition < 0 ? hit->partition : 0) * sizeof(uint64_t);
    return at < positions->size && hit->offset < esk_load_u64(positions->data + at);
}

bool eski_hits_pick(struct eski_hits *hits, const struct eski_subscription *subscription) {
    const struct esk_browse *browse = subscription->follower->browse;
    ESK_CLEANUP(esk_buffer_fini) struct esk_buffer positions = {0};
    /* If its hits will not be rendered, one is enough. */
    const bool wants_all = hits->work_bytes < ESKI_COPIED_BYTES_MAX;
    if (subscription->state == ESKI_AHEAD) {
        (void)eski_browse_cursor_positions(browse->cursor, &positions); /* The hash is checked. */
    }
    hits->picked.size = 0;
    for (size_t i = 0; i < subscription->entry_count; i++) {
        const struct eski_selection *selection = subscription->entries[i].selection;
        for (uint32_t index = selection->round == hits->dispatcher->round ? selection->last_hit : 0;
             index != 0 && (wants_all || hits->picked.size == 0);
             index = chained_at(hits, index)->previous) {
            const uint32_t position = chained_at(hits, index)->position;
            struct hit hit;
            (void)load_hit(hits, position, &hit);
            if (!has_passed(browse, &positions, &hit)) {
                esk_buffer_u32(&hits->picked, position);
            }
            hits->work_bytes += HIT_WORK_BYTES;
        }
    }
    return hits->picked.size > 0;
}

static int compare_positions(const void *one, const void *other) {
    return memcmp(one, other, sizeof(uint32_t)); /* They are big-endian. */
}

static bool render_hit(struct eski_hits *hits, const struct esk_follower *follower,
                       uint32_t position) {
    const struct esk_browse *browse = follower->browse;
    struct esk_browse *result = &hits->result;
    struct hit hit;
    const uint8_t *record = load_hit(hits, position, &hit);
    record += hit.selector_bytes;
    const struct esk_consume consume = {.partition = hit.partition};
    struct esk_consume_walk walk = {
        .consume = &consume,
        .batch = hit.batch,
        .record_offset = hit.offset,
        .record_start = record,
        .iterator = esk_record_iterator(esk_slice(record, hit.record_bytes), 1)};
    if (hit.record_bytes == 0 || !esk_record_next(&walk.iterator, &walk.record) ||
        follower->needs_helper(browse, &walk.record)) {
        return false;
    }
    hits->work_bytes += hit.record_bytes;
    if (!eski_browse_wants(browse, &walk.record, esk_record_timestamp_ms(&walk.batch, &walk.record),
                           &hits->work_bytes)) {
        return true;
    }
    if (result->record_count == browse->records_max ||
        result->records.size >= ESK_BROWSE_PART_BYTES) {
        return false;
    }
    const size_t before = result->records.size;
    browse->render(browse, &walk, &result->records);
    result->record_count++;
    result->charged_bytes += ESK_MIN(esk_record_size(&walk.record), result->records.size - before);
    hits->work_bytes += result->records.size - before;
    return true;
}

bool eski_hits_render(struct eski_hits *hits, const struct esk_follower *follower) {
    const struct esk_buffer *picked = &hits->picked;
    hits->result.records.size = hits->result.charged_bytes = hits->result.record_count = 0;
    qsort(picked->data, picked->size / sizeof(uint32_t), sizeof(uint32_t), compare_positions);
    for (size_t at = 0; at < picked->size; at += sizeof(uint32_t)) {
        const uint32_t position = esk_load_u32(picked->data + at);
        const bool is_repeated = at > 0 && position == esk_load_u32(picked->data + at - 4);
        if (hits->work_bytes >= ESKI_COPIED_BYTES_MAX ||
            (!is_repeated && !render_hit(hits, follower, position))) {
            return false;
        }
    }
    return true;
}
