/* SPDX-License-Identifier: Apache-2.0 */
/* The table of disk use; see disk_use.h. */
#include "broker/cluster/placement/disk_use.h"

#include "base/min_max.h"
#include "base/time_units.h"
#include "broker/cluster/registration_private.h"

/* How long a finished move still counts. A source that is still deleting it extends the time. */
#define SETTLE_NS (3 * ESK_NS_PER_S)
#define RETURN_WAIT_NS_MIN (30 * ESK_NS_PER_S)
#define RETURN_WAIT_NS_MAX (86400 * ESK_NS_PER_S)
#define RETURN_WAIT_FACTOR 8

static struct esk_disk_use reported_use(const struct esk_broker_shard *shard0, uint32_t node) {
    const struct esk_broker *broker = shard0->broker;
    const struct esk_heartbeat_stats stats =
        node == broker->node ? eski_own_heartbeat_stats(shard0)
                             : esk_cluster_heartbeat_stats(broker->cluster, node);
    if (esk_broker_status(shard0, node).liveness == ESK_NODE_DEAD ||
        stats.free_bytes > stats.total_bytes) {
        return (struct esk_disk_use){0};
    }
    return (struct esk_disk_use){stats.total_bytes, stats.total_bytes - stats.free_bytes,
                                 stats.unallocated_bytes};
}

static uint64_t decrease(uint64_t before, uint64_t now) {
    return before > now ? before - now : 0;
}

static void time_returns(struct eski_disk_row *row, bool is_above, uint64_t now_ns) {
    if (now_ns - row->above_ns > 2 * RETURN_WAIT_NS_MAX) {
        row->return_wait_ns = 0;
    }
    if (is_above && !atomic_load(&row->refuses_returns)) {
        uint64_t longer_ns = ESK_MIN(RETURN_WAIT_FACTOR * row->return_wait_ns, RETURN_WAIT_NS_MAX);
        row->return_wait_ns = ESK_MAX(longer_ns, RETURN_WAIT_NS_MIN);
    }
    row->above_ns = is_above ? now_ns : row->above_ns;
    atomic_store(&row->refuses_returns, now_ns - row->above_ns < row->return_wait_ns);
}

bool eski_disk_table_tick(struct esk_broker_shard *shard0, struct eski_disk_table *table) {
    const struct esk_nodes *nodes = &shard0->catalogue.nodes;
    uint64_t now_ns = esk_loop_now_ns(shard0->loop);
    bool has_news = false;
    for (uint32_t i = 0; i < ESK_NODES_MAX; i++) {
        struct eski_disk_row *row = &table->rows[i];
        uint32_t node = i < nodes->count ? nodes->all[i].id : 0;
        const struct esk_disk_use use =
            node != 0 ? reported_use(shard0, node) : (struct esk_disk_use){0};
        bool is_above =
            use.used_bytes > use.total_bytes / 100 * shard0->broker->options.balance_disk_percent;
        if (atomic_exchange(&row->node, node) != node) {
            row->moving = row->finished = (struct eski_disk_flow){0};
            row->return_wait_ns = 0;
        }
        time_returns(row, is_above && shard0->broker->options.balance_disk_percent < 100, now_ns);
        atomic_store(&row->unallocated_bytes, use.unallocated_bytes);
        has_news |= atomic_exchange(&row->total_bytes, use.total_bytes) == 0 && use.total_bytes > 0;
        uint64_t freed =
            decrease(atomic_exchange(&row->used_bytes, use.used_bytes), use.used_bytes);
        if (freed > 0 && row->finished.leaving_bytes > 0) {
            row->finished.leaving_bytes = decrease(row->finished.leaving_bytes, freed);
            row->settled_ns = now_ns + SETTLE_NS;
        }
        if (row->settled_ns != 0 && now_ns >= row->settled_ns) {
            row->finished = (struct eski_disk_flow){0};
            row->settled_ns = 0;
            has_news = true;
        }
        has_news |= is_above && !row->is_above_threshold;
        row->is_above_threshold = is_above;
    }
    return has_news && shard0->broker->options.balance_disk_percent < 100;
}

static struct eski_disk_row *row_of(const struct esk_broker *broker, uint32_t node) {
    for (uint32_t i = 0; broker->registration != nullptr && i < ESK_NODES_MAX; i++) {
        if (atomic_load(&broker->registration->disks.rows[i].node) == node) {
            return &broker->registration->disks.rows[i];
        }
    }
    return nullptr;
}

void eski_disk_table_begin_pass(struct esk_broker_shard *shard0, struct esk_plan *plan,
                                const struct eski_disk_flow *flows) {
    for (uint32_t i = 0; i < plan->count; i++) {
        struct esk_plan_node *node = &plan->nodes[i];
        struct eski_disk_row *row = row_of(shard0->broker, node->member->id);
        node->arriving_bytes += flows[i].arriving_bytes;
        if (row == nullptr) {
            continue;
        }
        uint64_t arrived = decrease(row->moving.arriving_bytes, flows[i].arriving_bytes);
        uint64_t left = decrease(row->moving.leaving_bytes, flows[i].leaving_bytes);
        if (arrived + left > 0) {
            row->finished.arriving_bytes += arrived;
            row->finished.leaving_bytes += left;
            row->settled_ns = esk_loop_now_ns(shard0->loop) + SETTLE_NS;
        }
        node->arriving_bytes += row->finished.arriving_bytes;
        node->departed_bytes = row->finished.leaving_bytes;
    }
}

void eski_disk_table_end_pass(struct esk_broker_shard *shard0, const struct esk_plan *plan,
                              const struct eski_disk_flow *flows) {
    for (uint32_t i = 0; i < plan->count; i++) {
        struct eski_disk_row *row = row_of(shard0->broker, plan->nodes[i].member->id);
        if (row != nullptr) {
            row->moving = flows[i];
        }
    }
}

struct esk_disk_use esk_broker_disk_use(const struct esk_broker *broker, uint32_t node) {
    const struct eski_disk_row *row = row_of(broker, node);
    return row != nullptr ? (struct esk_disk_use){atomic_load(&row->total_bytes),
                                                  atomic_load(&row->used_bytes),
                                                  atomic_load(&row->unallocated_bytes)}
                          : (struct esk_disk_use){0};
}

void eski_plan_set_disks(struct esk_plan *plan, const struct esk_broker *broker) {
    plan->disk_percent = broker->options.balance_disk_percent;
    for (uint32_t i = 0; i < plan->count; i++) {
        const struct esk_disk_use use = esk_broker_disk_use(broker, plan->nodes[i].member->id);
        const struct eski_disk_row *row = row_of(broker, plan->nodes[i].member->id);
        plan->nodes[i].accepts_returns = row == nullptr || !atomic_load(&row->refuses_returns);
        plan->nodes[i].total_bytes = use.total_bytes;
        plan->nodes[i].used_bytes = use.used_bytes;
        plan->nodes[i].arriving_bytes = use.unallocated_bytes;
    }
}
