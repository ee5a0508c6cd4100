/* SPDX-License-Identifier: Apache-2.0 */
/* Reads the records at the offsets that a take (take.h) has acquired from a share group. The
 * coordinator does not see the log, so some acquired offsets may have no record, and other records
 * may not fit into the response. Both cases produce corrections: acknowledgements that mark those
 * offsets as a gap or as unsent. So do delayed jobs that are not due. */
#pragma once

#include "broker/queues/take.h"

/* Clients limit a batch to about this size by default. A larger batch is not sliced in the event
 * loop, and exceeds the response's limit only for the sake of a single record. */
#define ESKI_ORDINARY_BATCH_BYTES_MAX (1u << 20)
/* The most delayed jobs beyond the acquired ones that one read reports. */
#define ESKI_READ_AHEAD_RECORDS 2000

struct eski_delivery {
    struct esk_broker_shard *shard;
    struct esk_queue_take *take;
    /* The items of the acquire, indexed like the take's items. Their ranges are replaced by
     * corrections, which are allocated in the arena. */
    struct esk_queue_item *items;
    struct esk_arena *arena;
    /* May be called before eski_delivery_run returns. */
    void (*done)(struct eski_delivery *delivery);
    size_t item;      /* The current item. Delivery starts at its initial value and wraps around. */
    bool reads_ahead; /* Delayed jobs are likely to follow the acquired offsets. */
    bool has_corrections; /* Output. */
    bool has_held_back;   /* Output: some jobs were not due. */
    bool has_passed_gap;  /* Output. */
    /* Internal state, initially zero. */
    size_t closed_count;
    uint32_t range;       /* The current item's first range that ends after the cursor. */
    uint64_t cursor;      /* All offsets below this have been handled. */
    uint64_t read_offset; /* The cursor when the current read began. */
    unsigned reads;
    size_t batch_position; /* Where the last batch begins in the take's records. */
    bool lacks_room;       /* The next batch or record does not fit into the response. */
    bool is_searched;      /* The current read has been searched for delayed jobs. */
    struct esk_buffer corrections;
    struct esk_consume consume;
    /* Lends the delivery and the take's outputs to a helper thread. */
    struct esk_mail mail;
    enum esk_err helper_err;
};
void eski_delivery_run(struct eski_delivery *delivery);

/* Moves the jobs of the current read that are not due from the item's ranges to the corrections
 * (delayed_jobs.c). Returns ESK_ERR_AGAIN, and changes nothing, if that needs a helper thread. */
enum esk_err eski_delivery_hold_back(struct eski_delivery *delivery, bool is_in_loop);
