/* SPDX-License-Identifier: Apache-2.0 */
/* See stall_detector.h. Each ping counts as PING_NS of waiting, minus its round-trip time.
 *
 * The disk delay that a node reports is the median duration of its last seven flushes, or the age
 * of its oldest disk operation if that is greater. Its link delay is the time in which half of its
 * peers answer a ping. */
#include "broker/cluster/health/stall_detector.h"

#include "base/min_max.h"
#include "base/mutation.h"
#include "base/sorted.h"
#include "base/time_units.h"
#include "broker/core/broker_private.h"

#define PING_NS (50 * ESK_NS_PER_MS)
/* The disk wait that is assumed for a write before the first ping has returned. */
#define UNMEASURED_NS (2 * PING_NS)
/* From this age on, a write's whole age counts as waiting for the disk even if pings are slow,
 * because the loop itself may hang in the file system. */
#define EXCUSED_NS_MAX (10000 * ESK_NS_PER_MS)
/* The most time that one tick counts for. In the rest, the process was paused or short of CPU. */
#define ELAPSED_MS_MAX 100

void eski_disk_wait_count(struct eski_disk_wait *wait, uint64_t now_ns) {
    uint64_t taken_ns = now_ns - wait->pinged_ns;
    wait->counted_ns += taken_ns < PING_NS ? PING_NS - taken_ns : 0;
}

uint64_t eski_disk_wait_ns(const struct eski_disk_wait *wait, uint64_t write_ns, uint64_t now_ns) {
    uint64_t age_ns = write_ns != 0 && write_ns < now_ns ? now_ns - write_ns : 0;
    uint64_t counted_ns = UNMEASURED_NS + (write_ns == wait->write_ns ? wait->counted_ns : 0);
    bool is_too_old = age_ns >= EXCUSED_NS_MAX && !ESK_MUTATED(HUNG_LOOP_IS_BUSY);
    return age_ns < counted_ns || is_too_old || ESK_MUTATED(BUSY_NODE_STALLS) ? age_ns : counted_ns;
}

static void ping_returned(struct esk_mail *mail) {
    struct eski_disk_wait *wait = ESK_CONTAINER(mail, struct eski_disk_wait, mail);
    wait->is_pinging = false;
    eski_disk_wait_count(wait, esk_loop_now_ns(wait->shard0->loop));
    eski_operation_end(wait->shard0);
}

static void ping_arrived(struct esk_mail *mail) {
    eski_post(ESK_CONTAINER(mail, struct eski_disk_wait, mail)->shard0, mail, ping_returned);
}

/* Pings the shards whose journal write has been unfinished for a while. */
static void ping_shards(struct esk_broker_shard *shard0, struct eski_disk_wait *waits) {
    uint64_t now_ns = esk_loop_now_ns(shard0->loop);
    for (uint32_t i = 0; i < shard0->broker->journal_count && !shard0->stopping; i++) {
        struct eski_disk_wait *wait = &waits[i];
        uint64_t write_ns = esk_log_shard_unfinished_since_ns(shard0->broker->shards[i].owned->log);
        if (wait->is_pinging || write_ns == 0 || now_ns < write_ns + PING_NS ||
            now_ns < wait->pinged_ns + PING_NS) {
            continue;
        }
        wait->counted_ns = write_ns == wait->write_ns ? wait->counted_ns : 0;
        wait->write_ns = write_ns;
        wait->pinged_ns = now_ns;
        wait->shard0 = shard0;
        wait->is_pinging = true;
        eski_operation_begin(shard0);
        eski_post(&shard0->broker->shards[i], &wait->mail, ping_arrived);
    }
}

static uint32_t journal_wait_ms(const struct esk_broker_shard *shard0,
                                const struct eski_disk_wait *waits) {
    uint64_t longest_ns = 0;
    for (uint32_t i = 0; i < shard0->broker->journal_count; i++) {
        uint64_t wait_ns = eski_disk_wait_ns(
            &waits[i], esk_log_shard_unfinished_since_ns(shard0->broker->shards[i].owned->log),
            esk_loop_now_ns(shard0->loop));
        longest_ns = ESK_MAX(wait_ns, longest_ns);
    }
    return (uint32_t)(longest_ns / ESK_NS_PER_MS);
}

static bool entries_await_disk(const struct esk_broker *broker) {
    uint64_t count = 0;
    for (struct eski_owned *owned = nullptr; (owned = eski_next_owned(broker, owned)) != nullptr;) {
        count += esk_counter_get(&esk_log_shard_metrics(owned->log)->replicas_awaiting_disk);
    }
    return count > 0;
}

static bool writes_large_batch(const struct esk_broker_shard *shard0) {
    uint64_t until_ns = 0;
    for (struct eski_owned *owned = nullptr;
         (owned = eski_next_owned(shard0->broker, owned)) != nullptr;) {
        until_ns = ESK_MAX(
            esk_counter_get(&esk_log_shard_metrics(owned->log)->large_write_until_ns), until_ns);
    }
    return esk_loop_now_ns(shard0->loop) < until_ns;
}

/* Of two middle values, this node takes the better for itself and the worse for its peers. */
static void measure_peers(const struct esk_broker_shard *shard0, struct eski_node_delays *delays) {
    const struct esk_cluster *cluster = shard0->broker->cluster;
    const struct esk_nodes *nodes = &shard0->catalogue.nodes;
    uint32_t own_links[ESK_NODES_MAX] = {0}, links[ESK_NODES_MAX] = {0}, disks[ESK_NODES_MAX] = {0};
    uint32_t count = 0, disk_count = 0;
    delays->inbound_ms = 0;
    for (uint32_t i = 0; i < nodes->count; i++) {
        uint32_t node = nodes->all[i].id;
        const struct esk_heartbeat_stats stats = esk_cluster_heartbeat_stats(cluster, node);
        if (node == shard0->broker->node ||
            esk_transport_status(shard0->transport, node).liveness < ESK_NODE_STALLED) {
            continue;
        }
        esk_sorted_insert(own_links, count, esk_cluster_data_delay_ms(cluster, node));
        esk_sorted_insert(links, count++, stats.link_ms);
        if (stats.data_ms / ESKI_SLOWER_FACTOR > stats.link_ms &&
            stats.data_ms > delays->inbound_ms && !esk_cluster_sends_large_reply(cluster)) {
            delays->inbound_ms = stats.data_ms;
        }
        if (stats.disk_ms > 0) {
            esk_sorted_insert(disks, disk_count++, stats.disk_ms);
        }
    }
    delays->peer_count = count;
    delays->link_ms = count > 0 ? own_links[(count - 1) / 2] : 0;
    delays->peer_link_ms = links[count / 2];
    delays->peer_disk_ms = disks[disk_count / 2];
}

static void log_change(const struct esk_broker *broker, const struct eski_stall_detector *detector,
                       uint32_t conditions) {
    const struct eski_node_delays *delays = &detector->delays;
    uint32_t link_ms = ESK_MAX(delays->link_ms, delays->inbound_ms);
    bool is_link = conditions == ESK_CONDITION_LINK_SLOW;
    const char *cause = conditions == ESK_CONDITION_DISK_STALLED ? "disk_stalled" : "disk_slow";
    if (conditions == 0) {
        ESK_LOG(broker->options.log, ESK_LOG_INFO, "node-recovered",
                "this node keeps up with the other nodes again",
                esk_field_u64("node", broker->node));
        return;
    }
    ESK_LOG(broker->options.log, ESK_LOG_WARN, "node-impaired",
            is_link ? "this node gives up its leaderships because its messages are slow; check its "
                      "network for packet loss and congestion, and its CPU"
                    : "this node gives up its leaderships because its disk is slow or hangs; check "
                      "the disk",
            esk_field_u64("node", broker->node),
            esk_field_text("cause", is_link ? "link_slow" : cause),
            esk_field_u64("delay_ms", is_link ? link_ms : detector->impairment.disk_ms),
            esk_field_u64("peers_ms", is_link ? delays->peer_link_ms : delays->peer_disk_ms));
}

void eski_stall_detector_tick(struct esk_broker_shard *shard0,
                              struct eski_stall_detector *detector) {
    struct eski_node_delays *delays = &detector->delays;
    uint64_t now_ms = esk_loop_now_ns(shard0->loop) / ESK_NS_PER_MS;
    uint64_t elapsed_ms = now_ms - detector->ticked_ms;
    detector->ticked_ms = now_ms;
    ping_shards(shard0, detector->waits);
    delays->elapsed_ms = elapsed_ms < ELAPSED_MS_MAX ? (uint32_t)elapsed_ms : ELAPSED_MS_MAX;
    delays->disk = esk_disk_timer_advance(shard0->broker->disk_timer, delays->elapsed_ms);
    delays->wait_ms = journal_wait_ms(shard0, detector->waits);
    if (delays->disk.oldest_ms > delays->wait_ms && entries_await_disk(shard0->broker)) {
        delays->wait_ms = delays->disk.oldest_ms;
    }
    delays->has_large_write = writes_large_batch(shard0);
    measure_peers(shard0, delays);
    uint32_t conditions = eski_impairment_update(&detector->impairment, delays);
    if (atomic_exchange(&detector->conditions, conditions) != conditions) {
        log_change(shard0->broker, detector, conditions);
    }
}

void eski_stall_detector_report(const struct eski_stall_detector *detector,
                                struct esk_heartbeat_stats *stats) {
    uint32_t wait_ms = detector->delays.wait_ms;
    stats->write_ms =
        detector->impairment.is_stalled || wait_ms < ESK_STALL_MS ? wait_ms : ESK_STALL_MS;
    stats->disk_ms = detector->impairment.disk_ms;
    stats->link_ms = detector->delays.link_ms;
    stats->is_slow = (atomic_load(&detector->conditions) & ESK_CONDITIONS_SLOW) != 0;
}
