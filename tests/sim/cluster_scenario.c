/* SPDX-License-Identifier: Apache-2.0 */
/* Simulates three to five whole brokers. A run first grows the cluster, sometimes from a single
 * broker with data. In the fault phase that follows, any fault may hit any node and only safety is
 * checked. Then comes another fault phase or one lasting failure, during which clients must be
 * served. After each phase, the cluster must serve again and converge to the same data on all
 * replicas. */
#include "cluster.h"

#include "base/assert.h"
#include "base/time_units.h"
#include "broker/core/broker_private.h"
#include "broker/metadata/replica_set.h"

#include <stdcountof.h>

/* The time to recover after faults; longer than a client's deadline. */
#define RECOVERY_NS (30 * ESK_NS_PER_S)
#define FAILOVER_NS (15 * ESK_NS_PER_S) /* A catalogue change waits 5 s for a node that lags. */

enum node_fault {
    KILL,
    POWER_LOSS,
    STOP,
    CUT_OFF,
    MUTE,
    DEAFEN,
    FREEZE,
    HANG_DISK,
    FILL_DISK,
    NODE_FAULT_COUNT
};

static void pause_clients(struct cluster *cluster, bool rest) {
    for (size_t i = 0; i < cluster->actor_count; i++) {
        cluster->actors[i]->is_paused = rest;
    }
    for (size_t i = 0; rest && i < cluster->actor_count; i++) {
        while (cluster->actors[i]->node != nullptr && !cluster->run->failed) {
            cluster_pass_time(cluster, 10 * ESK_NS_PER_MS);
        }
    }
}

void cluster_pause_clients(struct cluster *cluster) {
    pause_clients(cluster, true);
}

static void await_service(struct cluster *cluster, uint64_t within_ns, const char *when) {
    uint64_t since_ns = cluster_now_ns(cluster);
    for (size_t i = 0; i < cluster->actor_count; i++) {
        const struct cluster_actor *actor = cluster->actors[i];
        while (actor->is_client && !actor->is_paused && actor->served_ns < since_ns &&
               !cluster->run->failed) {
            cluster_pass_time(cluster, 10 * ESK_NS_PER_MS);
            if (cluster_now_ns(cluster) > since_ns + within_ns) {
                sim_run_fail(cluster->run, "%s is not served %s: %s", actor->name, when,
                             esk_err_name(actor->err));
            }
        }
    }
}

void cluster_await_service(struct cluster *cluster, uint64_t within_ns, const char *when) {
    await_service(cluster, within_ns, when);
}

static void await_node(struct cluster_node *node) {
    struct cluster *cluster = node->cluster;
    for (uint64_t end_ns = cluster_now_ns(cluster) + RECOVERY_NS;
         (!node->serves || node->is_to_stop) && !cluster->run->failed;) {
        cluster_pass_time(cluster, 10 * ESK_NS_PER_MS);
        if (cluster_now_ns(cluster) > end_ns) {
            sim_run_fail(cluster->run, "%s does not %s", node->host->address,
                         node->is_to_stop ? "stop" : "start");
        }
    }
}

static unsigned count_members(struct cluster *cluster) {
    unsigned count = 0;
    CLUSTER_EACH_NODE(cluster, node) {
        count += node->is_member;
    }
    return count;
}

/* Adds a node with an empty disk, possibly at the address of a removed node. */
static struct cluster_node *add_node(struct cluster *cluster) {
    struct cluster_node *node = cluster->nodes;
    while (node->is_member) {
        node++;
    }
    struct sim_host *host = &cluster->network.hosts[node - cluster->nodes];
    *node = (struct cluster_node){
        .cluster = cluster, .host = host, .joins = count_members(cluster) > 0, .is_member = true};
    sim_disk_init(&host->world.disk, sim_random_u64(cluster->random), host->world.disk.page_limit);
    host->world.direct_refused = sim_one_in(cluster->random, 4);
    return node;
}

static void inject_node_fault(struct cluster_node *node, enum node_fault node_fault) {
    static const char *const names[] = {"KILL",   "POWER OFF", "STOP",      "CUT OFF",  "MUTE",
                                        "DEAFEN", "FREEZE",    "HANG DISK", "FILL DISK"};
    struct cluster *cluster = node->cluster;
    struct sim_world *world = &node->host->world;
    cluster_trace(cluster, names[node_fault], node, 0);
    if (node_fault == KILL || node_fault == POWER_LOSS) {
        cluster_node_end(node, node_fault == POWER_LOSS);
    } else if (node_fault == HANG_DISK) {
        world->disk_held_ns = UINT64_MAX;
    } else if (node_fault == FILL_DISK) {
        world->disk.pages_foreign = world->disk.page_limit;
        cluster->had_disk_faults = node->may_fail = true;
    }
    node->is_to_stop |= node_fault == STOP;
    node->host->is_frozen |= node_fault == FREEZE;
    for (size_t other = 0; other < SIM_HOSTS; other++) {
        cluster->network.is_cut[node - cluster->nodes][other] |=
            node_fault == CUT_OFF || node_fault == MUTE;
        cluster->network.is_cut[other][node - cluster->nodes] |=
            node_fault == CUT_OFF || node_fault == DEAFEN;
    }
}

static void heal_all(struct cluster *cluster) {
    cluster_trace(cluster, "MEND", nullptr, 0);
    sim_network_heal(&cluster->network);
    for (size_t i = 0; i < SIM_HOSTS; i++) {
        struct sim_host *host = &cluster->network.hosts[i];
        host->is_frozen = cluster->nodes[i].is_avoided = cluster->nodes[i].stays_down = false;
        host->world.flush_ns = host->world.disk_held_ns = host->world.disk.pages_foreign = 0;
    }
}

static void stop_faults(struct cluster *cluster) {
    cluster->injects_faults = false;
    cluster->network.late_one_in = cluster->network.stray_one_in = cluster->network.break_one_in =
        0;
    heal_all(cluster);
    for (size_t i = 0; i < SIM_HOSTS; i++) {
        struct sim_world *world = &cluster->network.hosts[i].world;
        memset(world->faults, 0, sizeof(world->faults));
        world->crash_at = 0;
    }
    if (sim_one_in(cluster->random, 3)) { /* The cluster must converge without further writes. */
        pause_clients(cluster, true);
        cluster_audit(cluster);
    }
    pause_clients(cluster, false);
    await_service(cluster, RECOVERY_NS, "when the faults are over");
    pause_clients(cluster, true);
    cluster_await_direct_routes(cluster);
    cluster_audit(cluster);
    /* A disk that stalls or still counts as full would be a second failure in the next phase. */
    CLUSTER_EACH_NODE(cluster, node) {
        while (node->is_member && node->host->world.stalls > 0 && !cluster->run->failed) {
            cluster_pass_time(cluster, 10 * ESK_NS_PER_MS);
        }
        if (node->is_member && node->serves && !esk_broker_has_room(node->broker)) {
            cluster_pass_time(cluster, 3 * ESK_NS_PER_S);
        }
    }
    cluster->may_relax = cluster->log_count == CLUSTER_SINGLE_LOG;
}

/* --- the fault phase --- */

static void inject_random_fault(struct cluster *cluster, struct cluster_node *node) {
    struct sim_world *world = &node->host->world;
    uint64_t drawn = sim_below(cluster->random, 21);
    if (drawn < NODE_FAULT_COUNT) {
        inject_node_fault(node, (enum node_fault)drawn);
    } else if (drawn < 12) { /* Crashes in the middle of an operation. */
        world->crash_at = world->points + sim_between(cluster->random, 1, 500);
    } else if (drawn < 14) {
        cluster_trace(cluster, "DISK FAULTS", node, 0);
        sim_run_plan_faults(cluster->run, world);
        cluster->had_disk_faults = node->may_fail = true;
    } else if (drawn == 14) {
        uint64_t other = sim_below(cluster->random, SIM_HOSTS);
        cluster_trace(cluster, "CUT ONE WAY", node, other);
        (sim_one_in(cluster->random, 2)
             ? cluster->network.is_cut
             : cluster->network.is_blocked)[node - cluster->nodes][other] = true;
    } else if (drawn == 15 && count_members(cluster) < 5) {
        add_node(cluster);
    } else if (drawn == 16) {
        while ((node = cluster_any_node(cluster)) != nullptr) {
            inject_node_fault(node, POWER_LOSS);
        }
    } else if (drawn == 17) {
        cluster_trace(cluster, "CLOCK STEP", node, 0);
        world->faults[SIM_FAULT_CLOCK_STEP] = 1;
    } else {
        heal_all(cluster);
    }
}

static void run_fault_phase(struct cluster *cluster) {
    static const enum esk_reached delicate[] = {
        ESK_REACHED_INSTALL_REPLACES, ESK_REACHED_INSTALL_CONTINUES,   ESK_REACHED_INSTALL_GIVEN_UP,
        ESK_REACHED_ENTRIES_REPLACED, ESK_REACHED_ENTRIES_CARRIED,     ESK_REACHED_HAND_OVER,
        ESK_REACHED_GROUP_GETS_PEERS, ESK_REACHED_TOPIC_DELETED,       ESK_REACHED_RETENTION,
        ESK_REACHED_SHARDS_CHANGED,   ESK_REACHED_JOINT_CONFIGURATION,
    };
    struct sim_random *random = cluster->random;
    cluster_trace(cluster, "STORM", nullptr, 0);
    cluster->injects_faults = true;
    cluster->crash_trigger = delicate[sim_below(random, countof(delicate))];
    cluster->crash_trigger_count = esk_reached_count[cluster->crash_trigger];
    cluster->triggered_crashes_left = 4;
    cluster->network.late_one_in = sim_one_in(random, 2) ? 0 : 10 * sim_scaled(random, 50);
    cluster->network.stray_one_in = sim_one_in(random, 3) ? 0 : 4 * sim_scaled(random, 30);
    cluster->network.break_one_in = sim_one_in(random, 2) ? 0 : 50 * sim_scaled(random, 30);
    pause_clients(cluster, false);
    for (uint64_t left = sim_between(random, 3, 12); left > 0 && !cluster->run->failed; left--) {
        struct cluster_node *node = cluster_any_node(cluster);
        if (node != nullptr) {
            inject_random_fault(cluster, node);
        }
        cluster_pass_time(cluster, sim_scaled(random, 31) * 70 * ESK_NS_PER_MS);
    }
}

/* --- lasting failures --- */

/* Resumes only the clients that the loss of one node must not affect. */
static void wake_replicated_clients(struct cluster *cluster) {
    for (size_t i = 0; i < cluster->actor_count; i++) {
        cluster->actors[i]->is_paused =
            cluster->actors[i]->log == &cluster->logs[CLUSTER_SINGLE_LOG];
    }
}

static void lose_one_node(struct cluster *cluster, struct cluster_node *node) {
    enum node_fault node_fault = (enum node_fault)sim_below(cluster->random, NODE_FAULT_COUNT);
    node->is_avoided = node->stays_down = true;
    inject_node_fault(node, node_fault);
    wake_replicated_clients(cluster);
    cluster->timeout_ns = node_fault == KILL ? ESK_NS_PER_S : 0;
    cluster_pass_time(cluster, sim_below(cluster->random, 3 * ESK_NS_PER_S));
    await_service(cluster, FAILOVER_NS, "beside one node that fails");
    cluster->timeout_ns = 0;
}

/* Checks that a group without a majority blocks no other group, while more is written than a
 * journal holds. */
static void lose_majority(struct cluster *cluster, struct cluster_node *survivor) {
    pause_clients(cluster, false);
    CLUSTER_EACH_NODE(cluster, node) {
        if (node->serves && node != survivor) {
            node->stays_down = true;
            inject_node_fault(node, POWER_LOSS);
        }
    }
    cluster_pass_time(cluster, ESK_NS_PER_S);
    if (sim_one_in(cluster->random, 2)) {
        inject_node_fault(survivor, (enum node_fault)sim_below(cluster->random, STOP + 1));
        await_node(survivor);
    }
    pause_clients(cluster, true);
    for (size_t i = 0; i < cluster->actor_count; i++) {
        struct cluster_actor *actor = cluster->actors[i];
        for (int left = actor->log == &cluster->logs[CLUSTER_SINGLE_LOG] && actor->is_client ? 300
                                                                                             : 0;
             left > 0; left--) {
            if (cluster_actor_call(actor, survivor, 0) != ESK_OK) {
                sim_run_fail(cluster->run, "%s is not served beside groups without a majority",
                             actor->name);
            }
        }
    }
}

/* Replaces a node that either still runs or has lost its disk. */
static void replace_node(struct cluster *cluster, struct cluster_node *node) {
    uint32_t id = node->id;
    bool is_wiped = cluster->log_count == CLUSTER_SINGLE_LOG && sim_one_in(cluster->random, 2);
    node->is_avoided = node->stays_down = node->may_fail = true;
    pause_clients(cluster, false);
    cluster_trace(cluster, "REPLACE", node, is_wiped);
    if (is_wiped) {
        inject_node_fault(node, POWER_LOSS);
        node->is_member = false;
    }
    if (count_members(cluster) < 4) {
        await_node(add_node(cluster));
    }
    cluster_remove_node(cluster, id);
    if (!is_wiped) {
        inject_node_fault(node, KILL);
        node->is_member = false;
    }
}

/* Performs a rolling restart. Clients of the other nodes must see no error, except that clients of
 * a log with one replica may see errors with a definite outcome. */
static void restart_in_turn(struct cluster *cluster) {
    cluster->forbids_errors = true;
    CLUSTER_EACH_NODE(cluster, node) {
        if (node->is_member) {
            node->is_avoided = true;
            pause_clients(cluster, false);
            /* The helper's task outlasts the leadership transfer. */
            cluster_node_keep_helper_busy(node);
            cluster_pass_time(cluster, sim_below(cluster->random, 300 * ESK_NS_PER_MS));
            inject_node_fault(node, STOP);
            await_node(node);
            pause_clients(cluster, true);
            node->is_avoided = false;
        }
    }
    cluster->forbids_errors = false;
}

/* Returns a node whose replica is leaving the log's group as `viewer` sees it, or nullptr. The
 * group's only replica is not returned, because the balancer may move it as soon as the group has
 * shrunk.
 */
static struct cluster_node *find_leaving(struct cluster_node *viewer,
                                         const struct history_log *log) {
    const struct esk_broker_shard *shard = esk_broker_shard(viewer->broker, 0);
    struct esk_topic_view view;
    ESK_ASSERT(esk_broker_topic_find(shard, esk_slice_text(log->topic), &view));
    const struct esk_replica_set set =
        esk_broker_replica_set(shard, esk_partition_group(&view.groups, log->partition));
    const struct esk_node_set leaving = set.leaving;
    return leaving.count == 0 || set.replicas.count - set.adding.count == 1
               ? nullptr
               : cluster_node_of(viewer->cluster,
                                 leaving.nodes[sim_below(viewer->cluster->random, leaving.count)]);
}

/* Reduces three replicas to one, and kills a node with a leaving replica during the change. */
static void shrink_beside_death(struct cluster *cluster, struct cluster_node *viewer) {
    struct history_log *log = &cluster->logs[CLUSTER_SHRINKING_LOG];
    struct cluster_node *victim = nullptr;
    cluster_trace(cluster, "SHRINK", nullptr, 0);
    cluster_set_replicas(cluster, log, 1);
    for (uint64_t end_ns = cluster_now_ns(cluster) + ESK_NS_PER_S;
         victim == nullptr && cluster_now_ns(cluster) < end_ns && !cluster->run->failed;) {
        victim = viewer->serves ? find_leaving(viewer, log) : nullptr;
        cluster_pass_time(cluster, sim_below(cluster->random, 8 * ESK_NS_PER_MS));
    }
    if (victim != nullptr) {
        victim->is_avoided = victim->stays_down = true;
        inject_node_fault(victim, KILL);
        wake_replicated_clients(cluster);
        cluster->random_admin->is_paused = true;
        await_service(cluster, FAILOVER_NS, "after a death while three replicas become one");
        heal_all(cluster);
    }
    cluster_set_replicas(cluster, log, 3);
}

static void run_random_failure(struct cluster *cluster) {
    uint64_t drawn = sim_below(cluster->random, 10);
    bool has_single = cluster->log_count > CLUSTER_SINGLE_LOG;
    struct cluster_node *node = drawn < 2 && has_single
                                    ? cluster_leader_of(cluster, &cluster->logs[CLUSTER_SINGLE_LOG])
                                    : cluster_any_node(cluster);
    if (!has_single && node != nullptr && sim_one_in(cluster->random, 3)) {
        cluster_lose_data(cluster);
    } else if (sim_one_in(cluster->random, 5)) {
        cluster_break_network(cluster);
    } else if (drawn >= 8 || node == nullptr) {
        run_fault_phase(cluster);
    } else if (drawn < 2 && has_single) {
        lose_majority(cluster, node);
    } else if (drawn < 2) {
        shrink_beside_death(cluster, node);
    } else if (drawn < 5) {
        lose_one_node(cluster, node);
    } else if (drawn < 7) {
        replace_node(cluster, node);
    } else {
        restart_in_turn(cluster);
    }
}

/* --- a run --- */

/* Starts three empty nodes with the same --join list. Each may crash at any point of the founding,
 * and they must still end up in one cluster. */
static void found_cluster_together(struct cluster *cluster) {
    struct cluster_node *const nodes = cluster->nodes;
    for (int i = 0; i < 3; i++) {
        add_node(cluster)->founds = true;
    }
    for (int i = 0; i < 3; i++) {
        await_node(&nodes[i]);
        nodes[i].founds = false;
        nodes[i].host->world.crash_at = 0;
    }
    for (int i = 0; i < 3 && !cluster->run->failed; i++) {
        await_node(&nodes[i]);
        if (!cluster->run->failed &&
            memcmp(&nodes[i].broker->uuid, &nodes[0].broker->uuid, ESK_UUID_BYTES) != 0) {
            sim_run_fail(cluster->run, "%s is in a second cluster", nodes[i].host->address);
        }
    }
}

static void grow_cluster(struct cluster *cluster) {
    bool has_past = sim_one_in(cluster->random, 2);
    cluster->is_alone = has_past && sim_one_in(cluster->random, 2);
    if (!has_past && sim_one_in(cluster->random, 2)) {
        found_cluster_together(cluster);
    }
    while (count_members(cluster) < (has_past ? 1 : 3)) {
        await_node(add_node(cluster));
    }
    cluster_create_topics(cluster);
    cluster_add_writers(cluster);
    cluster_add_readers(cluster);
    cluster_add_members(cluster);
    cluster_pass_time(cluster, has_past ? sim_below(cluster->random, 2 * ESK_NS_PER_S) : 0);
    if (cluster->is_alone && !cluster->run->failed) {
        cluster->is_alone = false;
        inject_node_fault(cluster->nodes, (enum node_fault)sim_below(cluster->random, STOP + 1));
        await_node(cluster->nodes);
    }
    for (uint64_t wanted = 2 + sim_scaled(cluster->random, 3); count_members(cluster) < wanted;) {
        add_node(cluster);
    }
    cluster_pass_time(cluster, sim_scaled(cluster->random, 31) * 50 * ESK_NS_PER_MS);
}

static struct cluster *begin_run(struct sim_run *run) {
    struct cluster *cluster = esk_alloc_zeroed(1, sizeof(*cluster));
    cluster->run = cluster->model.run = run;
    cluster->random = &run->random;
    cluster->log_count = sim_one_in(cluster->random, 3) ? CLUSTER_LOGS : CLUSTER_SINGLE_LOG;
    sim_network_init(&cluster->network, sim_random_u64(cluster->random), run->world.trace);
    cluster->network.delay_ns = sim_scaled(cluster->random, 100) * 100 * ESK_NS_PER_US;
    return cluster;
}

static void end_run(struct cluster *cluster) {
    struct sim_run *run = cluster->run;
    for (size_t i = 0; i < SIM_HOSTS; i++) {
        const struct sim_world *world = &cluster->network.hosts[i].world;
        run->world.hash = sim_mix(run->world.hash ^ world->hash);
        run->world.points += world->points;
    }
}

void sim_cluster_scenario(struct sim_run *run) {
    struct cluster *cluster = begin_run(run);
    grow_cluster(cluster);
    run_fault_phase(cluster);
    stop_faults(cluster);
    if (!run->failed) {
        run_random_failure(cluster);
        stop_faults(cluster);
    }
    end_run(cluster);
}

void sim_witness_scenario(struct sim_run *run) {
    struct cluster *cluster = begin_run(run);
    cluster->log_count = CLUSTER_SINGLE_LOG;
    for (int i = 0; i < 3; i++) {
        await_node(add_node(cluster));
    }
    cluster_create_topics(cluster);
    cluster_add_writers(cluster);
    cluster_add_readers(cluster);
    stop_faults(cluster);
    if (!run->failed) {
        cluster_vote_without_witness(cluster);
        stop_faults(cluster);
    }
    end_run(cluster);
}

void sim_impaired_scenario(struct sim_run *run) {
    struct cluster *cluster = begin_run(run);
    cluster->log_count = CLUSTER_SINGLE_LOG;
    cluster->network.distance_ns = sim_below(cluster->random, 15 * ESK_NS_PER_MS);
    for (int i = 0; i < 3; i++) {
        await_node(add_node(cluster));
    }
    cluster_create_topics(cluster);
    cluster->random_admin->is_client = false; /* It would move leaderships too. */
    cluster_add_writers(cluster);
    cluster_add_readers(cluster);
    cluster_add_members(cluster);
    stop_faults(cluster);
    if (!run->failed) {
        pause_clients(cluster, false);
        cluster_impair(cluster);
        stop_faults(cluster);
    }
    end_run(cluster);
}

/* Starts three converged nodes with paused clients, none of which changes the catalogue. */
static struct cluster *begin_with_three_nodes(struct sim_run *run) {
    struct cluster *cluster = begin_run(run);
    cluster->log_count = CLUSTER_SINGLE_LOG;
    for (int i = 0; i < 3; i++) {
        await_node(add_node(cluster));
    }
    cluster_create_topics(cluster);
    cluster->random_admin->is_client = false; /* It would move leaderships, and need space. */
    cluster_add_writers(cluster);
    cluster_add_readers(cluster);
    cluster_add_members(cluster);
    stop_faults(cluster);
    return cluster;
}

void sim_burst_scenario(struct sim_run *run) {
    struct cluster *cluster = begin_with_three_nodes(run);
    if (!run->failed) {
        cluster_burst(cluster);
        stop_faults(cluster);
    }
    end_run(cluster);
}

void sim_full_scenario(struct sim_run *run) {
    struct cluster *cluster = begin_with_three_nodes(run);
    if (!run->failed && sim_one_in(cluster->random, 2)) {
        cluster_trim_for_needed_follower(cluster);
        stop_faults(cluster);
        end_run(cluster);
        return;
    }
    if (!run->failed) {
        cluster_fill_disks(cluster);
    }
    if (!run->failed && sim_one_in(cluster->random, 3)) {
        await_node(add_node(cluster));
        cluster_move_to_newest(cluster);
    }
    if (!run->failed) {
        cluster_free_disks(cluster);
        stop_faults(cluster);
    }
    end_run(cluster);
}

/* --- write caching --- */

static void inject_if_serving(struct cluster_node *node, enum node_fault node_fault) {
    if (node != nullptr && node->serves) {
        inject_node_fault(node, node_fault);
    }
}

/* Lets the clients run ten times as often, so that batches are in flight at any moment. */
static void pass_time_in_haste(struct cluster *cluster, uint64_t ns) {
    for (size_t i = 0; i < cluster->actor_count; i++) {
        cluster->actors[i]->pause_ns /= 10;
        cluster->actors[i]->next_ns = 0;
    }
    cluster_pass_time(cluster, ns);
    for (size_t i = 0; i < cluster->actor_count; i++) {
        cluster->actors[i]->pause_ns *= 10;
    }
}

/* One node dies, or all stop, while early batches are in flight. Any other fault may accompany
 * that, as long as no second process dies. Afterwards, a node that may have the only other copy in
 * memory is often cut off. No acknowledged record may be lost. */
static void lose_one_process(struct cluster *cluster) {
    struct sim_random *random = cluster->random;
    const bool hangs_all = sim_one_in(random, 2), stops_all = sim_one_in(random, 6);
    cluster->network.late_one_in = sim_one_in(random, 2) ? 0 : 10 * sim_scaled(random, 50);
    cluster->network.stray_one_in = sim_one_in(random, 2) ? 0 : 4 * sim_scaled(random, 30);
    cluster->network.break_one_in = sim_one_in(random, 2) ? 0 : 50 * sim_scaled(random, 30);
    for (size_t i = 0; i < SIM_HOSTS; i++) {
        cluster->network.hosts[i].world.flush_ns = sim_scaled(random, 60) * ESK_NS_PER_MS;
    }
    pause_clients(cluster, false);
    cluster_pass_time(cluster, sim_below(random, ESK_NS_PER_S));
    for (uint64_t left = sim_below(random, 3); left > 0; left--) {
        inject_if_serving(cluster_any_node(cluster),
                          (enum node_fault)sim_between(random, CUT_OFF, HANG_DISK));
        cluster_pass_time(cluster, sim_one_in(random, 2) ? 0 : sim_below(random, 3 * ESK_NS_PER_S));
    }
    CLUSTER_EACH_NODE(cluster, node) {
        inject_if_serving(hangs_all ? node : nullptr, HANG_DISK);
    }
    pass_time_in_haste(cluster, sim_between(random, 20, 300) * ESK_NS_PER_MS);
    struct cluster_node *victim = cluster_any_node(cluster);
    CLUSTER_EACH_NODE(cluster, node) {
        if (stops_all || node == victim) {
            inject_if_serving(node, stops_all ? STOP : (enum node_fault)sim_below(random, STOP));
        }
    }
    heal_all(cluster);
    inject_if_serving(sim_one_in(random, 4) ? nullptr : cluster_any_node(cluster), CUT_OFF);
    cluster_pass_time(cluster, sim_between(random, 1, 6) * ESK_NS_PER_S);
}

void sim_caching_scenario(struct sim_run *run) {
    struct cluster *cluster = begin_run(run);
    const bool probes = sim_one_in(cluster->random, 2);
    cluster->is_alone = probes && sim_one_in(cluster->random, 2);
    cluster->log_count = probes ? 0 : CLUSTER_SINGLE_LOG;
    cluster->caches_writes = true;
    uint64_t count = cluster->is_alone ? 1 : probes || sim_one_in(cluster->random, 2) ? 3 : 4;
    while (count_members(cluster) < count) {
        await_node(add_node(cluster));
    }
    if (probes) {
        cluster_probe_write_caching(cluster);
    } else {
        cluster_create_topics(cluster);
        cluster_add_writers(cluster);
        cluster_add_readers(cluster);
        cluster_add_barrier_checker(cluster);
        stop_faults(cluster);
        for (int left = 3; left > 0 && !run->failed; left--) {
            lose_one_process(cluster);
            stop_faults(cluster);
        }
    }
    end_run(cluster);
}
