/* SPDX-License-Identifier: Apache-2.0 */
/* Writes the cluster's series for /metrics. */
#include "transport/cluster.h"
#include "base/time_units.h"
#include "broker/cluster/health/clocks.h"
#include "broker/cluster/health/overview.h"
#include "broker/report/health.h"
#include "broker/report/scrape_private.h"
#include "observe/exposition.h"

#include <stdckdint.h>
#include <stdio.h>

static void write_series(struct esk_buffer *out, enum esk_metric metric, uint64_t value) {
    esk_metrics_family(out, metric);
    esk_metrics_sample(out, metric, esk_slice("", 0), value);
}

static void write_traffic(const struct esk_broker *broker, struct esk_buffer *out) {
    uint64_t sent = 0, received = 0, dropped = 0;
    for (uint32_t i = 0; broker->cluster != nullptr && i < broker->shard_count; i++) {
        const struct esk_transport_metrics *metrics =
            esk_transport_metrics(broker->shards[i].transport);
        sent += esk_counter_get(&metrics->sent_bytes);
        received += esk_counter_get(&metrics->received_bytes);
        dropped += esk_counter_get(&metrics->dropped_messages);
    }
    write_series(out, ESK_METRIC_CLUSTER_SENT_BYTES_TOTAL, sent);
    write_series(out, ESK_METRIC_CLUSTER_RECEIVED_BYTES_TOTAL, received);
    write_series(out, ESK_METRIC_CLUSTER_DROPPED_MESSAGES_TOTAL, dropped);
}

static void write_node_reasons(const struct esk_cluster_overview *overview,
                               const struct esk_health *health, struct esk_buffer *out) {
    struct esk_buffer labels = {0};
    esk_metrics_family(out, ESK_METRIC_CLUSTER_NODE_FAULT);
    for (uint32_t i = 0; i < ESK_REASON_COUNT; i++) {
        const struct esk_health_reason *reason = &health->reasons[i];
        const struct esk_reason_description *row = &esk_reason_table[i];
        bool is_fault = row->nodes != 0 && row->status != ESK_HEALTH_HEALTHY;
        for (uint32_t n = 0; is_fault && n < overview->node_count; n++) {
            char node[sizeof("4294967295")];
            snprintf(node, sizeof(node), "%u", overview->nodes[n].id);
            const struct esk_slice values[] = {esk_slice_text(node), esk_slice_text(row->name)};
            labels.size = 0;
            esk_metrics_labels(&labels, ESK_METRIC_CLUSTER_NODE_FAULT, values);
            esk_metrics_sample(out, ESK_METRIC_CLUSTER_NODE_FAULT, esk_buffer_slice(&labels),
                               esk_node_set_has(&reason->nodes, overview->nodes[n].id));
        }
    }
    esk_buffer_fini(&labels);
}

static void write_node_names(const struct esk_broker_shard *shard,
                             const struct esk_cluster_overview *overview, struct esk_buffer *out) {
    struct esk_buffer labels = {0};
    esk_metrics_family(out, ESK_METRIC_CLUSTER_NODE_INFO);
    for (uint32_t n = 0; n < overview->node_count; n++) {
        char node[sizeof("4294967295")];
        snprintf(node, sizeof(node), "%u", overview->nodes[n].id);
        const struct esk_slice values[] = {
            esk_slice_text(node),
            esk_slice_text(esk_broker_node_name(shard, overview->nodes[n].id))};
        labels.size = 0;
        esk_metrics_labels(&labels, ESK_METRIC_CLUSTER_NODE_INFO, values);
        esk_metrics_sample(out, ESK_METRIC_CLUSTER_NODE_INFO, esk_buffer_slice(&labels), 1);
    }
    esk_buffer_fini(&labels);
}

static void write_health(const struct esk_broker_shard *shard,
                         const struct esk_cluster_overview *overview, struct esk_buffer *out) {
    struct esk_health health;
    struct esk_buffer labels;
    esk_health_of(overview, &health);
    write_series(out, ESK_METRIC_CLUSTER_HEALTH, health.status);
    esk_buffer_init(&labels);
    esk_metrics_family(out, ESK_METRIC_CLUSTER_HEALTH_REASON);
    for (uint32_t i = 0; i < ESK_REASON_COUNT; i++) {
        if (esk_reason_table[i].status == ESK_HEALTH_HEALTHY) {
            continue;
        }
        const struct esk_slice name = esk_slice_text(esk_reason_table[i].name);
        labels.size = 0;
        esk_metrics_labels(&labels, ESK_METRIC_CLUSTER_HEALTH_REASON, &name);
        esk_metrics_sample(out, ESK_METRIC_CLUSTER_HEALTH_REASON, esk_buffer_slice(&labels),
                           health.reasons[i].count);
    }
    esk_buffer_fini(&labels);
    write_node_reasons(overview, &health, out);
    write_node_names(shard, overview, out);
    uint64_t skew_ns;
    if (ckd_mul(&skew_ns, esk_broker_clock_skew_ms(shard->broker), ESK_NS_PER_MS)) {
        skew_ns = UINT64_MAX;
    }
    write_series(out, ESK_METRIC_CLUSTER_CLOCK_SKEW_SECONDS, skew_ns);
}

static void write_losses(const struct esk_broker *broker, struct esk_buffer *out) {
    uint64_t lost = 0, contradicted = 0;
    for (struct eski_owned *owned = nullptr; (owned = eski_next_owned(broker, owned)) != nullptr;) {
        const struct esk_log_shard_metrics *metrics = esk_log_shard_metrics(owned->log);
        lost += esk_counter_get(&metrics->lost_replicas);
        contradicted += esk_counter_get(&metrics->contradicted_replicas);
    }
    write_series(out, ESK_METRIC_CLUSTER_REPLICAS_LOST, lost);
    write_series(out, ESK_METRIC_CLUSTER_REPLICAS_CONTRADICTED_TOTAL, contradicted);
}

void eski_cluster_metrics_write(const struct esk_broker_shard *shard,
                                const struct esk_cluster_overview *overview,
                                struct esk_buffer *out) {
    struct esk_node_overview own = {0};
    uint64_t down = 0;
    for (uint32_t i = 0; i < overview->node_count; i++) {
        down += overview->nodes[i].liveness != ESK_NODE_ALIVE;
        own = overview->nodes[i].member->id == overview->node ? overview->nodes[i] : own;
    }
    write_series(out, ESK_METRIC_CLUSTER_NODES, overview->node_count);
    write_series(out, ESK_METRIC_CLUSTER_NODES_DOWN, down);
    write_series(out, ESK_METRIC_CLUSTER_REPLICAS, own.replicas);
    write_series(out, ESK_METRIC_CLUSTER_LEADERS, own.leaders);
    write_series(out, ESK_METRIC_CLUSTER_PARTITIONS_LEADERLESS, overview->leaderless);
    write_series(out, ESK_METRIC_CLUSTER_PARTITIONS_UNDER_REPLICATED, overview->under_replicated);
    write_series(out, ESK_METRIC_CLUSTER_PARTITIONS_MOVING, overview->moving);
    write_losses(shard->broker, out);
    write_series(out, ESK_METRIC_CLUSTER_BALANCER_PASSES_TOTAL,
                 esk_counter_get(&shard->broker->balancer_passes));
    write_traffic(shard->broker, out);
    write_health(shard, overview, out);
}
