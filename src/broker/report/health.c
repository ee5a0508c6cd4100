/* SPDX-License-Identifier: Apache-2.0 */
/* Finds the reasons of definitions/health.toml that apply to the nodes and partitions. */
#include "broker/report/health.h"

#include "base/min_max.h"

const char *esk_health_status_name(enum esk_health_status status) {
    static const char *const names[] = {"healthy", "degraded", "unavailable"};
    return names[status];
}

const char *esk_partition_condition_name(enum esk_partition_condition condition) {
    for (size_t i = 0; i < ESK_REASON_COUNT && condition != ESK_PARTITION_HEALTHY; i++) {
        if (esk_reason_table[i].partitions == condition) {
            return esk_reason_table[i].name;
        }
    }
    return "healthy";
}

void esk_health_of(const struct esk_cluster_overview *overview, struct esk_health *health) {
    *health = (struct esk_health){.status = ESK_HEALTH_HEALTHY};
    for (size_t i = 0; i < ESK_REASON_COUNT; i++) {
        const struct esk_reason_description *row = &esk_reason_table[i];
        struct esk_health_reason *reason = &health->reasons[i];
        for (uint32_t n = 0; n < overview->node_count; n++) {
            if (overview->nodes[n].status.conditions & row->nodes) {
                reason->nodes.nodes[reason->nodes.count++] = overview->nodes[n].id;
            }
        }
        reason->count = row->nodes != 0 ? reason->nodes.count : overview->faults[row->partitions];
        if (reason->count > 0) {
            health->status = ESK_MAX(health->status, row->status);
        }
    }
}
