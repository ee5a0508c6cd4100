/* SPDX-License-Identifier: Apache-2.0 */
/* Tests that the indexes of sealed and of active segments stay within the shard's limit. */
#include "support/partition/shard_fixture.h"

#define VALUE_BYTES 4100 /* Each batch gets an index entry. */
#define LIMIT_BYTES 2048
#define COUNT 600

static struct world *fill(uint64_t segment_bytes) {
    struct world *world = world_create(false);
    world->segment_bytes = segment_bytes;
    world->options.open_files_max = 1000;
    world->options.index_bytes_max = LIMIT_BYTES;
    assert_int_equal(world_start(world), ESK_OK);
    for (uint64_t number = 0; number < COUNT; number++) {
        assert_int_equal(write_number(world, 0, number, VALUE_BYTES), ESK_OK);
    }
    advance(world, 5 * ESK_NS_PER_S);
    return world;
}

/* Reads every seventh record on its own, and compares the metric with the indexes themselves. */
static void expect_reads_within_limit(struct world *world) {
    const struct esk_partition *partition = world->partitions[0];
    for (uint64_t offset = 0; offset < COUNT; offset += 7) {
        struct reading reading;
        uint64_t numbers[COUNT], bytes = 0;
        read_begin(world, 0, &reading, offset, 1, 0);
        run_all(world);
        assert_int_equal(reading.err, ESK_OK);
        assert_true(read_numbers(&reading, numbers) > 0);
        assert_int_equal(numbers[0], offset);
        esk_read_release(&reading.read);
        for (size_t i = 0; i < partition->segment_count; i++) {
            bytes += esk_index_bytes(&partition->segments[i]->index);
        }
        assert_int_equal(esk_counter_get(&world->shard->metrics.index_bytes), bytes);
        assert_in_range(bytes, 1, 2 * LIMIT_BYTES);
    }
}

static void check_before_and_after_a_restart(struct world *world) {
    expect_reads_within_limit(world);
    assert_int_equal(world_crash(world), ESK_OK);
    expect_reads_within_limit(world);
    world_destroy(world);
}

static void the_indexes_of_sealed_segments_are_dropped(void **state) {
    (void)state;
    check_before_and_after_a_restart(fill(128u << 10));
}

static void the_index_of_an_active_segment_is_thinned_out(void **state) {
    (void)state;
    check_before_and_after_a_restart(fill(64u << 20));
}

static void a_thinned_index_is_stored_and_loaded(void **state) {
    (void)state;
    check_before_and_after_a_restart(fill(2u << 20));
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(the_indexes_of_sealed_segments_are_dropped),
        cmocka_unit_test(the_index_of_an_active_segment_is_thinned_out),
        cmocka_unit_test(a_thinned_index_is_stored_and_loaded),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
