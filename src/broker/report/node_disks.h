/* SPDX-License-Identifier: Apache-2.0 */
/* The disk use of every node of the cluster. Collecting it is an operation as described in
 * broker.h, and cannot fail. */
#pragma once

#include "broker/report/node_stats.h"
#include "broker/report/topic_stats.h"
#include "catalogue/nodes/nodes.h"

struct esk_node_disk {
    uint32_t node;
    /* The total size of the partitions that have a replica on the node, as their leaders report it.
     * A partition of which no replica responds counts as 0. */
    uint64_t records_bytes;
    bool has_free_bytes; /* False if the node is dead or has not reported its free space yet. */
    uint64_t free_bytes;
};

struct esk_node_disks {
    void (*done)(struct esk_node_disks *disks);
    /* Outputs; the caller zeroes them first. */
    uint32_t count;
    struct esk_node_disk nodes[ESK_NODES_MAX];
    /* Internal state: */
    struct esk_broker_shard *home;
    struct esk_topic_stats topic_stats;
    struct esk_node_stats node_stats;
    struct esk_mail mail;
};
void esk_broker_collect_node_disks(struct esk_broker_shard *shard, struct esk_node_disks *disks);
