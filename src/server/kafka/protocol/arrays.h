/* SPDX-License-Identifier: Apache-2.0 */
/* Arrays of Kafka's messages. These are macros, because each API has its own types of items. */
#pragma once

#include "server/kafka/protocol/call.h"

/* Allocates `size` zeroed items for a response array, and evaluates to a writable pointer to
 * them. */
#define ESK_KAFKA_ITEMS(call, array, size)                                                         \
    ((array).count = (int32_t)(size),                                                              \
     (typeof_unqual(*(array).items) *)ESK_KAFKA_NEW(call, (array).items, (array).count))

/* Counts the partitions in an array of topics. */
#define ESK_KAFKA_PARTITION_COUNT(topics)                                                          \
    ({                                                                                             \
        size_t count_ = 0;                                                                         \
        for (int32_t t_ = 0; t_ < (topics).count; t_++) {                                          \
            count_ += (size_t)(topics).items[t_].partitions.count;                                 \
        }                                                                                          \
        count_;                                                                                    \
    })
