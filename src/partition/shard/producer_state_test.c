/* SPDX-License-Identifier: Apache-2.0 */
/* Tests the state of Kafka's idempotent producers in the cases that need control over the disk, the
 * clock or the memory limit. */
#include "support/partition/shard_fixture.h"

#include "base/hash.h"
#include "base/time_units.h"
#include "partition/producers/producer_state.h"
#include "partition/transactions.h"

static int setup(void **state) {
    struct world *world = world_create(false);
    *state = world;
    world->options.producer_bytes_max = 8000; /* Holds 17 producers. */
    assert_int_equal(world_start(world), ESK_OK);
    return 0;
}

static int teardown(void **state) {
    world_destroy(*state);
    return 0;
}

static struct esk_block *batch_of(int64_t id, int32_t sequence) {
    struct esk_batch_builder builder;
    esk_batch_builder_begin(&builder, 1000, 200);
    builder.producer_id = id;
    builder.producer_epoch = 3;
    builder.base_sequence = sequence;
    assert_int_equal(
        esk_batch_builder_add(&builder, esk_slice(nullptr, 0), esk_slice_text("v"), nullptr, 0),
        ESK_OK);
    return esk_batch_builder_finish(&builder);
}

static void send_begin(struct world *world, struct write *write, int64_t id, int32_t sequence) {
    *write = (struct write){.submit = {.kind = ESK_ENTRY_BATCH,
                                       .block = batch_of(id, sequence),
                                       .record_count = 1,
                                       .is_idempotent = true,
                                       .done = write_done}};
    esk_partition_submit(world->partitions[id % 2], &write->submit);
}

/* Sends one batch and returns its offset, or -1 if its sequence is out of order. */
static int64_t send_one(struct world *world, int64_t id, int32_t sequence) {
    struct write write;
    send_begin(world, &write, id, sequence);
    run_all(world);
    assert_int_equal(write.done, 1);
    assert_true(write.err == ESK_OK || write.err == ESK_ERR_SEQUENCE_GAP);
    return write.err == ESK_OK ? (int64_t)write.submit.base_offset : -1;
}

static void five_batches_are_submitted_before_the_first_is_durable(void **state) {
    struct world *world = *state;
    struct write writes[10];
    struct esk_partition_stats stats;
    for (int32_t i = 0; i < 10; i++) {
        send_begin(world, &writes[i], 0, i % 5);
    }
    esk_partition_stats(world->partitions[0], &stats);
    assert_int_equal(stats.last_index - stats.applied_index, 5);
    run_all(world);
    for (int32_t i = 0; i < 10; i++) {
        assert_int_equal(writes[i].done, 1);
        assert_int_equal(writes[i].err, ESK_OK);
        assert_int_equal(writes[i].submit.base_offset, i % 5);
    }
}

/* A replay that exceeds its memory stores a snapshot with each flush. If a flush finds the disk
 * full, the new journal refers to the snapshot of the flush before it. */
static void a_full_disk_during_a_replay_leaves_the_snapshot_that_the_journal_needs(void **state) {
    enum { BATCHES = 4 };
    bool was_full = true;
    for (uint64_t free_bytes = 0; was_full; free_bytes += 16) {
        teardown(state);
        setup(state);
        struct world *world = *state;
        struct fake_disk *disk = &world->fake.disk;
        const uint64_t usual_capacity = disk->capacity;
        const uint64_t usual_tail_bytes = world->options.tail_bytes_max;
        for (int32_t i = 0; i < BATCHES; i++) {
            assert_int_equal(send_one(world, 0, i), i);
        }
        world_kill(world);
        assert_int_equal(esk_ballast_spend(world->storage.ballast, nullptr), ESK_OK);
        disk->capacity = disk->used + free_bytes;
        world->options.tail_bytes_max = 1;
        assert_int_equal(world_recover(world), ESK_OK);
        was_full = world->shard->admission.no_room_count > 0;
        assert_true(was_full || free_bytes > 0);

        disk->capacity = usual_capacity;
        world->shard->options.tail_bytes_max = world->options.tail_bytes_max = usual_tail_bytes;
        assert_int_equal(world_open(world), ESK_OK);
        assert_int_equal(world_crash(world), ESK_OK);
        assert_int_equal(send_one(world, 0, 0), 0);
        assert_int_equal(send_one(world, 0, BATCHES), BATCHES);
    }
}

static void pass_done(struct esk_retention_pass *) {
}

static void a_window_ends_after_a_day_unused_and_stays_ended(void **state) {
    struct world *world = *state;
    struct esk_retention_pass pass = {.done = pass_done};
    assert_int_equal(send_one(world, 0, 0), 0);
    assert_int_equal(send_one(world, 2, 0), 1);
    advance(world, 2 * ESK_NS_PER_HOUR);
    assert_int_equal(send_one(world, 0, 1), 2);
    advance(world, 23 * ESK_NS_PER_HOUR);
    assert_int_equal(world_crash(world), ESK_OK);
    assert_int_equal(send_one(world, 2, 50), -1);
    esk_log_shard_run_retention(world->shard, &pass);
    run_all(world);
    assert_int_equal(world_crash(world), ESK_OK);
    assert_int_equal(send_one(world, 0, 50), -1);
    assert_int_equal(send_one(world, 2, 50), 3);
}

static void full_memory_forgets_the_longest_unused(void **state) {
    struct world *world = *state;
    assert_int_equal(send_one(world, 1, 0), 0);
    for (int32_t i = 0; i < 40; i++) {
        assert_int_equal(send_one(world, 0, i), i);
        assert_int_equal(send_one(world, 101 + 2 * i, 0), i + 1);
        advance(world, 90 * ESK_NS_PER_S);
    }
    /* The evicted producer starts over, and a replay must do the same. */
    assert_int_equal(send_one(world, 1, 70), 41);
    for (int life = 0; life < 3; life++) {
        assert_in_range(esk_counter_get(&esk_log_shard_metrics(world->shard)->producer_bytes), 3000,
                        4000);
        assert_int_equal(send_one(world, 0, 36), 36);
        assert_int_equal(send_one(world, 1, 70), 41);
        assert_int_equal(send_one(world, 1, 0), -1);
        /* Recovers first from the journal, later from snapshots. */
        advance(world, (uint64_t)life * ESK_NS_PER_HOUR);
        assert_int_equal(world_crash(world), ESK_OK);
    }
}

static enum esk_err send_as(struct world *world, uint64_t client_id, int64_t id, int32_t sequence) {
    struct write write = {.submit = {.kind = ESK_ENTRY_BATCH,
                                     .block = batch_of(id, sequence),
                                     .record_count = 1,
                                     .is_idempotent = true,
                                     .client_id = client_id,
                                     .done = write_done}};
    esk_partition_submit(world->partitions[id % 2], &write.submit);
    run_all(world);
    return write.err;
}

static void recent_producers_are_kept_and_the_largest_client_is_refused_first(void **state) {
    struct world *world = *state;
    int64_t id = 0;
    while (send_as(world, 1, id, 0) == ESK_OK) {
        id++;
    }
    int64_t refused = id++;
    assert_in_range(refused, 10, 30);
    assert_int_equal(send_as(world, 2, id, 0), ESK_OK);
    while (send_as(world, (uint64_t)id, id + 1, 0) == ESK_OK) {
        id++;
    }
    struct esk_limit_usage usage = esk_log_shard_producer_state_usage(world->shard);
    assert_in_range(usage.used, usage.max * 9 / 10, usage.max);
    advance(world, 570 * ESK_NS_PER_S);
    assert_int_equal(world_crash(world), ESK_OK);
    assert_int_equal(send_one(world, 0, 0), 0);
    assert_int_equal(send_as(world, 1, refused, 0), ESK_ERR_LIMIT);
    advance(world, 31 * ESK_NS_PER_S);
    assert_int_equal(send_as(world, 1, refused, 0), ESK_OK);
    assert_int_equal(send_as(world, 1, refused, 1), ESK_OK);
}

static int64_t send_in_transaction(struct world *world) {
    struct esk_block *batch = batch_of(0, 0);
    esk_store_u16(batch->data + ESK_BATCH_AT_ATTRIBUTES, ESK_BATCH_TRANSACTIONAL);
    esk_store_u32(batch->data + ESK_BATCH_AT_CRC,
                  esk_crc32c(0, batch->data + ESK_BATCH_AT_ATTRIBUTES,
                             batch->size - ESK_BATCH_AT_ATTRIBUTES));
    struct write write = {.submit = {.kind = ESK_ENTRY_BATCH,
                                     .block = batch,
                                     .record_count = 1,
                                     .is_idempotent = true,
                                     .verification_guard.serial = 1,
                                     .done = write_done}};
    esk_partition_submit(world->partitions[0], &write.submit);
    run_all(world);
    assert_int_equal(write.err, ESK_OK);
    return (int64_t)write.submit.base_offset;
}

static void a_marker_that_is_repeated_in_flight_is_written_once(void **state) {
    struct world *world = *state;
    const struct esk_marker marker = {.producer_id = 0, .serial = 1, .epoch = 3, .commits = true};
    struct write first = {.submit.done = write_done}, repeated = first;
    assert_int_equal(send_in_transaction(world), 0);
    esk_partition_write_marker(world->partitions[0], &marker, &first.submit);
    esk_partition_write_marker(world->partitions[0], &marker, &repeated.submit);
    run_all(world);
    assert_int_equal(first.done + repeated.done, 2);
    assert_int_equal(repeated.err, ESK_OK);
    assert_int_equal(repeated.submit.base_offset, 1);
    assert_int_equal(send_one(world, 2, 0), 2);
}

static void a_producer_with_an_open_transaction_is_never_forgotten(void **state) {
    struct world *world = *state;
    struct esk_retention_pass pass = {.done = pass_done};
    assert_int_equal(send_in_transaction(world), 0);
    for (int64_t id = 1; id < 50; id++) {
        assert_int_equal(send_as(world, 1, id, 0), ESK_OK);
        advance(world, ESK_NS_PER_HOUR);
    }
    esk_log_shard_run_retention(world->shard, &pass);
    run_all(world);
    assert_int_equal(send_in_transaction(world), 0);
    assert_int_equal(world_crash(world), ESK_OK);
    assert_int_equal(send_in_transaction(world), 0);
}

/* --- Tests of the encoding of producer state --- */

struct bench {
    struct esk_counter counter;
    struct eski_producer_index index;
    struct eski_producers producers;
    struct esk_buffer bytes;
};

static void bench_init(struct bench *bench) {
    *bench = (struct bench){0};
    eski_producer_index_init(&bench->index, 0, &bench->counter);
    eski_producers_init(&bench->producers, &bench->index, 1);
    esk_buffer_init(&bench->bytes);
}

static void bench_fini(struct bench *bench) {
    eski_producers_fini(&bench->producers);
    eski_producer_index_fini(&bench->index);
    esk_buffer_fini(&bench->bytes);
}

static const struct eski_producer_state_trailer trailer = {
    .begins_anew = false, .used_ms = 1700000000000, .owner = 0x9f};

static void bench_apply(struct bench *bench, int64_t id, int32_t sequence) {
    const struct esk_batch_header header = {.base_offset = 500 + sequence,
                                            .last_offset_delta = 1,
                                            .max_timestamp_ms = 1000,
                                            .producer_id = id,
                                            .producer_epoch = 3,
                                            .base_sequence = sequence};
    eski_producer_state_apply(&bench->producers, &header, &trailer,
                              bench->producers.applied_index + 1);
}

static void expect_golden(const char *path, const uint8_t *bytes, size_t size) {
    uint8_t golden[256];
    FILE *file = fopen(path, "rb");
    assert_non_null(file);
    assert_int_equal(fread(golden, 1, sizeof(golden), file), size);
    fclose(file);
    assert_memory_equal(bytes, golden, size);
}

static void trailers_and_snapshots_have_the_golden_bytes(void **) {
    struct bench bench;
    struct esk_block *block = batch_of(0, 0);
    expect_golden("tests/golden/numbered-trailer-v1.bin", block->data + block->size,
                  eski_producer_state_trailer_write(block, &trailer));
    esk_block_release(block);
    bench_init(&bench);
    bench.producers.empty_stays_from = 77;
    bench_apply(&bench, 1004, 10);
    bench_apply(&bench, 1004, 12);
    eski_producers_begin_snapshot(&bench.producers, &bench.bytes);
    assert_true(eski_producers_encode(&bench.producers, &bench.bytes, SIZE_MAX));
    expect_golden("tests/golden/numbered-windows-v1.bin", bench.bytes.data, bench.bytes.size);
    bench_fini(&bench);
}

static void a_snapshot_misses_no_window_that_is_used_meanwhile(void **) {
    for (int64_t used = 0; used < 3; used++) {
        struct bench bench, loaded;
        bench_init(&bench);
        bench_init(&loaded);
        for (int64_t id = 0; id < 3; id++) {
            bench_apply(&bench, id, 0);
        }
        eski_producers_begin_snapshot(&bench.producers, &bench.bytes);
        /* The budget covers two producers. */
        assert_false(eski_producers_encode(&bench.producers, &bench.bytes, 100));
        bench_apply(&bench, used, 2);
        assert_true(eski_producers_encode(&bench.producers, &bench.bytes, SIZE_MAX));
        assert_int_equal(
            eski_producers_decode(&loaded.producers, esk_buffer_slice(&bench.bytes), nullptr),
            ESK_OK);
        assert_int_equal(loaded.index.state_count, 3);
        assert_int_equal(eski_producer_state_use(&loaded.producers, (uint64_t)used)->applied.count,
                         2);
        bench_fini(&bench);
        bench_fini(&loaded);
    }
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(a_marker_that_is_repeated_in_flight_is_written_once, setup,
                                        teardown),
        cmocka_unit_test_setup_teardown(five_batches_are_submitted_before_the_first_is_durable,
                                        setup, teardown),
        cmocka_unit_test_setup_teardown(
            a_full_disk_during_a_replay_leaves_the_snapshot_that_the_journal_needs, setup,
            teardown),
        cmocka_unit_test_setup_teardown(a_window_ends_after_a_day_unused_and_stays_ended, setup,
                                        teardown),
        cmocka_unit_test_setup_teardown(full_memory_forgets_the_longest_unused, setup, teardown),
        cmocka_unit_test_setup_teardown(
            recent_producers_are_kept_and_the_largest_client_is_refused_first, setup, teardown),
        cmocka_unit_test_setup_teardown(a_producer_with_an_open_transaction_is_never_forgotten,
                                        setup, teardown),
        cmocka_unit_test(trailers_and_snapshots_have_the_golden_bytes),
        cmocka_unit_test(a_snapshot_misses_no_window_that_is_used_meanwhile),
    };
    return cmocka_run_group_tests(tests, nullptr, nullptr);
}
