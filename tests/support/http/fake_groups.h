/* SPDX-License-Identifier: Apache-2.0 */
/* The fake broker's consumer groups. Every caller is the only member and is assigned partition 0 of
 * "orders". Include it in only one source file of a program. */
#pragma once

#include "broker/core/delays.h"
#include "broker/groups/membership.h"
#include "broker/groups/queue_rights.h"
#include "broker/groups/settings.h"
#include "broker/progress/progress.h"
#include "broker/progress/retention_check.h"
#include "broker/queues/job.h"
#include "broker/queues/redrive_backlog.h"
#include "broker/queues/take.h"
#include "broker/report/groups/review.h"
#include "broker/topics/topics.h"
#include "support/http/fake_broker.h"

static inline void member_done(void *context, enum esk_err err) {
    struct esk_member_operation *operation = context;
    operation->done(operation, err);
}

static inline void assign_later(struct esk_broker_shard *shard,
                                struct esk_member_operation *operation) {
    operation->generation = 1;
    strcpy(operation->member, "m_0000000000000001");
    operation->partition_count = 1;
    operation->partitions = esk_alloc(sizeof *operation->partitions);
    operation->partitions[0] = (struct esk_member_partition){"orders", 0};
    operation->names = nullptr;
    operation->name_count = 0;
    answer_later(shard, operation, ESK_OK, member_done);
}
void esk_broker_group_join(struct esk_broker_shard *shard, struct esk_member_operation *operation) {
    assign_later(shard, operation);
}
void esk_broker_group_assignment(struct esk_broker_shard *shard,
                                 struct esk_member_operation *operation) {
    assign_later(shard, operation);
}
void esk_broker_group_leave(struct esk_broker_shard *shard,
                            struct esk_member_operation *operation) {
    answer_later(shard, operation, ESK_OK, member_done);
}
void esk_broker_group_heartbeat(struct esk_broker_shard *shard,
                                struct esk_member_operation *operation) {
    operation->generation = 1;
    operation->status =
        operation->known_generation == 1 ? ESK_MEMBER_OK : ESK_MEMBER_REBALANCE_REQUIRED;
    answer_later(shard, operation, ESK_OK, member_done);
}
void esk_broker_group_delete(struct esk_broker_shard *shard,
                             struct esk_member_operation *operation) {
    answer_later(shard, operation, ESK_OK, member_done);
}
void esk_member_operation_fini(struct esk_member_operation *operation) {
    free(operation->partitions);
    operation->partitions = nullptr;
    operation->partition_count = 0;
}

static inline void group_progress_done(void *context, enum esk_err err) {
    struct esk_group_progress *progress = context;
    progress->done(progress, err);
}
void esk_broker_group_progress(struct esk_broker_shard *shard,
                               struct esk_group_progress *progress) {
    progress->description.view.name = "readers";
    answer_later(shard, progress, ESK_OK, group_progress_done);
}
static inline void group_seek_done(void *context, enum esk_err err) {
    struct esk_group_seek *seek = context;
    seek->done(seek, err);
}
void esk_broker_group_seek(struct esk_broker_shard *shard, struct esk_group_seek *seek) {
    answer_later(shard, seek, ESK_OK, group_seek_done);
}
static inline void group_totals_done(void *context, enum esk_err err) {
    struct esk_group_totals *totals = context;
    totals->done(totals, err);
}
void esk_broker_group_totals(struct esk_broker_shard *shard, struct esk_group_totals *totals) {
    answer_later(shard, totals, ESK_OK, group_totals_done);
}
void esk_group_listing_fini(struct esk_group_listing *) {
}

/* Share groups have no settings and no records. */
const struct esk_group_settings *esk_broker_group_settings(const struct esk_broker_shard *) {
    static const struct esk_group_settings none;
    return &none;
}
static inline void group_request_done(void *context, enum esk_err err) {
    struct esk_group_request *request = context;
    request->done(request, err);
}
void esk_broker_commit_batch(struct esk_broker_shard *shard, struct esk_commit_batch *batch) {
    answer_later(shard, &batch->request, ESK_OK, group_request_done);
}
void esk_broker_review_groups(struct esk_broker_shard *, struct esk_group_review *review) {
    review->done(review);
}
void esk_broker_queue_take(struct esk_broker_shard *shard, struct esk_queue_take *take) {
    answer_later(shard, &take->request, ESK_OK, group_request_done);
}
void esk_broker_group_describe(struct esk_broker_shard *,
                               struct esk_group_description *description) {
    description->request.done(&description->request, ESK_OK);
}
void esk_broker_group_configure(struct esk_broker_shard *shard,
                                struct esk_consumer_group_configuration *configuration) {
    answer_later(shard, &configuration->request, ESK_OK, group_request_done);
}
uint64_t esk_broker_group_owner(const struct esk_broker_shard *shard, struct esk_slice group) {
    (void)shard, (void)group;
    return 0;
}
bool esk_queue_is_claimed_by_reader(const struct esk_broker_shard *,
                                    const struct esk_group_request *, struct esk_slice) {
    return false;
}
enum esk_err esk_queue_check_redrive_owner(const struct esk_broker_shard *,
                                           const struct esk_group_request *, struct esk_error *) {
    return ESK_OK;
}
bool esk_request_memory_acquire(struct esk_broker_shard *shard, enum esk_memory_budget,
                                uint64_t bytes) {
    return esk_broker_memory_acquire(shard, bytes);
}
void esk_request_memory_release(struct esk_broker_shard *shard, enum esk_memory_budget,
                                uint64_t bytes) {
    esk_broker_memory_release(shard, bytes);
}
void esk_queue_take_apply_settings(const struct esk_broker_shard *shard,
                                   struct esk_queue_take *take) {
    (void)shard, (void)take;
}
void esk_broker_redrive_backlog(struct esk_broker_shard *, struct esk_redrive_backlog *backlog) {
    backlog->done(backlog);
}
void esk_broker_check_retention(struct esk_broker_shard *, struct esk_retention_check *check) {
    check->done(check, ESK_OK);
}
int64_t esk_delays_now_ms(const struct esk_broker_shard *) {
    return 0;
}
void esk_queue_take_release(struct esk_broker_shard *shard, const struct esk_queue_take *take) {
    (void)shard, (void)take;
}
void esk_queue_take_expedite(struct esk_queue_take *) {
}
static inline void queue_call_done(void *context, enum esk_err err) {
    struct esk_rpc *rpc = context;
    rpc->done(rpc, err);
}
void esk_broker_queue_call(struct esk_broker_shard *shard, struct esk_queue_call *call) {
    answer_later(shard, &call->rpc, ESK_OK, queue_call_done);
}
static inline void job_done(void *context, enum esk_err err) {
    struct esk_group_request *request = context;
    request->done(request, err);
}
void esk_broker_job(struct esk_broker_shard *shard, struct esk_job_request *request) {
    answer_later(shard, &request->request, ESK_OK, job_done);
}

static inline void lease_acks_done(void *context, enum esk_err) {
    struct esk_lease_acks *acks = context;
    acks->done(acks);
}
void esk_broker_acknowledge_leases(struct esk_broker_shard *shard, struct esk_lease_acks *acks) {
    answer_later(shard, acks, ESK_OK, lease_acks_done);
}

static inline void reset_done(void *context, enum esk_err err) {
    struct esk_offset_reset *reset = context;
    reset->done(reset, err);
}
void esk_broker_offset_reset(struct esk_broker_shard *shard, struct esk_offset_reset *reset) {
    reset->groups = 0;
    answer_later(shard, reset, ESK_OK, reset_done);
}
