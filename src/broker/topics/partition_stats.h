/* SPDX-License-Identifier: Apache-2.0 */
/* Collects the stats of any number of Raft groups in one round over the shards that own them. This
 * is an operation as described in broker.h. */
#pragma once

#include "broker/cluster/health/partition_condition.h"
#include "partition/partition.h"

struct esk_broker_shard;

struct esk_stats_row {
    uint64_t group_id;
    /* Output; false if no replica was found, for example because the topic was deleted. */
    bool is_found;
    bool is_unreached;                /* Output: is_found is false because no replica responded. */
    struct esk_partition_stats stats; /* Output. */
    enum esk_partition_condition condition; /* Output. */
    bool is_unconfirmed;                    /* Output; see esk_broker_is_unconfirmed. */
};

struct esk_stats_query {
    struct esk_stats_row *rows;
    size_t count;
    void (*done)(struct esk_stats_query *query);
};
/* Collects the stats of this node's replicas, without waiting for early batches. */
void esk_broker_collect_stats(struct esk_broker_shard *shard, struct esk_stats_query *query);
/* Collects the stats from the leaders, on whichever nodes they are. */
void esk_broker_collect_leader_stats(struct esk_broker_shard *shard, struct esk_stats_query *query);

extern const struct esk_rpc_kind esk_stats_rpc;
