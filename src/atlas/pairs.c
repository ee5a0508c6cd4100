/* SPDX-License-Identifier: Apache-2.0 */
/* Implements the queue of pending requests as a growing ring buffer with a hash index by
 * correlation id. */
#include "atlas/pairs_private.h"
#include "base/assert.h"
#include "base/memory.h"

#include <stdlib.h>

#define CAPACITY_MIN 64

void eski_pairs_fini(struct eski_pairs *pairs) {
    free(pairs->slots);
    free(pairs->first);
    free(pairs->last);
}

static uint32_t bucket_of(const struct eski_pairs *pairs, int32_t correlation_id) {
    uint32_t mixed = (uint32_t)correlation_id * 2654435769U;
    return (mixed ^ mixed >> 16) & (pairs->capacity - 1);
}

static void put(struct eski_pairs *pairs, const struct eski_pair *pair) {
    uint32_t slot = (pairs->begin + pairs->count++) & (pairs->capacity - 1);
    uint32_t bucket = bucket_of(pairs, pair->request.correlation_id);
    pairs->slots[slot] = *pair;
    pairs->slots[slot].next = 0;
    if (pairs->first[bucket] == 0)
        pairs->first[bucket] = slot + 1;
    else
        pairs->slots[pairs->last[bucket] - 1].next = slot + 1;
    pairs->last[bucket] = slot + 1;
}

static void grow(struct eski_pairs *pairs) {
    struct eski_pairs old = *pairs;
    pairs->capacity = old.capacity == 0 ? CAPACITY_MIN : old.capacity * 2;
    pairs->slots = esk_alloc_zeroed(pairs->capacity, sizeof(*pairs->slots));
    pairs->first = esk_alloc_zeroed(pairs->capacity, sizeof(*pairs->first));
    pairs->last = esk_alloc_zeroed(pairs->capacity, sizeof(*pairs->last));
    pairs->begin = pairs->count = 0;
    for (uint32_t i = 0; i < old.count; i++)
        put(pairs, &old.slots[(old.begin + i) & (old.capacity - 1)]);
    eski_pairs_fini(&old);
}

void eski_pairs_add(struct eski_pairs *pairs, const struct eski_captured_frame *request) {
    struct eski_pair pair = {.request = *request};
    ESK_ASSERT(pairs->count < ESKI_PAIRS_MAX);
    if (pairs->count == pairs->capacity)
        grow(pairs);
    put(pairs, &pair);
    pairs->tokens += request->is_token;
}

struct eski_pair *eski_pairs_find(struct eski_pairs *pairs, int32_t correlation_id) {
    if (pairs->count == 0)
        return nullptr;
    for (uint32_t at = pairs->first[bucket_of(pairs, correlation_id)]; at != 0;
         at = pairs->slots[at - 1].next) {
        struct eski_pair *pair = &pairs->slots[at - 1];
        if (!pair->is_answered && !pair->request.is_token &&
            pair->request.correlation_id == correlation_id)
            return pair;
    }
    return nullptr;
}

struct eski_pair *eski_pairs_find_token(struct eski_pairs *pairs) {
    for (uint32_t i = 0; pairs->tokens > 0 && i < pairs->count; i++) {
        struct eski_pair *pair = &pairs->slots[(pairs->begin + i) & (pairs->capacity - 1)];
        if (!pair->is_answered && pair->request.is_token)
            return pair;
    }
    return nullptr;
}

void eski_pairs_answer(struct eski_pairs *pairs, struct eski_pair *pair,
                       const struct eski_captured_frame *response) {
    pair->response = *response;
    pair->is_answered = true;
    pairs->answered++;
    pairs->tokens -= pair->request.is_token;
}

struct eski_pair eski_pairs_take(struct eski_pairs *pairs) {
    ESK_ASSERT(pairs->count > 0);
    struct eski_pair pair = pairs->slots[pairs->begin];
    uint32_t bucket = bucket_of(pairs, pair.request.correlation_id);
    ESK_ASSERT(pairs->first[bucket] == pairs->begin + 1);
    pairs->first[bucket] = pair.next;
    pairs->begin = (pairs->begin + 1) & (pairs->capacity - 1);
    pairs->count--;
    pairs->answered -= pair.is_answered;
    pairs->tokens -= pair.request.is_token && !pair.is_answered;
    return pair;
}
