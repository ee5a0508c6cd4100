/* SPDX-License-Identifier: Apache-2.0 */
/* Sends a coordinator op, and admits it in the coordinator's shard. */
#include "broker/groups/coordinator_op_private.h"

#include "broker/groups/queue_rights.h"
#include "model/names.h"

#include <stdlib.h>

bool esk_broker_group_is_foreign(const struct esk_broker_shard *shard,
                                 const struct esk_group_request *request) {
    return eski_consumer_group_ownership(shard, request->group, request->owner, request->admin) ==
           ESKI_FOREIGN;
}

/* --- Keeping the order of ops that wait --- */

static void on_arrived(struct esk_mail *mail);

static struct esk_map *blocking_ops(const struct eski_coordinator_op *op) {
    return &op->coordinator->owned->coordinator->blocking_ops;
}

static struct eski_coordinator_op *take_first(struct esk_link *list) {
    struct esk_link *link = list->next;
    esk_list_remove(link);
    return ESK_CONTAINER(link, struct eski_coordinator_op, link);
}

static void block_later_ops(struct eski_coordinator_op *op) {
    if (op->rpc.kind->is_ordered && !op->is_blocking) {
        op->is_blocking = true;
        esk_list_init(&op->blocked);
        esk_map_put(blocking_ops(op), op->request->group, op);
    }
}

static void admit_in_order(struct eski_coordinator_op *op) {
    struct eski_coordinator_op *earlier = esk_map_get(blocking_ops(op), op->request->group);
    if (earlier != nullptr && op->rpc.kind->is_ordered) {
        esk_list_append(&earlier->blocked, &op->link);
    } else {
        on_arrived(&op->mail);
    }
}

void eski_coordinator_op_unblock(struct eski_coordinator_op *op) {
    if (!op->is_blocking) {
        return;
    }
    op->is_blocking = false;
    esk_map_remove(blocking_ops(op), op->request->group);
    while (!esk_list_empty(&op->blocked)) {
        admit_in_order(take_first(&op->blocked));
    }
}

void eski_coordinator_op_suspend(struct eski_coordinator_op *op, struct esk_link *list) {
    block_later_ops(op);
    esk_list_append(list, &op->link);
}

void eski_coordinator_ops_resume(struct esk_link *list) {
    while (!esk_list_empty(list)) {
        struct eski_coordinator_op *op = take_first(list);
        eski_post(op->coordinator, &op->mail, on_arrived);
    }
}

/* --- Sending, admitting and completing an op --- */

void eski_coordinator_op_complete(struct eski_coordinator_op *op, enum esk_err err) {
    eski_coordinator_op_unblock(op);
    op->rpc.error = op->request->error;
    if (err != ESK_OK && op->rpc.error.code != err) {
        err = eski_explain(err, &op->rpc.error);
    }
    esk_rpc_respond(&op->rpc, err);
}

static void on_barrier_done(struct esk_read_barrier *read_barrier, enum esk_err err) {
    struct eski_coordinator_op *op =
        ESK_CONTAINER(read_barrier, struct eski_coordinator_op, read_barrier);
    op->needs_read_barrier = false;
    if (err == ESK_OK) {
        eski_post(op->coordinator, &op->mail, on_arrived);
    } else {
        eski_coordinator_op_complete(op, ESK_ERR_NOT_LEADER);
    }
}

static void on_arrived(struct esk_mail *mail) {
    struct eski_coordinator_op *op = ESK_CONTAINER(mail, struct eski_coordinator_op, mail);
    struct esk_group_request *request = op->request;
    if (!esk_coordinator_term_is_active(op->coordinator, op->partition)) {
        eski_coordinator_op_complete(op, ESK_ERR_NOT_LEADER);
        return;
    }
    if (op->needs_read_barrier) {
        op->read_barrier.done = on_barrier_done;
        esk_partition_read_barrier(eski_offsets_log(op->coordinator, op->partition),
                                   &op->read_barrier);
        return;
    }
    if (!op->is_never_deferred &&
        eski_group_coordinator_defer_op(op->coordinator, request->group, mail)) {
        block_later_ops(op);
        return;
    }
    if (eski_consumer_group_authorize(op->coordinator, request->group, request->owner,
                                      request->admin, &request->error) != ESK_OK) {
        eski_coordinator_op_complete(op, ESK_ERR_FORBIDDEN);
    } else {
        op->run(op);
    }
}

void eski_coordinator_op_serve(struct esk_rpc *rpc, struct esk_partition *partition) {
    struct eski_coordinator_op *op = ESK_CONTAINER(rpc, struct eski_coordinator_op, rpc);
    struct esk_group_request *request = op->request;
    (void)partition;
    op->coordinator = rpc->server;
    op->partition =
        esk_offsets_partition(request->group, rpc->server->broker->options.offset_partitions);
    op->mail.run = on_arrived; /* A deferred op is posted again. */
    request->error.code = ESK_OK;
    if (esk_id_check(request->group, "group", &request->error) == ESK_OK) {
        admit_in_order(op);
    } else {
        request->error.code = ESK_ERR_GROUP_NAME;
        eski_coordinator_op_complete(op, ESK_ERR_GROUP_NAME);
    }
}

static void complete_request(struct esk_rpc *rpc, enum esk_err err) {
    struct eski_coordinator_op *op = ESK_CONTAINER(rpc, struct eski_coordinator_op, rpc);
    struct esk_group_request *request = op->request;
    request->error = rpc->error;
    free(op);
    request->done(request, err);
}

void eski_coordinator_op_send(struct esk_broker_shard *home, struct eski_coordinator_op *op) {
    static const struct esk_rpc_kind local_kind = {.serve = eski_coordinator_op_serve};
    struct esk_rpc *rpc = &op->rpc;
    rpc->kind = rpc->kind != nullptr ? rpc->kind : &local_kind;
    rpc->done = rpc->done != nullptr ? rpc->done : complete_request;
    rpc->is_bundled = op->request->is_bundled;
    rpc->group_id = eski_coordinator_raft_group(home, op->request->group);
    if (op->request->no_forwarding || rpc->kind->request == nullptr || home->transport == nullptr) {
        eski_rpc_send_local(home, rpc, &op->dispatch);
    } else {
        esk_rpc_send(home, rpc);
    }
}

static void on_owner_assigned(struct eski_owner_assignment *owner_assignment, enum esk_err err) {
    struct eski_coordinator_op *op =
        ESK_CONTAINER(owner_assignment, struct eski_coordinator_op, owner_assignment);
    if (err == ESK_OK) {
        eski_post(op->coordinator, &op->mail, on_arrived);
        return;
    }
    /* Each of the blocked ops would wait as long for a majority. */
    while ((err == ESK_ERR_NO_QUORUM || err == ESK_ERR_OUTCOME_UNKNOWN) && op->is_blocking &&
           !esk_list_empty(&op->blocked)) {
        eski_coordinator_op_complete(take_first(&op->blocked), ESK_ERR_NO_QUORUM);
    }
    op->request->error = owner_assignment->change.error;
    eski_coordinator_op_complete(op, err);
}

void eski_coordinator_op_assign_owner(struct eski_coordinator_op *op) {
    const struct esk_group_request *request = op->request;
    block_later_ops(op);
    op->owner_assignment.group = request->group;
    op->owner_assignment.owner =
        eski_consumer_group_next_owner(op->coordinator, request->group, request->owner);
    op->owner_assignment.admin = request->admin;
    op->owner_assignment.is_new_group = eski_coordinator_op_group_state(op) == nullptr;
    op->owner_assignment.is_adopted =
        !request->admin && op->owner_assignment.owner == request->owner &&
        eski_consumer_group_has_state(op->coordinator, request->group);
    op->owner_assignment.done = on_owner_assigned;
    eski_owner_assignment_start(op->coordinator, &op->owner_assignment);
}

/* Returns whether an admin is about to create the group without claiming it. */
static bool creates_without_claim(const struct eski_coordinator_op *op) {
    const struct esk_broker *broker = op->coordinator->broker;
    return op->request->owner == 0 && broker->options.auth_required &&
           eski_coordinator_op_group_state(op) == nullptr &&
           !esk_owners_has_row(&op->coordinator->catalogue.owners, op->request->group);
}

bool eski_coordinator_op_ensure_owner(struct eski_coordinator_op *op) {
    struct esk_group_request *request = op->request;
    if (eski_coordinator_op_group_state(op) == nullptr &&
        eski_check_new_name(request->group, &request->error) != ESK_OK) {
        eski_coordinator_op_complete(op, ESK_ERR_GROUP_NAME);
        return false;
    }
    if (eski_consumer_group_ownership(op->coordinator, request->group, request->owner,
                                      request->admin) == ESKI_OWNED &&
        !creates_without_claim(op)) {
        return true;
    }
    /* Any row would shut the other keys out of a prepared queue that is open to all. */
    if (esk_queue_is_open(op->coordinator, request->group) &&
        esk_queue_is_prepared(op->coordinator, request->group)) {
        return true;
    }
    eski_coordinator_op_assign_owner(op);
    return false;
}
