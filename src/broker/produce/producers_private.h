/* SPDX-License-Identifier: Apache-2.0 */
/* Maps producer names to numeric ids, and tracks when each producer was last used. */
#pragma once

#include "broker/core/broker_private.h"
#include "broker/core/visits_private.h"
#include "broker/metadata/changes.h"
#include "partition/sequences.h"

/* A use of a producer name that first needs a catalogue entry, to create the producer or assign its
 * owner. */
struct eski_producer_use {
    struct esk_change change;
    struct esk_broker_shard *shard;
    struct esk_slice name; /* Must stay valid until `done`. */
    uint64_t owner;
    /* change.error has the message of an error. */
    void (*done)(struct eski_producer_use *use, enum esk_err err);
    uint64_t id; /* Output. */
    /* The pending entry allocates a block of ids; the producer's own entry follows it. */
    bool block;
};

/* Returns the time on the catalogue's clock, which measures producers' idle time. Runs in shard 0's
 * loop. */
int64_t eski_producers_time_ms(const struct esk_broker *broker);

/* Sets *id to the numeric id for `name`, and records a use at the current time `now_ms`. Returns
 * ESK_ERR_AGAIN if eski_producer_use_start is needed first, and ESK_ERR_FORBIDDEN if the name
 * belongs to another owner. */
enum esk_err eski_producer_resolve(struct esk_broker_shard *shard, struct esk_slice name,
                                   uint64_t owner, int64_t now_ms, uint64_t *id,
                                   struct esk_error *error);
void eski_producer_use_start(struct eski_producer_use *use);

/* Listing the producers in this node's replicas, and the list's qsort comparators
 * (producers_list.c). */
struct esk_producer_list;
void eski_producers_list_here(struct esk_broker_shard *shard, struct esk_producer_list *list);
int eski_producers_compare(const void *a, const void *b);
int eski_producer_partitions_compare(const void *a, const void *b);

/* Starts the timer that expires idle producers (producers_idle.c). Runs in shard 0's loop. */
void eski_producers_start(struct esk_broker_shard *shard0);
/* Starts the next expiry round immediately, to record that a long-idle producer was used. Any
 * shard's loop may call this. */
void eski_producers_expedite(struct esk_broker_shard *shard);
/* Returns how old a producer's recorded last use must be before a new use is written to the
 * catalogue. */
int64_t eski_producer_report_interval_ms(const struct esk_broker *broker);

/* Removes the sequence windows of ids that are no longer in the catalogue from every shard, a
 * bounded number per loop iteration (producers_forget.c). `done` then runs in `home`. */
struct eski_producer_expiry {
    struct esk_broker_shard *home;
    void (*done)(struct eski_producer_expiry *expiry);
    uint64_t *ids; /* Owned by the caller; must stay valid until `done`. */
    size_t count;
    /* Internal state: */
    struct eski_visits visits;
    size_t *next; /* For each shard, the index of its next id in `ids`. */
};
void eski_producer_expiry_start(struct eski_producer_expiry *expiry);
/* Runs the same removal for a catalogue entry that no change on this node is waiting for. `ids` is
 * the entry's encoded list of u64 ids. */
void eski_producers_forgotten_elsewhere(struct esk_broker_shard *home, struct esk_slice ids);
/* Removes the sequence windows of ids that are not in the catalogue. Call this before the loops
 * start. */
void eski_producers_purge(struct esk_broker_shard *shard);
