/* SPDX-License-Identifier: Apache-2.0 */
/* Routes a share group call. An RPC carries it to the coordinator's node, a coordinator op checks
 * the group's name and owner, and then the call waits in the group's queue for the next call
 * batch. */
#include "broker/queues/dead_letters_private.h"
#include "broker/queues/queue_private.h"
#include "broker/queues/redrive_private.h"
#include "broker/queues/scheduler_private.h"

#include "broker/core/coordinator_term.h"
#include "broker/groups/queue_rights.h"
#include "broker/watches/log_watch.h"
#include "model/limits.h"

#include <stdlib.h>

/* --- Queueing a share group's calls and running them in batches --- */

static void answer_all(struct esk_link *line, enum esk_err err) {
    for (struct esk_link *link; (link = esk_list_first(line)) != nullptr;) {
        struct eski_queue_op *queue_op = ESK_CONTAINER(link, struct eski_queue_op, link);
        esk_list_remove(link);
        eski_coordinator_op_complete(&queue_op->op, err != ESK_OK ? err : queue_op->outcome);
    }
}

static bool has_only_scans(const struct esk_link *calls) {
    for (struct esk_link *link = calls->next; link != calls; link = link->next) {
        const struct eski_coordinator_op *op = &ESK_CONTAINER(link, struct eski_queue_op, link)->op;
        if (ESK_CONTAINER(op->request, struct esk_queue_call, request)->action != ESK_QUEUE_SCAN) {
            return false;
        }
    }
    return true;
}

/* This precedes the response to the scheduler, whose next scan would otherwise come first. */
static void resume_scan_waiters(struct eski_queue *queue) {
    queue->group->scan_waiters = nullptr;
    eski_coordinator_ops_resume(&queue->scan_waiters);
}

static void run_batches(struct eski_queue *queue);

static void on_written(struct esk_submit *submit, enum esk_err err) {
    struct eski_queue *queue = ESK_CONTAINER(submit, struct eski_queue, submit);
    resume_scan_waiters(queue);
    answer_all(&queue->in_batch, err);
    queue->is_writing = queue->is_late = false;
    eski_operation_end(queue->group->coordinator->shard);
    run_batches(queue);
}

/* Handles a write that is delayed by a full disk. The entry may still be written, so the state is
 * uncertain and no further batch can run until the write completes. */
static void on_late(struct esk_submit *submit) {
    struct eski_queue *queue = ESK_CONTAINER(submit, struct eski_queue, submit);
    queue->is_late = true;
    resume_scan_waiters(queue);
    answer_all(&queue->in_batch, ESK_ERR_AGAIN);
    answer_all(&queue->waiting, ESK_ERR_NO_SPACE);
}

static void run_batches(struct eski_queue *queue) {
    struct eski_consumer_group *group = queue->group;
    struct esk_broker_shard *shard = group->coordinator->shard;
    if (!esk_coordinator_term_is_active(shard, group->partition)) {
        answer_all(&queue->waiting, ESK_ERR_NOT_LEADER);
    } else if (queue->is_late) {
        answer_all(&queue->waiting, ESK_ERR_NO_SPACE);
    } else if (group->commits_out > 0) {
        /* A reset of the group's offsets is in flight, and a call batch would overwrite it. */
        answer_all(&queue->waiting, ESK_ERR_UNAVAILABLE);
    }
    while (!queue->is_writing && !esk_list_empty(&queue->waiting)) {
        struct esk_block *entry = eski_queue_run_batch(queue);
        if (entry == nullptr || entry->size > ESK_ENTRY_BYTES_MAX) {
            answer_all(&queue->in_batch, entry == nullptr ? ESK_OK : ESK_ERR_TOO_LARGE);
            esk_block_release(entry);
            continue;
        }
        queue->is_writing = true;
        group->scan_waiters = has_only_scans(&queue->in_batch) ? &queue->scan_waiters : nullptr;
        queue->submit = (struct esk_submit){.kind = ESK_ENTRY_OFFSETS,
                                            .strict = true,
                                            .block = entry,
                                            .done = on_written,
                                            .late = on_late};
        eski_operation_begin(shard);
        esk_coordinator_term_submit(shard, group->partition, &queue->submit);
    }
    if (queue->members.count == 0) {
        eski_queue_maintain(queue);
    }
}

/* ESK_QUEUE_CREATE names no topic, so its sender has checked the caller's right. */
static enum esk_err check_creation(struct eski_coordinator_op *op,
                                   const struct esk_queue_call *call) {
    enum esk_err err = ESK_OK;
    if (call->action != ESK_QUEUE_CREATE) {
        err = esk_queue_check_creation(op->coordinator, op->request,
                                       call->item_count > 0 ? call->items[0].topic : 0);
    }
    for (size_t i = 1; i < call->item_count && err == ESK_OK; i++) {
        if (call->items[i].topic != call->items[i - 1].topic) {
            err = esk_queue_check_creation(op->coordinator, op->request, call->items[i].topic);
        }
    }
    return err ? err : eski_queue_check_room(op->coordinator, &op->request->error);
}

static enum esk_err check_topics(struct eski_coordinator_op *op,
                                 const struct esk_queue_call *call) {
    enum esk_err err = ESK_OK;
    if (!op->coordinator->broker->options.auth_required && op->request->admin) {
        return ESK_OK;
    }
    const struct esk_consumer_group_state *state = eski_coordinator_op_group_state(op);
    for (size_t i = 0; i < call->item_count && err == ESK_OK; i++) {
        if (i == 0 || call->items[i].topic != call->items[i - 1].topic) {
            err = esk_queue_check_topic(op->coordinator, op->request, state, call->items[i].topic);
        }
    }
    return err;
}

void eski_queue_enqueue(struct eski_coordinator_op *op) {
    const struct esk_queue_call *call = ESK_CONTAINER(op->request, struct esk_queue_call, request);
    bool creates = call->action <= ESK_QUEUE_MOVE || call->action == ESK_QUEUE_ACK_AND_ACQUIRE;
    enum esk_err err = eski_queue_check(op);
    if (err == ESK_ERR_NOT_FOUND && creates) {
        err = check_creation(op, call);
    } else if (err == ESK_OK && creates) {
        err = check_topics(op, call);
    }
    if (err == ESK_OK && call->action == ESK_QUEUE_SCAN) {
        const struct eski_consumer_group *group =
            eski_consumer_group_find(op->coordinator, op->request->group);
        err = group != nullptr && group->busy ? ESK_ERR_UNAVAILABLE : ESK_OK; /* With a deletion. */
    }
    if (err == ESK_OK && (call->action == ESK_QUEUE_MOVE || call->action == ESK_QUEUE_FORGET)) {
        err = eski_consumer_group_authorize_control(op->coordinator, op->request->group,
                                                    op->request->owner, op->request->admin,
                                                    &op->request->error);
    }
    if (err != ESK_OK) {
        eski_coordinator_op_complete(op, err);
    } else if (!creates || eski_coordinator_op_ensure_owner(op)) {
        struct eski_queue *queue = eski_queue_make(op);
        esk_list_append(&queue->waiting, &ESK_CONTAINER(op, struct eski_queue_op, op)->link);
        run_batches(queue);
    }
}

void eski_queue_call_here(struct esk_broker_shard *shard, struct esk_queue_call *call) {
    struct eski_queue_op *queue_op = esk_alloc_zeroed(1, sizeof *queue_op);
    queue_op->op.request = &call->request;
    queue_op->op.run = eski_queue_enqueue;
    queue_op->op.needs_read_barrier =
        call->action == ESK_QUEUE_FIND_JOB || call->action == ESK_QUEUE_CANCEL_JOB;
    eski_coordinator_op_send(shard, &queue_op->op);
}

/* --- The RPC that carries a call to the share group's coordinator --- */

static void on_op_done(struct esk_group_request *request, enum esk_err err) {
    struct esk_queue_call *call = ESK_CONTAINER(request, struct esk_queue_call, request);
    call->rpc.error = request->error;
    esk_rpc_respond(&call->rpc, err);
}

void eski_queue_call_serve(struct esk_rpc *rpc, struct esk_partition *) {
    struct esk_queue_call *call = ESK_CONTAINER(rpc, struct esk_queue_call, rpc);
    eski_queue_gateway_mark(call);
    call->request.done = on_op_done;
    eski_queue_call_here(rpc->server, call);
}

static void serde_ranges(struct esk_serde *serde, struct esk_queue_item *item) {
    ESK_SERDE_ARRAY(serde, item->ranges, item->range_count);
    for (uint32_t i = 0; i < item->range_count; i++) {
        struct esk_queue_range *range = &item->ranges[i];
        ESK_SERDE(serde, range->first);
        ESK_SERDE(serde, range->end);
        ESK_SERDE(serde, range->deliveries);
        ESK_SERDE(serde, range->outcome);
        if (range->outcome == ESK_ACK_TYPE_NOT_DUE || range->outcome == ESK_ACK_TYPE_PARK) {
            range->time_ms = (int64_t)esk_serde_number(serde, (uint64_t)range->time_ms);
            esk_serde_require(serde, range->time_ms >= 0 &&
                                         range->end - range->first <= ESK_QUEUE_TRACKED_MAX);
        }
        esk_serde_require(serde, range->first <= range->end && range->end <= INT64_MAX);
    }
}

static void serde_failure(struct esk_serde *serde, const struct esk_queue_call *call,
                          struct esk_queue_delay *delay, struct esk_slice *reason) {
    if (call->action == ESK_QUEUE_ACK_DELAYED || call->action == ESK_QUEUE_ACK_EXPLAINED) {
        ESK_SERDE(serde, delay->is_given);
        ESK_SERDE(serde, delay->ms);
    }
    if (call->action == ESK_QUEUE_ACK_EXPLAINED) {
        esk_serde_bytes(serde, reason);
        esk_serde_require(serde, reason->size <= ESK_QUEUE_REASON_BYTES_MAX);
    }
}

/* The fields that do not depend on where the message ends. */
static void serde_call(struct esk_serde *serde, struct esk_queue_call *call) {
    esk_serde_bytes(serde, &call->request.group);
    ESK_SERDE(serde, call->request.owner);
    ESK_SERDE(serde, call->request.admin);
    ESK_SERDE(serde, call->action);
    ESK_SERDE(serde, call->holder);
    ESK_SERDE(serde, call->lock_ms);
    ESK_SERDE(serde, call->records_max);
    ESK_SERDE(serde, call->first_item);
    ESK_SERDE(serde, call->rest);
    serde_failure(serde, call, &call->rest_delay, &call->rest_reason);
    bool needs_holder = call->action == ESK_QUEUE_ACQUIRE ||
                        (call->action >= ESK_QUEUE_ACK_ALL && call->action != ESK_QUEUE_COUNT);
    esk_serde_require(
        serde, call->action <= ESK_QUEUE_ACK_AND_ACQUIRE &&
                   (call->rest <= ESK_ACK_TYPE_RENEW || call->rest == ESK_ACK_TYPE_POSTPONE) &&
                   (call->holder != 0 || !needs_holder));
    ESK_SERDE_ARRAY(serde, call->items, call->item_count);
    for (size_t i = 0; i < call->item_count; i++) {
        struct esk_queue_item *item = &call->items[i];
        ESK_SERDE(serde, item->topic);
        ESK_SERDE(serde, item->partition);
        ESK_SERDE(serde, item->log_start);
        ESK_SERDE(serde, item->log_end);
        ESK_SERDE(serde, item->offset);
        esk_serde_err(serde, &item->err);
        esk_serde_require(serde, (item->log_start | item->log_end) <= INT64_MAX);
        serde_ranges(serde, item);
        serde_failure(serde, call, &item->delay, &item->reason);
    }
    if (call->action == ESK_QUEUE_ACK_AND_ACQUIRE) {
        ESK_SERDE_ARRAY(serde, call->acks, call->ack_count);
        for (size_t i = 0; i < call->ack_count; i++) {
            ESK_SERDE(serde, call->acks[i].topic);
            ESK_SERDE(serde, call->acks[i].partition);
            serde_ranges(serde, &call->acks[i]);
        }
    }
}

static void serde_request(struct esk_serde *serde, struct esk_rpc *rpc) {
    struct esk_queue_call *call = ESK_CONTAINER(rpc, struct esk_queue_call, rpc);
    serde_call(serde, call);
    if (esk_serde_is_decoding(serde) ? esk_reader_left(&serde->in) > 0
                                     : call->kafka_defaults != 0) {
        ESK_SERDE(serde, call->kafka_defaults);
        for (size_t i = 0; i < call->item_count; i++) {
            ESK_SERDE(serde, call->items[i].high_watermark);
            esk_serde_require(serde, call->items[i].high_watermark <= INT64_MAX);
        }
    }
}

/* These counts end a response, and only if one of them is not 0. */
static void serde_cancelled(struct esk_serde *serde, struct esk_queue_call *call) {
    bool is_sent = esk_serde_is_decoding(serde) && esk_reader_left(&serde->in) > 0;
    for (size_t i = 0; i < call->item_count && !esk_serde_is_decoding(serde); i++) {
        is_sent |= call->items[i].cancelled > 0;
    }
    for (size_t i = 0; i < call->item_count && is_sent; i++) {
        ESK_SERDE(serde, call->items[i].cancelled);
    }
}

static void serde_answer(struct esk_serde *serde, struct esk_rpc *rpc) {
    struct esk_queue_call *call = ESK_CONTAINER(rpc, struct esk_queue_call, rpc);
    ESK_SERDE(serde, call->acknowledged);
    for (size_t i = 0; i < call->item_count && call->action != ESK_QUEUE_CORRECT; i++) {
        struct esk_queue_item *item = &call->items[i];
        esk_serde_err(serde, &item->err);
        ESK_SERDE(serde, item->start_offset);
        ESK_SERDE(serde, item->next_offset);
        ESK_SERDE(serde, item->pending);
        if (call->action == ESK_QUEUE_ACQUIRE || call->action == ESK_QUEUE_ACK_AND_ACQUIRE) {
            serde_ranges(serde, item);
        } else if (call->action == ESK_QUEUE_COUNT) {
            ESK_SERDE(serde, item->counts.available);
            ESK_SERDE(serde, item->counts.held);
            ESK_SERDE(serde, item->counts.delayed);
            ESK_SERDE(serde, item->counts.archiving);
            ESK_SERDE(serde, item->dead);
            ESK_SERDE(serde, item->removed);
        }
    }
    for (size_t i = 0; i < call->ack_count && call->action == ESK_QUEUE_ACK_AND_ACQUIRE; i++) {
        esk_serde_err(serde, &call->acks[i].err);
    }
    if (call->action == ESK_QUEUE_COUNT) {
        esk_serde_bytes(serde, &call->dead_letter_topic);
        esk_serde_bytes(serde, &call->dead_letter_error);
    }
    if (call->kafka_defaults != 0) {
        ESK_SERDE(serde, call->has_old_defaults);
    }
    if (call->action == ESK_QUEUE_DESCRIBE || call->action == ESK_QUEUE_COUNT) {
        serde_cancelled(serde, call);
    }
}

const struct esk_rpc_kind esk_queue_rpc = {
    .number = ESK_RPC_SHARES,
    .size = sizeof(struct esk_queue_call),
    .request = serde_request,
    .answer = serde_answer,
    .serve = eski_queue_call_serve,
};

/* --- The RPC of a call that carries the acknowledgements of leases --- */

static void serde_carrier(struct esk_serde *serde, struct esk_rpc *rpc) {
    struct esk_queue_call *call = ESK_CONTAINER(rpc, struct esk_queue_call, rpc);
    ESK_SERDE_ARRAY(serde, call->lease_acks, call->lease_ack_count);
    if (!esk_serde_require(serde, call->lease_ack_count <= ESK_LEASE_ACKS_MAX)) {
        call->lease_ack_count = 0; /* A malformed request gets a response too. */
    }
    for (size_t i = 0; i < call->lease_ack_count; i++) {
        if (esk_serde_is_decoding(serde)) {
            call->lease_acks[i] = esk_serde_allocate(serde, 1, sizeof *call);
        }
        serde_call(serde, call->lease_acks[i]);
        const enum esk_queue_action action = call->lease_acks[i]->action;
        esk_serde_require(serde, action == ESK_QUEUE_ACK_ALL || action == ESK_QUEUE_ACK_DELAYED ||
                                     action == ESK_QUEUE_ACK_EXPLAINED);
    }
    serde_request(serde, rpc);
}

static void serde_carrier_answer(struct esk_serde *serde, struct esk_rpc *rpc) {
    const struct esk_queue_call *call = ESK_CONTAINER(rpc, struct esk_queue_call, rpc);
    for (size_t i = 0; i < call->lease_ack_count; i++) {
        struct esk_error *error = &call->lease_acks[i]->rpc.error;
        struct esk_slice text = esk_slice_text(error->text);
        esk_serde_err(serde, &error->code);
        esk_serde_view(serde, &text);
        if (esk_serde_is_decoding(serde) && text.size > 0) {
            esk_error_set(error, error->code, "%.*s", (int)text.size, (const char *)text.data);
        }
        serde_answer(serde, &call->lease_acks[i]->rpc);
    }
    serde_answer(serde, rpc);
}

const struct esk_rpc_kind esk_lease_acks_rpc = {
    .number = ESK_RPC_LEASE_ACKS,
    .size = sizeof(struct esk_queue_call),
    .request = serde_carrier,
    .answer = serde_carrier_answer,
    .serve = eski_queue_call_serve,
};

void esk_broker_queue_call(struct esk_broker_shard *shard, struct esk_queue_call *call) {
    ESK_ASSERT(call->action <= ESK_QUEUE_ACK_AND_ACQUIRE);
    call->rpc = (struct esk_rpc){
        .kind = call->lease_ack_count > 0 ? &esk_lease_acks_rpc : &esk_queue_rpc,
        .group_id =
            ESK_FIRST_OFFSET_GROUP +
            esk_offsets_partition(call->request.group, shard->broker->options.offset_partitions),
        .is_bundled = call->request.is_bundled,
        .arena = call->rpc.arena,
        .done = call->rpc.done,
    };
    esk_rpc_send(shard, &call->rpc);
}

/* --- Coordinator terms and shutdown for share groups --- */

static void inherit_group(void *context, const struct esk_consumer_group_state *state) {
    struct esk_broker_shard *shard = context;
    if (state->is_queue) {
        shard->owned->coordinator->queues_inherited_ms = eski_now_ms(shard);
        eski_scheduler_watch(shard, esk_consumer_group_name(state), state->schedules.count > 0);
    }
    if (state->windows.count > 0) {
        eski_dead_letters_watch(shard, esk_consumer_group_name(state), true);
    }
}

/* Locks are in the replicated state, and members return with their heartbeats (membership.c). */
static void begin_term(struct esk_broker_shard *shard, uint32_t partition) {
    esk_offsets_each(shard->owned->offsets[partition], inherit_group, shard);
}

static bool end_term(struct esk_broker_shard *shard, uint32_t partition) {
    const struct esk_map *groups = &shard->owned->coordinator->groups;
    struct eski_queue **queues = esk_alloc(groups->count * sizeof(struct eski_queue *));
    size_t count = 0;
    void *value;
    for (size_t position = 0; esk_map_next(groups, &position, nullptr, &value);) {
        const struct eski_consumer_group *group = value;
        if (group->queue_members != nullptr && (group->partition == partition || shard->stopping)) {
            queues[count++] = eski_queue_of(group);
        }
    }
    for (size_t i = 0; i < count; i++) {
        eski_queue_maintain(queues[i]);
    }
    free(queues);
    esk_log_watches_on_term_end(shard);
    const bool has_no_schedulers = eski_schedulers_end(shard, partition);
    return eski_dead_letters_end(shard, partition) && has_no_schedulers && count == 0;
}

void esk_queues_stop(struct esk_broker_shard *shard) {
    ESK_ASSERT(shard->stopping);
    (void)end_term(shard, 0);
    eski_redrive_locks_stop(shard);
}

void esk_queues_register(struct esk_broker *broker) {
    static const struct esk_coordinator_ops coordinator_ops = {begin_term, end_term};
    esk_coordinator_register(broker, &coordinator_ops);
    broker->add_queue_signs = eski_queue_add_signs;
}
