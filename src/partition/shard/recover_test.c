/* SPDX-License-Identifier: Apache-2.0 */
/* Tests recovery with files that are missing, left over or newer than the journal, and checks that
 * everything a checkpoint refers to is durable before the checkpoint. */
#include "support/partition/shard_fixture.h"

#include "partition/salvage.h"
#include "recovery/plan.h"

#include <stdcountof.h>

#define GROUP_FOLDER "/data/groups/0000000000000064"

static int setup(void **state) {
    struct world *world = world_create(false);
    *state = world;
    assert_int_equal(world_start(world), ESK_OK);
    for (uint64_t number = 0; number < 60; number++) {
        assert_int_equal(write_number(world, 0, number, 400), ESK_OK);
    }
    world_stop(world);
    return 0;
}

static int teardown(void **state) {
    world_destroy(*state);
    return 0;
}

static void remove_file(struct world *world, uint64_t base_offset, const char *suffix) {
    char path[100];
    snprintf(path, sizeof(path), GROUP_FOLDER "/%020llu%s", (unsigned long long)base_offset,
             suffix);
    assert_int_equal(esk_path_remove(&world->fake.disk.platform, path, nullptr), ESK_OK);
}

static uint64_t base_of(struct world *world, size_t segment) {
    struct esk_segment_file *files;
    size_t count;
    assert_int_equal(esk_segment_list(&world->storage, FIRST_GROUP, &files, &count, nullptr),
                     ESK_OK);
    assert_true(segment + 1 < count);
    uint64_t base = files[segment].base_offset;
    free(files);
    return base;
}

static void expect_refused(struct world *world, const char *name) {
    assert_int_equal(world_start(world), ESK_ERR_CORRUPT);
    assert_non_null(strstr(world->error.text, name));
}

static void a_missing_segment_is_named(void **state) {
    struct world *world = *state;
    char name[32];
    snprintf(name, sizeof(name), "%020llu", (unsigned long long)base_of(world, 2));
    remove_file(world, base_of(world, 2), ".segment");
    expect_refused(world, name);
    expect_refused(world, name); /* The refused start removed nothing. */
    assert_int_equal(base_of(world, 0), 0);
}

static struct fake_node *node_of(struct world *world, uint64_t base_offset, const char *suffix) {
    char path[100];
    snprintf(path, sizeof(path), GROUP_FOLDER "/%020llu%s", (unsigned long long)base_offset,
             suffix);
    return fake_find(&world->fake.disk, path);
}

static void a_damaged_batch_becomes_a_hole(void **state) {
    struct world *world = *state;
    struct esk_recovery_plan plan = {0};
    struct esk_plan_partition *planned = esk_plan_partition(&plan, "t", 0);
    node_of(world, 0, ".segment")->bytes[4096 + 100] ^= 1;
    assert_int_equal(world_recover(world), ESK_OK);
    assert_int_equal(esk_partition_mend(world->partitions[0], true, nullptr, planned, nullptr),
                     ESK_OK);
    const struct esk_plan_range *lost = (const void *)planned->lost.data;
    assert_int_equal(planned->lost.size, sizeof(*lost));
    assert_int_equal(lost->end_offset - lost->start_offset, 1);
    esk_plan_fini(&plan);
    assert_int_equal(world_open(world), ESK_OK);
    assert_int_equal(world_crash(world), ESK_OK);
    struct reading reading;
    uint64_t numbers[60];
    read_begin(world, 0, &reading, 1, 1 << 20, 0);
    run_all(world);
    assert_int_equal(read_numbers(&reading, numbers), 59);
    assert_int_equal(numbers[0], 1);
    esk_read_release(&reading.read);
    assert_null(node_of(world, 0, ".segment"));
}

static void a_missing_or_damaged_index_is_made_anew(void **state) {
    struct world *world = *state;
    const uint64_t missing = base_of(world, 2);
    const uint64_t damaged = base_of(world, 1);
    const struct fake_node *node = node_of(world, missing, ".index");
    uint64_t size = node->size;
    uint8_t *before = esk_alloc(size);
    memcpy(before, node->bytes, size);
    remove_file(world, missing, ".index");
    node_of(world, damaged, ".index")->bytes[30] ^= 1;
    node_of(world, 0, ".index")->size = 0;
    assert_int_equal(world_start(world), ESK_OK);
    expect_numbers(world, 0, 0, 60);
    node = node_of(world, missing, ".index");
    assert_non_null(node);
    assert_int_equal(node->size, size);
    /* Compares everything except the checksum and the age. */
    assert_memory_equal(node->bytes + 16, before + 16, 32);
    assert_memory_equal(node->bytes + 56, before + 56, size - 56);
    assert_int_equal(world->partitions[0]->segments[2]->timestamp_ms,
                     world->partitions[0]->segments[3]->timestamp_ms);
    world_stop(world);
    free(before);
}

static void an_index_is_not_made_from_a_damaged_segment(void **state) {
    struct world *world = *state;
    const uint64_t base_offset = base_of(world, 1);
    uint8_t *byte = &node_of(world, base_offset, ".segment")->bytes[ESK_SEGMENT_HEADER_BYTES + 100];
    node_of(world, base_offset, ".index")->bytes[30] ^= 1;
    *byte ^= 1;
    expect_refused(world, "checksum is wrong at batch byte 0");
    *byte ^= 1;
    assert_int_equal(world_start(world), ESK_OK);
    expect_numbers(world, 0, 0, 60);
    world_stop(world);
}

static void pass_done(struct esk_retention_pass *pass) {
    pass->link.next = nullptr;
}

/* After a power cut during retention, any subset of the files below the log start may remain. */
static void what_is_left_below_the_log_start_goes(void **state) {
    struct world *world = *state;
    static const struct {
        size_t segment;
        const char *suffix;
    } gone[] = {{0, ".index"}, {1, ".segment"}, {1, ".index"}};
    for (size_t i = 0; i < countof(gone); i++) {
        struct fake_disk *disk = &world->fake.disk;
        uint64_t bases[4];
        for (size_t s = 0; s < 4; s++) {
            bases[s] = base_of(world, s);
        }
        world->retention_bytes = 8000;
        assert_int_equal(world_start(world), ESK_OK);
        disk->fail_in = 0;
        struct esk_retention_pass pass = {.done = pass_done};
        esk_log_shard_run_retention(world->shard, &pass);
        /* Runs until the new log start is applied but no file is removed yet. */
        while (world->partitions[0]->log_start == bases[0]) {
            assert_true(run_one(&world->fake.loop) + run_one(&world->fake.workers[1]) +
                            run_one(&world->fake.workers[2]) >
                        0);
        }
        remove_file(world, bases[gone[i].segment], gone[i].suffix);
        assert_int_equal(world_crash(world), ESK_OK);
        uint64_t start = world->partitions[0]->log_start;
        assert_true(start >= bases[3]);
        expect_numbers(world, 0, start, world->partitions[0]->next_offset);
        for (uint64_t number = world->partitions[0]->next_offset, to = number + 60; number < to;
             number++) {
            assert_int_equal(write_number(world, 0, number, 400), ESK_OK);
        }
        world_stop(world);
        assert_true(base_of(world, 0) >= start - 20);
    }
}

static void segments_of_a_group_that_the_journal_does_not_know_stay(void **state) {
    struct world *world = *state;
    struct fake_disk *disk = &world->fake.disk;
    for (size_t i = 0; i < disk->count; i++) { /* Deletes the journal. */
        const char *path = disk->nodes[i]->path;
        if (path != nullptr && strncmp(path, JOURNAL "/", strlen(JOURNAL "/")) == 0) {
            assert_int_equal(esk_path_remove(&disk->platform, path, nullptr), ESK_OK);
            i = 0;
        }
    }
    expect_refused(world, "journal has no state");
    struct esk_segment_file *files;
    size_t count;
    assert_int_equal(esk_segment_list(&world->storage, FIRST_GROUP, &files, &count, nullptr),
                     ESK_OK);
    assert_true(count > 5);
    free(files);
}

static void a_journal_that_lost_its_end_is_noticed_and_nothing_cut(void **state) {
    struct world *world = *state;
    struct fake_disk *disk = &world->fake.disk;
    assert_int_equal(world_start(world), ESK_OK);
    char *kept = nullptr;
    struct fake_node *journal = nullptr;
    for (size_t i = 0; i < disk->count; i++) { /* Saves a copy of the newest journal file. */
        char *path = disk->nodes[i]->path;
        if (path != nullptr && strstr(path, ".journal") != nullptr &&
            (kept == nullptr || strcmp(path, kept) > 0)) {
            kept = path;
            journal = disk->nodes[i];
        }
    }
    kept = esk_text_copy(kept);
    uint64_t size = journal->size;
    uint8_t *bytes = esk_alloc(size);
    memcpy(bytes, journal->bytes, size);
    for (uint64_t number = 60; number < 160; number++) {
        assert_int_equal(write_number(world, 0, number, 400), ESK_OK);
    }
    world_stop(world);
    journal = fake_find(disk, kept);
    uint64_t whole_size = journal->size;
    uint8_t *whole = journal->bytes;
    journal->bytes = bytes; /* Reverts the file to its contents at the start. */
    journal->size = size;
    expect_refused(world, JOURNAL);
    journal = fake_find(disk, kept);
    free(journal->bytes);
    journal->bytes = whole;
    journal->size = whole_size;
    free(kept);
    assert_int_equal(world_start(world), ESK_OK);
    expect_numbers(world, 0, 0, 160);
}

/* A tail flush that only seals a segment leaves unsynced directory entries, which the next
 * checkpoint must sync. */
static void names_are_durable_before_a_checkpoint_that_writes_nothing_itself(void **state) {
    struct world *world = *state;
    assert_int_equal(world_start(world), ESK_OK);
    struct esk_partition *partition = world->partitions[0];
    struct esk_raft_group_state group_state;
    bool checkpoint;
    /* Too little data to trigger a tail flush. */
    for (uint64_t number = 60; number < 75; number++) {
        assert_int_equal(write_number(world, 0, number, 400), ESK_OK);
    }
    size_t open = partition->segment_count - 1;
    assert_true(partition->tail.count > 0 && open > 0);
    const struct eski_segment *sealed = partition->segments[open - 1];
    uint64_t bytes = 0;
    for (size_t i = 0; i < partition->tail.count; i++) {
        const struct esk_tail_batch *batch = esk_tail_at(&partition->tail, i);
        bytes += batch->end_offset <= sealed->end_offset ? batch->block->size : 0;
    }
    struct eski_tail_flush *flush = eski_tail_flush_create(partition, bytes, false);
    assert_non_null(flush);
    assert_int_equal(eski_tail_flush_execute(flush), ESK_OK);
    assert_int_equal(eski_tail_flush_finish(flush, &checkpoint, &group_state, &world->error),
                     ESK_OK);
    eski_tail_flush_destroy(flush);
    assert_true(sealed->stored);
    assert_int_equal(partition->segments[open]->written, 0);
    assert_true(fake_disk_dirty(&world->fake.disk, GROUP_FOLDER));
    /* Writes no batch, and checkpoints only what was flushed before. */
    flush = eski_tail_flush_create(partition, 0, true);
    assert_non_null(flush);
    assert_int_equal(eski_tail_flush_execute(flush), ESK_OK);
    assert_int_equal(eski_tail_flush_finish(flush, &checkpoint, &group_state, &world->error),
                     ESK_OK);
    eski_tail_flush_destroy(flush);
    assert_true(checkpoint);
    assert_false(fake_disk_dirty(&world->fake.disk, GROUP_FOLDER));
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, setup, teardown)

int main(void) {
    const struct CMUnitTest tests[] = {
        TEST(a_missing_segment_is_named),
        TEST(a_damaged_batch_becomes_a_hole),
        TEST(a_missing_or_damaged_index_is_made_anew),
        TEST(an_index_is_not_made_from_a_damaged_segment),
        TEST(what_is_left_below_the_log_start_goes),
        TEST(segments_of_a_group_that_the_journal_does_not_know_stay),
        TEST(a_journal_that_lost_its_end_is_noticed_and_nothing_cut),
        TEST(names_are_durable_before_a_checkpoint_that_writes_nothing_itself),
    };
    return cmocka_run_group_tests(tests, nullptr, nullptr);
}
