/* SPDX-License-Identifier: Apache-2.0 */
/* The failure detector, which runs in shard 0. Each node sends on the connections that it opened,
 * so connections must work in both directions. A node is therefore dead if it sends no heartbeat
 * acks, and also if it sends no heartbeats of its own, which makes two nodes soon agree about each
 * other. A channel that ends is reopened at once, and a refused connection then means that the
 * process is gone, unless its heartbeats or relayed acks still arrive: a firewall can refuse too.
 * No stored data depends on liveness: a wrong result costs an election.
 *
 * With many partitions that means thousands of elections, whose work would cause the next wrong
 * result. So the silence limit rises temporarily with each sign that nodes are short of CPU: an ack
 * that is late but within the limit, or a late heartbeat timer on this node, whose peers have the
 * same load.
 *
 * One process at a time has a node's identity. A new run gets no ack, and so opens no other
 * channel, while the known run counts as alive. It is refused if that run still answers, and
 * admitted once that run is dead. A run that has been replaced is refused from then on. */
#include "transport/cluster_private.h"

#include "base/min_max.h"
#include "base/mutation.h"
#include "base/time_units.h"
#include "model/feature_level.h"

#include <stdio.h>

#define SILENT_BEATS (ESK_SILENCE_MS / ESK_HEARTBEAT_MS)
/* A silent channel is replaced after this many heartbeat intervals, which is faster than TCP's
 * retransmission backoff. */
#define CHANNEL_BEATS (2 * SILENT_BEATS)
#define DEAD_RETRY_BEATS 5
/* The time without an ack that makes a node dead rises to this multiple of an observed delay. */
#define GRACE_FACTOR 4
/* After it was raised, the time without an ack that makes a node dead falls by this much per
 * heartbeat interval. */
#define GRACE_DECAY_MS 25
#define ONE_WAY_BEATS (ESK_ONE_WAY_MS / ESK_HEARTBEAT_MS)
#define ABSENT_BEATS (ESK_ABSENCE_MS / ESK_HEARTBEAT_MS)
/* From this loss_ms on, a link loses small packets too, so its MTU does not explain a silence. */
#define LOSSY_MS 500

static void set_status(struct esk_cluster *cluster, struct eski_monitored_node *monitored,
                       struct esk_node_status status, const char *why) {
    static const char *const events[] = {[ESK_NODE_DEAD] = "node-dead",
                                         [ESK_NODE_STALLED] = "node-stalled",
                                         [ESK_NODE_ALIVE] = "node-alive"};
    struct eski_peer_info *peer_info = &monitored->peer_info;
    const struct esk_node_status before = peer_info->status;
    bool is_news = before.liveness != status.liveness || before.start != status.start;
    if (before.start != status.start) {
        monitored->probation = (struct eski_probation){0};
    }
    /* If this node has no majority, the fault is probably its own. */
    bool has_fault =
        status.liveness == ESK_NODE_DEAD
            ? monitored->probation.has_fault || monitored->absent_beats > DEAD_RETRY_BEATS
            : status.liveness == ESK_NODE_STALLED || monitored->stats.is_slow;
    status.is_on_probation = eski_probation_update(&monitored->probation, has_fault);
    if (is_news || (status.drops_large_packets && !before.drops_large_packets) ||
        (status.is_outdated && !before.is_outdated)) {
        ESK_LOG(
            cluster->options.log, status.liveness == ESK_NODE_ALIVE ? ESK_LOG_INFO : ESK_LOG_WARN,
            events[status.liveness], why, esk_field_u64("node", peer_info->node),
            esk_field_text("name", monitored->name), esk_field_text("address", peer_info->address));
    }
    if (is_news || before.can_lead != status.can_lead || before.is_full != status.is_full ||
        before.conditions != status.conditions || before.is_absent != status.is_absent ||
        before.has_stopped != status.has_stopped || before.has_exited != status.has_exited ||
        before.is_in_doubt != status.is_in_doubt || before.is_outdated != status.is_outdated ||
        before.is_on_probation != status.is_on_probation ||
        before.drops_large_packets != status.drops_large_packets) {
        peer_info->status = status;
        eski_peer_info_broadcast(cluster, monitored);
    }
}

static void declare_dead(struct esk_cluster *cluster, struct eski_monitored_node *monitored,
                         const char *why) {
    monitored->grace_ms = 0;
    const struct esk_node_status *before = &monitored->peer_info.status;
    uint64_t now_ns = esk_loop_now_ns(cluster->transports[0].loop);
    uint64_t silent_ns = (uint64_t)monitored->silent_beats * ESK_HEARTBEAT_MS * ESK_NS_PER_MS;
    const struct esk_node_status dead = {
        .liveness = ESK_NODE_DEAD,
        .start = monitored->peer_info.status.start,
        .silent_since_ns = before->liveness == ESK_NODE_DEAD ? before->silent_since_ns
                                                             : now_ns - ESK_MIN(silent_ns, now_ns),
        .is_absent = monitored->absent_beats > ABSENT_BEATS,
        .is_outdated = monitored->is_outdated,
        .has_stopped = monitored->stopping_run != 0 &&
                       monitored->stopping_run == monitored->peer_info.status.start,
        .has_exited = monitored->has_refused && monitored->heard_beats_left == 0,
        .drops_large_packets = monitored->padded_acks_left > 0 && monitored->loss_ms < LOSSY_MS &&
                               monitored->silent_beats > SILENT_BEATS};
    if (dead.drops_large_packets && !monitored->peer_info.status.drops_large_packets) {
        eski_link_tests_begin(cluster); /* The fault may be at this node's end. */
    }
    set_status(cluster, monitored, dead,
               dead.drops_large_packets ? "a node answered small packets, but does not answer "
                                          "large ones; check the MTU of the network"
                                        : why);
}

static void send_heartbeat(struct esk_cluster *cluster, struct eski_monitored_node *monitored) {
    bool is_first = monitored->endpoint.channel == nullptr;
    if (is_first) {
        monitored->has_acked = false;
        monitored->channel_beats = 0;
        eski_endpoint_connect(&cluster->transports[0], &monitored->endpoint, &monitored->peer_info);
    }
    eski_link_heartbeat(cluster, monitored, &monitored->endpoint, is_first);
}

void eski_liveness_reconnect(struct esk_cluster *cluster, struct eski_monitored_node *monitored) {
    eski_endpoint_close(cluster, &monitored->endpoint);
    send_heartbeat(cluster, monitored);
}

static void note_delay(struct eski_monitored_node *monitored, uint64_t delay_ms) {
    uint64_t limit_ms = GRACE_FACTOR * delay_ms;
    limit_ms = ESK_MIN(limit_ms, ESK_SILENCE_MS_MAX);
    if (limit_ms > ESK_SILENCE_MS + monitored->grace_ms &&
        monitored->peer_info.status.liveness != ESK_NODE_DEAD) {
        monitored->grace_ms = (uint32_t)(limit_ms - ESK_SILENCE_MS);
    }
}

static void beat_for(struct esk_cluster *cluster, struct eski_monitored_node *monitored) {
    bool is_missed = monitored->peer_info.status.liveness == ESK_NODE_DEAD &&
                     cluster->options.events->has_majority(cluster->transports[0].shard);
    monitored->absent_beats = is_missed ? monitored->absent_beats + 1 : 0;
    monitored->heard_beats_left -= monitored->heard_beats_left > 0;
    monitored->one_way_beats += monitored->silent_beats == 0;
    if (monitored->silent_beats == 0) {
        monitored->grace_ms -= ESK_MIN(monitored->grace_ms, GRACE_DECAY_MS);
    }
    uint32_t grace_beats = monitored->grace_ms / ESK_HEARTBEAT_MS;
    if (++monitored->silent_beats > SILENT_BEATS + grace_beats && !ESK_MUTATED(SILENCE_UNNOTICED)) {
        declare_dead(cluster, monitored, "a node does not answer");
        if (monitored->peer_info.route.relay != 0) {
            eski_route_set(cluster, monitored, &(struct eski_node_route){0});
        }
    }
    if (++monitored->channel_beats > CHANNEL_BEATS + grace_beats) {
        eski_endpoint_close(cluster, &monitored->endpoint);
    }
    if (monitored->endpoint.channel != nullptr ||
        monitored->peer_info.status.liveness != ESK_NODE_DEAD ||
        monitored->channel_beats >= DEAD_RETRY_BEATS) {
        send_heartbeat(cluster, monitored);
    }
    eski_route_beat(cluster, monitored);
    eski_probation_beat(&monitored->probation);
}

static void beat_for_all(struct esk_timer *timer) {
    struct esk_cluster *cluster = ESK_CONTAINER(timer, struct esk_cluster, beat);
    uint64_t now_ns = esk_loop_now_ns(cluster->transports[0].loop);
    bool uses_relay = false;
    uint64_t late_ms =
        now_ns > cluster->beat_due_ns ? (now_ns - cluster->beat_due_ns) / ESK_NS_PER_MS : 0;
    eski_link_tests_beat(cluster);
    for (size_t i = 0; i < ESKI_PEERS_MAX; i++) {
        if (cluster->monitored[i].peer_info.node != 0) {
            note_delay(&cluster->monitored[i], late_ms);
            beat_for(cluster, &cluster->monitored[i]);
            uses_relay |= cluster->monitored[i].peer_info.route.relay != 0;
        }
    }
    atomic_store(&cluster->uses_relay, uses_relay);
    eski_liveness_start(cluster);
}

void eski_liveness_start(struct esk_cluster *cluster) {
    struct esk_loop *loop = cluster->transports[0].loop;
    cluster->beat.run = beat_for_all;
    cluster->beat_due_ns = esk_loop_now_ns(loop) + ESK_HEARTBEAT_MS * ESK_NS_PER_MS;
    esk_timer_start(loop, &cluster->beat, cluster->beat_due_ns);
}

static bool is_former_run(const struct eski_monitored_node *monitored, uint64_t start) {
    for (size_t i = 0; i < ESKI_FORMER_RUNS_MAX && monitored->former_runs[i] != 0; i++) {
        if (monitored->former_runs[i] == start) {
            return true;
        }
    }
    return false;
}

static void retire_known_run(struct eski_monitored_node *monitored) {
    uint64_t *runs = monitored->former_runs;
    if (runs[0] != monitored->peer_info.status.start) {
        memmove(runs + 1, runs, (ESKI_FORMER_RUNS_MAX - 1) * sizeof(*runs));
        runs[0] = monitored->peer_info.status.start;
    }
}

void eski_liveness_received(struct esk_cluster *cluster, struct eski_monitored_node *monitored,
                            const struct eski_node_frame *frame) {
    monitored->channel_beats = 0;
    monitored->is_outdated =
        frame->type == ESKI_FRAME_HEARTBEAT_ACK && frame->level < ESK_BASELINE_LEVEL;
    if (monitored->is_outdated) {
        monitored->has_acked = monitored->has_refused = false;
        monitored->silent_beats = 0;
        declare_dead(
            cluster, monitored,
            "a node runs an older release, and is refused; stop all nodes, then start them on "
            "this release");
        return;
    }
    if (frame->type == ESKI_FRAME_HEARTBEAT_ACK && !is_former_run(monitored, frame->ack.start)) {
        if (!monitored->has_acked) {
            eski_contested_channels_decide(&cluster->transports[0], monitored->peer_info.node,
                                           frame->ack.start);
        }
        bool is_stalled = frame->ack.stats.write_ms > ESK_STALL_MS && !ESK_MUTATED(STALL_UNNOTICED);
        const struct esk_node_status status = {.liveness =
                                                   is_stalled ? ESK_NODE_STALLED : ESK_NODE_ALIVE,
                                               .start = frame->ack.start,
                                               .can_lead = frame->ack.stats.can_lead && !is_stalled,
                                               .is_full = frame->ack.stats.is_full,
                                               .conditions = frame->ack.stats.conditions};
        monitored->padded_acks_left -=
            monitored->padded_acks_left > 0 && monitored->peer_info.route.relay == 0;
        monitored->stats = frame->ack.stats;
        cluster->options.events->granted(cluster->transports[0].shard, monitored->peer_info.node,
                                         frame->ack.stats.granted_bytes,
                                         frame->ack.stats.room_bytes);
        eski_link_measure_loss(cluster, monitored);
        if (monitored->has_acked) {
            note_delay(monitored, (uint64_t)monitored->silent_beats * ESK_HEARTBEAT_MS);
        }
        monitored->silent_beats = 0;
        monitored->has_acked = true;
        monitored->has_refused = false;
        monitored->heard_beats_left = 0;
        if (status.start != monitored->peer_info.status.start) {
            monitored->one_way_beats = 0;
            retire_known_run(monitored);
        }
        if (monitored->one_way_beats > ONE_WAY_BEATS + monitored->grace_ms / ESK_HEARTBEAT_MS &&
            !ESK_MUTATED(ONE_WAY_UNNOTICED)) {
            eski_link_tests_begin(cluster);
            declare_dead(cluster, monitored, "a node answers, but cannot connect to this node");
            return;
        }
        set_status(cluster, monitored, status,
                   is_stalled ? "a node's disk does not finish a write" : "a node answers");
        return;
    }
    eski_endpoint_close(cluster, &monitored->endpoint);
    if (frame->type == ESKI_FRAME_REFUSAL && frame->refusal == ESKI_REFUSED_REMOVED) {
        cluster->options.events->expelled(cluster->transports[0].shard);
    } else if (frame->type == ESKI_FRAME_REFUSAL && frame->refusal == ESKI_REFUSED_DUPLICATE) {
        cluster->options.events->duplicated(cluster->transports[0].shard);
    } else if (frame->type == ESKI_FRAME_REFUSAL && frame->refusal == ESKI_REFUSED_CLUSTER) {
        declare_dead(cluster, monitored, "a node of another cluster has this node's address");
    } else {
        declare_dead(cluster, monitored, "another node has this node's address");
    }
}

void eski_liveness_ended(struct esk_cluster *cluster, struct eski_monitored_node *monitored,
                         enum esk_channel_end why, const char *detail) {
    monitored->channel_beats = 0;
    monitored->is_outdated = false;
    if (monitored->peer_info.route.relay != 0 && !monitored->has_acked) {
        /* The node or its relay is gone, so return to the direct route. */
        eski_route_set(cluster, monitored, &(struct eski_node_route){0});
    } else if (why != ESK_CHANNEL_BROKEN && !ESK_MUTATED(REFUSAL_UNNOTICED)) {
        monitored->padded_acks_left = 0;
        monitored->has_refused = why == ESK_CHANNEL_REFUSED;
        declare_dead(cluster, monitored, why == ESK_CHANNEL_DENIED ? ESKI_DENIED_TEXT : detail);
    } else if (monitored->has_acked) {
        struct esk_node_status status = monitored->peer_info.status;
        status.is_in_doubt = status.liveness != ESK_NODE_DEAD;
        set_status(cluster, monitored, status, detail);
        send_heartbeat(cluster, monitored);
    }
}

/* --- Maintaining the set of nodes that the failure detector monitors --- */

static size_t slot_of(const struct esk_cluster *cluster, uint32_t node) {
    size_t slot = 0;
    while (slot < ESKI_PEERS_MAX && cluster->monitored[slot].peer_info.node != node) {
        slot++;
    }
    return slot;
}

void eski_liveness_on_heartbeat(struct esk_cluster *cluster, uint32_t node, bool wants_padding) {
    size_t slot = slot_of(cluster, node);
    if (slot < ESKI_PEERS_MAX) {
        cluster->monitored[slot].one_way_beats = 0;
        if (cluster->monitored[slot].peer_info.status.liveness == ESK_NODE_DEAD) {
            cluster->monitored[slot].heard_beats_left = ESKI_HEARD_BEATS;
        }
        if (wants_padding) {
            eski_link_test_begin(&cluster->monitored[slot]);
        }
    }
}

/* Returns the node's entry, creating it if needed. Returns nullptr if no slot is free. */
static struct eski_monitored_node *monitor_node(struct esk_cluster *cluster, uint32_t node) {
    size_t slot = slot_of(cluster, node);
    if (slot == ESKI_PEERS_MAX && (slot = slot_of(cluster, 0)) < ESKI_PEERS_MAX) {
        cluster->monitored[slot] = (struct eski_monitored_node){
            .endpoint = {.role = ESKI_ENDPOINT_HEARTBEAT},
            .peer_info = {.node = node, .status = {.liveness = ESK_NODE_UNKNOWN}}};
    }
    return slot < ESKI_PEERS_MAX ? &cluster->monitored[slot] : nullptr;
}

static void set_address(struct esk_cluster *cluster, struct eski_monitored_node *monitored,
                        struct esk_slice address) {
    struct eski_peer_info *peer_info = &monitored->peer_info;
    if (!esk_slice_equal(address, esk_slice_text(peer_info->address))) {
        snprintf(peer_info->address, sizeof(peer_info->address), "%.*s", (int)address.size,
                 (const char *)address.data);
        eski_endpoint_close(cluster, &monitored->endpoint);
        eski_peer_info_broadcast(cluster, monitored);
        send_heartbeat(cluster, monitored);
    }
}

enum eski_admission eski_liveness_on_hello(struct esk_cluster *cluster,
                                           const struct eski_hello *hello) {
    if (hello->sender < cluster->next_node && slot_of(cluster, hello->sender) == ESKI_PEERS_MAX) {
        return ESKI_SENDER_REMOVED;
    }
    struct eski_monitored_node *monitored = monitor_node(cluster, hello->sender);
    if (monitored == nullptr) {
        return ESKI_ADMITTED;
    }
    if (is_former_run(monitored, hello->start)) {
        return ESKI_SENDER_REPLACED;
    }
    if (monitored->peer_info.status.liveness >= ESK_NODE_STALLED &&
        monitored->peer_info.status.start != hello->start) {
        /* Only an ack on a new channel proves that the known run is alive after this hello. */
        eski_liveness_reconnect(cluster, monitored);
        return ESKI_SENDER_CONTESTED;
    }
    monitored->has_connected = true;
    set_address(cluster, monitored, hello->address);
    if (monitored->peer_info.status.start != hello->start && monitored->channel_beats > 1) {
        /* The channel leads to the node's previous run. */
        eski_endpoint_close(cluster, &monitored->endpoint);
    }
    if (monitored->endpoint.channel == nullptr) {
        send_heartbeat(cluster, monitored);
    }
    return ESKI_ADMITTED;
}

static bool is_member(const struct esk_cluster_member *members, size_t count, uint32_t node) {
    for (size_t i = 0; i < count; i++) {
        if (members[i].node == node) {
            return true;
        }
    }
    return false;
}

void esk_cluster_set_members(struct esk_cluster *cluster, const struct esk_cluster_member *members,
                             size_t count, uint32_t next_node) {
    if (!cluster->transports[0].is_open) {
        return;
    }
    cluster->next_node = next_node;
    for (size_t i = 0; i < ESKI_PEERS_MAX; i++) {
        struct eski_monitored_node *monitored = &cluster->monitored[i];
        uint32_t node = monitored->peer_info.node;
        if (node != 0 && node < next_node && !is_member(members, count, node)) {
            eski_endpoint_close(cluster, &monitored->endpoint);
            eski_endpoint_close(cluster, &monitored->probe.endpoint);
            *monitored = (struct eski_monitored_node){0};
            eski_peer_info_broadcast(cluster, monitored);
        }
    }
    for (size_t i = 0; i < count; i++) {
        struct eski_monitored_node *monitored = members[i].node != cluster->options.node
                                                    ? monitor_node(cluster, members[i].node)
                                                    : nullptr;
        if (monitored != nullptr && members[i].name != nullptr) {
            snprintf(monitored->name, sizeof(monitored->name), "%s", members[i].name);
        }
        if (monitored != nullptr &&
            (!monitored->has_connected || monitored->peer_info.status.liveness == ESK_NODE_DEAD)) {
            set_address(cluster, monitored, esk_slice_text(members[i].address));
        }
    }
}

void esk_cluster_expect_stop(struct esk_cluster *cluster, uint32_t node, uint64_t start) {
    size_t slot = slot_of(cluster, node);
    if (slot < ESKI_PEERS_MAX) {
        cluster->monitored[slot].stopping_run = start;
    }
}

struct esk_heartbeat_stats esk_cluster_heartbeat_stats(const struct esk_cluster *cluster,
                                                       uint32_t node) {
    size_t slot = slot_of(cluster, node);
    return slot < ESKI_PEERS_MAX ? cluster->monitored[slot].stats : (struct esk_heartbeat_stats){0};
}
