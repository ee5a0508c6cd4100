/* SPDX-License-Identifier: Apache-2.0 */
/* The cluster's health status and its reasons, from this node's view. GET /cluster/health, GET
 * /status and the metrics all show this result. A standalone broker is evaluated as a cluster of
 * one node. */
#ifndef ESK_BROKER_REPORT_HEALTH_H
#define ESK_BROKER_REPORT_HEALTH_H

#include "broker/cluster/health/overview.h"

#define ESK_HEALTH_REASONS_MAX 24
#define ESK_HEALTH_TEXT_BYTES 512

/* Ordered by severity. The numbers are the values of the metric cluster_health. */
enum esk_health_status {
    ESK_HEALTH_HEALTHY = 0,
    ESK_HEALTH_DEGRADED = 1,    /* All partitions accept writes, but something needs attention. */
    ESK_HEALTH_UNAVAILABLE = 2, /* At least one partition refuses writes. */
};

struct esk_health_reason {
    const char *name; /* A machine-readable name, such as "node_down". */
    enum esk_health_status status;
    uint32_t count; /* The affected nodes or partitions; 0 if the reason does not apply. */
    bool is_about_nodes;
    struct esk_node_set nodes;        /* The affected nodes. */
    char text[ESK_HEALTH_TEXT_BYTES]; /* Readable text that names nodes, but never topics. */
};

struct esk_health {
    enum esk_health_status status; /* The worst status among the reasons that apply. */
    uint32_t reason_count;
    /* Every defined reason, whether or not it applies, worst first. */
    struct esk_health_reason reasons[ESK_HEALTH_REASONS_MAX];
};

const char *esk_health_status_name(enum esk_health_status status);

struct esk_health_query {
    bool has_room; /* The value of esk_node_stats.accepts_produces. */
    void (*done)(struct esk_health_query *query);
    struct esk_health health; /* Output. */
};
/* Computes the health status in steps, without RPCs. This is an operation as described in broker.h,
 * and cannot fail. */
void esk_broker_collect_health(struct esk_broker_shard *shard, struct esk_health_query *query);

/* Computes the health status from an overview that the caller made in this event loop iteration. */
void esk_health_of(const struct esk_cluster_overview *overview, struct esk_health *health);

#endif
