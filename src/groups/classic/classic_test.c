/* SPDX-License-Identifier: Apache-2.0 */
/* Compares a classic group with a model in seeded random runs that include correct and faulty
 * clients, passing time, a slow or full disk, and crashes. The model is a plain array that is
 * ticked every millisecond, while the group is ticked only at its due time. After every step, both
 * must have given the same answers to the same calls. Separate tests cover the limits. */
#include "groups/classic/classic.h"

#include "base/min_max.h"
#include "model/limits.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdcountof.h>
#include <stdio.h>
#include <stdlib.h>

#include <cmocka.h>

#define SEEDS 1500
#define STEPS 400
#define CLIENTS 4 /* The last two clients are processes of the same static member. */
#define SESSION_MS 40
#define REBALANCE_MS 25
#define PENDING (-1)

struct outcome {
    int err; /* An enum esk_err, or PENDING. */
    int id, generation, leader, listed, share;
};

struct call {
    struct esk_classic_call real;
    int client, id, generation;
    int fresh_id; /* In a leader's sync, this also identifies the assignment. */
    bool is_static;
    uint8_t offer;
    struct outcome got, wanted;
};

/* --- The reference model of a classic group --- */

struct member {
    int id, share;
    bool is_static, is_pending, has_reported;
    uint8_t offer;
    uint64_t last_contact_ms;
    struct call *waiting;
};

static struct model {
    enum esk_group_phase phase;
    int generation;
    int count;
    struct member members[64];               /* In the group's order, with the leader first. */
    uint64_t ends_ms, initial_delay_ends_ms; /* 0 means never. */
    bool has_plan, needs_store;
    struct call *leaving;
} model, in_flight, on_disk;

static uint64_t now_ms;
static uint64_t delay_ms;

/* NOLINTNEXTLINE(bugprone-macro-parentheses): the argument names a new variable. */
#define EACH(m) for (struct member *m = model.members; (m) < model.members + model.count; (m)++)

static int added(void) {
    int count = 0;
    EACH(m) {
        count += !m->is_pending;
    }
    return count;
}

static void deliver(struct member *m, enum esk_err err) {
    struct call *call = m->waiting;
    if (call == nullptr) {
        return;
    }
    m->waiting = nullptr;
    m->last_contact_ms = now_ms;
    call->wanted.err = (int)err;
    if (err == ESK_OK && call->real.action == ESK_CLASSIC_SYNC) {
        call->wanted = (struct outcome){.generation = model.generation, .share = m->share};
    } else if (err == ESK_OK) {
        call->wanted = (struct outcome){
            0, m->id, model.generation, model.members[0].id, m == model.members ? added() : 0, 0};
    }
}

static void deliver_to_leaver(enum esk_err err) {
    if (model.leaving != nullptr) {
        model.leaving->wanted.err = (int)err;
        model.leaving = nullptr;
    }
}

static struct member *move_to(struct member *m, int position) {
    while (m != &model.members[position]) {
        struct member *beside = m < &model.members[position] ? m + 1 : m - 1;
        struct member moved = *m;
        *m = *beside;
        *beside = moved;
        m = beside;
    }
    return m;
}

static void rebalance(void) {
    if (model.phase == ESK_GROUP_JOINING) {
        return;
    }
    EACH(m) {
        if (m->waiting != nullptr && m->waiting->real.action == ESK_CLASSIC_SYNC) {
            deliver(m, ESK_ERR_REBALANCING);
        }
        m->has_reported = m->waiting != nullptr;
    }
    deliver_to_leaver(ESK_OK);
    model.ends_ms = now_ms + REBALANCE_MS;
    model.initial_delay_ends_ms =
        model.phase == ESK_GROUP_EMPTY && delay_ms > 0 ? model.ends_ms : 0;
    model.phase = ESK_GROUP_JOINING;
    model.has_plan = model.needs_store = false;
}

/* Removes the member, and returns whether the group must rebalance. */
static bool drop(struct member *m) {
    deliver(m, ESK_ERR_UNKNOWN_MEMBER);
    return !move_to(m, --model.count)->is_pending;
}

static bool drop_laggards(void) {
    bool dropped = false;
    for (int i = model.count; i-- > 0;) {
        struct member *m = &model.members[i];
        bool is_spared =
            m->is_pending || m->waiting || (m->is_static && model.phase == ESK_GROUP_JOINING);
        dropped |= !m->has_reported && !is_spared && drop(m);
    }
    return dropped;
}

static void complete_joining(bool is_time_up) {
    bool is_complete = model.initial_delay_ends_ms == 0;
    EACH(m) {
        is_complete &= m->has_reported;
    }
    if (model.phase != ESK_GROUP_JOINING || !(is_time_up || is_complete || added() == 0)) {
        return;
    }
    drop_laggards();
    model.initial_delay_ends_ms = 0;
    model.needs_store = added() == 0;
    model.ends_ms = added() == 0 ? 0 : now_ms + REBALANCE_MS;
    model.phase = added() == 0 ? ESK_GROUP_EMPTY : ESK_GROUP_JOINING;
    EACH(m) {
        if (m->has_reported && model.phase == ESK_GROUP_JOINING) {
            move_to(m, 0);
            model.phase = ESK_GROUP_SYNCING;
        }
    }
    model.generation += model.phase != ESK_GROUP_JOINING;
    EACH(m) {
        if (model.phase == ESK_GROUP_SYNCING && !m->is_pending) {
            m->has_reported = false;
            m->last_contact_ms = now_ms;
            deliver(m, ESK_OK);
        }
    }
}

static void model_tick(void) {
    bool dropped = false;
    for (int i = model.count; i-- > 0;) {
        struct member *m = &model.members[i];
        dropped |= m->waiting == nullptr && now_ms - m->last_contact_ms >= SESSION_MS && drop(m);
    }
    if (dropped ||
        (model.ends_ms == now_ms && model.phase > ESK_GROUP_JOINING && drop_laggards())) {
        rebalance();
    }
    model.needs_store |= model.phase == ESK_GROUP_EMPTY && model.ends_ms == now_ms;
    complete_joining(model.ends_ms == now_ms);
}

static void model_stored(enum esk_err err) {
    if (!model.needs_store && model.phase == ESK_GROUP_EMPTY) {
        model.ends_ms = err == ESK_OK ? 0 : now_ms + 1000;
        deliver_to_leaver(ESK_OK);
    } else if (!model.needs_store && model.has_plan) {
        model.phase = ESK_GROUP_STABLE;
        EACH(m) {
            deliver(m, err);
        }
        if (err != ESK_OK) {
            rebalance();
        }
    }
}

static void model_join(struct call *call, struct member *m) {
    if (m == nullptr) {
        m = &model.members[model.count++];
        *m = (struct member){.id = call->fresh_id,
                             .is_static = call->is_static,
                             .is_pending = true,
                             .last_contact_ms = now_ms};
        if (call->real.join.asks_for_id && !call->is_static) {
            call->wanted = (struct outcome){.err = ESK_ERR_MEMBER_ID_REQUIRED, .id = m->id};
            return;
        }
    }
    bool is_new = m->is_pending;
    bool is_repeat = !is_new && call->id != 0 && m->offer == call->offer;
    deliver(m, call->id == 0 ? ESK_ERR_FENCED_MEMBER : ESK_ERR_REBALANCING);
    m = is_new ? move_to(m, model.count - 1) : m;
    m->id = call->id == 0 ? call->fresh_id : call->id;
    m->is_pending = false;
    m->offer = call->offer;
    m->waiting = call;
    if (is_repeat && (model.phase == ESK_GROUP_SYNCING ||
                      (model.phase == ESK_GROUP_STABLE && m != model.members))) {
        deliver(m, ESK_OK);
    } else if (!is_new && call->id == 0 && model.phase == ESK_GROUP_STABLE) {
        model.needs_store = true;
    } else {
        rebalance();
        m->has_reported = true;
        if (is_new && model.initial_delay_ends_ms != 0) {
            model.ends_ms = ESK_MIN(now_ms + delay_ms, model.initial_delay_ends_ms);
        }
        complete_joining(false);
    }
}

static void model_sync(struct call *call, struct member *m) {
    if (m == model.members && !model.has_plan) {
        model.has_plan = model.needs_store = true;
        EACH(other) {
            other->share = call->fresh_id * 1000 + other->id;
        }
    }
    deliver(m, ESK_ERR_REBALANCING);
    m->waiting = call;
    m->has_reported = true;
    if (model.phase == ESK_GROUP_STABLE) {
        deliver(m, ESK_OK);
    }
}

static void model_leave(struct call *call, struct member *m) {
    bool was_member = drop(m);
    if (was_member) {
        rebalance();
    }
    complete_joining(false);
    if (was_member && added() == 0) {
        model.leaving = call;
    } else {
        call->wanted.err = ESK_OK;
    }
}

static void model_step(struct call *call) {
    enum esk_classic_action action = call->real.action;
    struct member *found = nullptr;
    EACH(m) {
        found = (call->is_static ? m->is_static : m->id == call->id) ? m : found;
    }
    bool is_named = call->id == 0 || (found != nullptr && found->id == call->id);
    if (action == ESK_CLASSIC_JOIN && is_named) {
        model_join(call, found);
    } else if (action == ESK_CLASSIC_LEAVE && is_named && found != nullptr) {
        model_leave(call, found);
    } else if (found == nullptr || found->is_pending) {
        call->wanted.err = ESK_ERR_UNKNOWN_MEMBER;
    } else if (found->id != call->id) {
        call->wanted.err = ESK_ERR_FENCED_MEMBER;
    } else if (call->generation != model.generation) {
        call->wanted.err = ESK_ERR_GENERATION;
    } else if (action == ESK_CLASSIC_SYNC && model.phase != ESK_GROUP_JOINING) {
        model_sync(call, found);
    } else {
        found->last_contact_ms = action == ESK_CLASSIC_HEARTBEAT ? now_ms : found->last_contact_ms;
        call->wanted.err = model.phase == ESK_GROUP_JOINING ? ESK_ERR_REBALANCING : ESK_OK;
    }
}

/* --- The real group, with simulated clients and a simulated disk --- */

static struct esk_classic group;
static struct esk_buffer metadata_in_flight, metadata_on_disk;
static struct call calls[STEPS];
static int call_count;
static struct client {
    int id, generation;
    enum esk_classic_action next;
} clients[CLIENTS];
static unsigned seen[ESK_CLASSIC_LEAVE + 1][256]; /* Counts answers by action and error. */
static uint64_t random_state;

static unsigned below(unsigned bound) {
    random_state = random_state * 6364136223846793005u + 1442695040888963407u;
    return (unsigned)(random_state >> 33) % bound;
}

/* Returns the member id for a number. The id's "random" bytes start with the number, and both the
 * client id and the instance id are "c". */
static struct esk_slice id_text(struct esk_arena *arena, int id) {
    char text[48];
    snprintf(text, sizeof(text), "c-%08x-0000-0000-0000-000000000000", (unsigned)id);
    return esk_arena_copy(arena, esk_slice_text(id == 0 ? "" : text));
}

static int id_number(struct esk_slice text) {
    return text.size == 0 ? 0 : (int)strtol((const char *)text.data + 2, nullptr, 16);
}

static void answered(struct esk_classic_call *real, enum esk_err err) {
    struct call *call = ESK_CONTAINER(real, struct call, real);
    const struct esk_classic_answer *answer = &real->answer;
    struct client *client = &clients[call->client];
    assert_int_equal(call->got.err, PENDING);
    err = err == ESK_OK && real->action == ESK_CLASSIC_LEAVE ? real->peers[0].err : err;
    call->got = (struct outcome){(int)err,
                                 id_number(answer->member_id),
                                 answer->generation,
                                 err == ESK_OK ? id_number(answer->leader) : 0,
                                 (int)answer->member_count,
                                 0};
    if (answer->assignment.size > 0) {
        memcpy(&call->got.share, answer->assignment.data, sizeof(int));
        /* An assignment is sent only after it is durable. */
        assert_int_equal(on_disk.generation, answer->generation);
    }
    seen[real->action][err]++;
    if (call->got.id != 0 || err == ESK_ERR_UNKNOWN_MEMBER || err == ESK_ERR_FENCED_MEMBER) {
        client->id = call->got.id;
        client->generation = call->got.generation;
    }
    client->next = err != ESK_OK                      ? ESK_CLASSIC_JOIN
                   : real->action == ESK_CLASSIC_JOIN ? ESK_CLASSIC_SYNC
                                                      : ESK_CLASSIC_HEARTBEAT;
    esk_arena_fini(&real->answer.arena);
}

static struct esk_classic_host host = {.answer = answered};

static void prepare(struct call *call, enum esk_classic_action action) {
    struct esk_classic_call *real = &call->real;
    struct esk_arena *arena = &real->answer.arena;
    struct esk_member_protocol *protocol = esk_arena_alloc(arena, sizeof(*protocol));
    *protocol = (struct esk_member_protocol){esk_slice_text("p"), esk_slice(&call->offer, 1)};
    call->got.err = call->wanted.err = PENDING;
    real->action = action;
    real->member = (struct esk_member_identity){
        id_text(arena, call->id), call->is_static ? esk_slice_text("c") : esk_slice(nullptr, 0),
        call->generation};
    real->protocol_type = esk_slice_text("consumer");
    real->join = (struct esk_classic_join){
        .client_id = esk_slice_text("c"),
        .session_timeout_ms = SESSION_MS,
        .rebalance_timeout_ms = REBALANCE_MS,
        .protocols = protocol,
        .protocol_count = 1,
        .asks_for_id = below(2) == 0,
        .can_skip_assignment = true,
    };
    esk_store_u32(real->join.random, (uint32_t)call->fresh_id);
    real->peer_count = action == ESK_CLASSIC_SYNC ? (uint32_t)model.count : 1;
    real->peers = esk_arena_alloc_array(arena, real->peer_count + 1, sizeof(*real->peers));
    real->peers[0] =
        (struct esk_classic_peer){.id = real->member.id, .instance_id = real->member.instance_id};
    for (int i = 0; action == ESK_CLASSIC_SYNC && i < model.count; i++) {
        int share = call->fresh_id * 1000 + model.members[i].id;
        real->peers[i].id = id_text(arena, model.members[i].id);
        real->peers[i].bytes = esk_arena_copy(arena, esk_slice(&share, sizeof(share)));
    }
}

static void make_call(unsigned client_count) {
    int number = CLIENTS - 1 - (int)below(client_count);
    number = number == CLIENTS - 1 && below(4) > 0 ? number - 1 : number;
    const struct client *client = &clients[number];
    struct call *call = &calls[call_count++];
    *call = (struct call){
        .client = number,
        .id = client->id,
        .generation = client->generation,
        .fresh_id = call_count,
        .is_static = number >= CLIENTS - 2,
        .offer = below(12) == 0,
    };
    prepare(call, below(8) == 0 ? (enum esk_classic_action)below(4) : client->next);
    model_step(call);
    esk_classic_step(&group, &call->real, now_ms);
}

static void end_waits(struct call *call) {
    EACH(m) {
        if (call == nullptr || m->waiting == call) {
            deliver(m, ESK_ERR_UNAVAILABLE);
        }
    }
    if (call == nullptr || model.leaving == call) {
        deliver_to_leaver(ESK_ERR_UNAVAILABLE);
    }
    esk_classic_end_waits(&group, call == nullptr ? nullptr : &call->real, now_ms);
}

static void end_store(enum esk_err err) {
    if (err == ESK_OK) {
        on_disk = in_flight;
        metadata_on_disk.size = 0;
        esk_buffer_append(&metadata_on_disk, metadata_in_flight.data, metadata_in_flight.size);
    }
    model_stored(err);
    esk_classic_store_end(&group, err, now_ms);
}

static void start(void) {
    model = (struct model){.generation = on_disk.generation};
    for (int i = 0; i < on_disk.count; i++) {
        const struct member *m = &on_disk.members[i];
        if (!m->is_pending) {
            model.members[model.count++] = (struct member){
                m->id, m->share, m->is_static, .offer = m->offer, .last_contact_ms = now_ms};
            model.phase = ESK_GROUP_STABLE;
            model.has_plan = true;
        }
    }
    esk_classic_init(&group, &host, on_disk.generation, esk_buffer_slice(&metadata_on_disk),
                     now_ms);
}

static void stop(void) {
    end_waits(nullptr);
    esk_classic_fini(&group);
    assert_int_equal(host.bytes, 0);
}

static void step(unsigned client_count) {
    unsigned choice = below(100);
    if (choice == 0) {
        stop();
        start();
    } else if (choice < 4 && call_count > 0) {
        end_waits(&calls[call_count - 1]);
    } else if (choice < 25) {
        for (unsigned ms = below(choice > 5 ? 6 : below(8) ? 60 : 1500); ms > 0; ms--) {
            if (group.due_ms <= ++now_ms) {
                esk_classic_tick(&group, now_ms);
            }
            model_tick();
        }
    } else if (choice < 55 && group.is_storing) {
        end_store(below(6) == 0 ? ESK_ERR_NO_SPACE : ESK_OK);
    } else {
        make_call(client_count);
    }
}

static bool agree(void) {
    bool same = group.phase == model.phase && group.generation == model.generation &&
                (int)group.member_count == added() && (int)group.by_id.count == model.count &&
                group.is_dirty == model.needs_store;
    for (int i = 0; i < call_count; i++) {
        same &= memcmp(&calls[i].got, &calls[i].wanted, sizeof(struct outcome)) == 0;
    }
    return same;
}

static void run_seed(unsigned seed) {
    random_state = seed;
    now_ms = 1;
    host.initial_delay_ms = delay_ms = seed % 2 * UINT64_C(10);
    call_count = 0;
    on_disk = (struct model){0};
    memset(clients, 0, sizeof(clients));
    start();
    for (int i = 0; i < STEPS; i++) {
        step(2 + seed % 3);
        if (!agree()) {
            fail_msg("seed %u, step %d: phase %d of generation %d, the model has %d of %d", seed, i,
                     (int)group.phase, group.generation, (int)model.phase, model.generation);
        }
        if (esk_classic_wants_store(&group)) {
            model.needs_store = false;
            in_flight = model;
            metadata_in_flight.size = 0;
            esk_classic_store_begin(&group, &metadata_in_flight);
            assert_int_equal(
                esk_classic_metadata_check(esk_buffer_slice(&metadata_in_flight), nullptr), ESK_OK);
        }
        assert_true(esk_classic_is_occupied(&group) ||
                    (!group.is_storing && on_disk.phase == ESK_GROUP_EMPTY));
    }
    stop();
    for (int i = 0; i < call_count; i++) {
        assert_int_not_equal(calls[i].got.err, PENDING);
    }
    esk_buffer_fini(&metadata_in_flight);
    esk_buffer_fini(&metadata_on_disk);
}

static void a_group_answers_as_its_model(void **) {
    host.bytes_max = SIZE_MAX;
    for (unsigned seed = 1; seed <= SEEDS; seed++) {
        run_seed(seed);
    }
    static const enum esk_err outcomes[] = {
        ESK_OK,           ESK_ERR_REBALANCING, ESK_ERR_UNKNOWN_MEMBER, ESK_ERR_FENCED_MEMBER,
        ESK_ERR_NO_SPACE, ESK_ERR_UNAVAILABLE};
    /* The seeds must cover each of these outcomes. */
    for (size_t i = 0; i < countof(outcomes); i++) {
        assert_true(seen[ESK_CLASSIC_JOIN][outcomes[i]] > 100);
        assert_true(seen[ESK_CLASSIC_SYNC][outcomes[i]] > 100);
    }
}

/* --- Tests of the group's limits --- */

static int ask_for_id(int fresh_id, size_t metadata_bytes) {
    struct call call = {.fresh_id = fresh_id};
    void *metadata = esk_alloc_zeroed(1, metadata_bytes);
    prepare(&call, ESK_CLASSIC_JOIN);
    call.real.join.asks_for_id = true;
    call.real.join.protocols =
        &(struct esk_member_protocol){esk_slice_text("p"), esk_slice(metadata, metadata_bytes)};
    esk_classic_step(&group, &call.real, now_ms);
    free(metadata);
    return call.got.err;
}

static void unused_member_ids_are_bounded_and_expire(void **) {
    on_disk = (struct model){0};
    host.bytes_max = 100000;
    start();
    assert_int_equal(ask_for_id(1, 100000), ESK_ERR_UNAVAILABLE);
    host.bytes_max = SIZE_MAX;
    assert_int_equal(ask_for_id(1, ESK_CLASSIC_BYTES_MAX / 2), ESK_ERR_MEMBER_ID_REQUIRED);
    assert_int_equal(ask_for_id(2, ESK_CLASSIC_BYTES_MAX / 2), ESK_ERR_GROUP_FULL);
    for (int id = 2; id <= ESK_GROUP_MEMBERS_MAX; id++) {
        assert_int_equal(ask_for_id(id, 1), ESK_ERR_MEMBER_ID_REQUIRED);
    }
    assert_int_equal(ask_for_id(9999, 1), ESK_ERR_GROUP_FULL);
    esk_classic_tick(&group, group.due_ms);
    assert_int_equal(host.bytes, 0);
    stop();
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_group_answers_as_its_model),
        cmocka_unit_test(unused_member_ids_are_bounded_and_expire),
    };
    return cmocka_run_group_tests(tests, nullptr, nullptr);
}
