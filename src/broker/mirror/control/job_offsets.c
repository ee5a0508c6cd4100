/* SPDX-License-Identifier: Apache-2.0 */
/* Settles, before a fail-over, the groups that have committed on both sides. A drill's commit would
 * skip records that production has not processed, and the source's position would repeat those of a
 * group that has really moved, so the caller must choose. The sequential code is:
 *
 *   if the choice is `local`: return
 *   ask each coordinator for the groups that differ
 *   if there are any:
 *       refuse, unless the choice is `source` and none of them has members
 *       have each coordinator replace their commits */
#include "broker/mirror/control/commits_rpc.h"
#include "broker/mirror/control/job_private.h"

#include <inttypes.h>

#define CALLS_IN_FLIGHT 16

struct choice {
    struct esk_rpc_round calls;
    struct eski_mirror_job *job;
    void (*done)(struct eski_mirror_job *job);
    uint64_t *topics;
    size_t topic_count;
    bool overwrites;
    uint64_t group_count;
    struct esk_slice first_group;
    struct esk_error error;
};

static struct choice *choice_of(struct esk_rpc_round *calls) {
    return ESK_CONTAINER(calls, struct choice, calls);
}

static bool prepare_call(struct esk_rpc_round *calls, size_t index, struct esk_rpc *rpc) {
    const struct choice *choice = choice_of(calls);
    struct esk_mirror_rewind_call *call = ESK_CONTAINER(rpc, struct esk_mirror_rewind_call, rpc);
    rpc->group_id = ESK_FIRST_OFFSET_GROUP + index;
    rpc->arena = &call->arena;
    call->mirror_id = choice->job->mirror_id;
    call->topics = choice->topics;
    call->topic_count = choice->topic_count;
    call->overwrites = choice->overwrites;
    return true;
}

static void collect_call(struct esk_rpc_round *calls, size_t index, struct esk_rpc *rpc,
                         enum esk_err err) {
    struct choice *choice = choice_of(calls);
    struct esk_mirror_operation *operation = choice->job->operation;
    struct esk_mirror_rewind_call *call = ESK_CONTAINER(rpc, struct esk_mirror_rewind_call, rpc);
    if (err != ESK_OK) {
        esk_error_set(&choice->error, ESK_ERR_UNAVAILABLE,
                      "the coordinator of offset partition %zu did not compare its commits with "
                      "the source's; try again, or keep them with --offsets local: %s",
                      index, rpc->error.text);
    } else if (call->running_group.size > 0 && operation->offsets == ESK_MIRROR_OFFSETS_SOURCE) {
        esk_error_set(&choice->error, ESK_ERR_CONFLICT,
                      "group '%.*s' has members here, which would overwrite the source's offsets; "
                      "stop its consumers first",
                      ESKI_NAME(call->running_group));
    } else if (call->group_count > 0) {
        choice->group_count += call->group_count;
        choice->first_group = esk_arena_copy(&operation->arena, call->first_group);
    }
    esk_arena_fini(&call->arena);
}

static void ask_coordinators(struct choice *choice);

static void on_answered(struct esk_rpc_round *calls) {
    struct choice *choice = choice_of(calls);
    const bool differs = choice->group_count > 0 && !choice->overwrites;
    if (differs && choice->job->operation->offsets == ESK_MIRROR_OFFSETS_REFUSE) {
        esk_error_set(&choice->error, ESK_ERR_CONFLICT,
                      "group '%.*s' has committed offsets here that differ from the source's last "
                      "ones (%" PRIu64 " such in all); choose \"offsets\":\"source\" after a "
                      "drill, or \"local\" if the consumers have moved here (--offsets in esk)",
                      ESKI_NAME(choice->first_group), choice->group_count);
    }
    if (choice->error.code != ESK_OK) {
        eski_mirror_job_end(choice->job, choice->error.code, &choice->error);
    } else if (differs) {
        choice->overwrites = true;
        ask_coordinators(choice);
    } else {
        choice->done(choice->job);
    }
}

static void ask_coordinators(struct choice *choice) {
    struct esk_broker_shard *shard = choice->job->shard;
    choice->calls = (struct esk_rpc_round){.kind = &esk_mirror_rewind_rpc,
                                           .count = shard->broker->options.offset_partitions,
                                           .width = CALLS_IN_FLIGHT,
                                           .prepare = prepare_call,
                                           .collect = collect_call,
                                           .done = on_answered};
    esk_rpc_round_start(shard, &choice->calls);
}

void eski_mirror_choose_offsets(struct eski_mirror_job *job,
                                void (*done)(struct eski_mirror_job *job)) {
    const struct eski_mirror_table *table = &job->table;
    struct esk_arena *arena = &job->operation->arena;
    struct choice *choice = esk_arena_alloc_array(arena, 1, sizeof(*choice));
    *choice = (struct choice){
        .job = job,
        .done = done,
        .topics = esk_arena_alloc_array(arena, table->count + 1, sizeof(*choice->topics))};
    for (size_t i = 0; i < table->count; i += table->rows[i].partition_count) {
        if (table->rows[i].phase == ESK_MIRROR_FOLLOWING) {
            choice->topics[choice->topic_count++] = table->rows[i].topic_id;
        }
    }
    if (choice->topic_count > 0 && job->operation->offsets != ESK_MIRROR_OFFSETS_LOCAL &&
        esk_broker_has_level(job->shard->broker, ESK_LEVEL_SOURCE_COMMITS)) {
        ask_coordinators(choice);
    } else {
        done(job);
    }
}
