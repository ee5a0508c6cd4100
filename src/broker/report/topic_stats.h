/* SPDX-License-Identifier: Apache-2.0 */
/* Partition stats, with totals for each topic. Collecting them is an operation as described in
 * broker.h, and cannot fail. A partition that is deleted meanwhile reports zeros. */
#pragma once

#include "broker/cluster/health/partition_condition.h"
#include "model/topic_config.h"
#include "model/topic_groups.h"
#include "partition/partition.h"

struct esk_broker_shard;
struct esk_caller;

struct esk_stats_totals {
    uint64_t partitions;
    uint64_t size_bytes;
    uint64_t offsets; /* End minus start offset; a compacted log has fewer records. */
    uint64_t records_in, bytes_in, records_out, bytes_out; /* Counted since the broker's start. */
};

struct esk_topic_stats_partition {
    uint64_t group_id;
    uint32_t partition;
    uint32_t leader;   /* A node id; 0 if unknown. */
    bool is_here;      /* The stats come from a replica on this node. */
    bool is_unreached; /* No replica responded. */
    /* These two fields are set only with spans_cluster. */
    bool is_unconfirmed;
    enum esk_partition_condition condition;
    struct esk_partition_stats stats;
};

struct esk_topic_stats_entry {
    char *name;
    uint64_t id; /* A later topic with the same name has another id. */
    struct esk_topic_config config;
    struct esk_topic_groups groups;
    struct esk_topic_stats_partition *partitions; /* totals.partitions elements, in order. */
    struct esk_stats_totals totals;
};

struct esk_topic_stats {
    /* Limits the result to topics that the caller may read; nullptr for all. */
    const struct esk_caller *caller;
    struct esk_slice topic; /* Limits the result to this topic; empty for all. */
    bool spans_cluster;     /* Query the leaders instead of this node's replicas. */
    void (*done)(struct esk_topic_stats *topic_stats);
    /* Output, valid until esk_topic_stats_fini. */
    struct esk_topic_stats_entry *topics; /* Sorted by name. */
    size_t topic_count;
    struct esk_topic_stats_partition *partitions; /* The partitions of all topics. */
    bool has_unconfirmed;
    struct esk_stats_totals totals;
};
void esk_broker_collect_topic_stats(struct esk_broker_shard *shard,
                                    struct esk_topic_stats *topic_stats);
/* Returns about how much memory collecting these stats needs. Called in the shard's loop. */
uint64_t esk_broker_topic_stats_bytes(struct esk_broker_shard *shard,
                                      const struct esk_topic_stats *topic_stats);
/* Frees the output. Accepts a zeroed struct. */
void esk_topic_stats_fini(struct esk_topic_stats *topic_stats);
