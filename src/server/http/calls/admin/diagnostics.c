/* SPDX-License-Identifier: Apache-2.0 */
/* The routes for a node's diagnostics and for the log level. */
#include "broker/report/diagnostics.h"
#include "base/min_max.h"
#include "broker/metadata/replica_set.h"
#include "observe/log_control.h"
#include "server/http/calls/api_admin.h"
#include "server/http/calls/calls_private.h"

struct diagnostics_call {
    struct esk_request *request;
    struct esk_diagnostics_query query;
};

static struct esk_diagnostics_query *query_of(struct esk_request *request) {
    struct diagnostics_call *call = esk_request_call(request, sizeof *call);
    return &call->query;
}

static bool fill_report(struct esk_request *request, struct esk_buffer *out) {
    struct esk_slice report = query_of(request)->report;
    size_t left = report.size - request->position;
    size_t size = ESK_MIN(left, ESK_FILL_BYTES);
    esk_buffer_append(out, report.data + request->position, size);
    request->position += size;
    return size == left;
}

static void write_level(struct esk_json_writer *writer, const void *context, size_t index) {
    const struct esk_diagnostics_query *query = context;
    const uint32_t node = query->asked.nodes[index];
    if (!esk_node_set_has(&query->missed, node)) {
        ESK_WRITE(writer, node_log_level,
                  {.node = node, .level = esk_log_level_names[query->levels[index]]});
    }
}

static void on_done(struct esk_diagnostics_query *query) {
    struct esk_request *request = ESK_CONTAINER(query, struct diagnostics_call, query)->request;
    if (query->asked.count == 0) {
        esk_respond_error_text(request, ESK_ERR_NOT_FOUND,
                               "there is no node %u; esk cluster nodes lists the nodes",
                               query->node);
    } else if (query->action != ESK_DIAGNOSTICS_REPORT) {
        ESK_RESPOND(request, 200, log_levels,
                    {.nodes = {write_level, query, query->asked.count},
                     .nodes_missed = eski_nodes(&query->missed)});
    } else if (query->missed.count > 0) {
        esk_respond_error_text(
            request, ESK_ERR_UNAVAILABLE,
            "%s is unreachable, or the cluster is being upgraded; ask that node directly",
            esk_broker_node_label(request->broker, query->node).text);
    } else {
        esk_respond_fill(request, fill_report);
    }
}

static void free_report(struct esk_request *request) {
    esk_arena_fini(&query_of(request)->arena);
}

static void start_query(struct esk_request *request, uint32_t node,
                        enum esk_diagnostics_action action) {
    struct esk_diagnostics_query *query = query_of(request);
    request->clean = free_report;
    query->node = node;
    query->action = action;
    query->done = on_done;
    esk_broker_query_diagnostics(request->broker, query);
}

void eski_diagnostics_run(struct esk_request *request) {
    start_query(request, esk_input_diagnostics(request)->node, ESK_DIAGNOSTICS_REPORT);
}

void eski_log_level_get_run(struct esk_request *request) {
    start_query(request, esk_input_log_level_get(request)->node, ESK_DIAGNOSTICS_GET_LEVEL);
}

void eski_log_level_put_run(struct esk_request *request) {
    const struct esk_input_log_level_put *input = esk_input_log_level_put(request);
    static_assert((int)ESK_INPUT_LOG_LEVEL_PUT_LEVEL_DEBUG == ESK_LOG_DEBUG);
    query_of(request)->level = (enum esk_log_level)input->level;
    start_query(request, input->node, ESK_DIAGNOSTICS_SET_LEVEL);
}
