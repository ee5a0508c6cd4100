/* SPDX-License-Identifier: Apache-2.0 */
/* Keeps an idempotent producer's pipelined batches from overtaking its first one.
 *
 * A partition accepts any sequence from an unknown producer. The first batch may be refused for a
 * cause that has ended when the second arrives: a full disk, too few replicas, no memory, or a
 * topic or a leadership that is just beginning. The second batch would then be written, and the
 * retry of the first would be out of order.
 *
 * A producer sends a partition's batches on one connection, and begins a new connection with its
 * oldest unacknowledged batch. So the connection remembers the lowest sequence that it has not seen
 * written, whatever the cause. The functions run in the connection's loop. */
#pragma once

#include "server/kafka/protocol/call.h"

struct eski_batch_order {
    uint64_t key; /* A hash of topic, partition, producer id and epoch; 0 without a producer id. */
    uint32_t sequence;
};

/* Reads the header of `records`, which need not be valid. `topic` is the topic's name or id. */
struct eski_batch_order eski_batch_order_of(struct esk_slice topic, int32_t partition,
                                            struct esk_slice records);
/* Records the arrival of a batch. Returns whether an earlier batch is in flight or was refused. */
bool eski_batch_order_arrive(struct esk_kafka_call *call, struct eski_batch_order batch);
/* Records that a batch was written, so that the partition checks the later sequences itself. */
void eski_batch_order_written(struct esk_kafka_call *call, struct eski_batch_order batch);
/* Closes the connection after the response if it has to remember too many refused batches. */
void eski_batch_order_limit(struct esk_kafka_call *call);
