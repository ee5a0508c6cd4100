/* SPDX-License-Identifier: Apache-2.0 */
/* The routes for a node's diagnostics and for the log level. */
#include "broker/report/diagnostics.h"
#include "base/min_max.h"
#include "broker/metadata/replica_set.h"
#include "observe/log_control.h"
#include "server/http/calls/calls_private.h"

struct diagnostics_call {
    struct esk_request *request;
    struct esk_diagnostics_query query;
};

static struct esk_diagnostics_query *query_of(struct esk_request *request) {
    struct diagnostics_call *call = esk_request_call(request, sizeof *call);
    return &call->query;
}

enum esk_err eski_diagnostics_read(struct esk_request *request, const struct esk_json_value *,
                                   struct esk_error *error) {
    struct esk_query_parameter node = {.name = "node", .low = 1, .high = INT32_MAX};
    enum esk_err err = esk_query_read(request, &node, 1, error);
    query_of(request)->node = (uint32_t)node.number;
    return err;
}

enum esk_err eski_log_level_put_read(struct esk_request *request, const struct esk_json_value *body,
                                     struct esk_error *error) {
    struct esk_json_value name;
    bool is_text = esk_json_find(body, "level", &name) && name.type == ESK_JSON_STRING;
    for (unsigned level = 0; is_text && level < ESK_LOG_LEVEL_COUNT; level++) {
        if (esk_slice_equal(name.string, esk_slice_text(esk_log_level_names[level]))) {
            query_of(request)->level = (enum esk_log_level)level;
            return eski_diagnostics_read(request, body, error);
        }
    }
    return esk_fail(error, ESK_ERR_INVALID, "level must be error, warn, info or debug");
}

static bool fill_report(struct esk_request *request, struct esk_buffer *out) {
    struct esk_slice report = query_of(request)->report;
    size_t left = report.size - request->position;
    size_t size = ESK_MIN(left, ESK_FILL_BYTES);
    esk_buffer_append(out, report.data + request->position, size);
    request->position += size;
    return size == left;
}

static void respond_with_levels(struct esk_request *request,
                                const struct esk_diagnostics_query *query) {
    struct esk_json_writer writer = esk_respond_begin(request);
    esk_json_open_object(&writer);
    esk_json_write_key(&writer, "nodes");
    esk_json_open_array(&writer);
    for (uint32_t i = 0; i < query->asked.count; i++) {
        if (!esk_node_set_has(&query->missed, query->asked.nodes[i])) {
            esk_json_open_object(&writer);
            esk_json_add_uint64(&writer, "node", query->asked.nodes[i]);
            esk_json_add_text(&writer, "level", esk_log_level_names[query->levels[i]]);
            esk_json_close_object(&writer);
        }
    }
    esk_json_close_array(&writer);
    eski_write_nodes(&writer, "nodes_missed", &query->missed);
    esk_json_close_object(&writer);
    esk_respond(request, 200);
}

static void on_done(struct esk_diagnostics_query *query) {
    struct esk_request *request = ESK_CONTAINER(query, struct diagnostics_call, query)->request;
    if (query->asked.count == 0) {
        esk_respond_error_text(request, ESK_ERR_NOT_FOUND,
                               "there is no node %u; esk cluster nodes lists the nodes",
                               query->node);
    } else if (query->action != ESK_DIAGNOSTICS_REPORT) {
        respond_with_levels(request, query);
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

static void start_query(struct esk_request *request, enum esk_diagnostics_action action) {
    struct esk_diagnostics_query *query = query_of(request);
    request->clean = free_report;
    query->action = action;
    query->done = on_done;
    esk_broker_query_diagnostics(request->broker, query);
}

void eski_diagnostics_run(struct esk_request *request) {
    start_query(request, ESK_DIAGNOSTICS_REPORT);
}

void eski_log_level_get_run(struct esk_request *request) {
    start_query(request, ESK_DIAGNOSTICS_GET_LEVEL);
}

void eski_log_level_put_run(struct esk_request *request) {
    start_query(request, ESK_DIAGNOSTICS_SET_LEVEL);
}
