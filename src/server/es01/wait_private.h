/* SPDX-License-Identifier: Apache-2.0 */
/* Makes a request wait until the high watermark of one of several partitions differs from the
 * offset that the client gave. The wait also ends on timeout, when the client disconnects, when its
 * key is revoked, or when the broker stops.
 *
 * A partition that cannot be read does not hold up the others, and counts as unchanged. The wait
 * fails only if no partition can be read, or if one does not exist.
 *
 * Life cycle, in the client's loop: create, set each partition, start. `done` is called once,
 * asynchronously, and the wait is freed after it returns. */
#pragma once

#include "server/es01/es01_private.h"

/* Something that a request waits for. It is cancelled when the client's connection is about to end,
 * or its key is revoked. */
struct eski_es01_waiter {
    struct esk_link link; /* In client->waits until it is cancelled or stopped. */
    struct esk_key_watch key_watch;
    void (*cancel)(struct eski_es01_waiter *waiter);
};
/* Calls `cancel` at once if the client is already leaving. */
void eski_es01_waiter_start(struct eski_es01_waiter *waiter, struct eski_es01_client *client,
                            void (*cancel)(struct eski_es01_waiter *waiter));
void eski_es01_waiter_stop(struct eski_es01_waiter *waiter);

struct eski_es01_wait;
/* Called when the wait ends. On failure, the message is in request->error. */
typedef void eski_es01_wait_done(struct eski_es01_wait *wait, enum esk_err err);

struct eski_es01_wait {
    struct eski_es01_request *request;
    void *context; /* For the caller's use. */
    struct eski_es01_waiter waiter;
    eski_es01_wait_done *done;
    /* Optional. Responds to the request if the wait is over, but some reads do not end. `done` is
     * still called after them. */
    void (*late)(struct eski_es01_wait *wait);
    struct esk_timer late_timer;
    bool is_answered;      /* `late` was called. */
    bool has_read;         /* At least one read has succeeded. */
    enum esk_err read_err; /* The error of a partition that could not be read. */
    enum esk_err err;
    bool is_over; /* The outstanding reads were cancelled. */
    uint32_t wait_ms;
    uint32_t out_count; /* The number of reads outstanding in the broker. */
    uint32_t partition_count;
    struct eski_es01_wait_partition {
        struct eski_es01_wait *wait;
        uint64_t offset;
        uint64_t end_offset; /* The high watermark as last read, or else `offset`. */
        bool is_skipped;     /* The partition has no leader. */
        struct esk_consume read;
    } partitions[];
};

/* The memory charged for each partition, including the broker's state for its read. */
#define ESKI_ES01_WAIT_PARTITION_BYTES (3 * sizeof(struct eski_es01_wait_partition))

struct eski_es01_wait *eski_es01_wait_create(struct eski_es01_request *request,
                                             uint32_t partition_count);
/* Sets entry `number` of the wait. The topic is borrowed until `done` is called. */
void eski_es01_wait_set_partition(struct eski_es01_wait *wait, uint32_t number,
                                  struct esk_slice topic, uint32_t partition, uint64_t offset);
void eski_es01_wait_start(struct eski_es01_wait *wait, uint32_t wait_ms, eski_es01_wait_done *done);
/* Returns whether the client's connection is about to end. */
bool eski_es01_is_leaving(const struct eski_es01_client *client);
/* Ends the client's waits for records and for read memory if its connection is about to end. */
void eski_es01_waits_cancel_if_closing(struct eski_es01_client *client);
