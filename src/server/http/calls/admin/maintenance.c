/* SPDX-License-Identifier: Apache-2.0 */
/* The two questions of rolling maintenance: has this node caught up, and may a node stop? Each has
 * a route without a key, which reveals only yes or no, and a route that names the partitions. An
 * admin can override either answer, and reserve a stop. */
#include "base/min_max.h"
#include "broker/cluster/health/readiness.h"
#include "broker/cluster/health/stop_check.h"
#include "broker/cluster/health/stop_reservation.h"
#include "broker/cluster/planned_restart.h"
#include "server/http/calls/api_cluster.h"
#include "server/http/calls/calls_private.h"

struct sample {
    const struct esk_request *request;
    const struct esk_group_sample *groups;
    const enum esk_stop_loss *losses; /* It may be nullptr. */
};

/* Writes a group if it still exists and no ACL hides its topic. */
static void write_group(struct esk_json_writer *writer, const void *context, size_t index) {
    static const char *const names[] = {[ESK_STOP_LOSES_LEAD_DELAY] = "lead-delay",
                                        [ESK_STOP_LOSES_MIN_IN_SYNC] = "min.insync.replicas",
                                        [ESK_STOP_LOSES_MAJORITY] = "majority"};
    const struct sample *sample = context;
    const struct esk_raft_group_overview group =
        esk_broker_raft_group_overview(sample->request->broker, sample->groups->ids[index]);
    if (group.replica_set.replicas.count == 0 ||
        (group.topic != nullptr &&
         esk_authorize(&sample->request->caller, ESK_ACL_DESCRIBE, ESK_RESOURCE_TOPIC,
                       esk_slice_text(group.topic), nullptr) == ESK_RULE_DENY)) {
        return;
    }
    if (sample->losses == nullptr) {
        ESK_WRITE(writer, placement, eski_placement(&group));
    } else {
        ESK_WRITE(
            writer, partition_at_risk,
            {.placement = eski_placement(&group), .would_lose = names[sample->losses[index]]});
    }
}

static struct esk_output_array array_of(const struct sample *sample) {
    return (struct esk_output_array){write_group, sample,
                                     ESK_MIN(sample->groups->count, ESK_OVERVIEW_ROWS_MAX)};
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
        ESK_RESPOND(request, 200, cluster_ready_response, {.ready = true});
    }
}

void eski_ready_partitions_run(struct esk_request *request) {
    struct esk_group_sample awaited;
    bool is_ready = esk_broker_has_caught_up(esk_request_options(request)->broker, &awaited) &&
                    !esk_broker_is_leaving(esk_request_options(request)->broker);
    const struct sample sample = {.request = request, .groups = &awaited};
    ESK_RESPOND(
        request, 200, ready_partitions_response,
        {.ready = is_ready, .blocking_count = awaited.count, .blocking = array_of(&sample)});
}

void eski_ready_override_run(struct esk_request *request) {
    esk_broker_override_readiness(esk_request_options(request)->broker);
    ESK_RESPOND(request, 200, ready_override_response, {.ready = true});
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
        ESK_RESPOND(call->request, 200, may_stop_response, {.may_stop = true});
    }
}

static void respond_reserved(struct esk_stop_reservation *reservation, enum esk_err err) {
    struct esk_request *request =
        ESK_CONTAINER(reservation, struct stop_call, reservation)->request;
    if (err != ESK_OK) { /* The request is safe to repeat, whatever its outcome. */
        esk_respond_error_text(request, ESK_ERR_UNAVAILABLE, "%s", reservation->change.error.text);
        return;
    }
    ESK_RESPOND(request, 200, stop_reserve_response,
                {.may_stop = true, .reserved = reservation->is_reserved});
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
    const struct sample blocking = {request, &check->blocking.groups, check->blocking.losses};
    const struct sample unavoidable = {request, &check->unavoidable.groups,
                                       check->unavoidable.losses};
    const uint32_t holder = esk_broker_reserved_node(request->broker);
    const bool is_reserved = holder != 0 && holder != check->node;
    ESK_RESPOND(
        request, 200, may_stop_partitions_response,
        {.may_stop = blocking.groups->count + unavoidable.groups->count == 0,
         .node = check->node,
         .blocking_count = blocking.groups->count,
         .blocking = array_of(&blocking),
         .unavoidable_count = unavoidable.groups->count,
         .unavoidable = array_of(&unavoidable),
         .reserved_node = {is_reserved, holder},
         .reserved_until_ms = {is_reserved, esk_broker_reserved_until_ms(request->broker)}});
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
    ESK_RESPOND(request, 200, stop_override_response, {.may_stop = true});
}

void eski_may_stop_partitions_run(struct esk_request *request) {
    struct stop_call *call = esk_request_call(request, sizeof *call);
    call->check.node = esk_input_may_stop_partitions(request)->node;
    start_check(request, respond_with_partitions);
}
