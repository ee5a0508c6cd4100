/* SPDX-License-Identifier: Apache-2.0 */
/* The coordinator op of an HTTP or ES01 member, or of a group's deletion. In the coordinator, it
 * translates topic names to ids, runs a member job, and translates the assigned topics back. */
#include "broker/groups/forward_private.h"
#include "broker/groups/server_assigned_private.h"

#include "base/hex.h"
#include "base/time_units.h"
#include "model/limits.h"
#include "model/names.h"

#include <ctype.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

uint64_t eski_member_id_parse(struct esk_slice text) {
    uint64_t id = 0;
    if (text.size != ESK_MEMBER_ID_BYTES || text.data[0] != 'm' || text.data[1] != '_') {
        return 0;
    }
    for (size_t i = 2; i < ESK_MEMBER_ID_BYTES; i++) {
        int digit = esk_hex_digit(text.data[i]);
        if (digit < 0 || isupper(text.data[i])) {
            return 0;
        }
        id = id << 4 | (uint64_t)digit;
    }
    return id;
}

/* --- Building the response to a member operation --- */

static int compare_partitions(const void *a, const void *b) {
    const struct esk_member_partition *left = a;
    const struct esk_member_partition *right = b;
    int order = left->topic == right->topic ? 0 : strcmp(left->topic, right->topic);
    if (order != 0) {
        return order;
    }
    return left->partition < right->partition ? -1 : left->partition > right->partition;
}

/* Lists the member's partitions by topic name. A topic that is being deleted is omitted, even if
 * the generation that drops it does not exist yet. job->held is grouped by topic. */
static void name_partitions(const struct eski_member_job *job,
                            struct esk_member_operation *operation) {
    operation->partitions = esk_alloc((job->held_count + 1) * sizeof(*operation->partitions));
    operation->names = nullptr;
    const struct esk_topic *topic = nullptr;
    for (size_t i = 0; i < job->held_count; i++) {
        const struct eski_assigned_partition *held = &job->held[i];
        if (i == 0 || held->topic != job->held[i - 1].topic) {
            topic = esk_catalogue_topic(&job->op->coordinator->catalogue, held->topic);
            topic = topic == nullptr || topic->deleted || !topic->serving ? nullptr : topic;
            if (topic != nullptr) {
                operation->names =
                    esk_realloc(operation->names, (operation->name_count + 1) * sizeof(char *));
                operation->names[operation->name_count++] = esk_text_copy(topic->name);
            }
        }
        if (topic != nullptr) {
            operation->partitions[operation->partition_count++] = (struct esk_member_partition){
                operation->names[operation->name_count - 1], held->partition};
        }
    }
    if (operation->name_count > 1) {
        qsort(operation->partitions, operation->partition_count, sizeof(*operation->partitions),
              compare_partitions);
    }
}

static void name_member(struct esk_member_operation *operation, uint64_t member_id) {
    snprintf(operation->member, sizeof(operation->member), "m_%016" PRIx64, member_id);
}

static void answer_operation(struct eski_member_job *job, enum esk_err err) {
    struct esk_member_operation *operation = job->operation;
    operation->status = job->status;
    operation->generation = job->generation;
    name_member(operation, job->member_id);
    if (err == ESK_OK && !job->needs_owner &&
        (job->action == ESKI_JOIN || job->action == ESKI_ASSIGNMENT)) {
        name_partitions(job, operation);
    }
    free(job->topics);
    free(job->held);
    if (job->needs_owner) {
        eski_coordinator_op_assign_owner(job->op);
    } else {
        eski_coordinator_op_complete(job->op, err);
    }
}

void eski_member_answer(struct eski_member_job *job, enum esk_err err) {
    if (job->op != nullptr) {
        job->op->request->error = job->error;
    }
    if (job->operation != nullptr) {
        answer_operation(job, err); /* The job is embedded in its op, so it is not freed here. */
        return;
    }
    if (job->action == ESKI_CALL) {
        eski_server_assigned_answer(job->op, job->call, err);
    }
    free(job);
}

/* --- In the coordinator's shard: running a member operation --- */

static int compare_topics(const void *a, const void *b) {
    const struct esk_group_topic *left = a;
    const struct esk_group_topic *right = b;
    return left->id < right->id ? -1 : left->id > right->id;
}

static enum esk_err check_topics(struct esk_broker_shard *shard,
                                 const struct esk_member_operation *operation,
                                 struct esk_error *error) {
    if (operation->topic_count < 1 || operation->topic_count > ESK_MEMBER_TOPICS_MAX) {
        return esk_fail(error, ESK_ERR_INVALID, "topics must list between 1 and %d topics",
                        ESK_MEMBER_TOPICS_MAX);
    }
    for (uint32_t i = 0; i < operation->topic_count; i++) {
        if (eski_serving_topic(shard, operation->topics[i]) == nullptr) {
            return eski_unknown_topic(operation->topics[i], error);
        }
    }
    return ESK_OK;
}

/* Resolves the join's topic names to ids, sorted and without duplicates. */
static enum esk_err resolve_topics(struct eski_member_job *job) {
    const struct esk_member_operation *operation = job->operation;
    struct esk_broker_shard *shard = job->op->coordinator;
    enum esk_err err = check_topics(shard, operation, &job->error);
    if (err != ESK_OK) {
        return err;
    }
    job->topics = esk_alloc_zeroed(operation->topic_count, sizeof(*job->topics));
    for (uint32_t i = 0; i < operation->topic_count; i++) {
        const struct esk_topic *topic = eski_serving_topic(shard, operation->topics[i]);
        job->topics[i].id = topic->topic_id;
        job->topics[i].partition_count = topic->partition_count;
    }
    qsort(job->topics, operation->topic_count, sizeof(*job->topics), compare_topics);
    for (uint32_t i = 0; i < operation->topic_count; i++) {
        if (i == 0 || job->topics[i].id != job->topics[i - 1].id) {
            job->topics[job->topic_count++] = job->topics[i];
        }
    }
    return ESK_OK;
}

static void run_operation(struct eski_coordinator_op *op) {
    struct eski_member_op *member = ESK_CONTAINER(op, struct eski_member_op, op);
    struct eski_member_job *job = &member->job;
    const struct eski_consumer_group *group =
        member->action == ESKI_GROUP_DELETE
            ? eski_consumer_group_find(op->coordinator, op->request->group)
            : nullptr;
    if (group != nullptr && group->scan_waiters != nullptr) {
        eski_coordinator_op_suspend(op, group->scan_waiters);
        return;
    }
    *job = (struct eski_member_job){
        .action = member->action,
        .op = op,
        .operation = member->operation,
        .group = op->request->group,
        .member_id = eski_member_id_parse(member->operation->member_id),
        .owner = op->request->owner,
        .admin = op->request->admin,
    };
    enum esk_err err = job->action == ESKI_JOIN ? resolve_topics(job) : ESK_OK;
    if (err == ESK_OK) {
        eski_member_job_start(job);
    } else {
        eski_member_answer(job, err);
    }
}

void eski_member_op_init(struct eski_member_op *member, struct esk_member_operation *operation,
                         enum eski_member_action action) {
    member->operation = operation;
    member->action = action;
    member->request =
        (struct esk_group_request){operation->group, operation->owner, operation->admin,
                                   .no_forwarding = operation->no_forwarding};
    member->op.request = &member->request;
    member->op.run = run_operation;
    member->op.is_never_deferred = true;
    operation->status = ESK_MEMBER_OK;
    operation->generation = 0;
    name_member(operation, eski_member_id_parse(operation->member_id));
    operation->partitions = nullptr;
    operation->partition_count = 0;
    operation->names = nullptr;
    operation->name_count = 0;
}

/* --- In the client's shard: checking and sending a member operation --- */

/* Runs the checks that do not need the coordinator. */
static enum esk_err check(const struct eski_member_op *member, struct esk_error *error) {
    enum esk_err err = esk_id_check(member->request.group, "group", error);
    if (err == ESK_OK && esk_broker_group_is_foreign(member->home, &member->request)) {
        err = eski_foreign_group_error(member->request.group, error);
    }
    return err == ESK_OK && member->action == ESKI_JOIN
               ? check_topics(member->home, member->operation, error)
               : err;
}

static void on_response(struct esk_rpc *rpc, enum esk_err err) {
    struct eski_member_op *member = ESK_CONTAINER(rpc, struct eski_member_op, op.rpc);
    struct esk_member_operation *operation = member->operation;
    bool is_idempotent = member->action == ESKI_HEARTBEAT || member->action == ESKI_ASSIGNMENT;
    if (err == ESK_ERR_OUTCOME_UNKNOWN && is_idempotent && member->home->transport != nullptr &&
        esk_loop_now_ns(member->home->loop) < rpc->deadline_ns) {
        eski_coordinator_op_send(member->home, &member->op);
        return;
    }
    operation->error = rpc->error;
    free(member);
    operation->done(operation, err);
}

static void on_rejected(struct esk_mail *mail) {
    struct eski_member_op *member = ESK_CONTAINER(mail, struct eski_member_op, op.mail);
    eski_operation_end(member->home);
    on_response(&member->op.rpc, member->op.rpc.error.code);
}

static void send_operation(struct esk_broker_shard *shard, struct esk_member_operation *operation,
                           enum eski_member_action action) {
    struct eski_member_op *member = esk_alloc_zeroed(1, sizeof(*member));
    struct esk_rpc *rpc = &member->op.rpc;
    eski_member_op_init(member, operation, action);
    member->home = shard;
    rpc->kind = &eski_member_rpc;
    rpc->deadline_ns = esk_loop_now_ns(shard->loop) + ESK_RPC_TIMEOUT_MS * ESK_NS_PER_MS;
    rpc->done = on_response;
    if (check(member, &rpc->error) == ESK_OK) {
        eski_coordinator_op_send(shard, &member->op);
    } else { /* `done` must not run within the starting call. */
        eski_operation_begin(shard);
        eski_post(shard, &member->op.mail, on_rejected);
    }
}

void esk_broker_group_join(struct esk_broker_shard *shard, struct esk_member_operation *operation) {
    send_operation(shard, operation, ESKI_JOIN);
}

void esk_broker_group_leave(struct esk_broker_shard *shard,
                            struct esk_member_operation *operation) {
    send_operation(shard, operation, ESKI_LEAVE);
}

void esk_broker_group_assignment(struct esk_broker_shard *shard,
                                 struct esk_member_operation *operation) {
    send_operation(shard, operation, ESKI_ASSIGNMENT);
}

void esk_broker_group_heartbeat(struct esk_broker_shard *shard,
                                struct esk_member_operation *operation) {
    send_operation(shard, operation, ESKI_HEARTBEAT);
}

void eski_group_delete_one(struct esk_broker_shard *shard, struct esk_member_operation *operation) {
    send_operation(shard, operation, ESKI_GROUP_DELETE);
}

void esk_member_operation_fini(struct esk_member_operation *operation) {
    for (uint32_t i = 0; i < operation->name_count; i++) {
        free(operation->names[i]);
    }
    free(operation->names);
    free(operation->partitions);
    operation->names = nullptr;
    operation->partitions = nullptr;
    operation->name_count = 0;
    operation->partition_count = 0;
}
