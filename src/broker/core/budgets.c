/* SPDX-License-Identifier: Apache-2.0 */
/* Computes all memory budgets; see budgets_private.h. */
#include "broker/core/budgets_private.h"

#include "base/min_max.h"

#define GROUP_BYTES_MIN (1u << 20)
/* An offset partition's snapshot is a single file, so the transactional ids have a fixed limit. */
#define TRANSACTIONAL_ID_BYTES_MAX (256u << 20)
/* This is enough for the unacknowledged entries of several Raft groups. */
#define SEND_QUEUE_BYTES_MIN (8u << 20)

struct eski_budgets eski_budgets_divide(const struct esk_broker_options *options,
                                        uint32_t journal_count) {
    const uint64_t memory = options->memory_bytes;
    const uint64_t request_bytes = memory / 4 / options->shard_count;
    /* The shards with a journal carry all replication and mirroring, however many others exist. */
    const uint64_t requests_per_journal =
        request_bytes * ESK_MAX(options->shard_count, journal_count) / journal_count;
    const bool has_fixed_key_maps = options->key_map_bytes > 0;
    const uint64_t tail_bytes =
        (options->tail_bytes > 0 ? options->tail_bytes : memory / 2) / journal_count;
    /* A busy partition needs several files in its journal, however many other journals exist. */
    const uint64_t held_bytes =
        ESK_MIN(options->journal_held_bytes_max / ESK_JOURNALS_USUAL, tail_bytes);
    return (struct eski_budgets){
        .read_bytes = {[ESK_POOL_BACKLOG_READS] = memory / 8,
                       [ESK_POOL_LOG_END_READS] = memory / 32,
                       [ESK_POOL_FORWARDED_READS] = memory / 16,
                       [ESK_POOL_INTERNAL_READS] = memory / 32,
                       [ESK_POOL_BACKLOG_RESPONSES] = memory / 8,
                       [ESK_POOL_LOG_END_RESPONSES] = memory / 8},
        .spare_key_map_bytes = has_fixed_key_maps ? 0 : memory / 8,
        .transactional_id_bytes = ESK_MIN(memory / 4, TRANSACTIONAL_ID_BYTES_MAX),
        .mirror_round_bytes = memory / 8,
        .readahead_bytes = memory / 8,
        .request_bytes = request_bytes,
        .codec_bytes = memory / 16 / options->shard_count,
        .send_queue_bytes = ESK_MAX(requests_per_journal / 4, SEND_QUEUE_BYTES_MIN),
        .client_table_bytes = memory / 64 / options->shard_count,
        .fetch_position_bytes = memory / 128 / options->shard_count,
        .journal_held_bytes = ESK_MAX(options->journal_held_bytes_max / journal_count, held_bytes),
        .tail_bytes = tail_bytes,
        .index_bytes = memory / 32 / journal_count,
        .key_map_bytes =
            (has_fixed_key_maps ? options->key_map_bytes : memory / 24) / journal_count,
        .producer_bytes = memory / 8 / journal_count,
        .group_bytes = ESK_MAX(memory / 8 / journal_count, GROUP_BYTES_MIN),
        .tier_cache_bytes = memory / 8 / journal_count,
        .slice_cache_bytes = memory / 16 / journal_count,
        .source_bytes = requests_per_journal / 3,
    };
}
