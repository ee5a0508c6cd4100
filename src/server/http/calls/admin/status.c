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

static void respond_with_status(struct esk_health_query *query) {
    struct status_call *call = ESK_CONTAINER(query, struct status_call, health_query);
    struct esk_request *request = call->request;
    const struct esk_node_stats *stats = &call->node_stats;
    const bool has_resources = !stats->only_room;
    const struct esk_output_health health = eski_health(query);
    const struct esk_output_memory_usage memory = {
        .budget_bytes = stats->memory_budget_bytes,
        .used_bytes = stats->memory_used_bytes,
        .resident_bytes = stats->process.resident_bytes,
    };
    const struct esk_output_disk_usage disk = {
        .total_bytes = stats->disk.total_bytes,
        .free_bytes = stats->disk.free_bytes,
        .records_bytes = call->totals.size_bytes,
        .journal_bytes = stats->disk.journal_bytes,
        .pool_bytes = stats->disk.pool_bytes,
        .reserve_bytes = stats->disk.reserve_bytes,
        .refuses_below_bytes = stats->disk.refuses_below_bytes,
    };
    struct esk_json_writer writer = esk_respond_begin(request);
    ESK_WRITE(&writer, status_response,
              {.version = esk_text(ESK_VERSION),
               .commit = esk_text(esk_git_commit),
               .time_ms = stats->time_ms,
               .uptime_ms = stats->uptime_ms,
               .accepts_produces = stats->accepts_produces,
               .health = &health,
               .shards = {has_resources, esk_request_options(request)->shard_count},
               .topics = {has_resources, call->topic_count},
               .partitions = {has_resources, call->totals.partitions},
               .unconfirmed = {has_resources && esk_broker_is_isolated(request->broker), true},
               .memory = has_resources ? &memory : nullptr,
               .disk = has_resources ? &disk : nullptr});
    esk_health_query_fini(query);
    esk_respond(request, 200);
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

void eski_status_run(struct esk_request *request) {
    struct status_call *call = esk_request_call(request, sizeof *call);
    const struct esk_input_status *input = esk_input_status(request);
    call->health_query.stuck_after_ms = request->caller.admin ? input->stuck_after_ms : 0;
    call->health_query.problems.only_topic = input->topic;
    call->health_query.problems.only_address = input->address;
    call->topic_stats.done = counted;
    call->node_stats.done = measured;
    if (request->caller.admin && input->topic.size + input->address.size == 0) {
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
