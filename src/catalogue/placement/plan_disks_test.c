/* SPDX-License-Identifier: Apache-2.0 */
/* Tests how plans treat disk use, and how they spread new partitions. */
#include "catalogue/placement/plan.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdcountof.h>
#include <stdio.h>

#include <cmocka.h>

#define FIRST 5
#define GROUPS_MAX 512
#define DISK 1000000
#define PERCENT (DISK / 100)

static struct {
    struct esk_catalogue catalogue;
    struct esk_buffer placements;
    uint64_t sizes[GROUPS_MAX];
    uint64_t totals[ESK_NODES_MAX + 1], other_bytes[ESK_NODES_MAX + 1]; /* Indexed by node id. */
    uint32_t dead_node, journal_count;
    uint64_t moved_bytes;
    uint32_t moves[ESK_MOVE_BALANCE + 1];
    /* For each replica, by its group and present node, the nodes that it has been on. */
    uint32_t visited[GROUPS_MAX][ESK_NODES_MAX + 1];
    uint64_t dice; /* If not 0, moves are postponed and completed at random. */
    bool has_postponed;
} world;

static int teardown(void **) {
    esk_catalogue_fini(&world.catalogue);
    esk_buffer_fini(&world.placements);
    return 0;
}

static int setup(void **) {
    memset(&world, 0, sizeof(world));
    world.journal_count = 2;
    esk_catalogue_init(&world.catalogue, FIRST);
    return 0;
}

static void begin_anew(void) {
    teardown(nullptr);
    setup(nullptr);
}

static uint32_t roll(uint32_t sides) {
    world.dice = world.dice * 6364136223846793005u + 1442695040888963407u;
    return (uint32_t)(world.dice >> 33) % sides;
}

static void revise(struct esk_catalogue_change change) {
    struct esk_buffer inner = {0}, outer = {0};
    if (change.kind != 0) {
        esk_catalogue_encode(&inner, &change);
    }
    const struct esk_catalogue_change revised = {
        .kind = ESK_CATALOGUE_REVISED,
        .revised = {world.catalogue.revision + 1, 1, esk_buffer_slice(&inner),
                    .placements = esk_buffer_slice(&world.placements)}};
    esk_catalogue_encode(&outer, &revised);
    assert_int_equal(
        esk_catalogue_apply(&world.catalogue, esk_buffer_slice(&outer), nullptr, nullptr), ESK_OK);
    world.placements.size = 0;
    esk_buffer_fini(&inner);
    esk_buffer_fini(&outer);
}

static void describe(uint32_t id, enum esk_node_state state, const char *rack) {
    revise((struct esk_catalogue_change){
        .kind = ESK_CATALOGUE_NODE_DESCRIBED,
        .node_described = {.node = id, .state = (uint8_t)state, .rack = esk_slice(rack, 1)}});
}

/* Adds one node for each letter, which names the node's rack. */
static void add_nodes(const char *racks) {
    for (; *racks != '\0'; racks++) {
        world.totals[world.catalogue.nodes.next_id] = DISK;
        describe(world.catalogue.nodes.next_id, ESK_NODE_ACTIVE, racks);
    }
}

static struct esk_placement placement_of(uint64_t group_id) {
    return esk_catalogue_placement(&world.catalogue, group_id);
}

static bool holds(uint32_t node, uint64_t group_id) {
    const struct esk_placement placement = placement_of(group_id);
    return esk_placement_on(&placement, node) != nullptr;
}

static uint64_t used_bytes(uint32_t node) {
    uint64_t bytes = world.other_bytes[node];
    for (uint64_t id = FIRST; id < world.catalogue.next_group; id++) {
        bytes += holds(node, id) ? world.sizes[id] : 0;
    }
    return bytes;
}

static uint64_t size_of(struct esk_plan *, uint64_t group_id) {
    return world.sizes[group_id];
}

/* Checks a move for disk use or balance: its target stays below the threshold, and has never held
 * the replica. */
static bool accept(struct esk_plan *plan, const struct esk_placement *old,
                   const struct esk_placement *next) {
    uint32_t from = 0, to = 0, *visited = world.visited[old->group_id];
    if (world.dice != 0 && roll(3) == 0) {
        world.has_postponed = true;
        return false;
    }
    for (uint32_t i = 0; i < next->count; i++) {
        from = next->replicas[i].is_leaving ? next->replicas[i].node : from;
        to = next->replicas[i].is_adding ? next->replicas[i].node : to;
    }
    if (next->reason == ESK_MOVE_DISK_USE || next->reason == ESK_MOVE_BALANCE) {
        const struct esk_plan_node *target = esk_plan_node(plan, to);
        assert_true(target->used_bytes + target->arriving_bytes + world.sizes[old->group_id] <=
                    target->total_bytes / 100 * 80);
        assert_int_equal(visited[from] >> to & 1, 0);
        assert_false(world.dice != 0 && esk_placement_has_left(old, to));
        visited[to] = visited[from] | 1u << from;
        visited[from] = 0;
    } else if (to != 0) {
        visited[to] = 0;
    }
    world.moves[next->reason]++;
    world.moved_bytes += to != 0 ? world.sizes[old->group_id] : 0;
    esk_placement_write(next, &world.placements);
    return true;
}

static struct esk_plan plan_now(void) {
    struct esk_plan plan;
    esk_plan_init(&plan, &world.catalogue);
    plan.size_bytes = size_of;
    plan.accept = accept;
    plan.disk_percent = 80;
    plan.journal_count = world.journal_count;
    for (struct esk_plan_node *node = plan.nodes; node < plan.nodes + plan.count; node++) {
        node->total_bytes = world.totals[node->member->id];
        node->used_bytes = used_bytes(node->member->id);
        node->is_full = node->used_bytes >= node->total_bytes / 100 * 98;
        node->is_available = node->member->id != world.dead_node && !node->is_full;
    }
    return plan;
}

/* Completes the moves, or with dice some of them. Returns whether there were any. */
static bool complete_moves(void) {
    bool has_moves = false;
    for (uint64_t id = 0; id < world.catalogue.next_group; id++) {
        const struct esk_placement placement = placement_of(id);
        has_moves |= placement.is_moving;
        if (placement.is_moving && (world.dice == 0 || roll(2) == 0)) {
            const struct esk_placement done = esk_placement_complete_move(&placement);
            esk_placement_write(&done, &world.placements);
        }
    }
    revise((struct esk_catalogue_change){0});
    return has_moves;
}

static void follow_plans(void) {
    for (unsigned round = 0;; round++) {
        struct esk_plan plan = plan_now();
        assert_true(round < 200);
        world.has_postponed = false;
        esk_plan_rebalance(&plan);
        revise((struct esk_catalogue_change){0});
        if (!complete_moves() && plan.accepted == 0 && !world.has_postponed) {
            return;
        }
    }
}

static uint64_t add_topic(uint32_t count, int replicas) {
    const struct esk_topic_groups groups = {world.catalogue.next_group, 0, count, count};
    struct esk_plan plan = plan_now();
    char name[32], settings[32];
    snprintf(name, sizeof(name), "t%u", (unsigned)groups.first);
    snprintf(settings, sizeof(settings), "replicas=%d\n", replicas);
    esk_plan_new_partitions(&plan, &groups, 0, &(struct esk_topic_config){.replicas = replicas},
                            &world.placements);
    revise((struct esk_catalogue_change){.kind = ESK_CATALOGUE_TOPIC_DEFINED,
                                         .topic_defined = {groups.first, count, 0, 0,
                                                           esk_slice_text(name),
                                                           esk_slice_text(settings), 0}});
    return groups.first;
}

/* Gives each of the first three nodes a replica of four topics, which take 85 % of their disks. */
static void fill_three(const char *racks) {
    static const uint64_t percents[] = {50, 26, 6, 3};
    add_nodes(racks);
    for (size_t i = 0; i < 4; i++) {
        world.sizes[add_topic(1, -1)] = percents[i] * PERCENT;
    }
    follow_plans();
}

static enum esk_plan_blocker blocker_of(uint32_t node) {
    struct esk_plan plan = plan_now();
    assert_false(esk_plan_relieve(&plan));
    return esk_plan_node(&plan, node)->blocker;
}

static void pin(uint64_t group_id) {
    struct esk_placement placement = placement_of(group_id);
    placement.is_pinned = true;
    placement.serial++;
    esk_placement_write(&placement, &world.placements);
    revise((struct esk_catalogue_change){0});
}

/* --- Disk use --- */

static void a_node_gives_up_the_fewest_bytes(void **) {
    fill_three("aaa");
    world.totals[2] = world.totals[3] = 2 * DISK;
    add_nodes("a");
    struct esk_plan plan = plan_now();
    esk_plan_relieve(&plan);
    assert_int_equal(world.moved_bytes, 6 * PERCENT);
    revise((struct esk_catalogue_change){0});
    plan = plan_now();
    assert_false(esk_plan_relieve(&plan)); /* The move in progress counts. */

    complete_moves();
    world.other_bytes[1] = 3 * PERCENT + 1;
    plan = plan_now();
    esk_plan_relieve(&plan);
    assert_int_equal(world.moved_bytes, 9 * PERCENT);
}

static void a_partition_returns_to_a_node_only_if_that_is_needed(void **) {
    /* Other files on node 4, and whether its partition of 6 % then goes back to node 1. */
    static const struct {
        uint64_t percent;
        bool returns;
    } cases[] = {{77, true}, {85, false}, {93, true}};
    for (size_t i = 0; i < countof(cases); i++) {
        begin_anew();
        fill_three("aaa");
        world.totals[2] = world.totals[3] = 2 * DISK;
        add_nodes("a");
        struct esk_plan plan = plan_now();
        assert_true(esk_plan_relieve(&plan));
        revise((struct esk_catalogue_change){0});
        complete_moves();
        memset(world.visited, 0, sizeof(world.visited));
        world.sizes[FIRST] = 10 * PERCENT;
        world.other_bytes[4] = cases[i].percent * PERCENT;
        plan = plan_now();
        assert_int_equal(esk_plan_relieve(&plan), cases[i].returns);
        if (!cases[i].returns) {
            assert_int_equal(blocker_of(4), ESK_BLOCKER_RECENTLY_LEFT);
            plan = plan_now();
            esk_plan_node(&plan, 1)->accepts_returns = true;
            assert_true(esk_plan_relieve(&plan));
        }
    }
}

static void a_full_node_gets_the_room_first(void **) {
    fill_three("aaa");
    add_nodes("a");
    world.other_bytes[2] = 14 * PERCENT;
    world.other_bytes[4] = 50 * PERCENT;
    follow_plans();
    assert_false(holds(2, FIRST + 1));
    assert_true(used_bytes(2) <= 80 * PERCENT);
}

static void a_node_that_cannot_be_relieved_names_the_blocker(void **) {
    fill_three("abc");
    assert_int_equal(blocker_of(1), ESK_BLOCKER_NO_TARGET);
    world.totals[2] = world.totals[3] = 2 * DISK;
    add_nodes("b");
    assert_int_equal(blocker_of(1), ESK_BLOCKER_RACKS);
    assert_int_equal(blocker_of(2), ESK_BLOCKER_NONE);
    add_nodes("a");
    world.dead_node = 3;
    assert_int_equal(blocker_of(1), ESK_BLOCKER_REPLICA_DOWN);
    world.dead_node = 0;
    for (uint64_t id = FIRST; id < FIRST + 4; id++) {
        pin(id);
    }
    world.other_bytes[4] = 90 * PERCENT;
    assert_int_equal(blocker_of(1), ESK_BLOCKER_PINNED);
    assert_int_equal(blocker_of(4), ESK_BLOCKER_OTHER_FILES);
}

static void new_partitions_and_better_racks_avoid_a_node_above_the_threshold(void **) {
    add_nodes("aaaa");
    world.other_bytes[2] = 81 * PERCENT;
    add_topic(12, -1);
    add_nodes("b");
    world.other_bytes[5] = 81 * PERCENT;
    follow_plans();
    for (uint64_t id = FIRST; id < FIRST + 12; id++) {
        assert_false(holds(2, id) || holds(5, id));
    }
    world.other_bytes[5] = 0;
    follow_plans();
    assert_true(holds(5, FIRST));
}

static void a_drain_may_take_a_node_above_the_threshold(void **) {
    fill_three("aaa");
    add_nodes("a");
    world.totals[4] = DISK + 5 * PERCENT;
    describe(1, ESK_NODE_DRAINING, "a");
    follow_plans();
    assert_int_equal(used_bytes(1), 0);
    assert_true(world.moves[ESK_MOVE_DRAIN] >= 4);
}

static void the_history_has_its_golden_bytes(void **) {
    static const uint8_t golden[] = {4, 1, 2, 2, 2, 1, 128 | 3, 1, 0, 5, ESK_MOVE_DISK_USE, 1, 1};
    add_nodes("aa");
    const struct esk_placement first = placement_of(4);
    struct esk_placement away = esk_placement_begin_move(&first, (uint32_t[]){2}, 1, 1), read;
    esk_placement_explain(&away, &world.catalogue.nodes, ESK_MOVE_DISK_USE);
    esk_placement_write(&away, &world.placements);
    assert_int_equal(world.placements.size, sizeof(golden));
    assert_memory_equal(world.placements.data, golden, sizeof(golden));
    struct esk_reader reader = esk_reader(esk_slice(golden, sizeof(golden)));
    assert_true(esk_placement_read(&reader, &read));
    assert_true(read.reason == ESK_MOVE_DISK_USE && esk_placement_has_left(&read, 1));
}

static void generate_cluster(void) {
    static const char *const racks[] = {"a", "b", "c", "d"};
    uint32_t rack_count = 1 + roll(4), first_nodes = 3 + roll(4);
    for (uint32_t i = 0; i < first_nodes; i++) {
        add_nodes(racks[roll(rack_count)]);
    }
    for (uint32_t topics = 1 + roll(6); topics > 0; topics--) {
        uint32_t count = 1 + roll(12);
        for (uint64_t id = add_topic(count, roll(4) == 0 ? 1 : -1); count > 0; count--, id++) {
            world.sizes[id] = (uint64_t)roll(1000) << roll(8);
        }
    }
    for (uint32_t node = 1; node <= first_nodes; node++) {
        world.totals[node] = (used_bytes(node) + 1000) * 100 / (50 + roll(50));
    }
    for (uint32_t more = roll(9); more > 0; more--) {
        add_nodes(racks[roll(rack_count)]);
        world.totals[world.catalogue.nodes.next_id - 1] = world.totals[1] * (1 + roll(8)) / 4;
    }
}

/* `accept` checks each move. Those for racks take part, but may return a replica to a node. */
static void plans_end_and_move_no_replica_back(void **) {
    uint32_t relieving = 0, balancing = 0;
    for (uint64_t seed = 1201; seed <= 1500; seed++) {
        begin_anew();
        world.dice = seed;
        generate_cluster();
        follow_plans();
        struct esk_plan plan = plan_now();
        assert_false(esk_plan_relieve(&plan));
        for (struct esk_plan_node *node = plan.nodes; node < plan.nodes + plan.count; node++) {
            assert_int_equal(esk_plan_is_above_threshold(&plan, node),
                             node->blocker != ESK_BLOCKER_NONE);
        }
        relieving += world.moves[ESK_MOVE_DISK_USE];
        balancing += world.moves[ESK_MOVE_BALANCE];
    }
    assert_true(relieving > 300 && balancing > 300);
}

/* --- Spreading new partitions --- */

static void expect_spread_over_journals(uint32_t node, uint32_t partitions, uint32_t slack) {
    uint32_t counts[4] = {0}, total = 0;
    for (uint64_t id = FIRST; id < FIRST + partitions; id++) {
        counts[id % world.journal_count] += holds(node, id);
        total += holds(node, id);
    }
    for (uint32_t i = 0; i < world.journal_count; i++) {
        assert_in_range(counts[i], 0,
                        (total + world.journal_count - 1) / world.journal_count + slack);
    }
}

static void a_topic_uses_all_journals_with_any_number_of_nodes(void **) {
    for (uint32_t round = 0; round < 14 * 3 * 4; round++) {
        uint32_t nodes = 2 + round % 14, partitions = round / 42 % 2 == 0 ? 120 : 4 * nodes;
        begin_anew();
        world.journal_count = 2 + round / 14 % 3;
        for (uint32_t i = 0; i < nodes; i++) {
            add_nodes((const char *[]){"a", "b", "c"}[round < 84 ? 0 : i % 3]);
        }
        add_topic(partitions, -1);
        for (uint32_t node = 1; node <= nodes; node++) {
            expect_spread_over_journals(node, partitions, 1);
        }
    }
}

static uint32_t followers_of(uint32_t leader) {
    uint32_t followers = 0;
    for (uint64_t id = FIRST; id < world.catalogue.next_group; id++) {
        const struct esk_placement placement = placement_of(id);
        for (uint32_t i = 1; placement.replicas[0].node == leader && i < placement.count; i++) {
            followers |= 1u << placement.replicas[i].node;
        }
    }
    return (uint32_t)__builtin_popcount(followers);
}

static void a_leader_has_many_different_followers(void **) {
    for (uint32_t topics = 1; topics <= 120; topics *= 120) {
        begin_anew();
        add_nodes("aaaaaaaaaaaaaaa");
        follow_plans();
        for (uint32_t i = 0; i < topics; i++) {
            add_topic(120 / topics, -1);
        }
        for (uint32_t node = 1; node <= 15; node++) {
            assert_in_range(followers_of(node), topics == 1 ? 12 : 6, 14);
        }
    }
}

int main(void) {
#define TEST(name) cmocka_unit_test_setup_teardown(name, setup, teardown)
    const struct CMUnitTest tests[] = {
        TEST(a_node_gives_up_the_fewest_bytes),
        TEST(a_partition_returns_to_a_node_only_if_that_is_needed),
        TEST(a_full_node_gets_the_room_first),
        TEST(a_node_that_cannot_be_relieved_names_the_blocker),
        TEST(new_partitions_and_better_racks_avoid_a_node_above_the_threshold),
        TEST(a_drain_may_take_a_node_above_the_threshold),
        TEST(the_history_has_its_golden_bytes),
        TEST(plans_end_and_move_no_replica_back),
        TEST(a_topic_uses_all_journals_with_any_number_of_nodes),
        TEST(a_leader_has_many_different_followers),
    };
    return cmocka_run_group_tests(tests, nullptr, nullptr);
}
