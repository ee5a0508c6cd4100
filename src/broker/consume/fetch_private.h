/* SPDX-License-Identifier: Apache-2.0 */
/* One shard's part of a fetch. Shared by fetch.c, which runs in the home shard (where the fetch
 * started), and fetch_shard.c, which runs in the shard that owns the partitions. */
#pragma once

#include "broker/consume/fetch.h"
#include "broker/core/broker_private.h"
#include "partition/replicas.h"

/* The owner shard has exclusive use of this struct and its items from the start until `back` runs
 * in the home shard. While watches are kept, it also owns `due`, is_waiting and the items' watches
 * between fetches. */
struct eski_shard_fetch {
    struct esk_fetch *fetch;
    struct esk_broker_shard *owner;
    struct esk_fetch_item *items; /* The items that this fetch has examined. */
    struct esk_link due;          /* The items to examine next, linked by watch.link. */
    uint32_t bytes_max;
    uint32_t bytes;
    /* Bytes read in vain, because the read's first batch exceeded the fetch's byte limits. */
    uint64_t unfit_bytes;
    bool is_full; /* bytes_max has left an item less room than the item's own limit. */
    bool may_wait;
    bool is_waiting;
    bool lacks_watch; /* An examined item does not watch its partition. */
    bool is_reading;  /* A read or read barrier is in progress. */
    /* esk_partition_read has not returned yet, so its caller continues the fetch, not on_read. */
    bool is_read_early;
    struct esk_fetch_item *current;
    /* Its `memory` covers all batches of the items. A wait for more bytes holds no memory: it drops
     * the batches, which are read again when the wait ends. */
    struct esk_read read;
    uint64_t used_before[ESK_READ_POOLS]; /* The read's `memory.used` when it began. */
    bool has_dropped_batches;
    /* What the first item with lacks_memory was refused, or 0 bytes. */
    enum esk_read_pool wanted_pool;
    uint64_t wanted_bytes;
    /* A snapshot of the aborted transactions from the start of the read, because compaction may
     * drop ranges meanwhile. It is complete only up to the last stable offset at that moment, so no
     * later batches are taken. */
    struct esk_aborted aborted;
    /* The mark for early batches, or 0 until an item of this fetch has had some. */
    uint64_t early_mark;
    /* Runs instead of a read: confirms that an offset is out of range, or awaits early batches. */
    struct esk_read_barrier read_barrier;
    struct esk_mail mail;
    void (*back)(struct esk_mail *mail);
    /* The mail that ends the wait for records; sent to the owner shard and back at most once. */
    struct esk_mail recall;
    /* The owner shard has not returned this shard fetch yet. Only the home shard uses this flag. */
    bool is_out;
};

void eski_shard_fetch_run(struct esk_mail *mail);
/* Removes the kept watches of the shard's items, and returns the shard fetch. */
void eski_shard_fetch_unwatch(struct esk_mail *mail);
/* Stops the shard fetch from waiting. Runs in the owner's loop; harmless if the shard fetch has
 * already finished. */
void eski_shard_fetch_recall(struct eski_shard_fetch *shard_fetch);

/* --- fetch_item.c: adding batches to an item, in the owner's loop --- */

/* Returns how many more bytes fit into the item. */
uint32_t eski_fetch_room(const struct esk_fetch_item *item);
/* Returns the offset below which the fetch may see the item's records. */
uint64_t eski_fetch_end(const struct esk_fetch_item *item);
/* Adds the leading batches of `part` that are visible and fit, with their transactions from
 * `aborted`. Returns whether it added all. Borrows memory, and takes a span. */
bool eski_fetch_take(struct esk_fetch_item *item, struct esk_fetch_part part,
                     const struct esk_aborted *aborted);
/* Records that the item gets no batch for lack of memory, if the last reservation showed that. */
void eski_fetch_note_refusal(struct esk_fetch_item *item);
/* Works like eski_fetch_take for batches that are not stored in a log. Takes the block. */
bool eski_fetch_take_built(struct esk_fetch_item *item, struct esk_block *block);
/* Works like eski_fetch_take for the batches below the item's end, but leaves out empty ones. */
bool eski_fetch_take_records(struct esk_fetch_item *item, const struct esk_read_part *part);
/* Moves an item without batches past a gap that extends at least to `offset`. Returns true if the
 * item must be read again from there. */
bool eski_fetch_cross_gap(struct esk_fetch_item *item, uint64_t offset);

/* --- fetch_replica.c: choosing between the leader and a follower, in the owner's loop --- */

/* Returns whether this node is in the client's rack and does not lead. `partition` may be nullptr.
 */
bool eski_fetch_is_at_follower(const struct esk_fetch_item *item,
                               const struct esk_partition *partition);
/* Checks that this follower may serve the item, whose log bounds are filled in. `partition` may be
 * nullptr. Never returns ESK_ERR_OUT_OF_RANGE. */
enum esk_err eski_fetch_check_follower(struct esk_fetch_item *item,
                                       struct esk_partition *partition);
/* Makes the leader the item's preferred node, if a leader is known. Returns `err`. */
enum esk_err eski_fetch_send_to_leader(struct esk_fetch_item *item, enum esk_err err);
/* Returns true, and sets the item's preferred node, if a follower should serve the item. */
bool eski_fetch_send_to_follower(struct esk_fetch_item *item, struct esk_partition *partition);
