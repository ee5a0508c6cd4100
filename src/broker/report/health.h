/* SPDX-License-Identifier: Apache-2.0 */
/* The cluster's health status and its reasons, from this node's view. GET /cluster/health, GET
 * /status and the metrics all show this result. A standalone broker is evaluated as a cluster of
 * one node. */
#pragma once

#include "broker/cluster/health/overview.h"
#include "broker/report/health_table.h"

/* Ordered by severity. The numbers are the values of the metric cluster_health. */
enum esk_health_status {
    ESK_HEALTH_HEALTHY = 0,
    ESK_HEALTH_DEGRADED = 1,    /* All partitions accept writes, but something needs attention. */
    ESK_HEALTH_UNAVAILABLE = 2, /* At least one partition refuses writes. */
};

enum esk_silence_rule { ESK_SILENCE_NEVER, ESK_SILENCE_NAMED, ESK_SILENCE_ANY };

/* A row of definitions/health.toml, which explains the fields. */
struct esk_reason_description {
    const char *name;
    enum esk_health_status status; /* ESK_HEALTH_HEALTHY for a warning. */
    enum esk_partition_condition partitions;
    uint32_t nodes;
    enum esk_silence_rule silence;
    bool follows[ESK_REASON_COUNT];
    const char *text, *cause, *effect, *remedy, *outage_remedy;
};
extern const struct esk_reason_description esk_reason_table[ESK_REASON_COUNT];

/* The status's part of a row of definitions/limits.toml. The table is indexed by enum esk_limit. */
struct esk_limit_warning {
    uint32_t percent;    /* 0 if the usage raises no warning. */
    const char *refusal; /* nullptr if other reasons report the refusals. */
    const char *remedy;
};
extern const struct esk_limit_warning esk_limit_warning_table[];

struct esk_health_reason {
    uint32_t count; /* The affected nodes or partitions; 0 if the reason does not apply. */
    struct esk_node_set nodes; /* The affected nodes. */
};

struct esk_health {
    enum esk_health_status status; /* The worst status among the reasons that apply. */
    struct esk_health_reason reasons[ESK_REASON_COUNT];
};

const char *esk_health_status_name(enum esk_health_status status);
/* Returns the name of the condition's reason, or "healthy". */
const char *esk_partition_condition_name(enum esk_partition_condition condition);

/* Computes the health status from an overview that the caller made in this event loop iteration. */
void esk_health_of(const struct esk_cluster_overview *overview, struct esk_health *health);
