/* SPDX-License-Identifier: Apache-2.0 */
/* Tests compaction passes: what reads return during and after a pass, what a crash at any disk call
 * leaves, and how retention, deletions, reads and a stop interact with a running pass. */
#include "support/partition/shard_fixture.h"

#include "partition/cleaning/cleaning.h"
#include "partition/log/log.h"

#define KEYS 7
#define RECORDS 120

static int setup(void **state) {
    struct world *world = world_create(false);
    *state = world;
    world->compaction = true;
    world->tombstone_retention_ms = 86400000;
    return 0;
}

static int teardown(void **state) {
    world_destroy(*state);
    return 0;
}

/* --- Helpers that write and check keyed records --- */

/* Writes one keyed record; a value_size of 0 writes a tombstone. */
static void write_with_key(struct world *world, uint8_t key, uint64_t number, size_t value_size) {
    uint8_t value[512] = {0};
    struct esk_batch_builder builder;
    esk_store_u64(value, number);
    esk_batch_builder_begin(&builder, 1700000000000, 64);
    assert_int_equal(esk_batch_builder_add(&builder, esk_slice(&key, 1),
                                           value_size == 0 ? esk_slice(nullptr, 0)
                                                           : esk_slice(value, value_size),
                                           nullptr, 0),
                     ESK_OK);
    struct write write = {.submit = {.kind = ESK_ENTRY_BATCH,
                                     .block = esk_batch_builder_finish(&builder),
                                     .record_count = 1,
                                     .done = write_done}};
    esk_partition_submit(world->partitions[0], &write.submit);
    run_all(world);
    assert_int_equal(write.done, 1);
    assert_int_equal(write.err, ESK_OK);
}

/* Writes record `number` with key number % KEYS, so the last KEYS records are the newest per
 * key. */
static void write_keyed(struct world *world, uint64_t number, size_t value_size) {
    write_with_key(world, (uint8_t)(number % KEYS), number, value_size);
}

static void write_many(struct world *world, uint64_t from, uint64_t to) {
    for (uint64_t number = from; number < to; number++) {
        write_keyed(world, number, 400);
    }
}

/* Collects the offsets of the read's records from `from` on. A record's number equals its
 * offset. */
static size_t take_offsets(struct reading *reading, uint64_t from, uint64_t *offsets) {
    size_t count = 0;
    for (uint32_t i = 0; i < reading->read.part_count; i++) {
        const struct esk_read_part *part = &reading->read.parts[i];
        struct esk_slice bytes = esk_slice(part->block->data + part->position, part->size);
        while (bytes.size > 0) {
            struct esk_batch_header header;
            assert_int_equal(esk_batch_parse(bytes, &header, nullptr), ESK_OK);
            assert_true(esk_batch_crc_valid(bytes.data, &header));
            struct esk_record_iterator iterator =
                esk_record_iterator(esk_slice(bytes.data + ESK_BATCH_HEADER_BYTES,
                                              header.size_bytes - ESK_BATCH_HEADER_BYTES),
                                    header.record_count);
            struct esk_record record;
            while (esk_record_next(&iterator, &record)) {
                uint64_t offset = (uint64_t)header.base_offset + (uint64_t)record.offset_delta;
                assert_int_equal(record.key.data[0], offset % KEYS);
                assert_true(record.value.size == 0 || esk_load_u64(record.value.data) == offset);
                if (offset >= from) {
                    offsets[count++] = offset;
                }
            }
            assert_false(iterator.failed);
            bytes = esk_slice(bytes.data + header.size_bytes, bytes.size - header.size_bytes);
        }
    }
    return count;
}

static bool present[8192];

/* Reads the log from `offset` on, and marks the offsets found in `present`. */
static void scan_from(struct world *world, uint64_t offset) {
    uint64_t high_watermark = UINT64_MAX;
    memset(present, 0, sizeof(present));
    while (offset < high_watermark) {
        struct reading reading;
        uint64_t offsets[600];
        read_begin(world, 0, &reading, offset, 3000, 0);
        run_all(world);
        assert_int_equal(reading.done, 1);
        assert_int_equal(reading.err, ESK_OK);
        high_watermark = reading.read.high_watermark;
        size_t count = take_offsets(&reading, offset, offsets);
        for (size_t i = 0; i < count; i++) {
            assert_false(present[offsets[i]]);
            present[offsets[i]] = true;
        }
        esk_read_release(&reading.read);
        assert_true(reading.read.next_offset > offset || offset >= high_watermark);
        offset = reading.read.next_offset;
    }
}

/* Asserts that checkpointed segments hold only the newest record per key, and that all later
 * records are present. */
static void expect_newest(struct world *world, uint64_t end) {
    uint64_t newest[KEYS] = {0};
    uint64_t checkpointed = world->partitions[0]
                                ->segments[eski_checkpointed_segments(world->partitions[0])]
                                ->base_offset;
    scan_from(world, 0);
    for (uint64_t number = 0; number < checkpointed; number++) {
        newest[number % KEYS] = number;
    }
    for (uint64_t number = 0; number < end; number++) {
        bool kept = number >= checkpointed || newest[number % KEYS] == number;
        assert_int_equal(present[number], kept);
    }
}

/* Asserts that the newest record of every key is present, which must hold even during a pass. */
static void expect_no_loss(struct world *world, uint64_t end) {
    scan_from(world, 0);
    for (uint64_t number = end - KEYS; number < end; number++) {
        assert_true(present[number]);
    }
}

/* --- Running compaction passes --- */

struct pass {
    struct esk_compaction_pass pass;
    unsigned done;
};

static void pass_done(struct esk_compaction_pass *base) {
    ESK_CONTAINER(base, struct pass, pass)->done++;
}

static void pass_begin(struct world *world, struct pass *pass) {
    *pass = (struct pass){.pass = {.done = pass_done, .everything = true}};
    esk_log_shard_run_compaction(world->shard, &pass->pass);
}

static void run_pass(struct world *world, struct pass *pass) {
    pass_begin(world, pass);
    for (int i = 0; i < 100 && pass->done == 0 && world->failed == 0; i++) {
        advance(world, UINT64_C(100000000));
    }
    assert_true(pass->done == 1 || world->failed > 0);
}

static struct executor *cleaner_of(struct world *world) {
    assert_non_null(world->shard->cleaning->compactor);
    return (struct executor *)world->shard->cleaning->compactor;
}

/* Runs all executors except the cleaner thread. */
static void run_others(struct world *world) {
    bool ran = true;
    while (ran) {
        ran = run_one(&world->fake.loop);
        for (unsigned i = 0; i < world->fake.worker_count; i++) {
            ran |= &world->fake.workers[i].loop.executor != world->shard->cleaning->compactor &&
                   run_one(&world->fake.workers[i]);
        }
    }
}

/* Starts a pass and runs until the cleaner thread has a job that rewrites segments. */
static void run_to_rewrite(struct world *world, struct pass *pass) {
    pass_begin(world, pass);
    while (true) {
        run_others(world);
        bool marked = false;
        for (size_t i = 0; i < world->partitions[0]->segment_count; i++) {
            marked |= world->partitions[0]->segments[i]->compacting;
        }
        if (marked) {
            return;
        }
        assert_true(run_one(cleaner_of(world)));
    }
}

static void expect_files(struct world *world) {
    const struct esk_partition *partition = world->partitions[0];
    struct esk_segment_file *files;
    size_t count;
    assert_int_equal(esk_segment_list(&world->storage, FIRST_GROUP, &files, &count, nullptr),
                     ESK_OK);
    size_t expected = 0;
    for (size_t i = 0; i < partition->segment_count; i++) {
        const struct eski_segment *segment = partition->segments[i];
        if (segment->on_disk) {
            assert_true(expected < count);
            assert_int_equal(files[expected].base_offset, segment->base_offset);
            assert_int_equal(files[expected].revision, segment->revision);
            assert_false(files[expected].lone_index);
            expected++;
        }
    }
    assert_int_equal(count, expected);
    free(files);
}

static void a_pass_keeps_the_newest_of_each_key_and_all_offsets(void **state) {
    struct world *world = *state;
    struct pass pass;
    assert_int_equal(world_start(world), ESK_OK);
    write_many(world, 0, RECORDS);
    uint64_t before = 0;
    struct esk_partition_stats stats;
    esk_partition_stats(world->partitions[0], &stats);
    before = stats.size_bytes;
    size_t sealed = world->partitions[0]->segment_count - 1;
    run_pass(world, &pass);
    expect_newest(world, RECORDS);
    expect_files(world);
    esk_partition_stats(world->partitions[0], &stats);
    assert_true(sealed > 8);
    /* Each segment counts once, even if it was also merged. */
    assert_int_equal(pass.pass.segments_compacted, sealed);
    assert_true(pass.pass.records_removed > 90);
    assert_int_equal(before - stats.size_bytes, pass.pass.bytes_freed);
    assert_int_equal(stats.high_watermark, RECORDS);
    assert_int_equal(stats.start_offset, 0);
    assert_true(stats.segments <= 3); /* Small segments were merged. */
    run_pass(world, &pass);           /* A second pass finds nothing to do. */
    assert_int_equal(pass.pass.segments_compacted, 0);
    assert_int_equal(world_crash(world), ESK_OK);
    expect_newest(world, RECORDS);
    expect_files(world);
    /* A read in an offset gap returns the next records. */
    for (uint64_t offset = 0; offset < RECORDS; offset++) {
        scan_from(world, offset);
        assert_true(present[RECORDS - 1]);
    }
    run_pass(world, &pass); /* Compaction progress survives a restart. */
    assert_int_equal(pass.pass.segments_compacted, 0);
}

static void run_quiet_pass(struct world *world, struct pass *pass) {
    advance(world, UINT64_C(5000000000)); /* An idle shard checkpoints its sealed segments. */
    *pass = (struct pass){.pass = {.done = pass_done}};
    esk_log_shard_run_compaction(world->shard, &pass->pass);
    advance(world, UINT64_C(1000000000));
    assert_int_equal(pass->done, 1);
}

static void a_pass_in_the_background_waits_until_half_is_new(void **state) {
    struct world *world = *state;
    struct pass pass;
    assert_int_equal(world_start(world), ESK_OK);
    for (uint64_t number = 0; number < 60; number++) { /* Records without keys are kept. */
        assert_int_equal(write_number(world, 0, number, 400), ESK_OK);
    }
    run_pass(world, &pass);
    for (uint64_t number = 0; number < 20; number++) {
        write_keyed(world, 60 + number, 400);
    }
    run_quiet_pass(world, &pass);
    assert_int_equal(pass.pass.segments_compacted, 0);
    for (uint64_t number = 20; number < 100; number++) {
        write_keyed(world, 60 + number, 400);
    }
    run_quiet_pass(world, &pass);
    assert_true(pass.pass.records_removed > 70);
}

static void a_small_map_takes_several_rounds(void **state) {
    struct world *world = *state;
    struct pass pass;
    world->options.key_map_bytes = 0; /* The minimum map size, which holds 12 keys. */
    world->options.tail_bytes_max = 1u << 20;
    assert_int_equal(world_start(world), ESK_OK);
    /* Writes 200 keys, then some of them again. */
    for (uint64_t number = 0; number < 300; number++) {
        uint8_t value[200] = {0};
        uint64_t key = number % 200;
        struct esk_batch_builder builder;
        esk_batch_builder_begin(&builder, 1700000000000, 64);
        assert_int_equal(esk_batch_builder_add(&builder, esk_slice(&key, sizeof(key)),
                                               esk_slice(value, sizeof(value)), nullptr, 0),
                         ESK_OK);
        struct write write = {.submit = {.kind = ESK_ENTRY_BATCH,
                                         .block = esk_batch_builder_finish(&builder),
                                         .record_count = 1,
                                         .done = write_done}};
        esk_partition_submit(world->partitions[0], &write.submit);
        run_all(world);
        assert_int_equal(write.done, 1);
    }
    run_pass(world, &pass);
    const struct esk_partition *partition = world->partitions[0];
    uint64_t checkpointed = partition->segments[eski_checkpointed_segments(partition)]->base_offset;
    assert_true(checkpointed > 250);
    assert_int_equal(pass.pass.records_removed, checkpointed - 200);
    assert_int_equal(partition->cleaned.offset, checkpointed);
}

/* Fails each disk call in turn, and restarts the broker on the resulting files. */
static void a_crash_at_any_call_loses_nothing_and_leaves_nothing(void **state) {
    struct world *world = *state;
    struct pass pass;
    bool failed = true;
    uint64_t end = 0;
    assert_int_equal(world_start(world), ESK_OK);
    for (uint64_t n = 1; failed; n++) {
        write_many(world, end, end + 45);
        end += 45;
        advance(world, UINT64_C(5000000000)); /* An idle shard checkpoints everything. */
        fake_disk_fail(&world->fake.disk, n, FAKE_ANY, ESK_ERR_IO);
        run_pass(world, &pass);
        failed = world->fake.disk.failed != 0;
        world->fake.disk.fail_in = 0;
        world->fake.disk.failed = 0;
        assert_int_equal(world_crash(world), ESK_OK);
        expect_no_loss(world, end);
        run_pass(world, &pass);
        assert_int_equal(world->failed, 0);
        expect_newest(world, end);
        expect_files(world);
        assert_true(end < 8000);
        n += n > 20 ? 2 : 0; /* Skips ahead, since each file takes about twenty calls. */
    }
}

/* Fills the disk, after using up the ballast and the file pool. */
static void fill_disk(struct world *world, uint64_t free_bytes) {
    assert_int_equal(esk_ballast_spend(world->storage.ballast, nullptr), ESK_OK);
    esk_pool_empty(world->storage.pool);
    world->fake.disk.capacity = world->fake.disk.used + free_bytes;
}

static void a_full_disk_is_compacted_with_the_room_of_the_ballast(void **state) {
    struct world *world = *state;
    struct pass pass;
    assert_int_equal(world_start(world), ESK_OK);
    write_many(world, 0, RECORDS);
    advance(world, UINT64_C(5000000000));
    world->fake.disk.capacity = world->fake.disk.used;
    run_pass(world, &pass);
    expect_newest(world, RECORDS);
}

/* Writes a first segment whose live records do not fit in the free space, including a value that a
 * later tombstone deletes. The later segments hold only superseded records. */
static void write_segment_that_does_not_fit(struct world *world) {
    for (uint64_t number = 0; number < KEYS; number++) {
        write_keyed(world, number, 400);
    }
    for (uint64_t number = KEYS; number < 9 * KEYS; number++) {
        write_with_key(world, number == 2 * KEYS ? 0 : 1, number, number == 2 * KEYS ? 0 : 400);
    }
    advance(world, UINT64_C(5000000000));
}

static void a_segment_that_does_not_fit_is_compacted_after_later_ones(void **state) {
    struct world *world = *state;
    struct pass pass;
    world->tombstone_retention_ms = 0;
    assert_int_equal(world_start(world), ESK_OK);
    write_segment_that_does_not_fit(world);
    fill_disk(world, ESK_SEGMENT_HEADER_BYTES + 700);
    run_pass(world, &pass);
    assert_int_equal(world->failed, 0);
    struct reading reading;
    read_begin(world, 0, &reading, 0, 1, 0);
    run_all(world);
    const struct esk_read_part *first = reading.read.parts;
    assert_int_equal(esk_load_u64(first->block->data + first->position), 2);
    esk_read_release(&reading.read);
}

static void nothing_is_removed_between_skipped_aborted_records_and_their_marker(void **state) {
    struct world *world = *state;
    struct pass pass;
    assert_int_equal(world_start(world), ESK_OK);
    write_segment_that_does_not_fit(world);
    struct esk_partition *partition = world->partitions[0];
    const struct esk_aborted_range range = {7, 3, partition->next_offset - 1,
                                            partition->next_offset};
    esk_aborted_add(&partition->producers.transactions.aborted, &range);
    fill_disk(world, ESK_SEGMENT_HEADER_BYTES + 700);
    run_pass(world, &pass);
    assert_int_equal(pass.pass.records_removed, 0);
}

static void a_full_disk_leaves_the_partition_as_it_is(void **state) {
    struct world *world = *state;
    struct pass pass;
    assert_int_equal(world_start(world), ESK_OK);
    write_many(world, 0, RECORDS);
    advance(world, UINT64_C(5000000000));
    fill_disk(world, 100);
    run_pass(world, &pass);
    assert_int_equal(world->failed, 0);
    assert_int_equal(pass.pass.segments_compacted, 0);
    expect_files(world);
    world->fake.disk.capacity = 1u << 30;
    run_pass(world, &pass);
    assert_true(pass.pass.segments_compacted > 0);
    expect_newest(world, RECORDS);
}

static void a_pass_ends_although_small_segments_cannot_be_merged(void **state) {
    struct world *world = *state;
    struct pass pass;
    assert_int_equal(world_start(world), ESK_OK);
    for (uint8_t key = 0; key < RECORDS; key++) {
        write_with_key(world, key, key, 400);
    }
    run_pass(world, &pass);
    advance(world, UINT64_C(5000000000));
    world->partitions[0]->settings.segment_bytes *= 4;
    fill_disk(world, 100);
    run_pass(world, &pass);
    assert_int_equal(pass.pass.segments_compacted, 0);
    world->fake.disk.capacity = 1u << 30;
    run_pass(world, &pass);
    assert_true(pass.pass.segments_compacted > 0);
}

static void a_compaction_that_keeps_failing_is_retried_less_often(void **state) {
    struct world *world = *state;
    struct pass pass;
    assert_int_equal(world_start(world), ESK_OK);
    write_many(world, 0, RECORDS);
    advance(world, UINT64_C(5000000000));
    fill_disk(world, 100);
    for (int i = 0; i < 5; i++) { /* The first pass fails, and so do the retries 1, 2 and 4. */
        run_quiet_pass(world, &pass);
    }
    world->fake.disk.capacity = 1u << 30;
    for (int retry = 5; retry <= 8; retry++) {
        run_quiet_pass(world, &pass);
        assert_int_equal(pass.pass.segments_compacted > 0, retry == 8);
    }
    expect_newest(world, RECORDS);
}

static void retained(struct esk_retention_pass *pass) {
    pass->link.next = nullptr;
}

static void retention_waits_for_a_running_rewrite(void **state) {
    struct world *world = *state;
    struct pass pass;
    struct esk_retention_pass retention = {.done = retained};
    world->retention_bytes = 3000;
    assert_int_equal(world_start(world), ESK_OK);
    write_many(world, 0, RECORDS);
    advance(world, UINT64_C(5000000000));
    run_to_rewrite(world, &pass);
    uint64_t first = world->partitions[0]->segments[0]->base_offset;
    esk_log_shard_run_retention(world->shard, &retention);
    run_others(world);
    assert_true(world->partitions[0]->log_start > 100);
    assert_int_equal(world->partitions[0]->segments[0]->base_offset, first);
    run_all(world);
    assert_int_equal(pass.done, 1);
    assert_true(world->partitions[0]->segments[0]->base_offset >= 100);
    expect_files(world);
    expect_no_loss(world, RECORDS);
    assert_int_equal(world_crash(world), ESK_OK);
    expect_no_loss(world, RECORDS);
    expect_files(world);
}

static void emptied_segments_expire_only_with_later_records(void **state) {
    struct world *world = *state;
    struct pass pass;
    struct esk_retention_pass retention = {.done = retained};
    world->retention_ms = 60000;
    assert_int_equal(world_start(world), ESK_OK);
    struct esk_partition *partition = world->partitions[0];
    write_many(world, 0, RECORDS);
    advance(world, UINT64_C(5000000000));
    run_to_rewrite(world, &pass);
    while (partition->segments[0]->bytes > 0) {
        assert_true(run_one(cleaner_of(world)));
        run_others(world);
    }
    esk_log_shard_run_retention(world->shard, &retention);
    run_others(world);
    assert_int_equal(partition->log_start, 0);
    partition->settings.retention_ms = 1000;
    esk_log_shard_run_retention(world->shard, &retention);
    run_all(world);
    assert_true(partition->log_start > 100);
}

static void retention_on_demand_first_checkpoints_expired_segments(void **state) {
    struct world *world = *state;
    struct esk_retention_pass retention = {.done = retained};
    world->compaction = false;
    world->retention_bytes = 3000;
    world->options.tail_bytes_max = 1u << 20;
    world->options.tail_flush_bytes = 1u << 20;
    assert_int_equal(world_start(world), ESK_OK);
    write_many(world, 0, RECORDS); /* All records are still in the memory tail. */
    assert_int_equal(world->partitions[0]->flush.offset, 0);
    esk_log_shard_run_retention(world->shard, &retention);
    run_all(world);
    assert_int_equal(retention.segments_deleted, 0);
    assert_null(world->shard->cleaning->retention.running);
    write_many(world, RECORDS, 2 * RECORDS);
    retention.everything = true;
    esk_log_shard_run_retention(world->shard, &retention);
    run_all(world);
    assert_null(world->shard->cleaning->retention.running);
    assert_true(retention.segments_deleted > 8);
    assert_int_equal(world->partitions[0]->segment_count, 1);
    /* On a full disk, no checkpoint can complete. */
    world->fake.disk.capacity = world->fake.disk.used;
    write_many(world, 2 * RECORDS, 3 * RECORDS);
    esk_log_shard_run_retention(world->shard, &retention);
    advance(world, UINT64_C(20000000000));
    assert_null(world->shard->cleaning->retention.running);
    world->fake.disk.capacity = 1u << 30;
}

static void removal_done(struct esk_partition_removal *removal) {
    removal->count = 0;
}

static void a_removed_partitions_files_are_deleted_after_the_job(void **state) {
    struct world *world = *state;
    struct pass pass;
    static const uint64_t group = FIRST_GROUP;
    struct esk_partition_removal removal = {.group_ids = &group, .count = 1, .done = removal_done};
    assert_int_equal(world_start(world), ESK_OK);
    write_many(world, 0, RECORDS);
    advance(world, UINT64_C(5000000000));
    run_to_rewrite(world, &pass);
    esk_log_shard_remove_partitions(world->shard, &removal);
    run_others(world);
    assert_int_equal(removal.count, 1);
    assert_true(fake_disk_has(&world->fake.disk, "/data/groups/0000000000000064"));
    advance(world, 0);
    assert_int_equal(removal.count, 0);
    assert_int_equal(pass.done, 1);
    assert_false(fake_disk_has(&world->fake.disk, "/data/groups/0000000000000064"));
}

static void reads_go_on_over_a_segment_that_is_replaced(void **state) {
    struct world *world = *state;
    struct pass pass;
    struct reading readings[RECORDS];
    uint64_t offsets[600];
    for (int uncached = 0; uncached < 2; uncached++) {
        uint64_t end = (uint64_t)(uncached + 1) * RECORDS;
        if (uncached == 0) {
            assert_int_equal(world_start(world), ESK_OK);
        }
        world->fake.disk.uncached = uncached;
        write_many(world, end - RECORDS, end);
        advance(world, UINT64_C(5000000000));
        run_to_rewrite(world, &pass);
        /* The helper runs these reads only after the segments were replaced. */
        for (size_t i = 0; i < RECORDS; i++) {
            read_begin(world, 0, &readings[i], i, 500, 0);
        }
        struct executor *helper = (struct executor *)world->options.helpers;
        struct esk_mail *queued = helper->first;
        executor_clear(helper);
        run_all(world);
        assert_int_equal(pass.done, 1);
        for (struct esk_mail *next; queued != nullptr; queued = next) {
            next = queued->next;
            esk_post(world->options.helpers, queued);
        }
        run_all(world);
        for (size_t i = 0; i < RECORDS; i++) {
            assert_int_equal(readings[i].done, 1);
            assert_int_equal(readings[i].err, ESK_OK);
            assert_true(take_offsets(&readings[i], i, offsets) > 0);
            assert_true(offsets[0] >= i);
            esk_read_release(&readings[i].read);
        }
        world->fake.disk.uncached = false;
        expect_newest(world, end);
        expect_files(world);
    }
}

static void a_stop_ends_a_pass(void **state) {
    struct world *world = *state;
    struct pass pass;
    assert_int_equal(world_start(world), ESK_OK);
    write_many(world, 0, RECORDS);
    advance(world, UINT64_C(5000000000));
    run_to_rewrite(world, &pass);
    world_stop(world);
    assert_int_equal(pass.done, 1);
    assert_int_equal(world_start(world), ESK_OK);
    expect_no_loss(world, RECORDS);
    run_pass(world, &pass);
    expect_newest(world, RECORDS);
    expect_files(world);
}

static void tombstones_go_when_their_time_is_over(void **state) {
    struct world *world = *state;
    struct pass pass;
    world->tombstone_retention_ms = 0; /* The wall clock does not advance in this test. */
    assert_int_equal(world_start(world), ESK_OK);
    write_many(world, 0, 40);
    for (uint64_t number = 40; number < 47; number++) {
        write_keyed(world, number, 0);
    }
    for (uint64_t number = 0; number < 40; number++) { /* Records without keys roll the segment. */
        assert_int_equal(write_number(world, 0, number, 400), ESK_OK);
    }
    run_pass(world, &pass);
    const struct esk_partition *partition = world->partitions[0];
    assert_true(partition->segments[eski_checkpointed_segments(partition)]->base_offset >= 47);
    assert_int_equal(pass.pass.records_removed, 47);
    struct reading reading;
    read_begin(world, 0, &reading, 0, 1, 0);
    run_all(world);
    assert_int_equal(reading.err, ESK_OK);
    assert_int_equal(
        esk_load_u64(reading.read.parts[0].block->data + reading.read.parts[0].position), 47);
    esk_read_release(&reading.read);
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, setup, teardown)

int main(void) {
    const struct CMUnitTest tests[] = {
        TEST(a_pass_keeps_the_newest_of_each_key_and_all_offsets),
        TEST(a_pass_in_the_background_waits_until_half_is_new),
        TEST(a_small_map_takes_several_rounds),
        TEST(a_crash_at_any_call_loses_nothing_and_leaves_nothing),
        TEST(a_full_disk_is_compacted_with_the_room_of_the_ballast),
        TEST(a_segment_that_does_not_fit_is_compacted_after_later_ones),
        TEST(a_full_disk_leaves_the_partition_as_it_is),
        TEST(a_pass_ends_although_small_segments_cannot_be_merged),
        TEST(a_compaction_that_keeps_failing_is_retried_less_often),
        TEST(retention_waits_for_a_running_rewrite),
        TEST(emptied_segments_expire_only_with_later_records),
        TEST(retention_on_demand_first_checkpoints_expired_segments),
        TEST(a_removed_partitions_files_are_deleted_after_the_job),
        TEST(reads_go_on_over_a_segment_that_is_replaced),
        TEST(a_stop_ends_a_pass),
        TEST(nothing_is_removed_between_skipped_aborted_records_and_their_marker),
        TEST(tombstones_go_when_their_time_is_over),
    };
    return cmocka_run_group_tests(tests, nullptr, nullptr);
}
