/* SPDX-License-Identifier: Apache-2.0 */
/* The fixed limits that more than one source folder uses. Configurable limits are in
 * definitions/options.toml, and limits.c asserts the relations between the two kinds. */
#pragma once

#include <stdint.h>

#define ESK_KIB 1024
#define ESK_MIB (1024 * 1024)

/* --- Limits on topics and nodes --- */
#define ESK_TOPIC_NAME_BYTES_MAX 249 /* Kafka's limit. POST /topics accepts only shorter names. */
#define ESK_TOPIC_PARTITIONS_MAX 10000

#define ESK_NODES_MAX 15 /* Nodes per cluster. Every node has a replica of the catalogue. */

/* --- Limits on names --- */
#define ESK_ID_BYTES_MAX 200 /* The longest group id or producer name. The minimum is 1 byte. */

/* --- Limits on requests --- */
/* The number of bytes by which an ES01 request frame may exceed the request body limit. */
#define ESK_FRAME_BYTES_OVER_BODY (64 * ESK_KIB)
/* The largest body of an HTTP or ES01 request that is no produce, whatever the option says. */
#define ESK_CONTROL_BODY_BYTES_MAX (15u << 20)
#define ESK_TOKEN_BYTES_MAX 1024
#define ESK_JSON_DEPTH_MAX 64
/* Larger JSON documents are parsed on a helper thread, because even 64 KiB of {"value":""} blocks
 * an event loop for 0.8 ms. */
#define ESK_JSON_LOOP_BYTES_MAX (64 * ESK_KIB)
#define ESK_CONNECTION_REQUESTS_MAX 32 /* Concurrent requests per connection. */

/* --- Defaults and limits of reads --- */
#define ESK_FETCH_RECORDS_DEFAULT 100   /* Records per read if the request sets no limit. */
#define ESK_FETCH_BYTES_DEFAULT ESK_MIB /* Bytes per read if the request sets no limit. */
#define ESK_FETCH_WAIT_MS_MAX 30000
/* The largest preview_bytes. It asks for whole records, also if they are larger. */
#define ESK_PREVIEW_WHOLE (16u << 20)

/* --- Limits on consumer groups and producers --- */
#define ESK_MEMBER_TOPICS_MAX 100
/* The most members of a consumer group. The result of a rebalance must fit in one Raft entry. */
#define ESK_GROUP_MEMBERS_MAX 2000
/* The most partitions, over all topics, that a consumer group may subscribe to. The result of a
 * rebalance must fit in one Raft entry. */
#define ESK_GROUP_PARTITIONS_MAX 2000000
/* How many recent sequence numbers a partition keeps for each idempotent HTTP or ES01 producer, to
 * detect retries. */
#define ESK_SEQUENCE_WINDOW 128

/* --- Limits on entries and batches --- */
/* The largest entry without a batch. */
#define ESK_ENTRY_BYTES_MAX (16u << 20)
/* What a batch of the largest record may need for its framing and for its entry's trailer. */
#define ESK_BATCH_FRAMING_BYTES (1u << 20)
/* The largest entry with a batch, and therefore the largest stored batch. */
#define ESK_BATCH_ENTRY_BYTES_MAX ((64u << 20) + ESK_BATCH_FRAMING_BYTES)
/* The largest decompressed size of a batch's records. */
#define ESK_INFLATED_BYTES_MAX ESK_BATCH_ENTRY_BYTES_MAX
/* A larger entry or message between nodes may exceed a queue or a budget on its own. */
#define ESK_LARGE_ENTRY_BYTES (8u << 20)
#define ESK_BATCH_BYTES_MAX 2147483647 /* A batch's length field is an int32. */

/* Returns by how much a message between nodes extends timeouts. A sound link carries 4 MB/s. */
static inline uint64_t esk_transfer_ns(uint64_t bytes) {
    return bytes > ESK_LARGE_ENTRY_BYTES ? bytes * 250 : 0;
}
