/* SPDX-License-Identifier: Apache-2.0 */
/* Asks each node for its own warnings (node_checks.c). A node that is down or hangs is skipped,
 * since the verdict reports it. */
#include "broker/report/node_warnings.h"

#include "broker/core/broker_private.h"
#include "broker/report/health_private.h"
#include "broker/report/node_checks_private.h"

#include <stdlib.h>

/* A problem as it is sent. The reason goes by name, because releases number reasons differently. */
struct sent_problem {
    const char *reason;
    uint64_t weight;
    struct esk_slice cause, effect, remedy, topic;
};

struct node_rpc {
    struct esk_rpc rpc;
    struct eski_node_checks checks;
    struct esk_problems found;
    /* The response: */
    struct sent_problem *problems;
    size_t problem_count;
    uint64_t unlisted_count;
};

static struct node_rpc *call_of(struct esk_rpc *rpc) {
    return ESK_CONTAINER(rpc, struct node_rpc, rpc);
}

static void serde_request(struct esk_serde *serde, struct esk_rpc *rpc) {
    struct eski_node_checks *checks = &call_of(rpc)->checks;
    ESK_SERDE(serde, checks->stuck_after_ms);
    ESK_SERDE(serde, checks->checks_catalogue);
    ESK_SERDE(serde, checks->has_slow_disk);
}

/* A node of release 0.11 sends unused fields here until it knows of feature level 10: a zero, 1,024
 * bytes and an empty list. Other nodes send a one in place of them all. */
static void serde_padding(struct esk_serde *serde) {
    uint8_t padding[1024];
    bool is_short = true;
    ESK_SERDE(serde, is_short);
    if (!is_short) {
        esk_serde_fixed(serde, padding, sizeof padding);
        esk_serde_require(serde, esk_serde_count(serde, 0) == 0);
    }
}

static void serde_response(struct esk_serde *serde, struct esk_rpc *rpc) {
    struct node_rpc *call = call_of(rpc);
    ESK_SERDE_ARRAY(serde, call->problems, call->problem_count);
    for (size_t i = 0; i < call->problem_count; i++) {
        esk_serde_text(serde, &call->problems[i].reason);
        ESK_SERDE(serde, call->problems[i].weight);
        esk_serde_bytes(serde, &call->problems[i].cause);
        esk_serde_bytes(serde, &call->problems[i].effect);
        esk_serde_bytes(serde, &call->problems[i].remedy);
    }
    ESK_SERDE(serde, call->unlisted_count);
    serde_padding(serde);
    for (size_t i = 0; i < call->problem_count; i++) {
        esk_serde_bytes(serde, &call->problems[i].topic);
    }
}

static void on_checked(struct eski_node_checks *checks) {
    struct node_rpc *call = ESK_CONTAINER(checks, struct node_rpc, checks);
    struct esk_arena *arena = call->rpc.arena;
    size_t count = 0;
    for (size_t i = 0; i < ESK_REASON_COUNT; i++) {
        count += call->found.by_reason[i].count;
    }
    call->problems = esk_arena_alloc_array(arena, count + 1, sizeof(*call->problems));
    call->problem_count = 0;
    for (size_t i = 0; i < ESK_REASON_COUNT; i++) {
        const struct esk_problem_cases *cases = &call->found.by_reason[i];
        for (size_t rank = 0; rank < cases->count; rank++) {
            const struct esk_problem *each = &cases->worst[rank];
            call->problems[call->problem_count++] =
                (struct sent_problem){esk_reason_table[i].name,
                                      each->weight,
                                      esk_arena_copy(arena, esk_buffer_slice(&each->cause)),
                                      esk_arena_copy(arena, esk_buffer_slice(&each->effect)),
                                      esk_arena_copy(arena, esk_buffer_slice(&each->remedy)),
                                      esk_arena_copy(arena, esk_buffer_slice(&each->topic))};
        }
    }
    call->unlisted_count = call->found.unlisted_count;
    esk_problems_fini(&call->found);
    esk_rpc_respond(&call->rpc, ESK_OK);
}

static void serve(struct esk_rpc *rpc, struct esk_partition *) {
    struct node_rpc *call = call_of(rpc);
    if (rpc->server->index != 0) {
        esk_rpc_respond(rpc, ESK_ERR_INVALID);
        return;
    }
    call->checks.problems = &call->found;
    call->checks.done = on_checked;
    eski_node_checks_run(rpc->server, &call->checks);
}

const struct esk_rpc_kind esk_node_warnings_rpc = {
    .number = ESK_RPC_NODE_WARNINGS,
    .size = sizeof(struct node_rpc),
    .names_shard = true,
    .ignores_catalogue = true,
    .request = serde_request,
    .answer = serde_response,
    .serve = serve,
};

/* --- Asking all nodes --- */

struct job {
    struct esk_rpc_round round;
    struct eski_checks *checks;
    struct esk_arena arenas[ESK_NODES_MAX];
};

static bool has_reason(const struct job *job, enum esk_reason reason, uint32_t node) {
    return esk_node_set_has(&job->checks->query->health.reasons[reason].nodes, node);
}

static bool prepare(struct esk_rpc_round *round, size_t index, struct esk_rpc *rpc) {
    struct job *job = ESK_CONTAINER(round, struct job, round);
    if (!esk_rpc_round_each_node(round, index, rpc)) {
        return false;
    }
    bool is_own = rpc->node == esk_broker_node(round->home);
    rpc->arena = &job->arenas[index];
    call_of(rpc)->checks = (struct eski_node_checks){
        .stuck_after_ms = job->checks->query->stuck_after_ms,
        .checks_catalogue = is_own,
        .has_slow_disk = has_reason(job, ESK_REASON_DISK_SLOW, rpc->node),
    };
    return !has_reason(job, ESK_REASON_NODE_DOWN, rpc->node) &&
           !has_reason(job, ESK_REASON_DISK_STALLED, rpc->node);
}

static void take_problem(struct esk_problems *problems, const struct sent_problem *sent) {
    for (enum esk_reason reason = 0; reason < ESK_REASON_COUNT; reason++) {
        if (strcmp(esk_reason_table[reason].name, sent->reason) == 0) {
            struct esk_problem problem = {.weight = sent->weight};
            esk_buffer_append(&problem.cause, sent->cause.data, sent->cause.size);
            esk_buffer_append(&problem.effect, sent->effect.data, sent->effect.size);
            esk_buffer_append(&problem.remedy, sent->remedy.data, sent->remedy.size);
            esk_buffer_append(&problem.topic, sent->topic.data, sent->topic.size);
            esk_problems_take(problems, reason, &problem);
            return;
        }
    }
    problems->unlisted_count++;
}

/* The general remedy stays if it may be right for another node. */
static void take_disk_remedy(struct esk_health_query *query, struct esk_slice remedy) {
    struct esk_problem_cases *cases = &query->problems.by_reason[ESK_REASON_DISK_FILLING];
    if (cases->count == 0) {
        return;
    }
    if (query->health.reasons[ESK_REASON_DISK_FILLING].count == 1) {
        cases->worst->remedy.size = 0;
    } else {
        esk_buffer_u8(&cases->worst->remedy, ' ');
    }
    esk_buffer_append(&cases->worst->remedy, remedy.data, remedy.size);
}

static void collect_warnings(struct esk_rpc_round *round, size_t, struct esk_rpc *rpc,
                             enum esk_err err) {
    struct job *job = ESK_CONTAINER(round, struct job, round);
    struct esk_problems *problems = &job->checks->query->problems;
    const struct node_rpc *call = call_of(rpc);
    if (err != ESK_OK) {
        return;
    }
    for (size_t i = 0; i < call->problem_count; i++) {
        const struct sent_problem *sent = &call->problems[i];
        if (strcmp(sent->reason, esk_reason_table[ESK_REASON_DISK_FILLING].name) == 0) {
            take_disk_remedy(job->checks->query, sent->remedy);
        } else {
            take_problem(problems, sent);
        }
    }
    problems->unlisted_count += call->unlisted_count;
}

static void on_nodes(struct esk_rpc_round *round) {
    struct job *job = ESK_CONTAINER(round, struct job, round);
    for (size_t i = 0; i < ESK_NODES_MAX; i++) {
        esk_arena_fini(&job->arenas[i]);
    }
    eski_check_end(job->checks, nullptr);
    free(job);
}

void eski_check_nodes(struct eski_checks *checks) {
    struct job *job = esk_alloc_zeroed(1, sizeof(*job));
    job->checks = checks;
    job->round = (struct esk_rpc_round){.kind = &esk_node_warnings_rpc,
                                        .count = ESK_NODES_MAX,
                                        .prepare = prepare,
                                        .collect = collect_warnings,
                                        .done = on_nodes};
    esk_rpc_round_start(checks->home, &job->round);
}
