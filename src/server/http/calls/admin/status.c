/* SPDX-License-Identifier: Apache-2.0 */
/* The routes for the broker's current status and for its history of the last hour. */
#include "base/version.h"
#include "broker/metadata/replica_set.h"
#include "broker/report/health_query.h"
#include "broker/report/history.h"
#include "broker/report/node_stats.h"
#include "broker/report/topic_stats.h"
#include "server/http/calls/api_status.h"
#include "server/http/calls/calls_private.h"

/* --- The broker's current status --- */

struct status_call {
    struct esk_request *request;
    struct esk_topic_stats topic_stats;
    size_t topic_count;
    struct esk_stats_totals totals;
    struct esk_node_stats node_stats;
    struct esk_health_query health_query;
};

static void write_resources(struct esk_json_writer *writer, const struct status_call *call) {
    const struct esk_node_stats *node_stats = &call->node_stats;
    esk_json_add_uint64(writer, "shards", esk_request_options(call->request)->shard_count);
    esk_json_add_uint64(writer, "topics", call->topic_count);
    esk_json_add_uint64(writer, "partitions", call->totals.partitions);
    if (esk_broker_is_isolated(call->request->broker)) {
        esk_json_write_key(writer, "unconfirmed");
        esk_json_write_bool(writer, true);
    }
    esk_json_write_key(writer, "memory");
    esk_json_open_object(writer);
    esk_json_add_uint64(writer, "budget_bytes", node_stats->memory_budget_bytes);
    esk_json_add_uint64(writer, "used_bytes", node_stats->memory_used_bytes);
    esk_json_add_uint64(writer, "resident_bytes", node_stats->process.resident_bytes);
    esk_json_close_object(writer);
    esk_json_write_key(writer, "disk");
    esk_json_open_object(writer);
    esk_json_add_uint64(writer, "total_bytes", node_stats->disk.total_bytes);
    esk_json_add_uint64(writer, "free_bytes", node_stats->disk.free_bytes);
    esk_json_add_uint64(writer, "records_bytes", call->totals.size_bytes);
    esk_json_add_uint64(writer, "journal_bytes", node_stats->disk.journal_bytes);
    esk_json_add_uint64(writer, "pool_bytes", node_stats->disk.pool_bytes);
    esk_json_add_uint64(writer, "reserve_bytes", node_stats->disk.reserve_bytes);
    esk_json_add_uint64(writer, "refuses_below_bytes", node_stats->disk.refuses_below_bytes);
    esk_json_close_object(writer);
}

static void respond_with_status(struct esk_health_query *query) {
    struct status_call *call = ESK_CONTAINER(query, struct status_call, health_query);
    const struct esk_node_stats *node_stats = &call->node_stats;
    struct esk_json_writer writer = esk_respond_begin(call->request);
    esk_json_open_object(&writer);
    esk_json_add_text(&writer, "version", ESK_VERSION);
    esk_json_add_text(&writer, "commit", esk_git_commit);
    esk_json_add_uint64(&writer, "time_ms", (uint64_t)node_stats->time_ms);
    esk_json_add_uint64(&writer, "uptime_ms", node_stats->uptime_ms);
    esk_json_write_key(&writer, "accepts_produces");
    esk_json_write_bool(&writer, node_stats->accepts_produces);
    eski_write_health(&writer, query);
    if (!node_stats->only_room) {
        write_resources(&writer, call);
    }
    esk_json_close_object(&writer);
    esk_respond(call->request, 200);
}

static void measured(struct esk_node_stats *node_stats) {
    struct status_call *call = ESK_CONTAINER(node_stats, struct status_call, node_stats);
    call->health_query.has_room = node_stats->accepts_produces;
    call->health_query.caller = &call->request->caller;
    call->health_query.done = respond_with_status;
    esk_broker_collect_health(call->request->broker, &call->health_query);
}

static void counted(struct esk_topic_stats *topic_stats) {
    struct status_call *call = ESK_CONTAINER(topic_stats, struct status_call, topic_stats);
    call->topic_count = topic_stats->topic_count;
    call->totals = topic_stats->totals;
    esk_topic_stats_fini(topic_stats);
    esk_broker_collect_node_stats(call->request->broker, &call->node_stats);
}

enum esk_err eski_status_read(struct esk_request *request, const struct esk_json_value *,
                              struct esk_error *error) {
    struct status_call *call = esk_request_call(request, sizeof *call);
    struct esk_query_parameter given[] = {{.name = "stuck_after_ms", .high = INT64_MAX},
                                          {.name = "topic", .is_text = true},
                                          {.name = "address", .is_text = true}};
    enum esk_err err = esk_query_read(request, given, 3, error);
    call->health_query.stuck_after_ms = request->caller.admin ? (uint64_t)given[0].number : 0;
    call->health_query.problems.only_topic = given[1].text;
    call->health_query.problems.only_address = given[2].text;
    return err;
}

void eski_status_run(struct esk_request *request) {
    struct status_call *call = esk_request_call(request, sizeof *call);
    call->topic_stats.done = counted;
    call->node_stats.done = measured;
    const struct esk_problems *problems = &call->health_query.problems;
    if (request->caller.admin && problems->only_topic.size + problems->only_address.size == 0) {
        esk_broker_collect_topic_stats(request->broker, &call->topic_stats);
    } else {
        call->node_stats.only_room = true;
        esk_broker_collect_node_stats(request->broker, &call->node_stats);
    }
}

/* --- The broker's history of the last hour --- */

struct history_call {
    struct esk_request *request;
    struct esk_history history;
};

static void write_point(struct esk_json_writer *writer, const void *points, size_t index) {
    const struct esk_history_point *point = (const struct esk_history_point *)points + index;
    ESK_WRITE(writer, history_point,
              {.time_ms = point->time_ms,
               .disk_free_bytes = point->disk_free_bytes,
               .records_bytes = point->records_bytes,
               .memory_used_bytes = point->memory_used_bytes,
               .resident_bytes = point->resident_bytes,
               .span_ms = point->span_ms,
               .records_in = point->records_in,
               .bytes_in = point->bytes_in,
               .records_produced = point->records_produced,
               .bytes_produced = point->bytes_produced,
               .records_out = point->records_out,
               .bytes_out = point->bytes_out,
               .flushes = point->flushes,
               .flush_mean_us = point->flush_mean_us,
               .flush_p99_us = point->flush_p99_us});
}

static void copied(struct esk_history *history) {
    struct esk_request *request = ESK_CONTAINER(history, struct history_call, history)->request;
    ESK_RESPOND(request, 200, history_response,
                {.interval_ms = ESK_HISTORY_INTERVAL_MS,
                 .points = {write_point, history->points, history->count}});
}

void eski_history_run(struct esk_request *request) {
    struct history_call *call = esk_request_call(request, sizeof *call);
    call->history.done = copied;
    esk_broker_history(request->broker, &call->history);
}
