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
        assert_in_range(bytes, offset > 0, 2 * LIMIT_BYTES); /* Offset 0 may need no index. */
    }
}

static void check_before_and_after_a_restart(struct world *world) {
    expect_reads_within_limit(world);
    assert_int_equal(world_crash(world), ESK_OK);
    expect_reads_within_limit(world);
    world_destroy(world);
}

static void the_indexes_of_sealed_segments_are_dropped(void **) {
    check_before_and_after_a_restart(fill(128u << 10));
}

static void the_index_of_an_active_segment_is_thinned_out(void **) {
    check_before_and_after_a_restart(fill(64u << 20));
}

static void a_thinned_index_is_stored_and_loaded(void **) {
    check_before_and_after_a_restart(fill(2u << 20));
}

/* --- Replaying more segments at once than their indexes fit into the limit --- */

#define READERS 3
#define SEGMENT_RECORDS UINT64_C(250)

/* Compaction removes every tenth record, because the next one has the same key. */
static bool is_superseded(uint64_t offset) {
    return offset % 10 == 0;
}

static void write_keyed(struct world *world, uint64_t offset) {
    static const uint8_t value[VALUE_BYTES];
    uint64_t key = offset + is_superseded(offset);
    struct esk_batch_builder builder;
    esk_batch_builder_begin(&builder, fake_wall_ms(&world->fake), VALUE_BYTES);
    assert_int_equal(esk_batch_builder_add(&builder, esk_slice(&key, sizeof key),
                                           esk_slice(value, sizeof value), nullptr, 0),
                     ESK_OK);
    struct write write = {.submit = {.kind = ESK_ENTRY_BATCH,
                                     .block = esk_batch_builder_finish(&builder),
                                     .record_count = 1,
                                     .done = write_done}};
    esk_partition_submit(world->partitions[0], &write.submit);
    run_all(world);
    assert_int_equal(write.done, 1);
}

static void on_compacted(struct esk_compaction_pass *pass) {
    pass->done = nullptr;
}

/* Checks the batches of one read, and returns whether it loaded an index. */
static bool read_loads_index(struct world *world, uint64_t offset, uint64_t bytes_max) {
    const struct eski_segment *segment = eski_segment_at(world->partitions[0], offset);
    bool was_ready = segment->index_ready;
    struct reading reading;
    read_begin(world, 0, &reading, offset, bytes_max, 0);
    run_all(world);
    assert_int_equal(reading.err, ESK_OK);
    assert_true(reading.read.part_count > 0);
    for (uint32_t i = 0; i < reading.read.part_count; i++) {
        const struct esk_read_part *part = &reading.read.parts[i];
        struct esk_batch_header head;
        for (uint32_t at = 0; at < part->size; at += head.size_bytes) {
            struct esk_slice rest =
                esk_slice(part->block->data + part->position + at, part->size - at);
            assert_int_equal(esk_batch_parse(rest, &head, nullptr), ESK_OK);
            if (head.record_count > 0) {
                offset += world->compaction && is_superseded(offset);
                assert_int_equal(head.base_offset, offset++);
            }
        }
    }
    esk_read_release(&reading.read);
    return !was_ready && segment->index_ready;
}

static void check_replay(bool is_compacted) {
    struct world *world = world_create(false);
    world->compaction = is_compacted;
    world->segment_bytes = 1u << 20;
    world->options.index_bytes_max = 0; /* The stored indexes must not be thinned out. */
    world->options.open_files_max = 1000;
    assert_int_equal(world_start(world), ESK_OK);
    for (uint64_t offset = 0; offset < (READERS + 1) * SEGMENT_RECORDS + 20; offset++) {
        write_keyed(world, offset);
    }
    advance(world, 5 * ESK_NS_PER_S);
    struct esk_compaction_pass pass = {.done = on_compacted, .everything = true};
    esk_log_shard_run_compaction(world->shard, &pass);
    for (int i = 0; i < 100 && pass.done != nullptr; i++) {
        advance(world, ESK_NS_PER_S);
    }
    assert_true(pass.done == nullptr);
    world->options.index_bytes_max = 7000; /* One index, and a few excerpts. */
    world_stop(world);
    assert_int_equal(world_start(world), ESK_OK);
    unsigned loads = 0;
    for (uint64_t i = 0; i < READERS * SEGMENT_RECORDS; i++) {
        loads += read_loads_index(world, i % READERS * SEGMENT_RECORDS + i / READERS, 1);
        assert_in_range(esk_counter_get(&world->shard->metrics.index_bytes), 1, 7000 + 512);
    }
    assert_in_range(loads, READERS * 10, READERS * 20);
    /* These reads begin before or within an excerpt, and end beyond it. */
    for (uint64_t i = 0; i < 60; i++) {
        (void)read_loads_index(world, i % READERS * SEGMENT_RECORDS + i, i % 2 ? 1 : 200000);
    }
    world_destroy(world);
}

static void a_replay_loads_an_index_once_for_each_excerpt(void **) {
    check_replay(false);
}

static void an_excerpt_of_a_compacted_segment_keeps_its_checksums(void **) {
    check_replay(true);
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(the_indexes_of_sealed_segments_are_dropped),
        cmocka_unit_test(the_index_of_an_active_segment_is_thinned_out),
        cmocka_unit_test(a_thinned_index_is_stored_and_loaded),
        cmocka_unit_test(a_replay_loads_an_index_once_for_each_excerpt),
        cmocka_unit_test(an_excerpt_of_a_compacted_segment_keeps_its_checksums),
    };
    return cmocka_run_group_tests(tests, nullptr, nullptr);
}
