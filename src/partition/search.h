/* SPDX-License-Identifier: Apache-2.0 */
/* Finds an offset in a partition by timestamp or leader epoch. A search is started in the shard's
 * event loop. Helper threads read the files and decompress the batches. */
#pragma once

#include "partition/partition.h"

enum esk_search_kind : uint8_t {
    ESK_SEARCH_TIME, /* The first record whose timestamp is at least `value`, which is 0 or more. */
    ESK_SEARCH_LARGEST_TIME, /* The first record with the largest timestamp. */
    /* The end of leader epoch `value`: the first retained offset of a later epoch. A value of -1
     * therefore finds the epoch of the first batch. Epoch 0 ends at the log end. */
    ESK_SEARCH_EPOCH_END,
    ESK_SEARCH_LOCAL_START, /* The first offset in this replica's local files, with its epoch. */
};

/* The caller owns the struct and keeps it until `done`. */
struct esk_search {
    enum esk_search_kind kind;
    int64_t value;
    /* Called once, never inside the starting call, with the same errors as a read. */
    void (*done)(struct esk_search *search, enum esk_err err);
    /* The remaining members are outputs. */
    bool is_found;
    uint64_t offset;      /* The log end if nothing was found. */
    int64_t timestamp_ms; /* The record's timestamp; -1 if none. */
    int32_t leader_epoch; /* The epoch in which the offset was written, or will be written. */
    struct esk_error error;
};

void esk_partition_search(struct esk_partition *partition, struct esk_search *search);
