/* SPDX-License-Identifier: Apache-2.0 */
/* GET /cluster/health reports the cluster's health, with a status code that monitors can act on. */
#include "broker/report/health_query.h"
#include "broker/report/node_stats.h"
#include "server/http/calls/calls_private.h"

struct health_call {
    struct esk_request *request;
    struct esk_node_stats node_stats;
    struct esk_health_query query;
    enum esk_health_status worst_accepted;
};

static void write_unless_empty(struct esk_json_writer *writer, const char *key,
                               struct esk_buffer *text) {
    if (text->size > 0) {
        esk_json_add_text(writer, key, esk_problem_text(text));
    }
}

void eski_write_texts(struct esk_json_writer *writer, const char *key,
                      const struct esk_buffer *texts) {
    const char *first = (const char *)texts->data;
    if (texts->size > 0) {
        esk_json_write_key(writer, key);
        esk_json_open_array(writer);
        for (size_t at = 0; at < texts->size; at += strlen(first + at) + 1) {
            esk_json_write_text(writer, first + at);
        }
        esk_json_close_array(writer);
    }
}

static void write_objects(struct esk_json_writer *writer, struct esk_problem *problem) {
    eski_write_texts(writer, "groups", &problem->groups);
    write_unless_empty(writer, "topic", &problem->topic);
    write_unless_empty(writer, "client_id", &problem->client_id);
    write_unless_empty(writer, "user", &problem->user);
    write_unless_empty(writer, "address", &problem->address);
}

static void write_problem(struct esk_json_writer *writer, enum esk_reason reason,
                          struct esk_problem *problem) {
    esk_json_open_object(writer);
    esk_json_add_text(writer, "reason", esk_reason_table[reason].name);
    esk_json_add_text(writer, "severity",
                      problem->status == ESK_HEALTH_HEALTHY
                          ? "warning"
                          : esk_health_status_name(problem->status));
    esk_json_add_text(writer, "cause", esk_problem_text(&problem->cause));
    esk_json_add_text(writer, "effect", esk_problem_text(&problem->effect));
    esk_json_add_text(writer, "remedy", esk_problem_text(&problem->remedy));
    write_objects(writer, problem);
    esk_json_close_object(writer);
}

/* Writes the member "problems", worst first, unless there is none. The worst case of each reason
 * precedes all second cases, so that many cases of one reason do not hide another reason. */
void eski_write_problems(struct esk_json_writer *writer, struct esk_problems *problems) {
    size_t count = 0;
    for (int status = ESK_HEALTH_UNAVAILABLE; status >= ESK_HEALTH_HEALTHY; status--) {
        for (size_t i = 0; i < (size_t)ESK_PROBLEM_CASES_MAX * ESK_REASON_COUNT; i++) {
            enum esk_reason reason = (enum esk_reason)(i % ESK_REASON_COUNT);
            const struct esk_problem_cases *cases = &problems->by_reason[reason];
            size_t rank = i / ESK_REASON_COUNT;
            if (rank >= cases->count || (int)cases->worst[rank].status != status) {
                continue;
            }
            if (count++ == 0) {
                esk_json_write_key(writer, "problems");
                esk_json_open_array(writer);
            }
            write_problem(writer, reason, &cases->worst[rank]);
        }
    }
    if (count > 0) {
        esk_json_close_array(writer);
    }
    if (problems->unlisted_count > 0) {
        esk_json_add_uint64(writer, "unlisted_warnings", problems->unlisted_count);
    }
}

static void write_silences(struct esk_json_writer *writer, const struct esk_health_query *query) {
    uint64_t count = 0;
    for (size_t i = 0; i < ESK_REASON_COUNT; i++) {
        count += query->problems.by_reason[i].silenced_count;
    }
    if (query->silences.size > 0) {
        eski_write_texts(writer, "silences", &query->silences);
        esk_json_add_uint64(writer, "silenced_warnings", count);
    }
}

/* Writes the health as members of an open object, and frees the query's outputs. */
static void write_members(struct esk_json_writer *writer, struct esk_health_query *query) {
    esk_json_add_text(writer, "verdict", esk_health_status_name(query->health.status));
    esk_json_write_key(writer, "reasons");
    esk_json_open_array(writer);
    for (uint32_t i = 0; i < ESK_REASON_COUNT; i++) {
        if (query->texts[i].size > 0) {
            esk_json_open_object(writer);
            esk_json_add_text(writer, "reason", esk_reason_table[i].name);
            esk_json_add_text(writer, "verdict",
                              esk_health_status_name(esk_reason_table[i].status));
            esk_json_add_uint64(writer, "count", query->health.reasons[i].count);
            esk_json_add_text(writer, "text", esk_problem_text(&query->texts[i]));
            esk_json_close_object(writer);
        }
    }
    esk_json_close_array(writer);
    eski_write_problems(writer, &query->problems);
    write_silences(writer, query);
    esk_health_query_fini(query);
}

void eski_write_health(struct esk_json_writer *writer, struct esk_health_query *query) {
    esk_json_write_key(writer, "health");
    esk_json_open_object(writer);
    write_members(writer, query);
    esk_json_close_object(writer);
}

enum esk_err eski_cluster_health_read(struct esk_request *request, const struct esk_json_value *,
                                      struct esk_error *error) {
    struct health_call *call = esk_request_call(request, sizeof *call);
    struct esk_query_parameter require = {.name = "require", .is_text = true};
    enum esk_err err = esk_query_read(request, &require, 1, error);
    if (err != ESK_OK) {
        return err;
    }
    if (!require.is_given || esk_slice_equal(require.text, esk_slice_text("available"))) {
        call->worst_accepted = ESK_HEALTH_DEGRADED;
    } else if (esk_slice_equal(require.text, esk_slice_text("healthy"))) {
        call->worst_accepted = ESK_HEALTH_HEALTHY;
    } else {
        return esk_fail(error, ESK_ERR_INVALID, "require must be available or healthy");
    }
    return ESK_OK;
}

static void respond_with_verdict(struct esk_health_query *query) {
    struct health_call *call = ESK_CONTAINER(query, struct health_call, query);
    const struct esk_health *health = &query->health;
    bool fails = health->status > call->worst_accepted;
    struct esk_json_writer writer = esk_respond_begin(call->request);
    esk_json_open_object(&writer);
    if (fails) { /* Every error response has an "error" member. */
        esk_json_add_text(&writer, "error",
                          health->status == ESK_HEALTH_DEGRADED ? "the cluster is degraded"
                                                                : "the cluster is unavailable");
        esk_error_write_code(&writer, call->request, ESK_ERR_UNAVAILABLE);
    }
    write_members(&writer, query);
    esk_json_close_object(&writer);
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
