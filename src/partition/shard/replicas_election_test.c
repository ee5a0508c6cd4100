/* SPDX-License-Identifier: Apache-2.0 */
/* Tests simultaneous elections in many groups, and leaders without a majority. */
#include "support/partition/replicas_fixture.h"

#define GROUPS 1200
#define FIRST_OF_MANY 10000

static void record_created(struct esk_partition_creation *creation) {
    creation->specs = nullptr;
}

/* Runs all nodes without delivering messages. */
static void run_nodes(void) {
    for (uint32_t node = 1; node <= NODES; node++) {
        run_all(on_node(node));
    }
}

/* Creates GROUPS groups with node 1 as their designated first leader. Delivers no messages. */
static void create_groups(void) {
    static struct esk_partition_spec specs[GROUPS];
    for (uint32_t node = 1; node <= NODES; node++) {
        for (unsigned i = 0; i < GROUPS; i++) {
            specs[i] = (struct esk_partition_spec){.group_id = FIRST_OF_MANY + i,
                                                   .replica = node,
                                                   .initial_members = all_nodes(),
                                                   .campaigns_first = node == 1};
        }
        struct esk_partition_creation creation = {
            .specs = specs, .count = GROUPS, .done = record_created};
        esk_log_shard_create_partitions(on_node(node)->shard, &creation);
        run_nodes();
        assert_null(creation.specs);
    }
}

/* Counts the groups that `node` leads in `epoch`, or in any epoch if that is 0. */
static unsigned count_led_by(uint32_t node, int32_t epoch) {
    unsigned count = 0;
    for (unsigned i = 0; i < GROUPS; i++) {
        const struct esk_partition *group =
            esk_log_shard_find(on_node(node)->shard, FIRST_OF_MANY + i);
        count += esk_partition_leads(group) &&
                 (epoch == 0 || esk_partition_leader_epoch(group) == epoch);
    }
    return count;
}

static unsigned count_messages_from(uint32_t node) {
    unsigned count = 0;
    for (struct esk_link *link = net.packets.next; link != &net.packets; link = link->next) {
        count += ESK_CONTAINER(link, struct packet, link)->from == node;
    }
    return count;
}

/* Advances time while delivering only a few messages per step, as on nodes short of CPU. */
static void pass_slowly(unsigned ms, unsigned messages_per_step) {
    for (unsigned passed = 0; passed < ms; passed += STEP_MS) {
        for (unsigned i = 0; i < messages_per_step; i++) {
            (void)deliver_one();
        }
        run_nodes();
        step_clocks();
    }
}

static void a_shard_runs_a_bounded_number_of_campaigns(void **) {
    create_groups();
    assert_int_equal(count_messages_from(1), 256 * (NODES - 1));
    pass_ms(0);
    assert_int_equal(count_led_by(1, 1), GROUPS);
}

static void slow_elections_all_end_in_the_first_term(void **) {
    create_groups();
    pass_slowly(20000, 20);
    assert_int_equal(count_led_by(1, 1), GROUPS);
}

static void a_first_voter_that_stays_silent_is_not_awaited_for_ever(void **) {
    net.is_mute[1] = true;
    create_groups();
    pass_ms(15000);
    assert_int_equal(count_led_by(2, 0) + count_led_by(3, 0), GROUPS);
}

static void many_groups_replace_a_dead_leader_without_a_wait(void **) {
    create_groups();
    pass_ms(1000);
    set_dead(1, true);
    pass_ms(0);
    assert_int_equal(count_led_by(2, 2), GROUPS);
}

static void an_idle_coordinator_without_a_majority_resigns(void **) {
    set_dead(1, true);
    pass_ms(2500);
    assert_false(esk_partition_leads(on_node(1)->partitions[0]));
    assert_int_equal(esk_partition_leader(records_at(1)), 1); /* Node 1 still serves reads. */
}

#define ON_THREE(test) cmocka_unit_test_setup_teardown(test, start_three, stop_nodes)

int main(void) {
    const struct CMUnitTest tests[] = {
        ON_THREE(a_shard_runs_a_bounded_number_of_campaigns),
        ON_THREE(slow_elections_all_end_in_the_first_term),
        ON_THREE(a_first_voter_that_stays_silent_is_not_awaited_for_ever),
        ON_THREE(many_groups_replace_a_dead_leader_without_a_wait),
        ON_THREE(an_idle_coordinator_without_a_majority_resigns),
    };
    return cmocka_run_group_tests(tests, nullptr, nullptr);
}
