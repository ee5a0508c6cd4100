/* SPDX-License-Identifier: Apache-2.0 */
/* Makes a request wait until the high watermark of one of several partitions differs from the
 * offset that the client gave. The wait also ends on timeout, when the client disconnects, when its
 * key is revoked, or when the broker stops.
 *
 * Life cycle, in the client's loop: create, set each partition, start. `done` is called once,
 * asynchronously, and the wait is freed after it returns. */
#ifndef ESK_SERVER_ES01_WAIT_PRIVATE_H
#define ESK_SERVER_ES01_WAIT_PRIVATE_H

#include "server/es01/es01_private.h"

struct eski_es01_wait;
/* Called when the wait ends. On failure, the message is in request->error. */
typedef void eski_es01_wait_done(struct eski_es01_wait *wait, enum esk_err err);

struct eski_es01_wait {
    struct eski_es01_request *request;
    void *context;        /* For the caller's use. */
    struct esk_link link; /* In client->waits until the wait is over. */
    struct esk_key_watch key_watch;
    eski_es01_wait_done *done;
    enum esk_err err;
    bool is_over; /* The outstanding reads were cancelled. */
    uint32_t wait_ms;
    uint32_t out_count; /* The number of reads outstanding in the broker. */
    uint32_t partition_count;
    struct eski_es01_wait_partition {
        struct eski_es01_wait *wait;
        uint64_t offset;
        struct esk_consume read; /* Has the high watermark when `done` is called. */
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

#endif
