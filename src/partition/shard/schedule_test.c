/* SPDX-License-Identifier: Apache-2.0 */
/* Tests how a topic's settings decide when segments are sealed by time and when compaction is
 * due. */
#include "base/time_units.h"
#include "support/partition/shard_fixture.h"

static int setup(void **state) {
    *state = world_create(false);
    assert_int_equal(world_start(*state), ESK_OK);
    return 0;
}

static int teardown(void **state) {
    world_destroy(*state);
    return 0;
}

static struct esk_topic_config compacted(bool seals_each_minute) {
    struct esk_topic_config config;
    esk_topic_config_init(&config);
    config.cleanup_policy = ESK_CLEANUP_COMPACT;
    if (seals_each_minute) {
        config.segment_ms = ESK_MS_PER_MINUTE;
        config.given = ESK_SETTING_BIT(ESK_SETTING_SEGMENT_MS);
    }
    return config;
}

/* Writes one batch without timestamps for each character of `keys`, with that character as key. */
static void write_keys(struct world *world, const char *keys) {
    for (; *keys != '\0'; keys++) {
        struct esk_batch_builder builder;
        esk_batch_builder_begin(&builder, -1, 64);
        assert_int_equal(
            esk_batch_builder_add(&builder, esk_slice(keys, 1), esk_slice_text("v"), nullptr, 0),
            ESK_OK);
        struct write write = {.submit = {.kind = ESK_ENTRY_BATCH,
                                         .block = esk_batch_builder_finish(&builder),
                                         .record_count = 1,
                                         .done = write_done}};
        esk_partition_submit(world->partitions[0], &write.submit);
        run_all(world);
        assert_int_equal(write.done, 1);
    }
}

static void compaction_done(struct esk_compaction_pass *) {
}

static void retention_done(struct esk_retention_pass *) {
}

/* Advances the clock, then returns how many records and segments the background passes remove. The
 * passes run twice, because the first run may only seal a segment. */
static uint64_t removed_after(struct world *world, int64_t minutes) {
    uint64_t removed = 0;
    advance(world, (uint64_t)(minutes * ESK_MS_PER_MINUTE) * 1000000);
    for (int i = 0; i < 2; i++) {
        struct esk_compaction_pass compaction = {.done = compaction_done};
        struct esk_retention_pass retention = {.done = retention_done};
        esk_log_shard_run_compaction(world->shard, &compaction);
        esk_log_shard_run_retention(world->shard, &retention);
        run_all(world);
        advance(world, UINT64_C(5000000000));
        removed += compaction.records_removed + retention.segments_deleted;
    }
    return removed;
}

static void segment_ms_seals_when_set_and_else_a_week_does(void **state) {
    struct world *world = *state;
    struct esk_topic_config config = compacted(false);
    esk_partition_configure(world->partitions[0], &config);
    write_keys(world, "aa");
    assert_int_equal(removed_after(world, 7 * 24 * 60 - 1), 0);
    assert_int_equal(removed_after(world, 1), 1);
    config = compacted(true);
    esk_partition_configure(world->partitions[0], &config);
    write_keys(world, "aa");
    assert_int_equal(removed_after(world, 0), 0);
    assert_int_equal(removed_after(world, 1), 2);
}

static void a_default_that_is_written_back_keeps_nothing_longer(void **state) {
    struct world *world = *state;
    struct esk_topic_config config;
    esk_topic_config_init(&config);
    config.retention_ms = ESK_MS_PER_MINUTE;
    config.given =
        ESK_SETTING_BIT(ESK_SETTING_RETENTION_MS) | ESK_SETTING_BIT(ESK_SETTING_SEGMENT_MS);
    const int64_t defaults_ms[] = {7 * ESK_MS_PER_DAY, ESK_MS_PER_DAY};
    for (size_t i = 0; i < 2; i++) {
        config.segment_ms = defaults_ms[i];
        config.tiered = i == 1;
        esk_partition_configure(world->partitions[0], &config);
        write_keys(world, "a");
        assert_int_equal(removed_after(world, 59), 0);
        assert_int_equal(removed_after(world, 1), 1);
    }
    config.tiered = false;
    esk_partition_configure(world->partitions[0], &config);
    write_keys(world, "a");
    assert_int_equal(removed_after(world, 23 * 60), 0);
    assert_int_equal(removed_after(world, 60), 1);
}

static void the_least_lag_keeps_young_records(void **state) {
    struct world *world = *state;
    struct esk_topic_config config = compacted(true);
    config.min_compaction_lag_ms = 10 * ESK_MS_PER_MINUTE;
    esk_partition_configure(world->partitions[0], &config);
    write_keys(world, "aa");
    assert_int_equal(removed_after(world, 9), 0);
    assert_int_equal(removed_after(world, 1), 1);
}

static void the_dirty_ratio_says_when_a_pass_is_worth_it(void **state) {
    struct world *world = *state;
    struct esk_topic_config config = compacted(true);
    config.min_cleanable_dirty_ratio = 0.15;
    esk_partition_configure(world->partitions[0], &config);
    write_keys(world, "abcdefghi");
    assert_int_equal(removed_after(world, 2), 0);
    write_keys(world, "a");
    assert_int_equal(removed_after(world, 2), 0);
    write_keys(world, "b");
    assert_int_equal(removed_after(world, 2), 2);
}

static void the_largest_lag_seals_and_compacts_whatever_the_ratio(void **state) {
    struct world *world = *state;
    struct esk_topic_config config = compacted(false);
    config.max_compaction_lag_ms = 10 * ESK_MS_PER_MINUTE;
    esk_partition_configure(world->partitions[0], &config);
    write_keys(world, "aabcdefghi");
    assert_int_equal(removed_after(world, 11), 1);
    write_keys(world, "a");
    assert_int_equal(removed_after(world, 9), 0);
    assert_int_equal(removed_after(world, 1), 1);
}

static void records_without_timestamps_age_from_their_writing(void **state) {
    struct world *world = *state;
    struct esk_topic_config config = compacted(true);
    config.cleanup_policy = ESK_CLEANUP_DELETE;
    config.retention_ms = 10 * ESK_MS_PER_MINUTE;
    write_keys(world, "ab");
    assert_int_equal(world_crash(world), ESK_OK);
    esk_partition_configure(world->partitions[0], &config);
    assert_int_equal(removed_after(world, 9), 0);
    write_keys(world, "c");
    assert_int_equal(removed_after(world, 1), 1);
}

static void a_replayed_record_is_not_as_old_as_its_timestamp(void **state) {
    struct world *world = *state;
    world->retention_ms = 60 * ESK_MS_PER_MINUTE;
    assert_int_equal(removed_after(world, 0), 0);
    assert_int_equal(removed_after(world, 200), 0);
    /* The wall clock is set back only to backdate the record's timestamp. */
    world->fake.wall_ahead_ms -= 100 * ESK_MS_PER_MINUTE;
    assert_int_equal(write_number(world, 0, 0, 10), ESK_OK);
    world->fake.wall_ahead_ms += 100 * ESK_MS_PER_MINUTE;
    assert_int_equal(world_crash(world), ESK_OK);
    assert_int_equal(removed_after(world, 59), 0);
    assert_int_equal(removed_after(world, 1), 1);
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(a_replayed_record_is_not_as_old_as_its_timestamp, setup,
                                        teardown),
        cmocka_unit_test_setup_teardown(segment_ms_seals_when_set_and_else_a_week_does, setup,
                                        teardown),
        cmocka_unit_test_setup_teardown(a_default_that_is_written_back_keeps_nothing_longer, setup,
                                        teardown),
        cmocka_unit_test_setup_teardown(the_least_lag_keeps_young_records, setup, teardown),
        cmocka_unit_test_setup_teardown(the_dirty_ratio_says_when_a_pass_is_worth_it, setup,
                                        teardown),
        cmocka_unit_test_setup_teardown(the_largest_lag_seals_and_compacts_whatever_the_ratio,
                                        setup, teardown),
        cmocka_unit_test_setup_teardown(records_without_timestamps_age_from_their_writing, setup,
                                        teardown),
    };
    return cmocka_run_group_tests(tests, nullptr, nullptr);
}
