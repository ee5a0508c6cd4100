/* SPDX-License-Identifier: Apache-2.0 */
/* Gets a node's report, and gets or sets the log level of nodes. None of this needs a majority. A
 * query is an operation as described in broker.h. */
#pragma once

#include "broker/rpc/rpc.h"

/* The program writes the report, because the broker knows neither the options nor the servers. */
struct esk_node_reporter {
    /* Appends the report to `out`, on any thread. `metrics` has the broker's series, and may be
     * changed. */
    void (*write)(struct esk_node_reporter *reporter, uint32_t node, struct esk_buffer *metrics,
                  struct esk_buffer *out);
};

/* Nodes send these values to each other. */
enum esk_diagnostics_action : uint8_t {
    ESK_DIAGNOSTICS_GET_LEVEL,
    ESK_DIAGNOSTICS_SET_LEVEL,
    ESK_DIAGNOSTICS_REPORT,
};

/* The caller zeroes every field that it does not set. */
struct esk_diagnostics_query {
    enum esk_diagnostics_action action;
    enum esk_log_level level; /* The level to set. */
    uint32_t node;            /* 0 means this node for a report, and otherwise all nodes. */
    void (*done)(struct esk_diagnostics_query *query);
    /* Output. Both sets are empty if `node` is not in the cluster. */
    struct esk_node_set asked, missed;
    enum esk_log_level levels[ESK_NODES_MAX]; /* Indexed like `asked`. */
    struct esk_slice report;
    struct esk_arena arena;     /* Holds the report; the caller frees it after `done`. */
    struct esk_rpc_round round; /* Internal state. */
};
void esk_broker_query_diagnostics(struct esk_broker_shard *shard,
                                  struct esk_diagnostics_query *query);

extern const struct esk_rpc_kind esk_diagnostics_rpc;
