/* SPDX-License-Identifier: Apache-2.0 */
/* Injects faults under which a node keeps answering heartbeats. The sound majority must soon lead
 * every group, serve all clients promptly, and name the node in the cluster's health. If all nodes
 * are equally slow, none may count as slow and no leadership may move. */
#include "cluster.h"

#include "base/time_units.h"
#include "broker/core/broker_private.h"
#include "broker/report/health.h"
#include "partition/replicas.h"

#define FAILOVER_NS (15 * ESK_NS_PER_S)
#define PROMPT_NS (3 * ESK_NS_PER_S) /* Includes a client's pause between two requests. */
#define WATCH_NS (3 * ESK_NS_PER_S)

enum impairment { HUNG_DISK, SLOW_DISK, SMALL_MTU, NARROW_LINK, ALL_DISKS_SLOW, IMPAIRMENT_COUNT };

struct leaderships {
    unsigned count; /* The groups in which the node takes itself for the leader. */
    int64_t epochs; /* The sum of the leader epochs of all its groups. */
};

static struct leaderships leaderships_of(const struct cluster_node *node) {
    struct leaderships found = {0};
    for (struct eski_owned *owned = nullptr;
         (owned = eski_next_owned(node->broker, owned)) != nullptr;) {
        size_t position = 0;
        for (const struct esk_partition *partition;
             (partition = esk_log_shard_next_partition(owned->log, &position));) {
            found.count += esk_partition_leader(partition) == node->id;
            found.epochs += esk_partition_leader_epoch(partition);
        }
    }
    return found;
}

static bool is_named(const struct cluster_node *viewer, const struct cluster_node *node,
                     const char *reason) {
    static struct esk_cluster_overview overview;
    static struct esk_health health;
    esk_broker_overview(esk_broker_shard(viewer->broker, 0), &overview);
    esk_health_of(&overview, &health);
    for (uint32_t i = 0; i < ESK_REASON_COUNT; i++) {
        if (strcmp(esk_reason_table[i].name, reason) == 0) {
            return esk_node_set_has(&health.reasons[i].nodes, node->id);
        }
    }
    return false;
}

static void expect_no_election(struct cluster *cluster, const struct cluster_node *viewer,
                               uint64_t ns) {
    int64_t epochs = leaderships_of(viewer).epochs;
    cluster_pass_time(cluster, ns);
    if (!cluster->run->failed && leaderships_of(viewer).epochs != epochs) {
        sim_run_fail(cluster->run, "leaderships move although nothing has changed");
    }
}

static void slow_all_disks(struct cluster *cluster, uint64_t flush_ns) {
    for (size_t i = 0; i < SIM_HOSTS; i++) {
        cluster->network.hosts[i].world.flush_ns = flush_ns;
    }
    expect_no_election(cluster, cluster->nodes, FAILOVER_NS);
}

void cluster_impair(struct cluster *cluster) {
    static const char *const reasons[] = {"disk_stalled", "disk_slow", "large_packets_lost",
                                          "link_slow", "all disks slow"};
    enum impairment impairment = (enum impairment)sim_below(cluster->random, IMPAIRMENT_COUNT);
    uint64_t flush_ns = sim_between(cluster->random, 400, 1500) * ESK_NS_PER_MS;
    cluster_pass_time(cluster, WATCH_NS); /* The preferred leaders take over. */
    struct cluster_node *node = cluster_leader_of(cluster, &cluster->logs[0]);
    if (node == nullptr) {
        sim_run_fail(cluster->run, "a sound cluster has no leader");
        return;
    }
    cluster_trace(cluster, reasons[impairment], node, flush_ns);
    if (impairment == ALL_DISKS_SLOW) {
        slow_all_disks(cluster, flush_ns);
        return;
    }
    node->is_avoided = true;
    node->host->world.disk_held_ns = impairment == HUNG_DISK ? UINT64_MAX : 0;
    node->host->world.flush_ns = impairment == SLOW_DISK ? flush_ns : 0;
    node->host->frame_bytes_max = impairment == SMALL_MTU ? 200 : 0;
    node->host->bytes_per_s = impairment == NARROW_LINK ? 20000 : 0;
    cluster_pass_time(cluster, FAILOVER_NS);
    cluster_await_service(cluster, impairment == NARROW_LINK ? FAILOVER_NS : PROMPT_NS,
                          reasons[impairment]);
    if (cluster->run->failed || impairment == NARROW_LINK) {
        return; /* A narrow link is slow only while the clients write more than it carries. */
    }
    const struct cluster_node *viewer = cluster_any_node(cluster);
    if (!is_named(viewer, node, reasons[impairment])) {
        sim_run_fail(cluster->run, "the health lacks the reason %s", reasons[impairment]);
    } else if (impairment != SMALL_MTU && leaderships_of(node).count > 0) {
        sim_run_fail(cluster->run, "a node with %s still leads", reasons[impairment]);
    }
    expect_no_election(cluster, viewer, WATCH_NS);
}
