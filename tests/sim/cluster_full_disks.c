/* SPDX-License-Identifier: Apache-2.0 */
/* Lets the cluster's own records fill any subset of its disks. Commits, trims and elections must go
 * on, and all writes must resume once the retention is lowered or the log is trimmed. */
#include "cluster.h"

#include "base/time_units.h"
#include "broker/core/shards.h"

#define FILLER_BYTES 1200000             /* Several times what a journal and the ballast need. */
#define LAG_BYTES_MAX 2000000            /* More than a follower gains by deleting the filler. */
#define GRANTS_NS (1500 * ESK_NS_PER_MS) /* By then, the leaders know what room is left. */
#define SLACK_PAGES_MAX 16
#define FILL_NS (300 * ESK_NS_PER_S)
#define RECOVERY_NS (30 * ESK_NS_PER_S)

/* Pauses all clients except those of the log, or with nullptr, except the consumer group. */
static void wake_only(struct cluster *cluster, const struct history_log *log) {
    for (size_t i = 0; i < cluster->actor_count; i++) {
        struct cluster_actor *actor = cluster->actors[i];
        actor->is_paused =
            log != nullptr ? actor->log != log : strcmp(actor->name, "committer") != 0;
    }
}

static void wake_all(struct cluster *cluster) {
    for (size_t i = 0; i < cluster->actor_count; i++) {
        cluster->actors[i]->is_paused = false;
    }
}

static void draw_largest(struct cluster *cluster, uint32_t one_in) {
    for (size_t i = 0; i < cluster->log_count; i++) {
        cluster->logs[i].largest_one_in = one_in;
    }
}

/* Lets the log's writers go on without a pause. Returns whether one was refused for space. */
static bool write_briefly(struct cluster *cluster, struct history_log *log, uint64_t begun_ns) {
    bool is_refused = false;
    wake_only(cluster, log);
    for (size_t i = 0; i < cluster->actor_count; i++) {
        cluster->actors[i]->next_ns = 0;
        is_refused |= cluster->actors[i]->err == ESK_ERR_NO_SPACE;
    }
    cluster_pass_time(cluster, 10 * ESK_NS_PER_MS);
    if (cluster_now_ns(cluster) > begun_ns + FILL_NS) {
        sim_run_fail(cluster->run, "the disks do not fill");
    }
    return is_refused;
}

static void write_bytes(struct cluster *cluster, struct history_log *log, uint64_t bytes) {
    const uint64_t begun_ns = cluster_now_ns(cluster);
    for (uint64_t offset = log->end, written = 0; written < bytes && !cluster->run->failed;) {
        (void)write_briefly(cluster, log, begun_ns);
        for (; offset < log->end; offset++) {
            written += cluster->model.records[log->ids[offset]].size;
        }
    }
}

/* Writes until a node finds its disk full, or a batch is too large for the followers. A follower
 * that needs a snapshot does neither, so the amount is limited too. */
static void write_until_full(struct cluster *cluster, struct history_log *log) {
    const uint64_t begun_ns = cluster_now_ns(cluster), end = log->end + 100;
    for (bool is_done = false; !is_done && log->end < end && !cluster->run->failed;) {
        is_done = write_briefly(cluster, log, begun_ns);
        CLUSTER_EACH_NODE(cluster, node) {
            is_done |= node->serves && !esk_broker_has_room(node->broker);
        }
    }
}

/* Writes the filler to all replicas. */
static void write_filler(struct cluster *cluster, struct history_log *filler) {
    filler->largest_one_in = 2;
    write_bytes(cluster, filler, FILLER_BYTES);
    cluster_pause_clients(cluster);
    cluster_audit(cluster);
}

/* Lets another program take nearly all that is left of the disk, before any leader hears of it. */
static void shrink_disk(struct cluster_node *node) {
    struct sim_disk *disk = &node->host->world.disk;
    cluster_trace(node->cluster, "SMALL DISK", node, 0);
    node->cluster->had_disk_faults = true;
    disk->pages_foreign = sim_disk_room(disk) - sim_below(node->cluster->random, SLACK_PAGES_MAX);
}

static void kill_node(struct cluster_node *node) {
    if (node != nullptr && node->serves) {
        cluster_trace(node->cluster, "KILL", node, 0);
        cluster_node_end(node, false);
    }
}

static void kill_some(struct cluster *cluster) {
    CLUSTER_EACH_NODE(cluster, node) {
        if (sim_one_in(cluster->random, 4)) {
            kill_node(node);
        }
    }
}

void cluster_fill_disks(struct cluster *cluster) {
    struct history_log *filler = &cluster->logs[CLUSTER_RETAINED_LOG];
    uint64_t subset = sim_between(cluster->random, 1, 7);
    cluster_set_retention(cluster, filler, ESK_UNLIMITED);
    write_filler(cluster, filler);
    CLUSTER_EACH_NODE(cluster, node) {
        if (subset >> (node - cluster->nodes) & 1) {
            shrink_disk(node);
        }
    }
    if (sim_one_in(cluster->random, 2)) { /* Old grants let the filler's log block. */
        write_until_full(cluster, filler);
        cluster_pause_clients(cluster);
    }
    cluster_pass_time(cluster, GRANTS_NS);
    draw_largest(cluster, 2);
    wake_all(cluster);
    cluster_pass_time(cluster, ESK_NS_PER_S);
    draw_largest(cluster, 0);
    cluster_pass_time(cluster, sim_below(cluster->random, 14 * ESK_NS_PER_S));
    if (sim_one_in(cluster->random, 2)) {
        kill_node(cluster_leader_of(
            cluster, &cluster->logs[sim_below(cluster->random, cluster->log_count)]));
        kill_some(cluster);
    }
    wake_only(cluster, nullptr);
    cluster_await_service(cluster, RECOVERY_NS, "with full disks");
    wake_all(cluster);
    cluster_trim(cluster);
}

/* Kills the log's leader or a follower, but not `spared`, until the faults end. */
static void lose_other_node(struct cluster_node *spared, struct history_log *log) {
    struct cluster *cluster = spared->cluster;
    struct cluster_node *node = cluster_leader_of(cluster, log);
    if (node == nullptr || node == spared || sim_one_in(cluster->random, 2)) {
        node = &cluster->nodes[((uint64_t)(spared - cluster->nodes) +
                                sim_between(cluster->random, 1, 2)) %
                               3];
    }
    node->stays_down = true;
    kill_node(node);
}

void cluster_trim_for_needed_follower(struct cluster *cluster) {
    struct sim_random *random = cluster->random;
    struct history_log *filler = &cluster->logs[CLUSTER_RETAINED_LOG];
    struct cluster_node *small = &cluster->nodes[sim_below(random, 3)];
    const bool falls_behind = !sim_one_in(random, 3);
    int64_t offset = -1;
    cluster_keep_all(cluster, filler, sim_one_in(random, 4) ? 100000 : 1 << 30);
    write_filler(cluster, filler);
    filler->start_max = filler->end;
    if (!falls_behind) {
        lose_other_node(small, filler);
        write_bytes(cluster, filler, 1);
    }
    shrink_disk(small);
    write_until_full(cluster, filler);
    if (falls_behind) {
        uint64_t lag_bytes = sim_one_in(random, 2) ? LAG_BYTES_MAX : sim_scaled(random, 200000);
        write_bytes(cluster, filler, lag_bytes);
        if (lag_bytes == LAG_BYTES_MAX && sim_one_in(random, 2)) {
            offset = (int64_t)(filler->end - sim_below(random, 10));
        }
        lose_other_node(small, filler);
    }
    cluster_pass_time(cluster, sim_scaled(random, 150) * 100 * ESK_NS_PER_MS);
    kill_some(cluster);
    if (sim_one_in(random, 3)) { /* The follower may crash while it drops its segment. */
        small->host->world.crash_at = small->host->world.points + sim_scaled(random, 1000);
    }
    cluster_trace(cluster, "TRIM", nullptr, (uint64_t)offset);
    cluster_trim_to(cluster, filler, offset);
    filler->largest_one_in = 0;
    wake_only(cluster, filler);
    cluster_await_service(cluster, RECOVERY_NS, "after a trim, beside a dead node");
}

void cluster_free_disks(struct cluster *cluster) {
    cluster_trace(cluster, "LOWER RETENTION", nullptr, 0);
    wake_all(cluster);
    cluster_set_retention(cluster, &cluster->logs[CLUSTER_RETAINED_LOG], 1);
    cluster_await_service(cluster, RECOVERY_NS, "after the retention was lowered");
}
