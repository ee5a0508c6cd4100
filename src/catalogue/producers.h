/* SPDX-License-Identifier: Apache-2.0 */
/* Idempotent producers in the catalogue: their names, numeric ids and owners. Numeric ids come from
 * blocks, and each block is committed as an entry before any of its ids is used. No id is ever
 * assigned twice. Each copy is used by one thread only. */
#pragma once

#include "base/list.h"
#include "base/map.h"
#include "model/entries.h"

/* The number of producer ids that one catalogue entry reserves, as with Kafka's controllers. */
#define ESK_PRODUCER_BLOCK 1000
#define ESK_PRODUCER_FIRST_ID 1000 /* The first id of the first block. */
#define ESK_PRODUCERS_PER_OWNER 10000

struct esk_producer {
    uint64_t id;
    uint64_t owner;         /* 0 for the anonymous owner. */
    int64_t used_ms;        /* The last use recorded in the catalogue, up to an hour out of date. */
    int64_t seen_ms;        /* The last use in this shard since the start; 0 if none. */
    struct esk_link recent; /* In a list ordered by used_ms. */
    struct esk_link touched; /* Linked while seen_ms still has to be written to the catalogue. */
    size_t name_size;
    char name[]; /* NUL-terminated. */
};

struct esk_producers {
    struct esk_map by_name;
    struct esk_u64_map by_id;
    struct esk_u64_map owned; /* Maps an owner to its number of producers, cast to a pointer. */
    struct esk_link recent;   /* Least recently used first. */
    struct esk_link touched;  /* The producers with unrecorded uses in this shard. */
    uint64_t next_block;      /* The first id of the next block. */
    /* The ids [next_id, end_id) are the unused part of the block for named (HTTP and ES01)
     * producers. */
    uint64_t next_id, end_id;
    /* The ids [spare_id, spare_end) are the unused part of the block for unnamed (Kafka) producers.
     * Used by shard 0 only, and kept only in memory. */
    uint64_t spare_id, spare_end;
};

void esk_producers_init(struct esk_producers *producers);
void esk_producers_fini(struct esk_producers *producers);

/* Applies a change. Returns ESK_ERR_CORRUPT if it is inconsistent with the state. */
enum esk_err esk_producers_apply(struct esk_producers *producers,
                                 const struct esk_catalogue_change *change,
                                 struct esk_error *error);
void esk_producers_snapshot(const struct esk_producers *producers,
                            void (*emit)(void *context, struct esk_slice payload), void *context);

/* Returns nullptr for an unknown producer. */
struct esk_producer *esk_producer_find(const struct esk_producers *producers,
                                       struct esk_slice name);
struct esk_producer *esk_producer_by_id(const struct esk_producers *producers, uint64_t id);
size_t esk_producers_owned(const struct esk_producers *producers, uint64_t owner);
