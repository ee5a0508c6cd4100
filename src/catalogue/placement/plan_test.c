/* SPDX-License-Identifier: Apache-2.0 */
/* Tests revisions, placements and plans, on catalogues whose moves complete at once. */
#include "catalogue/placement/plan.h"

#include "base/min_max.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>

#include <cmocka.h>

#define FIRST 17
#define GROUP_BYTES 1000

static struct {
    struct esk_catalogue catalogue;
    struct esk_buffer placements; /* The placements for the next revision. */
    uint32_t dead_node, tight_node;
    bool is_overdue; /* The dead node is overdue. */
    uint32_t copies; /* The replica copies that plans have requested. */
} world;

static int setup(void **state) {
    memset(&world, 0, sizeof(world));
    esk_catalogue_init(&world.catalogue, FIRST);
    *state = &world.catalogue;
    return 0;
}

static int teardown(void **state) {
    esk_catalogue_fini(*state);
    esk_buffer_fini(&world.placements);
    return 0;
}

static enum esk_err apply_as(uint64_t revision, struct esk_catalogue_change change) {
    struct esk_buffer inner = {0}, outer = {0};
    if (change.kind != 0) {
        esk_catalogue_encode(&inner, &change);
    }
    const struct esk_catalogue_change revised = {
        .kind = ESK_CATALOGUE_REVISED,
        .revised = {revision, 1, esk_buffer_slice(&inner),
                    .placements = esk_buffer_slice(&world.placements)}};
    esk_catalogue_encode(&outer, &revised);
    enum esk_err err =
        esk_catalogue_apply(&world.catalogue, esk_buffer_slice(&outer), nullptr, nullptr);
    world.placements.size = 0;
    esk_buffer_fini(&inner);
    esk_buffer_fini(&outer);
    return err;
}

/* Checks that the incrementally maintained load equals a count over all groups. */
static void check_load(const struct esk_catalogue *catalogue, uint32_t node) {
    struct esk_node_load counted = {0}, kept = esk_catalogue_node_load(catalogue, node);
    for (uint64_t id = 0; id != ESK_NO_GROUP; id = esk_catalogue_next_group(catalogue, id)) {
        const struct esk_placement placement = esk_catalogue_placement(catalogue, id);
        const struct esk_placed_replica *replica = esk_placement_on(&placement, node);
        counted.held += replica != nullptr;
        counted.replicas += replica != nullptr && !replica->is_leaving;
        counted.leaders += replica == &placement.replicas[0];
    }
    assert_memory_equal(&kept, &counted, sizeof kept);
}

static void revise(struct esk_catalogue_change change) {
    assert_int_equal(apply_as(world.catalogue.revision + 1, change), ESK_OK);
    for (uint32_t node = ESK_FIRST_NODE; node < world.catalogue.nodes.next_id; node++) {
        check_load(&world.catalogue, node);
    }
}

static struct esk_catalogue_change node_in(uint32_t id, enum esk_node_state state,
                                           const char *rack) {
    return (struct esk_catalogue_change){
        .kind = ESK_CATALOGUE_NODE_DESCRIBED,
        .node_described = {.node = id, .state = (uint8_t)state, .rack = esk_slice(rack, 1)}};
}

/* Adds one node for each letter, which names the node's rack. */
static void add_nodes(const char *racks) {
    for (; *racks != '\0'; racks++) {
        revise(node_in(world.catalogue.nodes.next_id, ESK_NODE_ACTIVE, racks));
    }
}

static uint64_t same_size(struct esk_plan *, uint64_t group_id) {
    return group_id >= FIRST ? GROUP_BYTES : 0;
}

static bool settle_at_once(struct esk_plan *, const struct esk_placement *old,
                           const struct esk_placement *next) {
    const struct esk_placement settled = esk_placement_complete_move(next);
    world.copies += old->group_id >= FIRST ? next->count - old->count : 0;
    esk_placement_write(&settled, &world.placements);
    return true;
}

static struct esk_plan plan_now(void) {
    struct esk_plan plan;
    esk_plan_init(&plan, &world.catalogue);
    plan.size_bytes = same_size;
    plan.accept = settle_at_once;
    plan.overdue_node = world.is_overdue ? world.dead_node : 0;
    for (uint32_t i = 0; i < plan.count; i++) {
        plan.nodes[i].is_available = plan.nodes[i].member->id != world.dead_node;
        if (plan.nodes[i].member->id == world.tight_node) {
            plan.nodes[i].free_bytes = GROUP_BYTES + GROUP_BYTES / 5 - 1;
        }
    }
    return plan;
}

/* Follows the plans to their end. Returns how many topic replicas were created. */
static uint32_t follow_plans(void) {
    world.copies = 0;
    for (unsigned round = 0;; round++) {
        struct esk_plan plan = plan_now();
        assert_true(round < 20);
        esk_plan_rebalance(&plan);
        if (world.placements.size == 0) {
            return world.copies;
        }
        revise((struct esk_catalogue_change){0});
    }
}

static struct esk_topic_groups add_topic(uint32_t count, int replicas) {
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
    return groups;
}

struct share {
    uint32_t replicas, votes, leaders;
};

/* Counts the replicas and leaders on `node`, or on all nodes if it is 0. */
static struct share share_of(uint64_t first, uint32_t count, uint32_t node) {
    struct share share = {0};
    for (uint64_t id = first; id < first + count; id++) {
        const struct esk_placement placement = esk_catalogue_placement(&world.catalogue, id);
        for (uint32_t i = 0; i < placement.count; i++) {
            bool counts = node == 0 || placement.replicas[i].node == node;
            share.replicas += counts;
            share.votes += counts && placement.replicas[i].votes;
            share.leaders += counts && i == 0;
        }
    }
    return share;
}

static void only_the_next_revision_counts(void **state) {
    const struct esk_catalogue *catalogue = *state;
    add_nodes("a");
    assert_int_equal(apply_as(1, node_in(2, ESK_NODE_ACTIVE, "a")), ESK_OK);
    assert_int_equal(apply_as(3, node_in(2, ESK_NODE_ACTIVE, "a")), ESK_OK);
    assert_int_equal(catalogue->nodes.count, 1);
    assert_int_equal(catalogue->revision, 1);
}

static void a_removed_id_and_an_unknown_level_are_refused(void **state) {
    const struct esk_catalogue *catalogue = *state;
    const struct esk_catalogue_change level = {.kind = ESK_CATALOGUE_LEVEL_RAISED,
                                               .level_raised = {1000}};
    add_nodes("aa");
    revise((struct esk_catalogue_change){.kind = ESK_CATALOGUE_NODE_REMOVED, .node_removed = {2}});
    assert_int_equal(apply_as(catalogue->revision + 1, node_in(2, ESK_NODE_ACTIVE, "a")),
                     ESK_ERR_CORRUPT);
    assert_int_equal(apply_as(catalogue->revision + 1, level), ESK_ERR_VERSION);
}

static void a_move_has_its_golden_bytes_and_a_return_gets_a_new_id(void **state) {
    static const uint8_t golden[] = {5, 1, 2, 2, 2, 1, 3, 1, 0, 5};
    const struct esk_placement first = esk_catalogue_placement(*state, 5);
    const struct esk_placement away = esk_placement_begin_move(&first, (uint32_t[]){2}, 1, 1);
    const struct esk_placement there = esk_placement_complete_move(&away);
    esk_placement_write(&away, &world.placements);
    assert_int_equal(world.placements.size, sizeof(golden));
    assert_memory_equal(world.placements.data, golden, sizeof(golden));
    assert_true(esk_placement_begin_move(&away, (uint32_t[]){1}, 1, 1).is_reverting);
    assert_int_equal(esk_placement_begin_move(&there, (uint32_t[]){1}, 1, 1).replicas[0].serial, 3);
}

static void replicas_follow_the_number_of_nodes(void **) {
    static const uint32_t votes[] = {1, 1, 3, 3, 3, 3}, internal_votes[] = {1, 1, 3, 3, 5, 5};
    for (uint32_t nodes = 1; nodes <= 6; nodes++) {
        add_nodes("a");
        add_topic(1, -1);
        follow_plans();
        assert_int_equal(share_of(FIRST, 1, 0).votes, votes[nodes - 1]);
        assert_int_equal(share_of(FIRST, 1, 0).replicas, ESK_MIN(nodes, 3));
        assert_int_equal(share_of(0, FIRST, 0).votes, FIRST * internal_votes[nodes - 1]);
        assert_int_equal(share_of(ESK_CATALOGUE_GROUP, 1, 0).replicas, nodes);
    }
}

static void a_new_node_gets_its_share_and_nothing_else_moves(void **) {
    add_nodes("aaa");
    const struct esk_topic_groups topics[] = {add_topic(12, -1), add_topic(120, -1)};
    assert_int_equal(follow_plans(), 0);
    add_nodes("a");
    assert_int_equal(follow_plans(), 132 * 3 / 4);
    for (uint32_t i = 0; i < 8; i++) {
        const struct share share = share_of(topics[i % 2].first, topics[i % 2].count, i / 2 + 1);
        assert_int_equal(share.replicas, topics[i % 2].count * 3 / 4);
        assert_int_equal(share.leaders, topics[i % 2].count / 4);
    }
}

static void new_topics_need_no_rebalance(void **) {
    add_nodes("aaaaa");
    follow_plans();
    for (uint32_t i = 0; i < 30; i++) {
        add_topic(i % 7 + 1, i % 3 == 0 ? 1 : -1);
        assert_int_equal(follow_plans(), 0);
    }
}

static void new_topics_do_not_move_offset_partitions(void **state) {
    uint32_t serials[FIRST];
    add_nodes("aaaaaaa");
    follow_plans();
    for (uint64_t id = 0; id < FIRST; id++) {
        serials[id] = esk_catalogue_placement(*state, id).serial;
    }
    /* A dead node misses some topics, and has less load when it returns. */
    for (uint32_t i = 0; i < 14; i++) {
        world.dead_node = i / 2 + 1;
        add_topic(6, -1);
        world.dead_node = 0;
        if (i % 2 == 1) {
            follow_plans();
        }
    }
    for (uint64_t id = 0; id < FIRST; id++) {
        assert_int_equal(esk_catalogue_placement(*state, id).serial, serials[id]);
    }
}

static void racks_come_before_balance(void **) {
    add_nodes("aaa");
    add_topic(30, -1);
    add_nodes("bc");
    add_topic(30, -1);
    follow_plans();
    for (uint32_t node = 1; node <= 5; node++) {
        assert_int_equal(share_of(FIRST, 60, node).replicas, node <= 3 ? 20 : 60);
    }
}

static void a_draining_node_keeps_only_what_nobody_can_take(void **) {
    add_nodes("aaa");
    add_topic(6, -1);
    add_topic(6, 1);
    revise(node_in(1, ESK_NODE_DRAINING, "a"));
    follow_plans();
    assert_int_equal(share_of(FIRST, 12, 1).replicas, 6);
    assert_int_equal(share_of(0, FIRST + 12, 1).leaders, 0);
    add_nodes("a");
    follow_plans();
    assert_int_equal(share_of(0, FIRST + 12, 1).replicas, 1);
    revise(node_in(1, ESK_NODE_REMOVING, "a"));
    follow_plans();
    assert_int_equal(plan_now().nodes[0].held, 0);
}

static void a_drain_ends_a_pin_and_racks_count_again(void **state) {
    add_nodes("aabbc");
    add_topic(1, -1);
    struct esk_placement placement = esk_catalogue_placement(*state, FIRST);
    placement = esk_placement_begin_move(&placement, (const uint32_t[]){2, 3, 4}, 3, 3);
    placement.is_pinned = true;
    placement = esk_placement_complete_move(&placement);
    esk_placement_write(&placement, &world.placements);
    revise((struct esk_catalogue_change){0});
    follow_plans();
    assert_int_equal(share_of(FIRST, 1, 5).replicas, 0);
    revise(node_in(3, ESK_NODE_DRAINING, "b"));
    follow_plans();
    assert_int_equal(share_of(FIRST, 1, 5).replicas, 1);
    assert_false(esk_catalogue_placement(*state, FIRST).is_pinned);
}

static void a_dead_node_keeps_its_replicas_and_a_tight_one_gets_none(void **) {
    add_nodes("aaa");
    add_topic(12, -1);
    follow_plans();
    add_nodes("a");
    world.tight_node = 4;
    assert_int_equal(follow_plans(), 0);
    world.tight_node = 0;
    world.dead_node = 2;
    add_topic(12, -1);
    follow_plans();
    assert_int_equal(share_of(FIRST, 12, 2).replicas, 12);
    assert_int_equal(share_of(FIRST + 12, 12, 2).replicas, 0);
}

static void no_live_replica_moves_beside_a_dead_one(void **) {
    add_nodes("aaa");
    add_topic(12, -1);
    follow_plans();
    world.dead_node = 3;
    add_nodes("a");
    assert_int_equal(follow_plans(), 0);
    revise(node_in(3, ESK_NODE_REMOVING, "a"));
    assert_int_equal(follow_plans(), 12);
    assert_int_equal(share_of(FIRST, 12, 4).votes, 12);
}

static void place_on(const uint32_t nodes[3], bool is_pinned, bool is_complete) {
    struct esk_placement placement = esk_catalogue_placement(&world.catalogue, FIRST);
    placement = esk_placement_begin_move(&placement, nodes, 3, 3);
    placement.is_pinned = is_pinned;
    placement = is_complete ? esk_placement_complete_move(&placement) : placement;
    esk_placement_write(&placement, &world.placements);
    revise((struct esk_catalogue_change){0});
}

static void an_overdue_node_loses_its_replicas_unless_they_are_pinned(void **) {
    add_nodes("aaaa");
    add_topic(12, -1);
    place_on((const uint32_t[]){1, 2, 3}, true, true);
    follow_plans();
    world.dead_node = 3;
    world.is_overdue = true;
    follow_plans();
    assert_int_equal(share_of(FIRST, 1, 3).votes, 1);
    assert_int_equal(share_of(FIRST + 1, 11, 3).replicas, 0);
    assert_int_equal(share_of(FIRST, 12, 0).votes, 36);
    assert_int_equal(share_of(ESK_CATALOGUE_GROUP, FIRST, 3).votes, 0);
}

static void a_rebuild_keeps_the_number_of_racks(void **) {
    add_nodes("abca");
    add_topic(12, -1);
    follow_plans();
    world.dead_node = 3;
    world.is_overdue = true;
    assert_int_equal(follow_plans(), 0);
    add_nodes("c");
    follow_plans();
    assert_int_equal(share_of(FIRST, 12, 5).votes, 12);
}

static void a_rebuild_leaves_the_reserve_free(void **) {
    add_nodes("aaa");
    add_topic(12, -1);
    follow_plans();
    add_nodes("a");
    world.dead_node = 3;
    world.is_overdue = true;
    struct esk_plan plan = plan_now();
    plan.reserve_bytes = 100 * GROUP_BYTES;
    plan.nodes[3].free_bytes = plan.reserve_bytes + 5 * GROUP_BYTES + GROUP_BYTES / 5;
    world.copies = 0;
    esk_plan_rebalance(&plan);
    assert_int_equal(world.copies, 5);
}

static void a_copy_to_an_overdue_node_is_abandoned(void **state) {
    add_nodes("aaaa");
    add_topic(1, -1);
    place_on((const uint32_t[]){1, 2, 3}, false, true);
    place_on((const uint32_t[]){1, 2, 4}, false, false);
    world.dead_node = 4;
    follow_plans();
    assert_true(esk_catalogue_placement(*state, FIRST).is_moving);
    world.is_overdue = true;
    follow_plans();
    assert_int_equal(share_of(FIRST, 1, 3).votes, 1);
    assert_int_equal(share_of(FIRST, 1, 4).replicas, 0);
}

static void a_pin_passes_to_the_node_with_the_same_name(void **state) {
    add_nodes("aaaaa");
    add_topic(1, -1);
    place_on((const uint32_t[]){3, 1, 2}, true, true);
    for (uint32_t node = 3; node <= 5; node += 2) {
        revise((struct esk_catalogue_change){.kind = ESK_CATALOGUE_NODE_NAMED,
                                             .node_named = {node, esk_slice_text("pod")}});
    }
    world.dead_node = 3;
    revise(node_in(3, ESK_NODE_REMOVING, "a"));
    follow_plans();
    const struct esk_placement placement = esk_catalogue_placement(*state, FIRST);
    assert_true(placement.is_pinned);
    assert_int_equal(placement.count, 3);
    assert_int_equal(placement.replicas[0].node, 5);
    assert_int_equal(share_of(FIRST, 1, 4).replicas, 0);
}

static void plans_come_to_an_end_whatever_the_nodes_do(void **state) {
    const struct esk_nodes *nodes = &((struct esk_catalogue *)*state)->nodes;
    add_nodes("a");
    for (uint32_t step = 0, dice = 1; step < 150; step++) {
        dice = dice * 1664525 + 1013904223;
        const struct esk_node *node = &nodes->all[(dice >> 8) % nodes->count];
        world.dead_node = (dice >> 12) % 20;
        if (step % 10 == 0 && nodes->count < ESK_NODES_MAX) {
            add_nodes((const char *[]){"a", "b", "c", "d"}[dice >> 30]);
        } else if (step % 4 == 0) {
            add_topic((dice >> 20) % 9 + 1, (int)(dice >> 30) * 2 - 1);
        } else {
            revise(node_in(node->id, dice >> 30 ? ESK_NODE_ACTIVE : ESK_NODE_DRAINING, node->rack));
        }
        follow_plans();
    }
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(only_the_next_revision_counts, setup, teardown),
        cmocka_unit_test_setup_teardown(a_removed_id_and_an_unknown_level_are_refused, setup,
                                        teardown),
        cmocka_unit_test_setup_teardown(a_move_has_its_golden_bytes_and_a_return_gets_a_new_id,
                                        setup, teardown),
        cmocka_unit_test_setup_teardown(replicas_follow_the_number_of_nodes, setup, teardown),
        cmocka_unit_test_setup_teardown(a_new_node_gets_its_share_and_nothing_else_moves, setup,
                                        teardown),
        cmocka_unit_test_setup_teardown(new_topics_need_no_rebalance, setup, teardown),
        cmocka_unit_test_setup_teardown(new_topics_do_not_move_offset_partitions, setup, teardown),
        cmocka_unit_test_setup_teardown(racks_come_before_balance, setup, teardown),
        cmocka_unit_test_setup_teardown(a_drain_ends_a_pin_and_racks_count_again, setup, teardown),
        cmocka_unit_test_setup_teardown(a_draining_node_keeps_only_what_nobody_can_take, setup,
                                        teardown),
        cmocka_unit_test_setup_teardown(a_dead_node_keeps_its_replicas_and_a_tight_one_gets_none,
                                        setup, teardown),
        cmocka_unit_test_setup_teardown(no_live_replica_moves_beside_a_dead_one, setup, teardown),
        cmocka_unit_test_setup_teardown(an_overdue_node_loses_its_replicas_unless_they_are_pinned,
                                        setup, teardown),
        cmocka_unit_test_setup_teardown(a_rebuild_keeps_the_number_of_racks, setup, teardown),
        cmocka_unit_test_setup_teardown(a_rebuild_leaves_the_reserve_free, setup, teardown),
        cmocka_unit_test_setup_teardown(a_copy_to_an_overdue_node_is_abandoned, setup, teardown),
        cmocka_unit_test_setup_teardown(a_pin_passes_to_the_node_with_the_same_name, setup,
                                        teardown),
        cmocka_unit_test_setup_teardown(plans_come_to_an_end_whatever_the_nodes_do, setup,
                                        teardown),
    };
    return cmocka_run_group_tests(tests, nullptr, nullptr);
}
