/* SPDX-License-Identifier: Apache-2.0 */
/* Lets the cluster's own records fill any subset of its disks. Commits, trims and elections must go
 * on, and all writes must resume once the retention is lowered. */
#include "cluster.h"

#include "base/time_units.h"
#include "broker/core/shards.h"

#define FILLER_RECORDS 2000 /* About 1 MB, several times what a journal and the ballast need. */
#define SLACK_PAGES_MAX 16
#define FILL_NS (300 * ESK_NS_PER_S)
#define RECOVERY_NS (30 * ESK_NS_PER_S)

/* Pauses all clients except those of the log, or with NULL, except the consumer group. */
static void wake_only(struct cluster *cluster, const struct history_log *log) {
    for (size_t i = 0; i < cluster->actor_count; i++) {
        struct cluster_actor *actor = cluster->actors[i];
        actor->is_paused = log != NULL ? actor->log != log : strcmp(actor->name, "committer") != 0;
    }
}

static void wake_all(struct cluster *cluster) {
    for (size_t i = 0; i < cluster->actor_count; i++) {
        cluster->actors[i]->is_paused = false;
    }
}

/* Writes until the log has that many records or, with 0, until a node finds its disk full. */
static void write_filler(struct cluster *cluster, struct history_log *log, uint64_t records) {
    uint64_t end_ns = cluster_now_ns(cluster) + FILL_NS;
    wake_only(cluster, log);
    for (bool is_done = false; !is_done && !cluster->run->failed;) {
        for (size_t i = 0; i < cluster->actor_count; i++) {
            cluster->actors[i]->next_ns = 0;
        }
        cluster_pass_time(cluster, 10 * ESK_NS_PER_MS);
        is_done = records > 0 && log->end >= records;
        CLUSTER_EACH_NODE(cluster, node) {
            is_done |= node->serves && !esk_broker_has_room(node->broker);
        }
        if (cluster_now_ns(cluster) > end_ns) {
            sim_run_fail(cluster->run, "the disks do not fill");
        }
    }
}

void cluster_fill_disks(struct cluster *cluster) {
    struct history_log *filler = &cluster->logs[CLUSTER_RETAINED_LOG];
    uint64_t subset = sim_between(cluster->random, 1, 7);
    cluster_set_retention(cluster, filler, ESK_UNLIMITED);
    write_filler(cluster, filler, filler->end + FILLER_RECORDS);
    cluster_trace(cluster, "SMALL DISKS", NULL, subset);
    cluster->had_disk_faults = true;
    CLUSTER_EACH_NODE(cluster, node) {
        struct sim_disk *disk = &node->host->world.disk;
        if (subset >> (node - cluster->nodes) & 1) {
            disk->pages_foreign = sim_disk_room(disk) - sim_below(cluster->random, SLACK_PAGES_MAX);
        }
    }
    write_filler(cluster, filler, 0);
    wake_all(cluster);
    cluster_pass_time(cluster, sim_below(cluster->random, 15 * ESK_NS_PER_S));
    if (sim_one_in(cluster->random, 2)) {
        CLUSTER_EACH_NODE(cluster, node) {
            if (node->serves && sim_one_in(cluster->random, 2)) {
                cluster_trace(cluster, "KILL", node, 0);
                cluster_node_end(node, false);
            }
        }
    }
    wake_only(cluster, NULL);
    cluster_await_service(cluster, RECOVERY_NS, "with full disks");
    cluster_trim(cluster);
}

void cluster_free_disks(struct cluster *cluster) {
    cluster_trace(cluster, "LOWER RETENTION", NULL, 0);
    wake_all(cluster);
    cluster_set_retention(cluster, &cluster->logs[CLUSTER_RETAINED_LOG], 1);
    cluster_await_service(cluster, RECOVERY_NS, "after the retention was lowered");
}
