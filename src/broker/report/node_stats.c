/* SPDX-License-Identifier: Apache-2.0 */
/* Collects node stats. Calls that may block run on a helper thread; the other values are counters
 * that any loop may read. */
#include "broker/report/node_stats.h"

#include "base/time_units.h"
#include "broker/core/broker_private.h"
#include "storage/segment/readahead.h"
#include "storage/space/account.h"

#include <stdlib.h>

static uint64_t memory_used(const struct esk_broker *broker) {
    uint64_t used = 0;
    for (enum esk_read_pool pool = 0; pool < ESK_READ_POOLS; pool++) {
        used += esk_read_memory_used(broker->read_memory, pool);
    }
    for (uint32_t i = 0; i < broker->shard_count; i++) {
        used += esk_request_memory_used(&broker->shards[i], ESK_BUDGET_GENERAL) +
                esk_request_memory_used(&broker->shards[i], ESK_BUDGET_FETCHES);
    }
    for (struct eski_owned *owned = nullptr; (owned = eski_next_owned(broker, owned)) != nullptr;) {
        const struct esk_log_shard_metrics *log = esk_log_shard_metrics(owned->log);
        used += esk_counter_get(&log->tail_bytes) + esk_counter_get(&log->cached_bytes) +
                esk_counter_get(&log->producer_bytes);
        used += esk_counter_get(&log->key_map_bytes) + esk_counter_get(&log->index_bytes);
    }
    return used + esk_readahead_stats(broker->storage.readahead).memory_bytes;
}

/* Returns whether the disk is nearly full. A file system that reports no size never is. */
static bool is_short(const struct esk_disk_stats *disk) {
    return disk->total_bytes > 0 && disk->free_bytes + disk->pool_bytes < disk->refuses_below_bytes;
}

static void measured(struct esk_mail *mail) {
    struct esk_node_stats *node_stats = ESK_CONTAINER(mail, struct esk_node_stats, mail);
    const struct esk_broker *broker = node_stats->home->broker;
    struct esk_platform *platform = broker->options.platform;
    node_stats->accepts_produces = esk_broker_has_room(broker) && !is_short(&node_stats->disk) &&
                                   !node_stats->disk.lacks_inodes;
    node_stats->time_ms = esk_wall_ms(platform);
    node_stats->started_ms = broker->started_ms;
    node_stats->uptime_ms = (esk_monotonic_ns(platform) - broker->started_ns) / ESK_NS_PER_MS;
    node_stats->memory_budget_bytes = broker->options.memory_bytes;
    node_stats->memory_used_bytes = memory_used(broker);
    eski_operation_end(node_stats->home);
    node_stats->done(node_stats);
}

static uint64_t bytes_of(const struct esk_broker *broker, const char *name) {
    ESK_CLEANUP_FREE char *path = esk_text_format("%s/%s", broker->data_folder, name);
    return broker->options.probe->path_bytes(path);
}

static void measure(struct esk_mail *mail) {
    struct esk_node_stats *node_stats = ESK_CONTAINER(mail, struct esk_node_stats, mail);
    const struct esk_broker *broker = node_stats->home->broker;
    struct esk_disk_stats *disk = &node_stats->disk;
    const struct esk_probe *probe = broker->options.probe;
    const struct esk_space watermark = esk_account_watermark(&broker->storage);
    disk->refuses_below_bytes = watermark.bytes;
    disk->lacks_inodes =
        probe != nullptr && probe->free_inodes(broker->data_folder) <= watermark.inodes;
    struct esk_error ignored;
    if (esk_path_space(broker->options.platform, broker->data_folder, &disk->free_bytes,
                       &disk->total_bytes, &ignored) != ESK_OK ||
        disk->total_bytes == 0) {
        disk->free_bytes = disk->total_bytes = 0;
    }
    if (broker->options.probe != nullptr && (!node_stats->only_room || is_short(disk))) {
        disk->journal_bytes = bytes_of(broker, "journal");
        disk->pool_bytes = bytes_of(broker, "pool");
        disk->reserve_bytes = bytes_of(broker, "ballast");
        broker->options.probe->process(&node_stats->process);
    }
    eski_post(node_stats->home, mail, measured);
}

void esk_broker_collect_node_stats(struct esk_broker_shard *shard,
                                   struct esk_node_stats *node_stats) {
    node_stats->home = shard;
    node_stats->process = (struct esk_process_stats){0};
    node_stats->disk = (struct esk_disk_stats){0};
    node_stats->mail.run = measure;
    eski_operation_begin(shard);
    esk_post(shard->broker->helpers, &node_stats->mail);
}
