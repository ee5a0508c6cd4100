/* SPDX-License-Identifier: Apache-2.0 */
/* Each reason is one row of `rules`. A reason that only the affected node can detect is a
 * condition; see broker/cluster/health/conditions.h. */
#include "broker/report/health.h"

#include "broker/cluster/health/conditions.h"
#include "broker/core/broker_private.h"

#include <stddef.h>
#include <stdio.h>

/* A rule applies either to the partitions that a field of the overview counts, or to the nodes that
 * pass its test or report its condition. Its text follows "3 partitions" or "nodes 2, 3". */
struct rule {
    const char *name;
    enum esk_health_status status;
    size_t partitions; /* The offset of the overview's field; 0 in rules about nodes. */
    bool (*test)(const struct esk_node_status *status);
    uint32_t condition;
    const char *text;
    const char *leaderless_advice; /* Appended to the text while some partition has no leader. */
};

static bool is_down(const struct esk_node_status *status) {
    return status->liveness <= ESK_NODE_UNKNOWN;
}

static bool is_stalled(const struct esk_node_status *status) {
    return status->liveness == ESK_NODE_STALLED;
}

static bool is_full(const struct esk_node_status *status) {
    return status->is_full;
}

static bool drops_large_packets(const struct esk_node_status *status) {
    return status->drops_large_packets;
}

#define COUNTED(field) .partitions = offsetof(struct esk_cluster_overview, field)

static const struct rule rules[] = {
    {"no_majority", ESK_HEALTH_UNAVAILABLE, COUNTED(without_majority),
     .text = "without a majority of live replicas"},
    {"no_room", ESK_HEALTH_UNAVAILABLE, COUNTED(without_room),
     .text = "without a majority of replicas that have room on disk"},
    {"majority_stalled", ESK_HEALTH_UNAVAILABLE, COUNTED(stalled),
     .text = "without a majority of replicas whose disks respond"},
    {"no_leader", ESK_HEALTH_UNAVAILABLE, COUNTED(electing), .text = "waiting for a leader"},
    {"below_min_insync", ESK_HEALTH_UNAVAILABLE, COUNTED(below_min_in_sync),
     .text = "refusing acks=all, with fewer replicas in sync than min.insync.replicas"},
    {"commits_stuck", ESK_HEALTH_UNAVAILABLE, .condition = ESK_CONDITION_COMMITS_STUCK,
     .text = "leading a partition whose writes have waited for over 5 s"},
    {"node_down", ESK_HEALTH_DEGRADED, .test = is_down, .text = "not answering"},
    {"large_packets_lost", ESK_HEALTH_DEGRADED, .test = drops_large_packets,
     .text = "behind a link that drops large packets (check the MTU)"},
    {"link_slow", ESK_HEALTH_DEGRADED, .condition = ESK_CONDITION_LINK_SLOW,
     .text = "with far slower links than the other nodes (check for packet loss or congestion)"},
    {"disk_stalled", ESK_HEALTH_DEGRADED, .test = is_stalled, .text = "with a stalled disk"},
    {"disk_slow", ESK_HEALTH_DEGRADED, .condition = ESK_CONDITION_DISK_SLOW,
     .text = "with a far slower disk than the other nodes"},
    {"checkpoints_late", ESK_HEALTH_DEGRADED, .condition = ESK_CONDITION_CHECKPOINTS_LATE,
     .text = "delaying writes, because the disk cannot sync the written partitions in time"},
    {"disk_full", ESK_HEALTH_DEGRADED, .test = is_full, .text = "with a full disk"},
    {"disk_filling", ESK_HEALTH_DEGRADED, .condition = ESK_CONDITION_DISK_FILLING,
     .text = "with a disk that will be full within four hours at its present growth"},
    {"under_replicated", ESK_HEALTH_DEGRADED, COUNTED(lacking_replica),
     .text = "with a replica that is down or behind"},
    {"replicas_lost", ESK_HEALTH_DEGRADED, .condition = ESK_CONDITION_REPLICAS_LOST,
     .text = "with replicas that have lost data and wait to be rebuilt",
     .leaderless_advice = "; a partition that stays without a leader does not recover by itself: "
                          "start the nodes that are down, or run esk cluster accept-loss TOPIC "
                          "PARTITION (on the affected node, esk raft list shows its role as lost)"},
    {"records_set_aside", ESK_HEALTH_DEGRADED, .condition = ESK_CONDITION_REPLICAS_CONTRADICTED,
     .text = "with records in lost/ that the cluster went on without"},
    {"damaged_files", ESK_HEALTH_DEGRADED, .condition = ESK_CONDITION_DAMAGED_FILES,
     .text = "with a damaged file that is not repaired yet"},
    {"mirror_failed", ESK_HEALTH_DEGRADED, .condition = ESK_CONDITION_MIRROR_FAILED,
     .text = "reporting a failed mirror; see esk mirror list"},
    {"security_differs", ESK_HEALTH_DEGRADED, .condition = ESK_CONDITION_SECURITY_DIFFERS,
     .text = "with security settings that differ from the others; see GET /cluster"},
    {"relayed", ESK_HEALTH_DEGRADED, .condition = ESK_CONDITION_RELAYED,
     .text = "with a link to another node that works only through a third node"},
    {"clock_off", ESK_HEALTH_DEGRADED, .condition = ESK_CONDITION_CLOCK_OFF,
     .text = "with a clock that differs from the others by over a minute"},
};

#define RULE_COUNT (sizeof(rules) / sizeof(*rules))
_Static_assert(RULE_COUNT <= ESK_HEALTH_REASONS_MAX, "raise ESK_HEALTH_REASONS_MAX");

const char *esk_health_status_name(enum esk_health_status status) {
    static const char *const names[] = {"healthy", "degraded", "unavailable"};
    return names[status];
}

static void check_partitions(const struct rule *rule, const struct esk_cluster_overview *overview,
                             struct esk_health_reason *reason) {
    memcpy(&reason->count, (const char *)overview + rule->partitions, sizeof(reason->count));
    snprintf(reason->text, sizeof(reason->text), "%u partition%s %s", reason->count,
             reason->count == 1 ? "" : "s", rule->text);
}

static void check_nodes(const struct rule *rule, const struct esk_cluster_overview *overview,
                        struct esk_health_reason *reason) {
    char list[ESK_NODES_MAX * sizeof(", 4294967295")] = "";
    size_t size = 0;
    reason->is_about_nodes = true;
    for (uint32_t i = 0; i < overview->node_count; i++) {
        const struct esk_node_overview *node = &overview->nodes[i];
        if (rule->test != NULL ? rule->test(&node->status)
                               : (node->status.conditions & rule->condition) != 0) {
            esk_node_set_add(&reason->nodes, node->member->id);
            size += (size_t)snprintf(list + size, sizeof(list) - size, "%s%u",
                                     reason->count++ > 0 ? ", " : "", node->member->id);
        }
    }
    bool advises =
        rule->leaderless_advice != NULL && overview->electing + overview->without_majority > 0;
    snprintf(reason->text, sizeof(reason->text), "node%s %s %.80s%.225s",
             reason->count == 1 ? "" : "s", list, rule->text,
             advises ? rule->leaderless_advice : "");
}

void esk_health_of(const struct esk_cluster_overview *overview, struct esk_health *health) {
    health->status = ESK_HEALTH_HEALTHY;
    health->reason_count = RULE_COUNT;
    for (size_t i = 0; i < RULE_COUNT; i++) {
        struct esk_health_reason *reason = &health->reasons[i];
        *reason = (struct esk_health_reason){.name = rules[i].name, .status = rules[i].status};
        if (rules[i].partitions != 0) {
            check_partitions(&rules[i], overview, reason);
        } else {
            check_nodes(&rules[i], overview, reason);
        }
        if (reason->count > 0 && reason->status > health->status) {
            health->status = reason->status;
        }
    }
}
