/* SPDX-License-Identifier: Apache-2.0 */
/* The division of --memory. The budgets are limits and not reservations, and no workload fills them
 * all. Their sum is part of the formula for the peak in docs/guides/production.md. */
#pragma once

#include "broker/core/options.h"
#include "platform/read_memory.h"

struct eski_budgets {
    /* For the whole node: */
    uint64_t read_bytes[ESK_READ_POOLS];
    uint64_t spare_key_map_bytes;    /* Lent to a compaction that needs a larger key map. */
    uint64_t transactional_id_bytes; /* Divided among the offset partitions. */
    uint64_t mirror_round_bytes;     /* The commits that one round of a mirror holds. */
    uint64_t readahead_bytes;        /* The buffers of consumers that are far behind. */
    /* For each shard: */
    uint64_t request_bytes;      /* Requests in flight, in each budget of memory.h. */
    uint64_t codec_bytes;        /* The cache of compiled schemas. */
    uint64_t send_queue_bytes;   /* The queue of messages to one other node. */
    uint64_t client_table_bytes; /* The accounts of clients. */
    uint64_t fetch_position_bytes;
    /* For each shard that has a journal: */
    uint64_t journal_held_bytes; /* The entries on disk that are not in segments yet. */
    uint64_t tail_bytes;
    uint64_t index_bytes; /* Of sealed segments. Those of active segments get up to twice that. */
    uint64_t key_map_bytes;
    uint64_t producer_bytes; /* The sequences of idempotent producers. */
    uint64_t group_bytes;    /* Groups and commits. Classic members get as much again. */
    uint64_t tier_cache_bytes;
    uint64_t slice_cache_bytes;
    uint64_t source_bytes; /* Responses from a mirror's source, which count as request memory. */
};

struct eski_budgets eski_budgets_divide(const struct esk_broker_options *options,
                                        uint32_t journal_count);
