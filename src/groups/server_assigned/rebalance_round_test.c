/* SPDX-License-Identifier: Apache-2.0 */
/* Runs rebalance rounds against a model of the clients. Each client acts only on the responses that
 * it received, revokes with a delay, loses responses, leaves or crashes. Topics grow, and the state
 * passes through entries and snapshots. From the clients' point of view, no partition may ever have
 * two holders. After the faults end, every partition must have a holder and the assignment must be
 * balanced. */
#include "groups/server_assigned/rebalance_round.h"

#include "groups/consumer_protocol.h"
#include "groups/offsets/offsets.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdcountof.h>
#include <stdio.h>
#include <stdlib.h>

#include <cmocka.h>

#define CLIENTS 8
#define TOPICS 3
#define PARTITIONS_MAX 10
/* The model keeps sets as bit masks, with a bit per partition. Standby tasks are shifted by this
 * much. */
#define STANDBY_SHIFT 32
#define SEEDS 150
#define GROUP esk_slice_text("g")

static const char *const topic_names[TOPICS] = {"a", "b", "c"};
static unsigned short_entries; /* Of all seeds. */

struct client {
    enum esk_group_protocol group_protocol;
    bool is_static, is_member;
    bool must_join, must_sync; /* For classic members; must_join also for HTTP members. */
    char name[16], instance[16];
    uint64_t id;
    int32_t epoch;
    unsigned topics;
    uint64_t told, holds;
    struct esk_server_assigned_call call;
    struct esk_classic_call classic;
    struct esk_member_protocol protocol;
    struct esk_group_edit *edit;
    bool has_called;
};

struct model {
    uint64_t seed, random;
    bool is_streams, wants_ranges, is_calm;
    uint32_t partitions[TOPICS];
    struct client clients[CLIENTS];
    struct esk_offsets offsets;
    struct esk_topic_directory *directory;
    struct esk_rebalance_round round;
    struct esk_arena arena;
    unsigned entries, names;
};

#define EACH_CLIENT(one, model)                                                                    \
    for (struct client * (one) = (model)->clients; (one) < (model)->clients + CLIENTS; (one)++)

static void expect(const struct model *model, bool holds, const char *what) {
    if (!holds) {
        fail_msg("seed %u: %s", (unsigned)model->seed, what);
    }
}

static unsigned draw(struct model *model, unsigned below) {
    model->random = model->random * UINT64_C(6364136223846793005) + 1;
    return (unsigned)(model->random >> 33) % below;
}

static bool strikes(struct model *model, unsigned one_in) {
    return !model->is_calm && draw(model, one_in) == 0;
}

/* --- conversion between bit masks and partition sets --- */

static uint64_t place_of(const struct model *model, unsigned bit) {
    unsigned topic = bit % STANDBY_SHIFT / PARTITIONS_MAX;
    uint64_t id = model->is_streams && topic < TOPICS
                      ? esk_subtopology_id(esk_slice_text(topic_names[topic]))
                      : topic + 100;
    return esk_topic_partition_pack(id | (bit >= STANDBY_SHIFT ? ESK_TOPIC_STANDBY : 0),
                                    bit % STANDBY_SHIFT % PARTITIONS_MAX);
}

static struct esk_slice set_of(struct model *model, uint64_t bits) {
    struct esk_buffer heap = {0};
    for (; bits != 0; bits &= bits - 1) {
        uint64_t topic_partition = place_of(model, (unsigned)__builtin_ctzll(bits));
        esk_partition_set_add(&heap, esk_topic_partition_topic(topic_partition),
                              esk_topic_partition_index(topic_partition));
    }
    return esk_partition_set_seal(&heap, &model->arena);
}

static uint64_t bits_of(const struct model *model, struct esk_slice set) {
    uint64_t bits = 0;
    ESK_PARTITION_SET_EACH(at, set) {
        for (unsigned base = 0; base < 2 * TOPICS; base++) {
            unsigned bit = base / TOPICS * STANDBY_SHIFT + base % TOPICS * PARTITIONS_MAX +
                           esk_topic_partition_index(at.topic_partition);
            bits |= (uint64_t)(place_of(model, bit) == at.topic_partition) << bit;
        }
    }
    return bits;
}

static uint64_t partitions_of(const struct model *model, unsigned topics) {
    uint64_t bits = 0;
    for (unsigned t = 0; t < TOPICS; t++) {
        bits |=
            topics >> t & 1 ? ((UINT64_C(1) << model->partitions[t]) - 1) << t * PARTITIONS_MAX : 0;
    }
    return bits;
}

/* Builds a topology with one subtopology per topic. The topic is both source and changelog. */
static struct esk_slice make_topology(struct model *model) {
    static const enum esk_topology_role roles[] = {ESK_ROLE_TASKS, ESK_ROLE_SOURCE,
                                                   ESK_ROLE_CHANGELOG};
    struct esk_topology_row rows[3 * TOPICS];
    for (size_t i = 0; i < countof(rows); i++) {
        struct esk_slice name = esk_slice_text(topic_names[i / 3]);
        rows[i] =
            (struct esk_topology_row){.role = roles[i % 3], .subtopology = name, .topic = name};
    }
    return esk_topology_pack(rows, countof(rows), &model->arena);
}

/* --- client requests --- */

static void say_heartbeat(struct model *model, struct client *client) {
    struct esk_server_assigned_call *call = &client->call;
    struct esk_buffer names = {0};
    for (unsigned t = 0; t < TOPICS; t++) {
        esk_texts_add(&names, esk_slice_text(client->topics >> t & 1 ? topic_names[t] : "none"));
    }
    call->name = esk_slice_text(client->name);
    call->epoch = client->epoch;
    call->attributes[ESK_ATTRIBUTE_TOPICS] = esk_buffer_move_to_arena(&names, &model->arena);
    call->attributes[ESK_ATTRIBUTE_ASSIGNOR] = esk_slice_text(model->wants_ranges ? "range" : "");
    call->attributes[ESK_ATTRIBUTE_INSTANCE] =
        client->is_static ? esk_slice_text(client->instance) : esk_slice(nullptr, 0);
    call->owned = client->epoch > 0 && strikes(model, 3) ? esk_slice(nullptr, 0)
                                                         : set_of(model, client->holds);
    if (model->is_streams && client->epoch == 0) {
        call->attributes[ESK_ATTRIBUTE_PROCESS] =
            esk_slice(&"wxyz"[(client - model->clients) / 2], 1);
        call->topology = make_topology(model);
    }
    if (client->epoch > 0 && client != model->clients && strikes(model, 15)) {
        call->epoch = client->is_static ? ESK_EPOCH_STATIC_LEAVE : ESK_EPOCH_LEAVE;
        client->holds = client->told = 0;
    }
}

/* Builds the next call of a cooperative classic member, whose join reports the partitions it
 * owns. */
static void say_classic(struct model *model, struct client *client) {
    struct esk_buffer bytes = {0};
    struct esk_slice owned = esk_topic_directory_assignment(
        model->directory, set_of(model, client->holds), &model->arena);
    esk_consumer_bytes_begin(&bytes);
    bytes.data[1] = 1; /* Set the subscription's version to 1. */
    for (unsigned t = 0; t < TOPICS; t++) {
        esk_consumer_subscription_add(
            &bytes, esk_slice_text(client->topics >> t & 1 ? topic_names[t] : "none"));
    }
    esk_buffer_u32(&bytes, 0);
    esk_buffer_append(&bytes, owned.data + 2, owned.size - 6);
    client->protocol = (struct esk_member_protocol){
        esk_slice_text("p"), esk_buffer_move_to_arena(&bytes, &model->arena)};
    client->call.classic = &client->classic;
    client->classic = (struct esk_classic_call){
        .action = client->must_join   ? ESK_CLASSIC_JOIN
                  : client->must_sync ? ESK_CLASSIC_SYNC
                                      : ESK_CLASSIC_HEARTBEAT,
        .member = {.id = esk_slice_text(client->name), .generation = client->epoch},
        .protocol_type = esk_slice_text("consumer"),
        .join = {.protocols = &client->protocol, .protocol_count = 1},
    };
}

static void say_http_join(struct model *model, struct client *client) {
    struct esk_group_topic *topics = esk_arena_alloc_array(&model->arena, TOPICS, sizeof(*topics));
    client->edit = &model->round.edits[model->round.edit_count++];
    *client->edit = (struct esk_group_edit){
        .join = true, .member_id = client->id, .fresh_id = model->random, .topics = topics};
    for (unsigned t = 0; t < TOPICS; t++) {
        if (client->topics >> t & 1) {
            topics[client->edit->topic_count++] =
                (struct esk_group_topic){t + 100, model->partitions[t], nullptr};
        }
    }
}

static void start_process(struct model *model, struct client *client) {
    snprintf(client->name, sizeof(client->name), "m%u", model->names++);
    client->holds = client->told = 0;
    client->epoch = 0;
    client->must_join = true;
    client->is_member = false;
}

static void say_something(struct model *model, struct client *client) {
    /* The client crashes. */
    if (client->is_member && client != model->clients && strikes(model, 25)) {
        model->round.edits[model->round.edit_count++] =
            (struct esk_group_edit){.forced = true, .member_id = client->id};
        start_process(model, client);
        return;
    }
    if (!model->is_streams && model->seed % 2 == 0 && strikes(model, 10)) {
        client->topics = draw(model, 1 << TOPICS);
        client->must_join = true;
    }
    client->holds &= strikes(model, 2) ? client->holds : client->told;
    client->call = (struct esk_server_assigned_call){.group_protocol = client->group_protocol,
                                                     .member_id = client->id,
                                                     .fetches = !strikes(model, 2)};
    client->has_called = true;
    if (client->group_protocol == ESK_GROUP_PROTOCOL_HTTP && client->must_join) {
        say_http_join(model, client);
        return;
    }
    if (client->group_protocol != ESK_GROUP_PROTOCOL_HTTP) {
        (client->group_protocol == ESK_GROUP_PROTOCOL_CLASSIC ? say_classic
                                                              : say_heartbeat)(model, client);
    }
    model->round.calls[model->round.call_count++] = &client->call;
}

/* --- client handling of responses --- */

static void take_assignment(struct client *client, uint64_t told) {
    client->told = told;
    client->holds = (client->holds & ~(told << STANDBY_SHIFT)) | told;
}

static void receive_answer(struct model *model, struct client *client) {
    const struct esk_membership *stored = &esk_offsets_group(&model->offsets, GROUP)->membership;
    enum esk_err err = client->edit != nullptr ? client->edit->err : client->call.err;
    if (err == ESK_ERR_MEMBER_EPOCH) {
        expect(model, client->call.owned.data == nullptr, "a lost answer alone fences nobody");
        client->holds = client->told = 0;
        client->epoch = 0;
        return;
    }
    expect(model, err == ESK_OK || err == ESK_ERR_REBALANCING, "a call is refused");
    if (client->call.epoch < 0) {
        start_process(model, client);
        return;
    }
    client->id = client->edit != nullptr ? client->edit->member_id : client->call.member_id;
    client->is_member = true;
    const struct esk_member_state member_state =
        esk_member_state_of(&stored->members[esk_membership_find(stored, client->id)]);
    uint64_t assigned = bits_of(model, member_state.assigned);
    expect(model, member_state.epoch >= client->epoch, "an epoch goes back");
    client->must_join = err == ESK_ERR_REBALANCING;
    if (client->group_protocol == ESK_GROUP_PROTOCOL_CLASSIC) {
        client->must_sync = client->classic.action == ESK_CLASSIC_JOIN;
        client->epoch = client->must_sync ? client->classic.answer.generation : client->epoch;
        take_assignment(client,
                        client->classic.action == ESK_CLASSIC_SYNC ? assigned : client->told);
    } else if (client->group_protocol != ESK_GROUP_PROTOCOL_HTTP && !strikes(model, 6)) {
        client->epoch = member_state.epoch;
        take_assignment(client, assigned);
    } else if (client->group_protocol == ESK_GROUP_PROTOCOL_HTTP &&
               (client->edit != nullptr || client->call.fetches)) {
        expect(model, member_state.epoch != client->epoch || assigned == client->told,
               "a generation has two assignments");
        client->epoch = member_state.epoch;
        client->holds = client->told = assigned;
    }
}

/* --- The simulated coordinator --- */

static void apply_payload(void *context, struct esk_slice payload) {
    struct esk_offsets *offsets = context;
    const struct esk_entry entry = {.kind = ESK_ENTRY_OFFSETS, .payload = payload};
    assert_int_equal(offsets->machine.ops->apply(&offsets->machine, &entry, nullptr), ESK_OK);
}

static void start_from_snapshot(struct model *model) {
    struct esk_offsets restored;
    esk_offsets_init(&restored);
    model->offsets.machine.ops->snapshot(&model->offsets.machine, apply_payload, &restored);
    assert_int_equal(restored.member_state_bytes, model->offsets.member_state_bytes);
    esk_offsets_fini(&model->offsets);
    esk_offsets_init(&model->offsets); /* The struct contains list heads, so it cannot be moved. */
    restored.machine.ops->snapshot(&restored.machine, apply_payload, &model->offsets);
    esk_offsets_fini(&restored);
}

static struct esk_slice bytes_of(const struct esk_block *block) {
    return block == nullptr ? esk_slice("", 0) : esk_slice(block->data, block->size);
}

/* Wherever a short round is possible, it must have the results of the full one. */
static void run_short_and_full(struct model *model) {
    struct esk_rebalance_round *round = &model->round;
    struct esk_server_assigned_call calls[CLIENTS], *pointers[CLIENTS];
    struct esk_rebalance_round other = *round;
    for (size_t i = 0; i < round->call_count; i++) {
        calls[i] = *round->calls[i];
        pointers[i] = &calls[i];
    }
    other.calls = pointers;
    const bool is_short = round->call_count > 0 && esk_rebalance_round_try_short(&other);
    esk_rebalance_round_run(round);
    if (!is_short) {
        return;
    }
    short_entries += other.payload != nullptr;
    expect(model, esk_slice_equal(bytes_of(other.payload), bytes_of(round->payload)),
           "a short round writes another entry");
    for (size_t i = 0; i < round->call_count; i++) {
        const struct esk_server_assigned_call *full = round->calls[i];
        expect(model,
               calls[i].err == full->err && calls[i].member_id == full->member_id &&
                   calls[i].assignment_changed == full->assignment_changed,
               "a short round gives another answer");
    }
    esk_block_release(other.payload);
}

static void run_round(struct model *model) {
    const struct esk_consumer_group_state *state = esk_offsets_group(&model->offsets, GROUP);
    struct esk_membership old =
        state == nullptr ? (struct esk_membership){0} : esk_membership_copy(&state->membership);
    for (uint32_t t = 0; !model->is_streams && t < old.topic_count; t++) {
        struct esk_group_topic *topic = &old.topics[t];
        topic->owners = esk_realloc(topic->owners, PARTITIONS_MAX * sizeof(*topic->owners));
        while (topic->partition_count < model->partitions[topic->id - 100]) {
            topic->owners[topic->partition_count++] = ESK_NO_OWNER;
        }
    }
    model->round.old = &old;
    model->round.generation = state == nullptr ? 0 : state->generation;
    run_short_and_full(model);
    if (model->round.payload != nullptr) {
        apply_payload(&model->offsets,
                      esk_slice(model->round.payload->data, model->round.payload->size));
        model->entries++;
    }
    esk_block_release(model->round.payload);
    esk_membership_fini(&model->round.made);
    esk_membership_fini(&old);
}

static void check_holders(struct model *model) {
    uint32_t active = 0;
    uint32_t of_process[CLIENTS / 2] = {0};
    EACH_CLIENT(client, model) {
        uint32_t tasks = (uint32_t)(client->holds | client->holds >> STANDBY_SHIFT);
        expect(model, (active & client->holds) == 0, "a place has two holders");
        expect(model, (of_process[(client - model->clients) / 2] & tasks) == 0,
               "a process has a task twice");
        active |= (uint32_t)client->holds;
        of_process[(client - model->clients) / 2] |= tasks;
    }
}

static void take_step(struct model *model) {
    struct esk_group_edit edits[CLIENTS];
    struct esk_server_assigned_call *calls[CLIENTS];
    model->directory = esk_topic_directory_create();
    model->round = (struct esk_rebalance_round){.group = GROUP,
                                                .edits = edits,
                                                .calls = calls,
                                                .directory = model->directory,
                                                .have_topics_changed = draw(model, 4) == 0,
                                                .bytes_max = ESK_MEMBER_STATES_BYTES_MAX,
                                                .grown_bytes_max = ESK_MEMBER_STATES_BYTES_MAX,
                                                .standby_count = 1};
    for (unsigned t = 0; t < TOPICS; t++) {
        model->partitions[t] += model->round.have_topics_changed &&
                                model->partitions[t] < PARTITIONS_MAX && strikes(model, 8);
        esk_topic_directory_add(model->directory,
                                (struct esk_listed_topic){.id = t + 100,
                                                          .partition_count = model->partitions[t],
                                                          .name = esk_slice_text(topic_names[t])});
    }
    EACH_CLIENT(client, model) {
        client->edit = nullptr;
        client->has_called = false;
        if (model->entries == 0 ? client == model->clients : !strikes(model, 2)) {
            say_something(model, client);
        }
    }
    run_round(model);
    if (draw(model, 10) == 0) {
        start_from_snapshot(model);
    }
    EACH_CLIENT(client, model) {
        if (client->has_called) {
            receive_answer(model, client);
        }
        esk_arena_fini(&client->classic.answer.arena);
    }
    check_holders(model);
    model->round = (struct esk_rebalance_round){0};
    esk_topic_directory_release(model->directory);
    esk_arena_fini(&model->arena);
}

static void check_reconciled(struct model *model) {
    uint64_t held = 0;
    uint64_t read = 0;
    EACH_CLIENT(client, model) {
        uint64_t own = partitions_of(model, client->topics);
        expect(model, ((uint32_t)client->holds & ~own) == 0, "a member has what it does not read");
        held |= client->holds;
        read |= own;
        EACH_CLIENT(other, model) {
            int lead = __builtin_popcount((uint32_t)other->holds) -
                       __builtin_popcount((uint32_t)client->holds);
            expect(model, model->wants_ranges || lead < 2 || (other->holds & own) == 0,
                   "it is uneven");
        }
    }
    expect(model, held == (model->is_streams ? read | read << STANDBY_SHIFT : read),
           "a place has no holder");
}

/* Runs one seed. The first client never leaves, so that the group always has member states. */
static void run_seed(uint64_t seed, bool is_streams) {
    struct model model = {.seed = seed,
                          .random = seed,
                          .is_streams = is_streams,
                          .wants_ranges = !is_streams && seed % 3 == 0,
                          .partitions = {1, 4, 7}};
    esk_offsets_init(&model.offsets);
    EACH_CLIENT(client, &model) {
        const bool is_consumer = client == model.clients || seed % 5 == 0;
        client->group_protocol = is_streams    ? ESK_GROUP_PROTOCOL_STREAMS
                                 : is_consumer ? ESK_GROUP_PROTOCOL_CONSUMER
                                               : (enum esk_group_protocol)draw(&model, 3);
        client->is_static = draw(&model, 3) == 0;
        client->topics = (1 << TOPICS) - 1;
        start_process(&model, client);
        memcpy(client->instance, client->name, sizeof(client->name));
    }
    for (unsigned step = 0; step < 90; step++) {
        model.is_calm = step >= 70;
        take_step(&model);
    }
    check_reconciled(&model);
    unsigned entries = model.entries;
    for (unsigned step = 0; step < 8; step++) {
        take_step(&model);
    }
    expect(&model, model.entries == entries, "a group at rest writes");
    esk_offsets_fini(&model.offsets);
}

static void consumers_of_all_protocols_never_share_a_partition_and_converge(void **) {
    for (uint64_t seed = 1; seed <= SEEDS; seed++) {
        run_seed(seed, false);
    }
    assert_true(short_entries > SEEDS);
}

static void streams_members_with_standbys_never_share_a_task_and_converge(void **) {
    for (uint64_t seed = 1; seed <= SEEDS; seed++) {
        run_seed(seed, true);
    }
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(consumers_of_all_protocols_never_share_a_partition_and_converge),
        cmocka_unit_test(streams_members_with_standbys_never_share_a_task_and_converge),
    };
    return cmocka_run_group_tests(tests, nullptr, nullptr);
}
