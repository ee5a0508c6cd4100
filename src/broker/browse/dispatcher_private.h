/* SPDX-License-Identifier: Apache-2.0 */
/* A *dispatcher* browses a topic once for all of a shard's followers that have selectors, and wakes
 * only those that a record concerns. Each of its browses is a *round*, and a record with a
 * subscribed selector is a *hit*.
 *
 * A subscription keeps this invariant: between its cursor `from` and the dispatcher's cursor, no
 * record has one of its selectors. A follower whose own cursor has reached `from` can therefore be
 * parked, and lacks nothing. Whatever the dispatcher cannot do for a follower, the follower does
 * with a browse of its own. The dispatcher keeps no records between rounds, and waits for nobody.
 */
#pragma once

#include "base/counted_by.h"
#include "base/map.h"
#include "broker/browse/follower_private.h"
#include "broker/core/broker_private.h"

#include <pthread.h>

/* All subscriptions of one selector. */
struct eski_selection {
    uint64_t selector;
    struct esk_link entries;
    uint64_t round;    /* The last round with a hit. */
    uint32_t last_hit; /* An index of the round's chained hits, counted from 1. */
};

struct eski_subscription {
    struct eski_dispatcher *dispatcher;
    struct esk_follower *follower;
    enum {
        ESKI_JOINING, /* It was made during a round, which may have overlooked its selectors. */
        ESKI_AWAY,    /* The follower browses or sends. */
        ESKI_AHEAD,   /* It is parked, with a cursor beyond the dispatcher's in some partition. */
        ESKI_IN_STEP, /* It is parked, and the dispatcher's cursor stands for its own. */
    } state;
    struct esk_block *from; /* nullptr while it is joining. Unused while it is in step. */
    uint64_t ahead_round;   /* The first round that begins after it was parked. */
    struct esk_link link, due_link;
    size_t entry_count;
    struct eski_selection_entry {
        struct esk_link link;
        struct eski_selection *selection;
        struct eski_subscription *subscription;
    } entries[] ESK_COUNTED_BY(entry_count);
};

struct eski_dispatcher {
    struct esk_broker_shard *shard;
    uint64_t key[2]; /* The subscribers' watch and isolation. */
    struct esk_browse browse;
    struct esk_follower follower;
    struct esk_timer timer;
    struct esk_block *cursor; /* Where the last round ended; nullptr until the first has. */
    uint64_t round;           /* The number of the round that is running, or comes next. */
    struct esk_link subscriptions;
    struct esk_link due;        /* The subscriptions to visit after the round even without a hit. */
    uint64_t catalogue_signals; /* Those that the parked followers were told of. */
    bool is_dispatching;
    /* The loop holds this mutex to change `selections`, and the helper thread to read them. */
    pthread_mutex_t mutex;
    struct esk_u64_map selections;
    void (*list_selectors)(const struct esk_record *record, struct esk_buffer *out);
    struct esk_buffer selectors; /* The helper thread's, for the current record. */
    uint8_t topic[];
};

/* The hits of a finished round (hits.c). */
struct eski_hits {
    struct eski_dispatcher *dispatcher;
    struct esk_buffer chains;
    struct esk_buffer
        picked; /* The positions of one subscription's hits in the browse's records. */
    struct esk_browse result; /* Only its output is used. */
    uint64_t work_bytes;
};

/* The `accepts` and `render` of a dispatcher's browse. */
bool eski_hit_detect(const struct esk_browse *browse, const struct esk_record *record,
                     uint64_t *work_bytes);
void eski_hit_store(const struct esk_browse *browse, const struct esk_consume_walk *walk,
                    struct esk_buffer *out);
/* Indexes the hits by selector, and adds the subscriptions that they concern to the list `due`. */
void eski_hits_init(struct eski_hits *hits, struct eski_dispatcher *dispatcher);
void eski_hits_fini(struct eski_hits *hits);
/* Picks a subscription's hits, from its follower's cursor on if it is ahead. Returns whether there
 * are any. */
bool eski_hits_pick(struct eski_hits *hits, const struct eski_subscription *subscription);
/* Filters and renders the picked hits into `result`, as the follower's browse would. Returns false
 * if they need a helper thread, or do not fit into one result. */
bool eski_hits_render(struct eski_hits *hits, const struct esk_follower *follower);
