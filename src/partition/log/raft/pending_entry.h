/* SPDX-License-Identifier: Apache-2.0 */
/* The in-memory form of a partition's entries until they are applied. */
#pragma once

#include "base/memory.h"
#include "journal/journal.h"

/* An entry with its position in the journal and in the log. It is built from a submit or from the
 * journal. */
struct eski_entry {
    struct esk_entry entry;
    struct esk_block *block; /* The payload. eski_apply takes it. */
    /* Set only for a sequenced entry that was submitted on this replica. */
    struct eski_producer *producer;
    uint64_t journal_position;
    uint64_t base_offset;
    uint32_t record_count; /* The batch's offsets. A copied batch may have fewer records. */
    /* In recovery, the size of a batch that is already in its segment; `block` may then hold only
     * the batch header. */
    uint32_t direct_bytes;
    int64_t timestamp_ms;
};

/* An entry from the time it gets its index until it is durable and either applied or truncated. */
struct eski_pending_entry {
    struct esk_journal_append append;
    struct esk_link link; /* The link in the partition's `pending` list, in index order. */
    struct esk_partition *partition;
    struct esk_submit *submit; /* The submit to complete when the entry is applied, or nullptr. */
    struct eski_entry entry;
    /* The batch reference that the journal gets instead of the payload, or nullptr. */
    struct esk_block *reference;
    uint64_t position;    /* The byte position of the batch in its segment. */
    uint32_t batch_bytes; /* 0 if the entry has no batch. */
    bool is_own;          /* The entry was held while this node led the partition. */
    bool may_be_early;    /* Write caching may complete the submit before the commit. */
    bool applied;
    bool durable;
    bool is_void; /* The entry was removed by a Raft log truncation and is in no list. */
    /* Set while the entry is an early batch of a leader (early_responses.c). */
    struct {
        struct esk_link link; /* The link in the shard's list. */
        uint64_t mark;        /* The first mark that covers the batch; 0 if it is not early. */
        uint64_t acknowledged_ns;
    } early;
};
