/* SPDX-License-Identifier: Apache-2.0 */
#include "broker/cluster/integrity/replica_inventory.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

static struct eski_inventoried_replica voter(bool is_lost, uint64_t end) {
    return (struct eski_inventoried_replica){is_lost, .votes = true, .voter_count = 3, .end = end};
}

static void only_sound_voters_make_a_majority(void **) {
    struct eski_replica_inventory inventory = {0};
    assert_false(eski_replica_inventory_has_sound_majority(&inventory));
    eski_replica_inventory_add(&inventory, 1, voter(false, 10));
    eski_replica_inventory_add(&inventory, 2, voter(true, 10));
    eski_replica_inventory_add(&inventory, 4,
                               (struct eski_inventoried_replica){.voter_count = 3, .end = 10});
    assert_false(eski_replica_inventory_has_sound_majority(&inventory));
    eski_replica_inventory_add(&inventory, 3, voter(false, 0));
    assert_true(eski_replica_inventory_has_sound_majority(&inventory));
}

static void the_longest_log_is_chosen_even_if_it_is_lost(void **) {
    struct eski_replica_inventory inventory = {0};
    eski_replica_inventory_add(&inventory, 1, voter(false, 10));
    eski_replica_inventory_add(&inventory, 2, voter(true, 30));
    eski_replica_inventory_add(&inventory, 3, voter(true, 20));
    assert_int_equal(inventory.best_node, 2);
    assert_int_equal(inventory.best.end, 30);
}

static void a_sound_replica_is_chosen_among_equal_logs(void **) {
    struct eski_replica_inventory inventory = {0};
    eski_replica_inventory_add(&inventory, 1, voter(true, 10));
    eski_replica_inventory_add(&inventory, 2, voter(false, 10));
    eski_replica_inventory_add(&inventory, 3, voter(true, 10));
    assert_int_equal(inventory.best_node, 2);
}

static uint32_t choose(struct eski_inventoried_replica first,
                       struct eski_inventoried_replica second) {
    struct eski_replica_inventory forward = {0}, backward = {0};
    eski_replica_inventory_add(&forward, 1, first);
    eski_replica_inventory_add(&forward, 2, second);
    eski_replica_inventory_add(&backward, 2, second);
    eski_replica_inventory_add(&backward, 1, first);
    assert_int_equal(forward.best_node, backward.best_node);
    return forward.best_node;
}

#define LOG(lost, applied, stored, term)                                                           \
    (struct eski_inventoried_replica) {                                                            \
        lost, .applied_end = (applied), .end = (stored), .last_term = (term)                       \
    }

static void a_later_term_beats_a_longer_log(void **) {
    assert_int_equal(choose(LOG(false, 3, 15, 1), LOG(true, 12, 12, 2)), 2);
    assert_int_equal(choose(LOG(false, 3, 12, 1), LOG(true, 12, 12, 2)), 2);
    assert_int_equal(choose(LOG(true, 15, 15, 1), LOG(false, 3, 3, 2)), 2);
}

static void an_unknown_or_refuted_term_decides_nothing(void **) {
    assert_int_equal(choose(LOG(true, 15, 15, 0), LOG(false, 12, 12, 2)), 1);
    assert_int_equal(choose(LOG(false, 12, 15, 1), LOG(true, 12, 12, 9)), 1);
    assert_int_equal(choose(LOG(true, 12, 12, 1), LOG(true, 0, 0, 9)), 1);
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(only_sound_voters_make_a_majority),
        cmocka_unit_test(the_longest_log_is_chosen_even_if_it_is_lost),
        cmocka_unit_test(a_sound_replica_is_chosen_among_equal_logs),
        cmocka_unit_test(a_later_term_beats_a_longer_log),
        cmocka_unit_test(an_unknown_or_refuted_term_decides_nothing),
    };
    return cmocka_run_group_tests(tests, nullptr, nullptr);
}
