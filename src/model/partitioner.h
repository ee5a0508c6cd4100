/* SPDX-License-Identifier: Apache-2.0 */
/* Maps a record key to a partition. The mapping is the same for every protocol and must never
 * change, because the order of a key's records depends on it. The enum values are stored in a
 * topic's configuration, and sent over ES01. */
#pragma once

#include "base/bytes.h"

enum esk_partitioner : uint8_t {
    /* Sarama's default: the absolute value of the remainder of the hash as an int32. */
    ESK_PARTITIONER_FNV1A = 0,
    ESK_PARTITIONER_MURMUR2 = 1, /* The default of Kafka's Java client. */
    ESK_PARTITIONER_CRC32 = 2,   /* The default of librdkafka. */
};
#define ESK_PARTITIONER_COUNT 3

/* Returns the key's partition, from 0 to partition_count - 1. partition_count must be at least 1.
 * An empty key is hashed like any other key. */
int32_t esk_partition_for_key(enum esk_partitioner partitioner, struct esk_slice key,
                              int32_t partition_count);
