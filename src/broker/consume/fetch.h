/* SPDX-License-Identifier: Apache-2.0 */
/* Reads whole stored batches from many partitions at once, and waits until they total enough bytes.
 * This implements Kafka's Fetch, as an asynchronous operation as described in broker.h. */
#pragma once

#include "partition/span.h"

struct esk_broker_shard;
struct esk_node_set;

/* Consecutive batches in memory or in a file. Code that takes ownership of a part must zero its
 * reference. */
struct esk_fetch_part {
    struct esk_read_part memory; /* If memory.block is nullptr, the batches are in `span`. */
    struct esk_span span;
    /* A reference to the segment from which the memory was read, or nullptr, and the part's
     * position among that segment's batch bytes. */
    struct esk_segment *origin;
    uint64_t origin_position;
};

struct esk_fetch_item {
    uint64_t group_id;
    /* Input: the first offset to read. Output: the offset after the last batch read. */
    uint64_t offset;
    uint32_t bytes_max;
    int32_t leader_epoch; /* The client's current leader epoch (KIP-320); -1 skips the check. */
    /* On input, an item that already has an error is not read. On output, ESK_OK, a read error, or
     * ESK_ERR_OUT_OF_RANGE, _NOT_FOUND, _EPOCH_FENCED, _EPOCH_UNKNOWN, _NOT_LEADER or
     * _OFFSET_NOT_AVAILABLE. */
    enum esk_err err;
    /* Output. These and the internal members must be zero initially. */
    uint64_t start_offset;
    uint64_t high_watermark;
    uint64_t stable_offset;
    /* The node that the client should fetch from instead, or 0. If set, nothing was read. */
    uint32_t preferred_node;
    /* With ends_at_stable, a struct esk_aborted_range for each aborted transaction in `parts`. */
    struct esk_buffer aborted;
    uint32_t bytes;
    struct esk_buffer parts;     /* An array of struct esk_fetch_part. */
    struct esk_fetch_item *next; /* The next of the items in `examined`. */
    /* Internal state: */
    struct eski_shard_fetch *shard_fetch;
    struct esk_watch watch;
    uint64_t first_offset;  /* The offset at which `parts` begin. */
    bool lacks_memory;      /* The item's first batch was refused its memory. */
    bool is_examined;       /* The item is in its shard fetch's list. */
    bool is_confirmed;      /* A read barrier has confirmed the log's bounds. */
    bool has_early_batches; /* Its leader had some when it was examined (write_caching.h). */
    bool has_awaited;       /* This fetch has waited for them. */
};

struct esk_fetch {
    struct esk_fetch_item *items; /* Earlier items are served first. */
    size_t count;
    uint32_t bytes_min;
    uint32_t bytes_max; /* Only the very first batch may exceed this limit or its item's limit. */
    /* The longest wait until bytes_min bytes are available. An error in any item also ends the
     * wait. */
    uint32_t wait_ms;
    bool takes_spans;
    bool sends_blocks; /* The caller sends the batches as they are, and reserves no copy of them. */
    bool ends_at_stable;
    /* The nodes in the client's rack, whose followers may serve it (KIP-392). Borrowed. If nullptr,
     * only leaders serve. */
    const struct esk_node_set *rack_nodes;
    /* Without rack_nodes, a follower serves the items that have no leader epoch nevertheless. */
    bool stays_at_follower;
    /* The items keep watching their partitions after `done`, for esk_fetch_continue. The caller
     * must then end with esk_fetch_unwatch. */
    bool keeps_watches;
    void (*done)(struct esk_fetch *fetch);
    /* Output: the memory of the batches, which the caller must release. Parts with an origin are in
     * the transient pools. If wanted_bytes is set, an item that precedes all batches was refused
     * memory. The caller should then release the items, wait for the memory, and fetch again with
     * this member and starved_group_id unchanged. */
    struct esk_reservation memory;
    uint64_t starved_group_id;
    /* Output: the items that may have changed, in the order in which the limits were applied. */
    struct esk_fetch_item *examined;
    bool is_continued; /* Output: esk_fetch_continue started this fetch. */
    bool is_caught_up; /* Output: no item has an error or records left to read. */
    bool is_full;      /* Output: bytes_max has kept records out of the result. */
    /* Internal state: */
    struct esk_broker_shard *home;
    struct eski_shard_fetch *shard_fetches; /* Indexed by shard. */
    uint32_t owner_count;                   /* The shard fetches in use. */
    uint32_t mails_out;
    bool is_ending;
    struct esk_timer timer;
    atomic_uint_fast64_t found_bytes;
};
void esk_broker_fetch(struct esk_broker_shard *shard, struct esk_fetch *fetch);
/* Fetches again from the items' offsets, and examines only the partitions that have changed. The
 * last fetch must have kept its watches and be caught up. Set the byte limits and wait_ms anew. */
void esk_fetch_continue(struct esk_fetch *fetch);
/* Removes the watches that a finished fetch has kept, and then calls `done`. */
void esk_fetch_unwatch(struct esk_fetch *fetch);
/* Ends the wait, so that `done` runs soon with what was read. Valid only before `done`. */
void esk_fetch_expedite(struct esk_fetch *fetch);
/* Frees an item's batches. Call this for every item after `done`, from any thread. */
void esk_fetch_item_release(struct esk_fetch_item *item);

static inline struct esk_fetch_part *esk_fetch_parts(const struct esk_fetch_item *item,
                                                     size_t *count) {
    *count = item->parts.size / sizeof(struct esk_fetch_part);
    return (void *)item->parts.data;
}
