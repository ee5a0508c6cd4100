/* SPDX-License-Identifier: Apache-2.0 */
/* This node's current disk, memory and process stats. Collecting them is an operation as described
 * in broker.h, and cannot fail. Values that cannot be measured are 0. */
#pragma once

#include "platform/executor.h"
#include "platform/probe.h"

struct esk_broker_shard;

struct esk_disk_stats {
    uint64_t total_bytes; /* The size of the data directory's file system. */
    uint64_t free_bytes;
    uint64_t journal_bytes;
    uint64_t pool_bytes; /* Files kept for reuse, which are deleted before any write is refused. */
    uint64_t reserve_bytes;
    /* The watermark (storage/space/account.h). Produces are refused while free_bytes plus
     * pool_bytes is below it. */
    uint64_t refuses_below_bytes;
    bool lacks_inodes; /* The free inodes are at their own watermark. */
};

struct esk_node_stats {
    bool only_room; /* Only accepts_produces is needed, which usually takes one system call. */
    void (*done)(struct esk_node_stats *node_stats);
    /* Outputs: */
    /* False if produces are, or are about to be, refused for lack of disk space. */
    bool accepts_produces;
    int64_t time_ms; /* Milliseconds since 1970, as is started_ms. */
    int64_t started_ms;
    uint64_t uptime_ms;
    uint64_t memory_budget_bytes;
    uint64_t memory_used_bytes;
    struct esk_disk_stats disk;
    struct esk_process_stats process;
    /* Internal state: */
    struct esk_broker_shard *home;
    struct esk_mail mail;
};
void esk_broker_collect_node_stats(struct esk_broker_shard *shard,
                                   struct esk_node_stats *node_stats);
