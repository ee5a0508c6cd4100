/* SPDX-License-Identifier: Apache-2.0 */
/* Runs classic groups in their coordinator: gives each state machine a timer and stores its
 * metadata. A group has a machine from the first join, or from the start of the coordinator term,
 * until the group is durably empty. It has no machine while it is being deleted, or while it is
 * server-assigned, in which case classic calls go to its rebalance rounds. */
#include "broker/groups/classic.h"

#include "base/assert.h"
#include "base/mutation.h"
#include "base/time_units.h"
#include "broker/groups/dismissal_private.h"
#include "broker/groups/server_assigned_private.h"
#include "groups/classic/dismissal.h"

#include <inttypes.h>
#include <stdlib.h>

struct driver {
    struct esk_classic machine;
    struct eski_consumer_group *group;
    struct esk_broker_shard *shard;
    struct esk_timer timer;
    struct esk_submit submit;
};

struct classic_job {
    struct eski_coordinator_op op;
    struct esk_server_assigned_call member_call;
    bool is_cancelled; /* Accessed only by the coordinator's shard. */
};

static struct driver *driver_of(const struct eski_consumer_group *group) {
    return ESK_CONTAINER(group->classic, struct driver, machine);
}

static struct esk_classic_call *call_of(const struct eski_coordinator_op *op) {
    return &ESK_CONTAINER(op->request, struct esk_classic_operation, request)->call;
}

void eski_classic_answer(struct esk_classic_call *call, enum esk_err err) {
    eski_coordinator_op_complete(ESK_CONTAINER(call, struct esk_classic_operation, call)->internal,
                                 err);
}

void eski_classic_add_event(struct esk_classic *machine, struct esk_rebalance_event *event) {
    struct driver *driver = ESK_CONTAINER(machine, struct driver, machine);
    event->time_ms = esk_coordinator_term_time_ms(driver->shard, driver->group->partition);
    eski_consumer_group_add_event(driver->group, event);
}

/* --- A classic group's timer, and the storing of its metadata --- */

static void after_step(struct driver *driver);

static void stored(struct esk_submit *submit, enum esk_err err) {
    struct driver *driver = ESK_CONTAINER(submit, struct driver, submit);
    struct eski_consumer_group *group = driver->group;
    if (err == ESK_OK) {
        uint64_t generation = eski_consumer_group_get_state(group)->generation;
        group->rebalances += generation != group->generation;
        group->generation = generation;
        esk_map_remove(&group->coordinator->new_groups, eski_consumer_group_name(group));
    }
    esk_classic_store_end(&driver->machine, err, eski_now_ms(driver->shard));
    eski_operation_end(driver->shard);
    after_step(driver);
}

static void store(struct driver *driver) {
    int64_t time_ms = esk_coordinator_term_time_ms(driver->shard, driver->group->partition);
    struct esk_buffer classic_metadata;
    esk_buffer_init(&classic_metadata);
    esk_classic_store_begin(&driver->machine, &classic_metadata);
    driver->submit = (struct esk_submit){
        .kind = ESK_ENTRY_OFFSETS,
        .strict = !ESK_MUTATED(CLASSIC_BEFORE_DURABLE),
        .block = esk_offsets_classic_metadata_payload(eski_consumer_group_name(driver->group),
                                                      (uint32_t)driver->machine.generation, time_ms,
                                                      esk_buffer_slice(&classic_metadata)),
        .done = stored,
    };
    esk_buffer_fini(&classic_metadata);
    eski_operation_begin(driver->shard);
    esk_coordinator_term_submit(driver->shard, driver->group->partition, &driver->submit);
}

/* Stores the metadata and sets the timer as needed. Must follow every step, and may free the
 * group. */
static void after_step(struct driver *driver) {
    const struct esk_classic *machine = &driver->machine;
    struct eski_consumer_group *group = driver->group;
    if (!eski_consumer_group_is_coordinated(group) || group->is_converting) {
        return;
    }
    if (esk_classic_wants_store(machine)) {
        store(driver);
    }
    if (!esk_classic_is_occupied(machine) && esk_list_empty(&machine->expected)) {
        eski_classic_retire(group);
        eski_consumer_group_release_if_idle(group);
    } else if (machine->due_ms != ESK_CLASSIC_NEVER && !driver->shard->stopping) {
        esk_timer_start(driver->shard->loop, &driver->timer, machine->due_ms * ESK_NS_PER_MS);
    }
}

static void timer_run(struct esk_timer *timer) {
    struct driver *driver = ESK_CONTAINER(timer, struct driver, timer);
    esk_classic_tick(&driver->machine, eski_now_ms(driver->shard));
    after_step(driver);
}

/* --- Creating, stopping and destroying a classic group's state machine --- */

static void create_machine(struct eski_consumer_group *group) {
    const struct esk_consumer_group_state *state = eski_consumer_group_get_state(group);
    struct driver *driver = esk_alloc_zeroed(1, sizeof(*driver));
    driver->group = group;
    driver->shard = group->coordinator->shard;
    driver->timer.run = timer_run;
    group->classic = &driver->machine;
    group->generation = state == nullptr ? 0 : state->generation;
    if (group->generation == 0) {
        esk_map_put(&group->coordinator->new_groups, eski_consumer_group_name(group), group);
    }
    esk_classic_init(&driver->machine, &group->coordinator->classic_host,
                     (int32_t)(group->generation & INT32_MAX),
                     esk_consumer_group_classic_metadata(state), eski_now_ms(driver->shard));
}

void eski_classic_restore(struct eski_consumer_group *group) {
    ESK_REACHED(CLASSIC_USED);
    create_machine(group);
    after_step(driver_of(group));
}

void eski_classic_stop(struct eski_consumer_group *group) {
    struct driver *driver = driver_of(group);
    esk_timer_stop(driver->shard->loop, &driver->timer);
    esk_classic_end_waits(&driver->machine, nullptr, eski_now_ms(driver->shard));
}

void eski_classic_resume(struct eski_consumer_group *group, bool reassigns) {
    if (reassigns) {
        esk_classic_rebalance(group->classic);
    }
    after_step(driver_of(group));
}

void eski_classic_dismiss(struct eski_consumer_group *group) {
    struct driver *driver = driver_of(group);
    esk_classic_dismiss_members(group->classic, esk_slice_text(ESKI_DISMISSAL_REASON),
                                eski_now_ms(driver->shard));
    after_step(driver);
}

void eski_classic_destroy(struct eski_consumer_group *group) {
    esk_map_remove(&group->coordinator->new_groups, eski_consumer_group_name(group));
    esk_classic_fini(group->classic);
    free(driver_of(group));
    group->classic = nullptr;
}

void eski_classic_abandon(struct eski_consumer_group *group) {
    if (group->classic != nullptr) {
        eski_classic_stop(group);
        if (!group->classic->is_storing) {
            eski_classic_destroy(group);
        }
    }
}

void eski_classic_retire(struct eski_consumer_group *group) {
    if (group->classic != nullptr) {
        ESK_ASSERT(!esk_classic_is_occupied(group->classic));
        ESK_ASSERT(!group->classic->is_storing);
        eski_classic_stop(group);
        eski_classic_destroy(group);
    }
}

/* --- Handling JoinGroup, SyncGroup, Heartbeat and LeaveGroup --- */

static bool is_server_assigned(const struct eski_coordinator_op *op) {
    const struct esk_consumer_group_state *state = eski_coordinator_op_group_state(op);
    return state != nullptr && state->membership.member_count > 0;
}

static void call_server_assigned_group(struct eski_coordinator_op *op) {
    struct esk_classic_operation *operation =
        ESK_CONTAINER(op->request, struct esk_classic_operation, request);
    struct esk_server_assigned_call *member_call =
        &ESK_CONTAINER(op, struct classic_job, op)->member_call;
    *member_call = (struct esk_server_assigned_call){
        .group_protocol = ESK_GROUP_PROTOCOL_CLASSIC,
        .classic = &operation->call,
        .name = operation->call.member.id,
        .attributes[ESK_ATTRIBUTE_READABLE] = operation->readable,
    };
    if (!esk_server_assigned_call_joins(member_call) || eski_coordinator_op_ensure_owner(op)) {
        eski_server_assigned_submit(op, member_call);
    }
}

static enum esk_err check_join(const struct eski_coordinator_op *op,
                               const struct eski_consumer_group *group) {
    const struct esk_broker_options *options = &op->coordinator->broker->options;
    const struct esk_consumer_group_state *state = eski_coordinator_op_group_state(op);
    struct esk_error *error = &op->request->error;
    uint32_t timeout_ms = call_of(op)->join.session_timeout_ms;
    if (timeout_ms < options->session_timeout_ms_min ||
        timeout_ms > options->session_timeout_ms_max) {
        return esk_fail(error, ESK_ERR_SESSION_TIMEOUT,
                        "the session timeout must be between %" PRIu64 " and %" PRIu64
                        " ms (--group-min-session-timeout and --group-max-session-timeout); change "
                        "the client's session.timeout.ms",
                        options->session_timeout_ms_min, options->session_timeout_ms_max);
    }
    if (eski_is_queue(state, group)) {
        return eski_queue_conflict(ESK_ERR_GROUP_PROTOCOL, error);
    }
    if (group != nullptr && group->busy && !eski_has_classic_members(group) &&
        !is_server_assigned(op)) {
        return esk_fail(error, ESK_ERR_UNAVAILABLE, "the group is being changed; try again");
    }
    if (state == nullptr && group == nullptr && !eski_groups_have_room(op->coordinator, 0)) {
        return esk_fail(
            error, ESK_ERR_UNAVAILABLE,
            "the memory for groups and commits is full; delete unused groups or raise --memory");
    }
    return state == nullptr ? eski_check_new_name(op->request->group, error) : ESK_OK;
}

/* Returns whether the join can add a member. Only such a join makes the caller the group's owner,
 * so that a mere request for a member id leaves no owner row in the catalogue. */
static bool may_add_member(const struct esk_classic_call *call, bool has_machine) {
    if (call->member.id.size > 0) {
        return has_machine;
    }
    return !call->join.asks_for_id || call->member.instance_id.data != nullptr;
}

static enum esk_err answer_without_members(struct esk_classic_call *call) {
    if (call->action != ESK_CLASSIC_LEAVE) {
        return ESK_ERR_UNKNOWN_MEMBER;
    }
    for (uint32_t i = 0; i < call->peer_count; i++) {
        call->peers[i].err = ESK_ERR_UNKNOWN_MEMBER;
    }
    return ESK_OK;
}

static void run_call(struct eski_coordinator_op *op) {
    struct esk_broker_shard *shard = op->coordinator;
    struct esk_classic_call *call = call_of(op);
    struct eski_consumer_group *group = eski_consumer_group_find(shard, op->request->group);
    bool has_machine = group != nullptr && group->classic != nullptr;
    bool is_join = call->action == ESK_CLASSIC_JOIN;
    enum esk_err err = is_join ? check_join(op, group) : ESK_OK;
    if (shard->stopping || ESK_CONTAINER(op, struct classic_job, op)->is_cancelled) {
        err = ESK_ERR_UNAVAILABLE;
    }
    if (err == ESK_OK && is_server_assigned(op)) {
        call_server_assigned_group(op);
        return;
    }
    if (err != ESK_OK || (!is_join && !has_machine)) {
        eski_coordinator_op_complete(op, err != ESK_OK ? err : answer_without_members(call));
        return;
    }
    if (is_join && may_add_member(call, has_machine) && !eski_coordinator_op_ensure_owner(op)) {
        return;
    }
    if (!has_machine) {
        group = eski_consumer_group_obtain(shard, op->request->group, op->partition);
        create_machine(group);
    }
    esk_classic_step(group->classic, call, eski_now_ms(shard));
    after_step(driver_of(group));
}

static void cancel_call(struct esk_rpc *rpc) {
    struct classic_job *job = ESK_CONTAINER(rpc, struct classic_job, op.rpc);
    struct eski_coordinator_op *op = &job->op;
    struct eski_consumer_group *group =
        eski_consumer_group_find(op->coordinator, op->request->group);
    job->is_cancelled = true;
    if (group != nullptr && group->classic != nullptr) {
        esk_classic_end_waits(group->classic, call_of(op), eski_now_ms(op->coordinator));
        after_step(driver_of(group));
    }
}

static const struct esk_rpc_kind call_kind = {.serve = eski_coordinator_op_serve,
                                              .expedite = cancel_call};

void esk_broker_classic_call(struct esk_broker_shard *shard,
                             struct esk_classic_operation *operation) {
    struct classic_job *job = esk_alloc_zeroed(1, sizeof(*job));
    struct esk_classic_call *call = &operation->call;
    if (call->action == ESK_CLASSIC_JOIN) {
        esk_random_bytes(shard->broker->options.platform, call->join.random,
                         sizeof(call->join.random));
    }
    operation->internal = &job->op;
    job->op.rpc.kind = &call_kind;
    job->op.request = &operation->request;
    job->op.run = run_call;
    eski_coordinator_op_send(shard, &job->op);
}

void esk_broker_classic_cancel(struct esk_classic_operation *operation) {
    struct eski_coordinator_op *op = operation->internal;
    eski_rpc_dispatch_expedite(&op->dispatch);
}
