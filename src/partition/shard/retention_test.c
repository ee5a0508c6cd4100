/* SPDX-License-Identifier: Apache-2.0 */
/* Tests retention by age. However the wall clock jumps, a record must be deleted when it is old
 * enough and not earlier, both in full segments and in segments that never fill. */
#include "base/time_units.h"
#include "support/partition/shard_fixture.h"

#include <stdcountof.h>

#define YEAR_MS (365 * ESK_MS_PER_DAY)
#define PER_SEGMENT 4 /* Records of LARGE bytes per segment. */
#define LARGE 900

static int setup(void **state) {
    struct world *world = world_create(false);
    *state = world;
    world->retention_ms = ESK_MS_PER_DAY;
    assert_int_equal(world_start(world), ESK_OK);
    return 0;
}

static int teardown(void **state) {
    world_destroy(*state);
    return 0;
}

static void sleep_ms(struct world *world, int64_t ms) {
    advance(world, (uint64_t)ms * 1000000);
}

static void pass_done(struct esk_retention_pass *pass) {
    pass->link.next = nullptr;
}

/* Runs one retention pass and returns the number of segments that it deleted. */
static uint64_t pass(struct world *world) {
    struct esk_retention_pass made = {.done = pass_done};
    esk_log_shard_run_retention(world->shard, &made);
    run_all(world);
    assert_null(made.link.next);
    return made.segments_deleted;
}

static void write_segment(struct world *world, uint64_t *count) {
    for (int i = 0; i < PER_SEGMENT; i++) {
        assert_int_equal(write_number(world, 0, (*count)++, LARGE), ESK_OK);
    }
}

static void crash(struct world *world) {
    assert_int_equal(world_crash(world), ESK_OK);
}

static void restart(struct world *world) {
    world_stop(world);
    assert_int_equal(world_start(world), ESK_OK);
}

/* Simulates a power cut and a boot one minute later, with a new monotonic clock. Runs a retention
 * pass first, which records any earlier jump of the wall clock. */
static void reboot(struct world *world) {
    assert_int_equal(pass(world), 0);
    world->fake.wall_ahead_ms += (int64_t)(world->fake.now_ns / 1000000) - 1000 + ESK_MS_PER_MINUTE;
    world->fake.now_ns = 1000000000;
    crash(world);
}

static void go_on(struct world *world) {
    sleep_ms(world, 5000); /* An idle shard flushes its tails and checkpoints. */
}

static void settle_and_crash(struct world *world) {
    go_on(world);
    crash(world);
}

static void (*const lives[])(struct world *) = {go_on, crash, settle_and_crash, restart, reboot};
#define LIVES countof(lives)

/* --- Retention when the wall clock jumps --- */

/* Writes three segments and the start of a fourth, the second while the wall clock is off by
 * ahead_ms. Each segment must be deleted a day after it was written, give or take the minutes
 * between the steps. */
static void check_jump(struct world *world, int64_t ahead_ms, void (*life)(struct world *)) {
    uint64_t count = world->partitions[0]->next_offset;
    const uint64_t first = count;
    write_segment(world, &count);
    sleep_ms(world, 2 * ESK_MS_PER_HOUR);
    world->fake.wall_ahead_ms += ahead_ms;
    write_segment(world, &count);
    sleep_ms(world, ESK_MS_PER_MINUTE);
    life(world);
    sleep_ms(world, ESK_MS_PER_MINUTE);
    world->fake.wall_ahead_ms -= ahead_ms;
    life(world);
    sleep_ms(world, 2 * ESK_MS_PER_HOUR);
    write_segment(world, &count);
    write_segment(world, &count); /* Seals the third segment. */
    sleep_ms(world, 5000);
    assert_int_equal(pass(world), 0);
    sleep_ms(world, ESK_MS_PER_DAY - 5 * ESK_MS_PER_HOUR);
    assert_int_equal(pass(world), 0); /* 23 hours after the first segment was written. */
    expect_numbers(world, 0, first, count);
    sleep_ms(world, 2 * ESK_MS_PER_HOUR);
    assert_int_equal(pass(world), 1);
    expect_numbers(world, 0, first + PER_SEGMENT, count);
    life(world);
    sleep_ms(world, 2 * ESK_MS_PER_HOUR); /* Now 25 hours after the second segment was written. */
    assert_int_equal(pass(world), 1);
    expect_numbers(world, 0, first + 2 * PER_SEGMENT, count);
    sleep_ms(world, 3 * ESK_MS_PER_HOUR);
    assert_int_equal(pass(world), 1);
    expect_numbers(world, 0, first + 3 * PER_SEGMENT, count);
}

static void check_jumps(struct world **world, int64_t ahead_ms) {
    for (size_t i = 0; i < LIVES; i++) {
        check_jump(*world, ahead_ms, lives[i]);
        world_destroy(*world);
        setup((void **)world);
    }
}

static void with_a_right_clock_a_segment_is_as_old_as_its_newest_record(void **state) {
    check_jumps((struct world **)state, 0);
}

static void what_was_written_with_the_clock_ahead_pins_nothing(void **state) {
    check_jumps((struct world **)state, ESK_MS_PER_HOUR);
    check_jumps((struct world **)state, 100 * ESK_MS_PER_DAY);
}

static void what_was_written_with_the_clock_behind_stays_its_time(void **state) {
    check_jumps((struct world **)state, -ESK_MS_PER_HOUR);
    check_jumps((struct world **)state, -100 * ESK_MS_PER_DAY);
}

static void records_dated_before_1970_expire_like_others(void **state) {
    check_jumps((struct world **)state, -60 * YEAR_MS);
}

static void a_first_start_before_1970_is_one_like_others(void **state) {
    struct world *world = *state;
    world_destroy(world);
    *state = world = world_create(false);
    world->retention_ms = ESK_MS_PER_DAY;
    world->fake.wall_ahead_ms = -60 * YEAR_MS;
    assert_int_equal(world_start(world), ESK_OK);
    check_jump(world, 60 * YEAR_MS, restart);
}

/* --- Retention of data from older releases --- */

static void notified(struct esk_journal_append *) {
}

/* Imitates an older release, whose states have no clock and whose segments carry the records' own
 * timestamps. */
static void forget_clock(struct world *world) {
    struct esk_raft_group_state group_state =
        *esk_journal_state(world->shard->journal, FIRST_GROUP);
    group_state.clock = (struct esk_raft_group_clock){0};
    struct esk_journal_append append = {.group_id = FIRST_GROUP,
                                        .state = &group_state,
                                        .strict = true,
                                        .persisted = notified,
                                        .durable = notified};
    esk_journal_append(world->shard->journal, &append);
    run_all(world);
    crash(world);
}

static void a_time_in_the_future_of_an_older_version_pins_nothing(void **state) {
    struct world *world = *state;
    uint64_t count = 0;
    write_segment(world, &count);
    world_stop(world);
    world->fake.wall_ahead_ms = 100 * ESK_MS_PER_DAY;
    /* Looks like a reboot, so the partition's clock follows the wall clock. */
    world->fake.now_ns = 0;
    assert_int_equal(world_start(world), ESK_OK);
    write_segment(world, &count);
    write_segment(world, &count);
    settle_and_crash(world);
    assert_true(world->partitions[0]->segments[1]->timestamp_ms >
                1700000000000 + 99 * ESK_MS_PER_DAY);
    world->fake.wall_ahead_ms = 0;
    forget_clock(world);
    assert_true(world->partitions[0]->segments[1]->timestamp_ms < 1700000000000 + ESK_MS_PER_DAY);
    sleep_ms(world, ESK_MS_PER_DAY + ESK_MS_PER_HOUR);
    assert_int_equal(pass(world), 2);
    expect_numbers(world, 0, 2 * PER_SEGMENT, count);
}

static uint64_t boot_id;

static uint64_t read_boot_id(struct esk_platform *) {
    return boot_id;
}

static void downtime_counts_even_if_the_new_uptime_is_greater(void **state) {
    struct world *world = *state;
    uint64_t count = 0;
    world->fake.ops.boot_id = read_boot_id;
    boot_id = 1;
    write_segment(world, &count);
    write_segment(world, &count);
    for (uint64_t reboots = 0; reboots <= 1; reboots++) {
        world_stop(world);
        boot_id += reboots; /* Without a reboot, somebody has only set the clock. */
        world->fake.now_ns += ESK_NS_PER_S;
        world->fake.wall_ahead_ms += 30 * ESK_MS_PER_DAY;
        assert_int_equal(world_start(world), ESK_OK);
        assert_int_equal(pass(world), reboots);
    }
}

/* --- Retention of segments that never fill --- */

static void an_old_idle_segment_is_sealed_and_deleted(void **state) {
    struct world *world = *state;
    for (size_t i = 0; i < LIVES; i++) {
        uint64_t count = world->partitions[0]->next_offset;
        const struct esk_partition *partition = world->partitions[0];
        assert_int_equal(write_number(world, 0, count, 10), ESK_OK);
        lives[i](world);
        partition = world->partitions[0];
        sleep_ms(world, ESK_MS_PER_DAY - ESK_MS_PER_HOUR);
        assert_int_equal(pass(world), 0);
        assert_int_equal(partition->segment_count, 1);
        sleep_ms(world, 2 * ESK_MS_PER_HOUR);
        assert_int_equal(pass(world), 0); /* The first pass seals the segment. */
        assert_int_equal(partition->segment_count, 2);
        expect_numbers(world, 0, count, count + 1);
        assert_int_equal(pass(world), 1); /* The next pass deletes it. */
        assert_int_equal(partition->segment_count, 1);
        assert_int_equal(partition->log_start, count + 1);
        sleep_ms(world, 3 * ESK_MS_PER_DAY);
        assert_int_equal(pass(world), 0); /* An empty segment is not sealed. */
        assert_int_equal(partition->segment_count, 1);
        lives[i](world);
        assert_int_equal(world->partitions[0]->log_start, count + 1);
    }
}

static void a_segment_is_sealed_at_most_once_in_segment_ms(void **state) {
    struct world *world = *state;
    struct esk_topic_config settings = world->partitions[0]->settings;
    settings.retention_ms = 1000;
    settings.segment_ms = ESK_MS_PER_HOUR;
    esk_partition_configure(world->partitions[0], &settings);
    for (uint64_t count = 0; count < 29; count++) {
        assert_int_equal(write_number(world, 0, count, 10), ESK_OK);
        sleep_ms(world, 2 * ESK_MS_PER_MINUTE);
        assert_int_equal(pass(world), 0);
        assert_int_equal(world->partitions[0]->segment_count, 1);
    }
    sleep_ms(world, 3 * ESK_MS_PER_MINUTE);
    assert_int_equal(pass(world), 0);
    assert_int_equal(world->partitions[0]->segment_count, 2);
    assert_int_equal(write_number(world, 0, 29, 10), ESK_OK);
    assert_int_equal(pass(world), 1);
    expect_numbers(world, 0, 29, 30);
}

static void what_is_being_written_to_is_not_sealed(void **state) {
    struct world *world = *state;
    struct write write;
    assert_int_equal(write_number(world, 0, 0, 10), ESK_OK);
    sleep_ms(world, 2 * ESK_MS_PER_DAY);
    write_begin(world, 0, &write, 1, 10); /* This write is in flight during the pass. */
    assert_int_equal(pass(world), 0);
    assert_int_equal(world->partitions[0]->segment_count, 1);
    assert_int_equal(pass(world), 0);
    assert_int_equal(pass(world), 0);
    expect_numbers(world, 0, 0, 2);
}

static void with_relaxed_flushes_the_next_pass_drops_it_too(void **state) {
    struct world *world = *state;
    world_stop(world);
    world->options.journal.flush_every_records = 0;
    assert_int_equal(world_start(world), ESK_OK);
    assert_int_equal(write_number(world, 0, 0, 10), ESK_OK);
    /* Runs no timers, so no periodic flush happens. */
    world->fake.now_ns += (uint64_t)(2 * ESK_MS_PER_DAY) * 1000000;
    assert_int_equal(pass(world), 0);
    assert_int_equal(pass(world), 1);
    expect_numbers(world, 0, 1, 1);
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(downtime_counts_even_if_the_new_uptime_is_greater, setup,
                                        teardown),
        cmocka_unit_test_setup_teardown(with_a_right_clock_a_segment_is_as_old_as_its_newest_record,
                                        setup, teardown),
        cmocka_unit_test_setup_teardown(what_was_written_with_the_clock_ahead_pins_nothing, setup,
                                        teardown),
        cmocka_unit_test_setup_teardown(what_was_written_with_the_clock_behind_stays_its_time,
                                        setup, teardown),
        cmocka_unit_test_setup_teardown(records_dated_before_1970_expire_like_others, setup,
                                        teardown),
        cmocka_unit_test_setup_teardown(a_first_start_before_1970_is_one_like_others, setup,
                                        teardown),
        cmocka_unit_test_setup_teardown(a_time_in_the_future_of_an_older_version_pins_nothing,
                                        setup, teardown),
        cmocka_unit_test_setup_teardown(an_old_idle_segment_is_sealed_and_deleted, setup, teardown),
        cmocka_unit_test_setup_teardown(a_segment_is_sealed_at_most_once_in_segment_ms, setup,
                                        teardown),
        cmocka_unit_test_setup_teardown(what_is_being_written_to_is_not_sealed, setup, teardown),
        cmocka_unit_test_setup_teardown(with_relaxed_flushes_the_next_pass_drops_it_too, setup,
                                        teardown),
    };
    return cmocka_run_group_tests(tests, nullptr, nullptr);
}
