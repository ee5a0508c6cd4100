/* SPDX-License-Identifier: Apache-2.0 */
#include "broker/cluster/health/impairment.h"

#include <setjmp.h>
#include <stdarg.h>

#include <cmocka.h>

#define TICK_MS 50

struct node {
    struct eski_impairment impairment;
    struct eski_node_delays delays;
    uint32_t seen; /* All conditions that have held at some time. */
};

static uint32_t after_ms(struct node *node, uint32_t ms) {
    uint32_t conditions = 0;
    node->delays.elapsed_ms = TICK_MS;
    for (; ms > 0; ms -= TICK_MS) {
        conditions = eski_impairment_update(&node->impairment, &node->delays);
        node->seen |= conditions;
    }
    return conditions;
}

/* Returns the conditions just before the last of `count` flushes completes. */
static uint32_t after_flushes(struct node *node, unsigned count, uint32_t ms, uint32_t peers_ms) {
    uint32_t conditions = 0;
    node->delays.peer_count = 2;
    node->delays.peer_disk_ms = peers_ms;
    for (; count > 0; count--) {
        for (node->delays.wait_ms = 0; node->delays.wait_ms <= ms;
             node->delays.wait_ms += TICK_MS) {
            conditions = after_ms(node, TICK_MS);
        }
        node->delays.disk.flushes++;
        node->delays.disk.flush_ms = ms;
    }
    return conditions;
}

static void a_slow_disk_is_impaired_until_it_is_clearly_better(void **) {
    struct node node = {0};
    assert_int_equal(after_flushes(&node, 10, 700, 1), ESK_CONDITION_DISK_SLOW);
    assert_int_equal(after_flushes(&node, 10, 150, 1), ESK_CONDITION_DISK_SLOW);
    assert_int_equal(after_flushes(&node, 10, 50, 1), 0);
    assert_int_equal(after_flushes(&node, 100, 150, 1), 0);
}

static void a_disk_that_is_known_to_be_slow_stalls_no_more(void **) {
    struct node node = {0};
    after_flushes(&node, 10, 1500, 1);
    node.seen = 0;
    after_flushes(&node, 30, 1500, 1);
    assert_int_equal(node.seen, ESK_CONDITION_DISK_SLOW);
}

static void equally_slow_disks_are_not_impaired_unless_they_hang(void **) {
    struct node node = {0};
    after_flushes(&node, 30, 1500, 1000);
    assert_int_equal(node.seen, 0);
    assert_int_equal(after_flushes(&node, 1, 10000, 10000), ESK_CONDITION_DISK_STALLED);
}

static void a_large_batch_may_keep_a_disk_busy_for_longer(void **) {
    struct node node = {.delays.has_large_write = true};
    assert_int_equal(after_flushes(&node, 1, 4000, 1), 0);
    assert_int_equal(after_flushes(&node, 1, 6000, 1), ESK_CONDITION_DISK_STALLED);
}

static void a_disk_is_not_compared_with_idle_disks(void **) {
    struct node node = {0};
    assert_int_equal(after_flushes(&node, 30, 700, 0), 0);
}

static void one_pause_of_many_flushes_is_not_a_slow_disk(void **) {
    struct node node = {0};
    node.delays =
        (struct eski_node_delays){.disk = {0, 900, 16}, .peer_count = 2, .peer_disk_ms = 1};
    after_ms(&node, 20000);
    assert_int_equal(node.seen, 0);
}

static void a_long_background_call_never_stalls_a_node(void **) {
    struct node node = {0};
    node.delays = (struct eski_node_delays){.disk.oldest_ms = 9000, .peer_count = 2};
    assert_int_equal(after_ms(&node, TICK_MS), 0);
    node.delays.disk.oldest_ms = 60000;
    assert_int_equal(after_ms(&node, TICK_MS), ESK_CONDITION_DISK_SLOW);
}

static void links_are_slow_only_for_long_and_beside_fast_links(void **) {
    struct node node = {0};
    node.delays = (struct eski_node_delays){.link_ms = 2000, .peer_count = 2};
    assert_int_equal(after_ms(&node, 2000), 0);
    assert_int_equal(after_ms(&node, 2000), ESK_CONDITION_LINK_SLOW);
    node.delays = (struct eski_node_delays){0};
    assert_int_equal(after_ms(&node, 9000), ESK_CONDITION_LINK_SLOW);
    assert_int_equal(after_ms(&node, 2000), 0);
    node.delays = (struct eski_node_delays){.link_ms = 2000, .peer_count = 2};
    assert_int_equal(after_ms(&node, 4000), ESK_CONDITION_LINK_SLOW);
    node.delays.peer_link_ms = 1000;
    assert_int_equal(after_ms(&node, 9000), 0);
    node.delays = (struct eski_node_delays){.link_ms = 2000, .peer_count = 1};
    assert_int_equal(after_ms(&node, 20000), 0);
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_slow_disk_is_impaired_until_it_is_clearly_better),
        cmocka_unit_test(a_disk_that_is_known_to_be_slow_stalls_no_more),
        cmocka_unit_test(equally_slow_disks_are_not_impaired_unless_they_hang),
        cmocka_unit_test(a_large_batch_may_keep_a_disk_busy_for_longer),
        cmocka_unit_test(a_disk_is_not_compared_with_idle_disks),
        cmocka_unit_test(one_pause_of_many_flushes_is_not_a_slow_disk),
        cmocka_unit_test(a_long_background_call_never_stalls_a_node),
        cmocka_unit_test(links_are_slow_only_for_long_and_beside_fast_links),
    };
    return cmocka_run_group_tests(tests, nullptr, nullptr);
}
