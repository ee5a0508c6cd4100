/* SPDX-License-Identifier: Apache-2.0 */
/* Finding an offset in a partition by what its batches carry. In the shard's loop; files are read
 * and batches inflated by helpers. */
#ifndef ESK_PARTITION_SEARCH_H
#define ESK_PARTITION_SEARCH_H

#include "partition/partition.h"

enum esk_search_kind {
    ESK_SEARCH_TIME,         /* the first record whose timestamp is `value` (0 or more) or later */
    ESK_SEARCH_LARGEST_TIME, /* the first one with the largest timestamp */
    /* Where leader epoch `value` ends: the first offset kept of a later one. So -1 finds the first
       batch's epoch. */
    ESK_SEARCH_EPOCH_END,
    ESK_SEARCH_LOCAL_START, /* the first offset in this replica's files, with its epoch */
};

/* The caller's, until done. */
struct esk_search {
    enum esk_search_kind kind;
    int64_t value;
    /* Once, never inside the starting call. Errors as of a read. */
    void (*done)(struct esk_search *search, enum esk_err err);
    /* out */
    bool is_found;
    uint64_t offset;      /* not found: the log's end */
    int64_t timestamp_ms; /* of the record; -1: none */
    int32_t leader_epoch; /* in which the offset was written, or will be */
    struct esk_error error;
};

void esk_partition_search(struct esk_partition *partition, struct esk_search *search);

#endif
