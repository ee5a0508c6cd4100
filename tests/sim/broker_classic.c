/* SPDX-License-Identifier: Apache-2.0 */
#include "broker_clients.h"

#include "broker/groups/views.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

#define GROUP "classic"

struct share {
    uint64_t plan;
    char member[CLASSIC_ID_BYTES];
};

struct action {
    struct esk_classic_operation operation;
    struct sim_client *client;
    struct classic_member *member;
    struct esk_arena arena;
    int32_t least; /* The newest generation delivered before this call. */
};

static void copy_id(char id[CLASSIC_ID_BYTES], struct esk_slice text) {
    snprintf(id, CLASSIC_ID_BYTES, "%.*s", (int)text.size, (const char *)text.data);
}

static bool is_static(const struct broker_sim *broker_sim, const struct classic_member *member) {
    return member == &broker_sim->classic.members[CLASSIC_MEMBERS - 1];
}

static void check_share(struct broker_sim *broker_sim, int32_t generation, const char *id,
                        struct esk_slice bytes) {
    struct share share;
    if (bytes.size != sizeof(share)) {
        sim_run_fail(broker_sim->run, "classic member %s has an assignment of %zu bytes", id,
                     bytes.size);
        return;
    }
    memcpy(&share, bytes.data, sizeof(share));
    void *plan = (void *)(uintptr_t)share.plan;
    void *before = esk_u64_map_put(&broker_sim->classic.reported, (uint64_t)generation, plan);
    bool is_own = id[0] == 's' ? share.member[0] == 's' : strcmp(share.member, id) == 0;
    if (!is_own || (before != nullptr && before != plan)) {
        sim_run_fail(broker_sim->run, "classic generation %d has two assignments, for %s",
                     generation, id);
    }
    if (generation > broker_sim->classic.reported_generation) {
        broker_sim->classic.reported_generation = generation;
    }
}

/* --- members --- */

static void send(struct sim_client *client, struct classic_member *member,
                 enum esk_classic_action what);

static void succeeded(struct broker_sim *broker_sim, struct action *action) {
    struct esk_classic_call *call = &action->operation.call;
    struct classic_member *member = action->member;
    if (call->action == ESK_CLASSIC_JOIN) {
        if (call->answer.generation < action->least) {
            sim_run_fail(broker_sim->run, "the classic group is in generation %d, was in %d",
                         call->answer.generation, action->least);
        }
        copy_id(member->id, call->answer.member_id);
        member->generation = call->answer.generation;
        member->next = ESK_CLASSIC_SYNC;
        esk_arena_fini(&member->joined.arena);
        member->joined = call->answer;
        call->answer = (struct esk_classic_answer){0};
    } else if (call->action == ESK_CLASSIC_SYNC) {
        check_share(broker_sim, member->generation, member->id, call->answer.assignment);
        member->next = ESK_CLASSIC_HEARTBEAT;
    }
}

static void refused(struct broker_sim *broker_sim, const struct action *action, enum esk_err err) {
    struct classic_member *member = action->member;
    bool was_cancelled = err == ESK_ERR_UNAVAILABLE && member->canceller == nullptr;
    member->next = ESK_CLASSIC_JOIN;
    if (err == ESK_ERR_MEMBER_ID_REQUIRED) {
        copy_id(member->id, action->operation.call.answer.member_id);
    } else if (err == ESK_ERR_UNKNOWN_MEMBER || err == ESK_ERR_FENCED_MEMBER) {
        member->id[0] = '\0';
    } else if (err != ESK_ERR_REBALANCING && err != ESK_ERR_GENERATION && !was_cancelled &&
               !broker_sim_tolerates(broker_sim, err, nullptr)) {
        sim_run_fail(broker_sim->run, "classic member: error %d: %s", (int)err,
                     action->operation.request.error.text);
    }
}

static void answered(struct esk_group_request *request, enum esk_err err) {
    struct action *action = ESK_CONTAINER(request, struct action, operation.request);
    struct broker_sim *broker_sim = action->client->broker_sim;
    struct classic_member *member = action->member;
    sim_trace(&broker_sim->run->world, "classic answer", member->id, action->operation.call.action,
              err);
    broker_sim->in_flight--;
    member->waiting = nullptr;
    if (err == ESK_OK) {
        succeeded(broker_sim, action);
    } else {
        refused(broker_sim, action, err);
    }
    bool is_half_way = err == ESK_ERR_MEMBER_ID_REQUIRED || member->next == ESK_CLASSIC_SYNC;
    if (is_half_way && !broker_sim->stopping && !broker_sim->failed &&
        !sim_one_in(&broker_sim->run->random, 10)) {
        send(action->client, member, member->next);
    }
    esk_arena_fini(&action->operation.call.answer.arena);
    esk_arena_fini(&action->arena);
    free(action);
}

static void prepare_join(struct broker_sim *broker_sim, struct esk_classic_call *call) {
    static const struct esk_member_protocol protocol = {.name = {(const uint8_t *)"p", 1}};
    call->protocol_type = esk_slice_text("simulated");
    call->join = (struct esk_classic_join){
        .client_id = esk_slice_text("client"),
        .session_timeout_ms = (uint32_t)broker_sim->options.member_timeout_ms,
        .rebalance_timeout_ms = (uint32_t)sim_between(&broker_sim->run->random, 1, 50),
        .protocols = &protocol,
        .protocol_count = 1,
        .asks_for_id = sim_one_in(&broker_sim->run->random, 2),
    };
}

static void prepare_sync(struct broker_sim *broker_sim, struct action *action) {
    struct esk_classic_call *call = &action->operation.call;
    struct share share = {.plan = ++broker_sim->classic.plans};
    call->peers = action->member->joined.members; /* Empty except for the group leader. */
    call->peer_count = action->member->joined.member_count;
    for (uint32_t i = 0; i < call->peer_count; i++) {
        copy_id(share.member, call->peers[i].id);
        call->peers[i].bytes = esk_arena_copy(&action->arena, esk_slice(&share, sizeof(share)));
    }
}

static void send(struct sim_client *client, struct classic_member *member,
                 enum esk_classic_action what) {
    struct broker_sim *broker_sim = client->broker_sim;
    struct action *action = esk_alloc_zeroed(1, sizeof(*action));
    struct esk_classic_call *call = &action->operation.call;
    action->client = client;
    action->member = member;
    action->least = broker_sim->classic.reported_generation;
    action->operation.request.group = esk_slice_text(GROUP);
    action->operation.request.done = answered;
    call->action = what;
    call->member.id = esk_slice_text(member->id);
    call->member.instance_id =
        is_static(broker_sim, member) ? esk_slice_text("static") : esk_slice(nullptr, 0);
    call->member.generation = member->generation;
    if (what == ESK_CLASSIC_JOIN) {
        prepare_join(broker_sim, call);
    } else if (what == ESK_CLASSIC_SYNC) {
        prepare_sync(broker_sim, action);
    } else if (what == ESK_CLASSIC_LEAVE) {
        call->peers = esk_arena_alloc(&action->arena, sizeof(*call->peers));
        call->peers[call->peer_count++] = (struct esk_classic_peer){.id = call->member.id};
        member->next = ESK_CLASSIC_JOIN;
    }
    member->waiting = &action->operation;
    member->canceller = client;
    broker_sim->in_flight++;
    sim_trace(&broker_sim->run->world, "classic call", member->id, what,
              (uint64_t)member->generation);
    esk_broker_classic_call(client->shard, &action->operation);
}

/* --- checking the group's description --- */

struct check {
    struct esk_group_description description;
    struct broker_sim *broker_sim;
    struct classic_model before;
};

static void check_kept(struct broker_sim *broker_sim, const struct esk_group_view *view,
                       const struct classic_member *member) {
    for (uint32_t i = 0; i < view->member_count; i++) {
        if (esk_slice_equal(view->members[i].id, esk_slice_text(member->id))) {
            check_share(broker_sim, member->generation, member->id, view->members[i].assignment);
            return;
        }
    }
    sim_run_fail(broker_sim->run, "classic generation %d has lost %s", member->generation,
                 member->id);
}

static void on_described(struct esk_group_request *request, enum esk_err err) {
    struct check *check = ESK_CONTAINER(request, struct check, description.request);
    const struct esk_group_view *view = &check->description.view;
    struct broker_sim *broker_sim = check->broker_sim;
    broker_sim->in_flight--;
    if (view->generation < (uint64_t)check->before.reported_generation) {
        sim_run_fail(broker_sim->run,
                     "the classic group is in generation %" PRIu64 " (error %d), was in %d",
                     view->generation, (int)err, check->before.reported_generation);
    }
    for (size_t i = 0; i < CLASSIC_MEMBERS && view->phase != ESK_GROUP_JOINING; i++) {
        const struct classic_member *member = &check->before.members[i];
        if (member->next == ESK_CLASSIC_HEARTBEAT &&
            (uint64_t)member->generation == view->generation &&
            strcmp(member->id, broker_sim->classic.members[i].id) == 0) {
            check_kept(broker_sim, view, member);
        }
    }
    esk_arena_fini(&check->description.arena);
    free(check);
}

void classic_check(struct broker_sim *broker_sim, struct esk_broker_shard *shard) {
    struct check *check = esk_alloc_zeroed(1, sizeof(*check));
    check->broker_sim = broker_sim;
    check->before = broker_sim->classic;
    check->description.request.group = esk_slice_text(GROUP);
    check->description.request.done = on_described;
    check->description.scope.members = true;
    broker_sim->in_flight++;
    esk_broker_group_describe(shard, &check->description);
}

void classic_step(struct sim_client *client) {
    struct broker_sim *broker_sim = client->broker_sim;
    struct sim_random *random = &broker_sim->run->random;
    struct classic_member *member =
        &broker_sim->classic.members[sim_below(random, CLASSIC_MEMBERS)];
    classic_check(broker_sim, client->shard);
    if (member->waiting != nullptr) {
        if (member->canceller == client && sim_one_in(random, 20)) {
            member->canceller = nullptr;
            esk_broker_classic_cancel(member->waiting);
        }
        return;
    }
    if (is_static(broker_sim, member) && sim_one_in(random, 4)) { /* The member restarts. */
        member->id[0] = '\0';
        member->next = ESK_CLASSIC_JOIN;
    }
    send(client, member, sim_one_in(random, 12) ? ESK_CLASSIC_LEAVE : member->next);
}

void classic_on_broker_exit(struct broker_sim *broker_sim) {
    for (size_t i = 0; i < CLASSIC_MEMBERS; i++) {
        broker_sim->classic.members[i].waiting = nullptr;
    }
}
