/* SPDX-License-Identifier: Apache-2.0 */
/* The coordinator knows a job's state, but only the log has a delayed job's time. A take also locks
 * such a job until it has read the time, so the job may seem to run. The callbacks stand for:
 *
 *   query the log's bounds
 *   repeat:
 *       ask the coordinator, which cancels the job if it should and can
 *       unless that settles it, read the job's record
 *   while a job to cancel is locked but not due */
#include "broker/queues/job.h"

#include "base/time_units.h"
#include "broker/consume/walk.h"
#include "broker/offsets/queries.h"
#include "broker/queues/queue_private.h"
#include "broker/queues/scheduler_private.h"
#include "model/addressed_batch.h"
#include "model/delayed_job.h"
#include "observe/limits.h"

#include <inttypes.h>
#include <stdlib.h>

#define RETRY_PAUSE_NS (20 * ESK_NS_PER_MS)
#define RETRIES_MAX 100

struct job_call {
    struct esk_queue_call call;
    struct esk_queue_item item;
};

/* --- In the coordinator --- */

enum esk_err eski_queue_serve_job(const struct esk_broker_shard *shard,
                                  const struct esk_consumer_group_state *state,
                                  const struct esk_queue_limits *rules,
                                  struct esk_queue_window *window, struct esk_queue_call *call) {
    const bool cancels = call->action == ESK_QUEUE_CANCEL_JOB;
    if (state == nullptr || !esk_consumer_group_reads(state, call->items->topic) ||
        (window == nullptr && cancels)) {
        return esk_fail(&call->request.error, ESK_ERR_NOT_FOUND,
                        "the queue has not started in the job's %s; run esk queue create, or a "
                        "worker",
                        state != nullptr && esk_consumer_group_reads(state, call->items->topic)
                            ? "partition"
                            : "topic");
    }
    const bool is_removed = call->job_offset < call->items->log_start;
    call->job = (struct esk_job_status){.state = is_removed ? ESK_JOB_FINISHED : ESK_JOB_WAITING};
    if (window == nullptr) {
        return ESK_OK;
    }
    esk_queue_window_normalize(window, rules);
    const struct esk_job_status found = esk_queue_window_find_job(window, rules, call->job_offset);
    call->job = is_removed && found.state != ESK_JOB_RUNNING ? call->job : found;
    if (!cancels || call->job.state >= ESK_JOB_RUNNING) {
        return ESK_OK;
    }
    if (esk_queue_window_cancel_needs_memory(window, call->job_offset) &&
        !eski_schedules_have_room(shard, state, sizeof(struct esk_packed_chunk))) {
        esk_limit_refuse(ESK_LIMIT_DELAYED_JOB_MEMORY);
        return esk_fail(&call->request.error, ESK_ERR_LIMIT,
                        "the queue has no memory to note the cancellation; let its workers finish "
                        "some jobs, or raise --memory");
    }
    esk_queue_window_cancel_job(window, call->job_offset);
    esk_queue_window_normalize(window, rules);
    return ESK_OK;
}

static void serde_request(struct esk_serde *serde, struct esk_rpc *rpc) {
    struct job_call *job_call = ESK_CONTAINER(rpc, struct job_call, call.rpc);
    struct esk_queue_call *call = &job_call->call;
    bool cancels = call->action == ESK_QUEUE_CANCEL_JOB;
    esk_serde_bytes(serde, &call->request.group);
    ESK_SERDE(serde, call->request.owner);
    ESK_SERDE(serde, call->request.admin);
    ESK_SERDE(serde, cancels);
    ESK_SERDE(serde, call->job_offset);
    ESK_SERDE(serde, job_call->item.topic);
    ESK_SERDE(serde, job_call->item.partition);
    ESK_SERDE(serde, job_call->item.log_start);
    ESK_SERDE(serde, job_call->item.offset);
    esk_serde_require(serde, call->job_offset < INT64_MAX - ESK_CHUNK_OFFSETS &&
                                 job_call->item.log_start <= INT64_MAX);
    if (esk_serde_is_decoding(serde)) {
        call->action = cancels ? ESK_QUEUE_CANCEL_JOB : ESK_QUEUE_FIND_JOB;
        call->items = &job_call->item;
        call->item_count = 1;
    }
}

static void serde_answer(struct esk_serde *serde, struct esk_rpc *rpc) {
    struct esk_job_status *job = &ESK_CONTAINER(rpc, struct esk_queue_call, rpc)->job;
    ESK_SERDE(serde, job->state);
    ESK_SERDE(serde, job->attempts);
    ESK_SERDE(serde, job->next_attempt_ms);
    esk_serde_require(serde, job->state <= ESK_JOB_FINISHED);
}

const struct esk_rpc_kind esk_job_rpc = {
    .number = ESK_RPC_JOB,
    .size = sizeof(struct job_call),
    .request = serde_request,
    .answer = serde_answer,
    .serve = eski_queue_call_serve,
};

/* --- In the caller's shard --- */

struct lookup {
    struct esk_broker_shard *shard;
    struct esk_job_request *request;
    uint64_t topic_id;
    unsigned retries;
    struct esk_offset_query bounds;
    struct esk_offset_queries queries;
    struct job_call job_call;
    struct esk_consume consume;
    struct esk_timer timer;
    enum esk_err refusal; /* For the timer, if the lookup does not begin. */
};

static void end_lookup(struct lookup *lookup, enum esk_err err) {
    struct esk_group_request *request = &lookup->request->request;
    eski_operation_end(lookup->shard);
    free(lookup);
    request->done(request, err);
}

static void refuse_cancellation(struct lookup *lookup) {
    struct esk_job_request *request = lookup->request;
    end_lookup(lookup, esk_fail(&request->request.error, ESK_ERR_CONFLICT,
                                "the job at offset %" PRIu64 " of partition %u %s", request->offset,
                                request->partition,
                                request->status.state == ESK_JOB_RUNNING
                                    ? "is running; it can be cancelled if its worker gives it back"
                                    : "is finished, or was cancelled already"));
}

/* Sets *due_ms to the job's time, to 0 if it has no delay, or to -1 if the offset has no record for
 * this queue. */
static enum esk_err read_due_ms(struct esk_consume *consume, const struct esk_job_request *request,
                                int64_t *due_ms) {
    const uint64_t offset = request->offset;
    struct esk_consume_walk walk;
    bool has_record;
    esk_consume_walk_begin(&walk, consume);
    enum esk_err err = esk_consume_walk_next(&walk, &has_record, &consume->error);
    if (err == ESK_OK && !has_record && walk.next_offset <= offset) {
        err = eski_explain(ESK_ERR_UNAVAILABLE, &consume->error); /* The replica is lagging. */
    }
    *due_ms = err == ESK_OK && has_record && walk.record_offset == offset &&
                      !esk_batch_is_for_other_queue(&walk.batch, request->request.group)
                  ? esk_record_deliver_at_ms(walk.record)
                  : -1;
    esk_consume_walk_end(&walk);
    return err;
}

static void ask_coordinator(struct lookup *lookup);

static void on_pause_over(struct esk_timer *timer) {
    ask_coordinator(ESK_CONTAINER(timer, struct lookup, timer));
}

static void retry_cancellation(struct lookup *lookup) {
    struct esk_loop *loop = lookup->shard->loop;
    if (lookup->retries++ == RETRIES_MAX || lookup->shard->stopping) {
        end_lookup(lookup, esk_fail(&lookup->request->request.error, ESK_ERR_UNAVAILABLE,
                                    "the job is not due, but a take has yet to give it back; try "
                                    "again"));
        return;
    }
    lookup->timer.run = on_pause_over;
    esk_timer_start(loop, &lookup->timer, esk_loop_now_ns(loop) + RETRY_PAUSE_NS);
}

static void on_read(struct esk_consume *consume, enum esk_err err) {
    struct lookup *lookup = ESK_CONTAINER(consume, struct lookup, consume);
    struct esk_job_request *request = lookup->request;
    struct esk_job_status *status = &request->status;
    int64_t due_ms = 0;
    err = err ? err : read_due_ms(consume, request, &due_ms);
    request->request.error = consume->error;
    esk_consume_fini(consume);
    if (due_ms > esk_delays_now_ms(lookup->shard)) {
        *status = (struct esk_job_status){ESK_JOB_DELAYED, .next_attempt_ms = due_ms};
    } else if (status->state != ESK_JOB_RUNNING) {
        status->state = due_ms < 0 ? ESK_JOB_FINISHED : ESK_JOB_WAITING;
    }
    if (err != ESK_OK || !request->cancels) {
        end_lookup(lookup, err);
    } else if (status->state == ESK_JOB_DELAYED) {
        retry_cancellation(lookup);
    } else {
        refuse_cancellation(lookup);
    }
}

static void read_job(struct lookup *lookup) {
    const struct esk_job_request *request = lookup->request;
    const bool may_be_open = request->offset >= lookup->bounds.stable_offset;
    const bool skips_aborted =
        esk_group_setting(&lookup->shard->catalogue.group_settings, request->request.group,
                          ESK_GROUP_SHARE_ISOLATION_LEVEL) != 0;
    lookup->consume = (struct esk_consume){
        .topic = request->topic,
        .partition = request->partition,
        .offset = request->offset,
        .records_max = 1,
        .bytes_max = 1,
        .shows_uncommitted = may_be_open || !skips_aborted,
        .is_response = true,
        .done = on_read,
    };
    esk_broker_consume(lookup->shard, &lookup->consume);
}

static void on_answered(struct esk_rpc *rpc, enum esk_err err) {
    struct lookup *lookup = ESK_CONTAINER(rpc, struct lookup, job_call.call.rpc);
    struct esk_job_request *request = lookup->request;
    const struct esk_job_status status = request->status = lookup->job_call.call.job;
    request->request.error = rpc->error;
    if (err == ESK_ERR_OUTCOME_UNKNOWN && !request->cancels) {
        err = eski_explain(ESK_ERR_UNAVAILABLE, &request->request.error);
    }
    if (err != ESK_OK ||
        (request->cancels ? status.state < ESK_JOB_RUNNING
                          : status.state == ESK_JOB_FINISHED || status.next_attempt_ms > 0)) {
        end_lookup(lookup, err);
    } else if (status.state == ESK_JOB_FINISHED) {
        refuse_cancellation(lookup);
    } else {
        read_job(lookup);
    }
}

static void ask_coordinator(struct lookup *lookup) {
    struct esk_broker_shard *shard = lookup->shard;
    const struct esk_job_request *request = lookup->request;
    const struct esk_slice group = request->request.group;
    const bool starts_first =
        esk_group_setting(&shard->catalogue.group_settings, group,
                          ESK_GROUP_SHARE_AUTO_OFFSET_RESET) == ESK_GROUP_START_EARLIEST;
    lookup->job_call = (struct job_call){
        .call = {.rpc = {&esk_job_rpc, eski_coordinator_raft_group(shard, group),
                         .done = on_answered},
                 .request = {group, request->request.owner, .admin = request->request.admin},
                 .action = request->cancels ? ESK_QUEUE_CANCEL_JOB : ESK_QUEUE_FIND_JOB,
                 .items = &lookup->job_call.item,
                 .item_count = 1,
                 .job_offset = request->offset},
        .item = {lookup->topic_id, request->partition, .log_start = lookup->bounds.start_offset,
                 .offset = starts_first ? lookup->bounds.start_offset : ESK_QUEUE_NO_OFFSET},
    };
    esk_rpc_send(shard, &lookup->job_call.call.rpc);
}

static void on_bounds_known(struct esk_offset_queries *queries) {
    struct lookup *lookup = ESK_CONTAINER(queries, struct lookup, queries);
    const struct esk_job_request *request = lookup->request;
    struct esk_error *error = &lookup->request->request.error;
    if (lookup->bounds.err != ESK_OK) {
        end_lookup(lookup, esk_offset_query_explain(lookup->shard, &lookup->bounds, error));
    } else if (request->offset >= lookup->bounds.high_watermark) {
        end_lookup(lookup,
                   esk_fail(error, ESK_ERR_NOT_FOUND,
                            "there is no job at offset %" PRIu64
                            ", because partition %u ends at %" PRIu64,
                            request->offset, request->partition, lookup->bounds.high_watermark));
    } else {
        ask_coordinator(lookup);
    }
}

static void on_refused(struct esk_timer *timer) {
    struct lookup *lookup = ESK_CONTAINER(timer, struct lookup, timer);
    end_lookup(lookup, lookup->refusal);
}

void esk_broker_job(struct esk_broker_shard *shard, struct esk_job_request *request) {
    const struct esk_topic *topic = eski_serving_topic(shard, request->topic);
    struct esk_error *error = &request->request.error;
    struct lookup *lookup = esk_alloc(sizeof *lookup);
    *lookup = (struct lookup){
        shard,
        request,
        .topic_id = topic != nullptr ? topic->topic_id : 0,
        .bounds = {request->topic, request->partition, ESK_OFFSET_END,
                   .value = (int64_t)request->offset + (request->offset < INT64_MAX)},
        .queries = {&lookup->bounds, 1, .done = on_bounds_known},
        .timer.run = on_refused,
        .refusal = esk_require_level(shard->broker, ESK_LEVEL_SINGLE_JOBS,
                                     "finding or cancelling a job", ESK_ERR_INVALID, error),
    };
    eski_operation_begin(shard);
    if (lookup->refusal != ESK_OK) {
        esk_timer_start(shard->loop, &lookup->timer, 0);
    } else {
        esk_broker_query_offsets(shard, &lookup->queries);
    }
}
