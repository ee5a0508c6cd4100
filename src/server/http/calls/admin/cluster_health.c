/* SPDX-License-Identifier: Apache-2.0 */
/* GET /cluster/health reports the cluster's health, with a status code that monitors can act on. */
#include "broker/report/health_query.h"
#include "broker/report/node_stats.h"
#include "server/http/calls/api_status.h"
#include "server/http/calls/calls_private.h"

struct health_call {
    struct esk_request *request;
    struct esk_node_stats node_stats;
    struct esk_health_query query;
};

static struct esk_slice text_of(const struct esk_buffer *text) {
    return text->size > 0 ? esk_buffer_slice(text) : esk_slice_text("");
}

static void write_problem(struct esk_json_writer *writer, enum esk_reason reason,
                          const struct esk_problem *problem) {
    const bool is_warning = problem->status == ESK_HEALTH_HEALTHY;
    ESK_WRITE(writer, problem,
              {.reason = esk_text(esk_reason_table[reason].name),
               .severity = is_warning ? "warning" : esk_health_status_name(problem->status),
               .cause = text_of(&problem->cause),
               .effect = text_of(&problem->effect),
               .remedy = text_of(&problem->remedy),
               .groups = eski_texts(&problem->groups),
               .topic = esk_slice_if_any(text_of(&problem->topic)),
               .client_id = esk_slice_if_any(text_of(&problem->client_id)),
               .user = esk_slice_if_any(text_of(&problem->user)),
               .address = esk_slice_if_any(text_of(&problem->address))});
}

/* Writes the problems, worst first. The worst case of each reason precedes all second cases, so
 * that many cases of one reason do not hide another reason. */
static void write_problems(struct esk_json_writer *writer, const void *context, size_t) {
    const struct esk_problems *problems = context;
    for (int status = ESK_HEALTH_UNAVAILABLE; status >= ESK_HEALTH_HEALTHY; status--) {
        for (size_t i = 0; i < (size_t)ESK_PROBLEM_CASES_MAX * ESK_REASON_COUNT; i++) {
            enum esk_reason reason = (enum esk_reason)(i % ESK_REASON_COUNT);
            const struct esk_problem_cases *cases = &problems->by_reason[reason];
            size_t rank = i / ESK_REASON_COUNT;
            if (rank < cases->count && (int)cases->worst[rank].status == status) {
                write_problem(writer, reason, &cases->worst[rank]);
            }
        }
    }
}

struct esk_output_array eski_problems(const struct esk_problems *problems) {
    bool has_any = false;
    for (size_t i = 0; i < ESK_REASON_COUNT; i++) {
        has_any |= problems->by_reason[i].count > 0;
    }
    return (struct esk_output_array){write_problems, problems, has_any};
}

static void write_reason(struct esk_json_writer *writer, const void *context, size_t index) {
    const struct esk_health_query *query = context;
    if (query->texts[index].size > 0) {
        ESK_WRITE(writer, health_reason,
                  {.reason = esk_text(esk_reason_table[index].name),
                   .verdict = esk_health_status_name(esk_reason_table[index].status),
                   .count = query->health.reasons[index].count,
                   .text = text_of(&query->texts[index])});
    }
}

struct esk_output_health eski_health(const struct esk_health_query *query) {
    const struct esk_problems *problems = &query->problems;
    uint64_t silenced_count = 0;
    for (size_t i = 0; i < ESK_REASON_COUNT; i++) {
        silenced_count += problems->by_reason[i].silenced_count;
    }
    return (struct esk_output_health){
        .verdict = esk_health_status_name(query->health.status),
        .reasons = {write_reason, query, ESK_REASON_COUNT},
        .problems = eski_problems(problems),
        .unlisted_warnings = {problems->unlisted_count > 0, problems->unlisted_count},
        .silences = eski_texts(&query->silences),
        .silenced_warnings = {query->silences.size > 0, silenced_count},
    };
}

static void respond_with_verdict(struct esk_health_query *query) {
    struct health_call *call = ESK_CONTAINER(query, struct health_call, query);
    const struct esk_health *health = &query->health;
    const bool must_be_healthy = esk_input_cluster_health(call->request)->require ==
                                 ESK_INPUT_CLUSTER_HEALTH_REQUIRE_HEALTHY;
    bool fails = health->status > (must_be_healthy ? ESK_HEALTH_HEALTHY : ESK_HEALTH_DEGRADED);
    struct esk_json_writer writer = esk_respond_begin(call->request);
    esk_json_open_object(&writer);
    if (fails) { /* Every error response has an "error" member. */
        esk_json_add_text(&writer, "error",
                          health->status == ESK_HEALTH_DEGRADED ? "the cluster is degraded"
                                                                : "the cluster is unavailable");
        esk_error_write_code(&writer, call->request, ESK_ERR_UNAVAILABLE);
    }
    ESK_WRITE_MEMBERS(&writer, health, eski_health(query));
    esk_json_close_object(&writer);
    esk_health_query_fini(query);
    esk_respond(call->request, fails ? 503 : 200);
}

static void on_node_stats(struct esk_node_stats *node_stats) {
    struct health_call *call = ESK_CONTAINER(node_stats, struct health_call, node_stats);
    call->query.has_room = node_stats->accepts_produces;
    call->query.hides_addresses = esk_broker_auth_required(call->request->broker);
    call->query.done = respond_with_verdict;
    esk_broker_collect_health(call->request->broker, &call->query);
}

void eski_cluster_health_run(struct esk_request *request) {
    struct health_call *call = esk_request_call(request, sizeof *call);
    call->node_stats = (struct esk_node_stats){.only_room = true, .done = on_node_stats};
    esk_broker_collect_node_stats(request->broker, &call->node_stats);
}
