/* SPDX-License-Identifier: Apache-2.0 */
/* The two questions of rolling maintenance: has this node caught up, and may a node stop? Each has
 * a route without a key, which reveals only yes or no, and a route that names the partitions. An
 * admin can override either answer, and reserve a stop. */
#include "broker/cluster/health/readiness.h"
#include "broker/cluster/health/stop_check.h"
#include "broker/cluster/health/stop_reservation.h"
#include "broker/cluster/planned_restart.h"
#include "server/http/calls/calls_private.h"

static struct esk_json_writer begin_answer(struct esk_request *request, const char *question,
                                           bool answer) {
    struct esk_json_writer writer = esk_respond_begin(request);
    esk_json_open_object(&writer);
    esk_json_write_key(&writer, question);
    esk_json_write_bool(&writer, answer);
    return writer;
}

static void respond_yes(struct esk_request *request, const char *question) {
    struct esk_json_writer writer = begin_answer(request, question, true);
    esk_json_close_object(&writer);
    esk_respond(request, 200);
}

/* Writes the groups that still exist and whose topics no ACL hides. `losses` may be nullptr. */
static void write_sample(struct esk_request *request, struct esk_json_writer *writer,
                         const char *name, const struct esk_group_sample *sample,
                         const enum esk_stop_loss *losses) {
    esk_json_write_key(writer, name);
    esk_json_open_array(writer);
    for (uint32_t i = 0; i < sample->count && i < ESK_OVERVIEW_ROWS_MAX; i++) {
        const struct esk_raft_group_overview group =
            esk_broker_raft_group_overview(request->broker, sample->ids[i]);
        if (group.replica_set.replicas.count == 0 ||
            (group.topic != nullptr &&
             esk_authorize(&request->caller, ESK_ACL_DESCRIBE, ESK_RESOURCE_TOPIC,
                           esk_slice_text(group.topic), nullptr) == ESK_RULE_DENY)) {
            continue;
        }
        esk_json_open_object(writer);
        eski_write_placement(writer, &group);
        if (losses != nullptr) {
            static const char *const names[] = {[ESK_STOP_LOSES_LEAD_DELAY] = "lead-delay",
                                                [ESK_STOP_LOSES_MIN_IN_SYNC] =
                                                    "min.insync.replicas",
                                                [ESK_STOP_LOSES_MAJORITY] = "majority"};
            esk_json_add_text(writer, "would_lose", names[losses[i]]);
        }
        esk_json_close_object(writer);
    }
    esk_json_close_array(writer);
}

/* --- Has this node caught up? --- */

void eski_cluster_ready_run(struct esk_request *request) {
    const struct esk_broker *broker = esk_request_options(request)->broker;
    struct esk_group_sample awaited;
    if (esk_connection_stopping(request->connection) || !esk_broker_ready(broker) ||
        esk_broker_is_leaving(broker)) {
        esk_respond_error_text(request, ESK_ERR_UNAVAILABLE, "this node is starting or stopping");
    } else if (!esk_broker_has_caught_up(broker, &awaited)) {
        esk_respond_error_text(request, ESK_ERR_UNAVAILABLE,
                               "this node has not caught up since its start; esk cluster ready "
                               "names the partitions");
    } else {
        respond_yes(request, "ready");
    }
}

void eski_ready_partitions_run(struct esk_request *request) {
    struct esk_group_sample awaited;
    bool is_ready = esk_broker_has_caught_up(esk_request_options(request)->broker, &awaited) &&
                    !esk_broker_is_leaving(esk_request_options(request)->broker);
    struct esk_json_writer writer = begin_answer(request, "ready", is_ready);
    esk_json_add_uint64(&writer, "blocking_count", awaited.count);
    write_sample(request, &writer, "blocking", &awaited, nullptr);
    esk_json_close_object(&writer);
    esk_respond(request, 200);
}

void eski_ready_override_run(struct esk_request *request) {
    esk_broker_override_readiness(esk_request_options(request)->broker);
    respond_yes(request, "ready");
}

/* --- May a node stop? --- */

struct stop_call {
    struct esk_request *request;
    struct esk_stop_check check;
    struct esk_stop_reservation reservation;
};

static bool is_overridden(const struct esk_request *request) {
    return esk_broker_is_stop_check_overridden(esk_request_options(request)->broker);
}

/* Returns true, and has responded, if the node must wait. */
static bool refuse_stop(const struct stop_call *call) {
    if (call->check.blocking.groups.count == 0 || is_overridden(call->request)) {
        return false;
    }
    esk_respond_error_text(call->request, ESK_ERR_UNAVAILABLE,
                           "this node may not stop now; esk cluster may-stop names the "
                           "partitions that need it");
    return true;
}

static void respond_briefly(struct esk_stop_check *check) {
    struct stop_call *call = ESK_CONTAINER(check, struct stop_call, check);
    if (!refuse_stop(call)) {
        respond_yes(call->request, "may_stop");
    }
}

static void respond_reserved(struct esk_stop_reservation *reservation, enum esk_err err) {
    struct esk_request *request =
        ESK_CONTAINER(reservation, struct stop_call, reservation)->request;
    if (err != ESK_OK) { /* The request is safe to repeat, whatever its outcome. */
        esk_respond_error_text(request, ESK_ERR_UNAVAILABLE, "%s", reservation->change.error.text);
        return;
    }
    struct esk_json_writer writer = begin_answer(request, "may_stop", true);
    esk_json_write_key(&writer, "reserved");
    esk_json_write_bool(&writer, reservation->is_reserved);
    esk_json_close_object(&writer);
    esk_respond(request, 200);
}

static void reserve(struct esk_stop_check *check) {
    struct stop_call *call = ESK_CONTAINER(check, struct stop_call, check);
    if (is_overridden(call->request)) {
        respond_reserved(&call->reservation, ESK_OK);
    } else if (!refuse_stop(call)) {
        call->reservation.done = respond_reserved;
        esk_broker_reserve_stop(call->request->broker, &call->reservation);
    }
}

static void respond_with_partitions(struct esk_stop_check *check) {
    struct esk_request *request = ESK_CONTAINER(check, struct stop_call, check)->request;
    const struct esk_stop_risks *blocking = &check->blocking, *unavoidable = &check->unavoidable;
    struct esk_json_writer writer =
        begin_answer(request, "may_stop", blocking->groups.count + unavoidable->groups.count == 0);
    esk_json_add_uint64(&writer, "node", check->node);
    esk_json_add_uint64(&writer, "blocking_count", blocking->groups.count);
    write_sample(request, &writer, "blocking", &blocking->groups, blocking->losses);
    esk_json_add_uint64(&writer, "unavoidable_count", unavoidable->groups.count);
    write_sample(request, &writer, "unavoidable", &unavoidable->groups, unavoidable->losses);
    esk_json_close_object(&writer);
    esk_respond(request, 200);
}

static void start_check(struct esk_request *request, void (*done)(struct esk_stop_check *check)) {
    struct stop_call *call = esk_request_call(request, sizeof *call);
    call->check.done = done;
    if (!esk_broker_check_stop(request->broker, &call->check)) {
        esk_respond_error_text(request, ESK_ERR_NOT_FOUND,
                               "the cluster has no node %u; esk cluster nodes lists the nodes",
                               call->check.node);
    }
}

void eski_may_stop_run(struct esk_request *request) {
    start_check(request, respond_briefly);
}

void eski_stop_reserve_run(struct esk_request *request) {
    start_check(request, reserve);
}

void eski_stop_override_run(struct esk_request *request) {
    esk_broker_override_stop_check(esk_request_options(request)->broker);
    respond_yes(request, "may_stop");
}

enum esk_err eski_may_stop_partitions_read(struct esk_request *request,
                                           const struct esk_json_value *, struct esk_error *error) {
    struct stop_call *call = esk_request_call(request, sizeof *call);
    struct esk_query_parameter node = {.name = "node", .low = 1, .high = INT32_MAX};
    enum esk_err err = esk_query_read(request, &node, 1, error);
    call->check.node = (uint32_t)node.number;
    return err;
}

void eski_may_stop_partitions_run(struct esk_request *request) {
    start_check(request, respond_with_partitions);
}
