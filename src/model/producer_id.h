/* SPDX-License-Identifier: Apache-2.0 */
/* A producer id that InitProducerId issues to an API key contains a tag of that key's owner, so any
 * partition can refuse the id from another owner without a lookup. A key's owner is the id of the
 * first key in its chain of rotations.
 *
 *   bit 52      1 if the id is tagged
 *   bits 36-51  the tag, a hash of the owner
 *   bits 0-35   the cluster's counter, which alone makes the id unique
 *
 * Tagged ids stay below 2^53, so JavaScript reads them exactly. */
#pragma once

#include <stdint.h>

#define ESK_PRODUCER_ID_COUNTER_BITS 36
#define ESK_PRODUCER_ID_TAGGED_BIT 52

static inline bool esk_producer_id_is_tagged(uint64_t id) {
    return id >> ESK_PRODUCER_ID_TAGGED_BIT == 1;
}

static inline uint64_t esk_producer_id_counter(uint64_t id) {
    return esk_producer_id_is_tagged(id) ? id % (UINT64_C(1) << ESK_PRODUCER_ID_COUNTER_BITS) : id;
}

/* Returns the tagged id. Returns the plain counter if there is no owner (0), or if the counter is
 * too large to leave room for the tag. */
static inline uint64_t esk_producer_id_make(uint64_t counter, uint64_t owner) {
    if (owner == 0 || counter >> ESK_PRODUCER_ID_COUNTER_BITS != 0) {
        return counter;
    }
    uint64_t tag = owner * UINT64_C(0x9e3779b97f4a7c15) >> 48; /* Fibonacci hashing */
    return UINT64_C(1) << ESK_PRODUCER_ID_TAGGED_BIT | tag << ESK_PRODUCER_ID_COUNTER_BITS |
           counter;
}

/* Returns false if the id's tag shows that it was issued to another owner. */
static inline bool esk_producer_id_fits(uint64_t id, uint64_t owner) {
    return !esk_producer_id_is_tagged(id) ||
           esk_producer_id_make(esk_producer_id_counter(id), owner) == id;
}
