/* SPDX-License-Identifier: Apache-2.0 */
/* Support for readers that serve stored batches from many partitions, such as Kafka's Fetch: log
 * bounds, notification of new records, and file ranges for sendfile. All functions run in the
 * shard's event loop, and none blocks. */
#pragma once

#include "partition/partition.h"

uint64_t esk_partition_start_offset(const struct esk_partition *partition);
uint64_t esk_partition_end_offset(const struct esk_partition *partition);

/* A one-shot notification. To cancel it, call esk_list_remove on its link. */
struct esk_watch {
    struct esk_link link;
    /* Called when records arrive, the partition begins to have early batches (write_caching.h) or
     * is removed, or the broker stops. Must not call the partition. */
    void (*changed)(struct esk_watch *watch);
};
/* Registers the watch. Returns false, without registering it, if the broker is stopping. */
bool esk_partition_watch(struct esk_partition *partition, struct esk_watch *watch);

/* A range of whole batches in a segment file. */
struct esk_span {
    /* The segment whose descriptor is lent; the caller must pass it to esk_segment_return. */
    struct esk_segment *segment;
    int descriptor;
    uint64_t position; /* The byte position in the file. */
    uint32_t size;
    uint64_t next_offset;
};
/* Finds a span of at most bytes_max that begins with the batch containing `offset`, and verifies
 * each batch. Returns ESK_ERR_NOT_FOUND if too little data is in the page cache of an open file, or
 * if a batch is damaged. The caller then uses esk_partition_read. Returns ESK_ERR_AGAIN if the loop
 * has verified enough for one iteration, and the caller must try again from a new mail. */
enum esk_err esk_partition_span(struct esk_partition *partition, uint64_t offset,
                                uint32_t bytes_max, struct esk_span *span);
/* Returns bytes_max, or less if the index shows where the last batch ends that fits in bytes_max
 * from `offset` on. A read with that limit does not copy and verify a further batch in vain. */
uint32_t esk_partition_fitting_bytes(struct esk_partition *partition, uint64_t offset,
                                     uint32_t bytes_max);

/* Starts to load what a fetch from `offset` would read from the disk. Returns the size of those
 * batches, or bytes_max if it is unknown. Accepts any offset, and nullptr for the partition. */
uint32_t esk_partition_expect_read(struct esk_partition *partition, uint64_t offset,
                                   uint32_t bytes_max);
