/* SPDX-License-Identifier: Apache-2.0 */
/* Tests producers' sequence windows: requests larger than a window, and the on-disk encoding. */
#include "support/partition/sequences_fixture.h"

#include <stdcountof.h>

#define GOLDEN_1 "tests/golden/producers-v1.txt"
#define GOLDEN_2 "tests/golden/producers-v2.txt"

/* --- Requests with more records than a producer's window holds --- */

static void begin_range(struct world *world, struct produce *produce, int64_t from, int64_t to) {
    int64_t sequences[ITEMS_MAX];
    for (int64_t i = from; i < to; i++) {
        sequences[i - from] = i;
    }
    begin(world, 0, produce, 7, sequences, (uint32_t)(to - from));
}

/* Asserts that the sequences below `known` were duplicates, and that each record's offset is its
 * sequence plus `shift`. */
static void check_range(const struct produce *produce, int64_t known, int64_t shift) {
    assert_int_equal(produce->done, 1);
    assert_int_equal(produce->err, ESK_OK);
    assert_int_equal(produce->verdict, ESK_SEQUENCE_FITS);
    for (uint32_t i = 0; i < produce->sequences.count; i++) {
        int64_t sequence = produce->items[i].sequence;
        assert_int_equal(produce->items[i].duplicate, sequence < known);
        assert_int_equal(offset_of(produce, i), sequence + shift);
    }
}

static void expect_range(struct world *world, int64_t from, int64_t to, int64_t known) {
    struct produce produce;
    begin_range(world, &produce, from, to);
    run_all(world);
    check_range(&produce, known, 0);
}

static void crash(struct world *world) {
    assert_int_equal(world_crash(world), ESK_OK);
}

static void restart(struct world *world) {
    world_stop(world);
    assert_int_equal(world_start(world), ESK_OK);
}

static void settle_and_crash(struct world *world) {
    advance(world, 3000000000); /* An idle shard takes a checkpoint. */
    advance(world, 3000000000);
    assert_true(world->partitions[0]->checkpoint.snapshot_index > 0);
    crash(world);
}

static void a_large_request_is_known_when_it_comes_again(void **state) {
    struct world *world = *state;
    void (*const ends[])(struct world *) = {nullptr, crash, restart, settle_and_crash};
    expect_range(world, 0, 129, 0);
    for (size_t i = 0; i < countof(ends); i++) {
        if (ends[i] != nullptr) {
            ends[i](world);
        }
        int64_t next = 129 + (int64_t)i * 300;
        int64_t last = i == 0 ? 0 : next - 300;
        expect_range(world, last, next, next);
        /* Sent alone, this sequence is older than the window. */
        expect_verdict(world, 7, next - 129, ESK_SEQUENCE_TOO_LOW);
        expect_duplicate(world, 7, next - 128, (uint64_t)next - 128);
        expect_verdict(world, 7, next + 1, ESK_SEQUENCE_GAP);
        expect_range(world, next, next + 300, next);
        assert_int_equal(eski_producer_find(&world->partitions[0]->producers, 7)->count, 1);
    }
    expect_new(world, 7, 1329, 1329);
    struct produce late;
    /* No longer the last request, so this retry is refused. */
    begin_range(world, &late, 1029, 1329);
    run_all(world);
    assert_int_equal(late.verdict, ESK_SEQUENCE_TOO_LOW);
}

/* The retry's batch holds only the new records, so its entry must record the request's first
 * sequence. */
static void a_large_retry_that_brings_more_is_known_too(void **state) {
    struct world *world = *state;
    void (*const ends[])(struct world *) = {nullptr, crash, restart, settle_and_crash};
    struct produce first, retry, more, again;
    begin_range(world, &first, 0, 200);
    begin_range(world, &retry, 0, 200);
    begin_range(world, &more, 0, 250);
    begin_range(world, &again, 0, 250);
    run_all(world);
    check_range(&first, 0, 0);
    check_range(&retry, 200, 0);
    check_range(&more, 200, 0);
    check_range(&again, 250, 0);
    for (size_t i = 0; i < countof(ends); i++) {
        if (ends[i] != nullptr) {
            ends[i](world);
        }
        int64_t end = 250 + (int64_t)i * 20;
        expect_range(world, 0, end, end);
        expect_range(world, 0, end + 20, end);
    }
    assert_int_equal(world->partitions[0]->next_offset, 330);
}

/* Each retry adds one record and another producer writes in between, so each retry needs its own
 * sequence run. */
static void growing_retries_need_memory(void **state) {
    struct world *world = *state;
    struct produce produce = {.verdict = ESK_SEQUENCE_FITS};
    world->options.producer_bytes_max = 3000;
    restart(world);
    int64_t end = 0;
    while (produce.verdict == ESK_SEQUENCE_FITS && end < ITEMS_MAX) {
        expect_new(world, 8, end, (uint64_t)end * 2);
        begin_range(world, &produce, 0, ++end);
        run_all(world);
    }
    assert_int_equal(produce.verdict, ESK_SEQUENCE_FULL);
    assert_true(end > 128 && end < 140);
    /* The producer can still continue normally. */
    expect_new(world, 7, end - 1, (uint64_t)end * 2 - 1);
}

/* --- Tests of the encoding of windows and trailers --- */

static size_t golden(const char *path, const char *name, uint8_t bytes[512]) {
    char line[1200];
    size_t size = 0;
    FILE *file = fopen(path, "r");
    assert_non_null(file);
    while (size == 0 && fgets(line, sizeof(line), file) != nullptr) {
        size_t length = strlen(name);
        unsigned byte;
        if (strncmp(line, name, length) == 0 && line[length] == ' ') {
            for (const char *at = line + length + 1; sscanf(at, "%2x", &byte) == 1; at += 2) {
                bytes[size++] = (uint8_t)byte;
            }
        }
    }
    fclose(file);
    assert_true(size > 0);
    return size;
}

static void trailer_and_snapshot_have_their_golden_bytes(void **state) {
    struct world *world = *state;
    struct esk_partition *partition = world->partitions[0];
    uint8_t bytes[512];
    struct esk_block *block = esk_block_create(ESK_SEQUENCE_TRAILER_BYTES);
    const struct eski_sequence_trailer trailer = {1004, 42, 42};
    size_t size = golden(GOLDEN_1, "trailer", bytes);
    assert_int_equal(eski_sequence_trailer_write(block, &trailer, 1), size);
    assert_memory_equal(block->data, bytes, size);
    esk_block_release(block);
    size = golden(GOLDEN_1, "windows", bytes);
    assert_int_equal(
        eski_producers_decode(&partition->producers, esk_slice(bytes, size), &world->error),
        ESK_OK);
    uint64_t offset;
    struct eski_producer *producer = eski_producer_find(&partition->producers, 1004);
    assert_int_equal(producer->next, 44);
    assert_int_equal(producer->applied_index, 9);
    assert_true(eski_producer_offset(producer, 43, &offset));
    assert_int_equal(offset, 5);
    struct esk_buffer buffer;
    esk_buffer_init(&buffer);
    eski_window_encode(&buffer, producer);
    producer = eski_producer_find(&partition->producers, 1005);
    assert_true(producer->next == UINT64_C(1) << 63);
    eski_window_encode(&buffer, producer);
    assert_int_equal(buffer.size, size);
    assert_memory_equal(buffer.data, bytes, size);
    esk_buffer_fini(&buffer);
    eski_producers_fini(&partition->producers);
    eski_producers_init(&partition->producers, &partition->shard->producers, partition->group_id);
}

static void forget_all(struct esk_partition *partition) {
    eski_producers_fini(&partition->producers);
    eski_producers_init(&partition->producers, &partition->shard->producers, partition->group_id);
}

static void long_windows_have_their_golden_bytes(void **state) {
    struct world *world = *state;
    struct esk_partition *partition = world->partitions[0];
    uint8_t bytes[512];
    struct esk_block *block = esk_block_create(ESK_SEQUENCE_TRAILER_BYTES);
    const struct eski_sequence_trailer trailer = {1004, 500, 300};
    struct eski_sequence_trailer read;
    size_t size = golden(GOLDEN_2, "trailer", bytes);
    assert_int_equal(eski_sequence_trailer_write(block, &trailer, 100), size);
    assert_memory_equal(block->data, bytes, size);
    esk_block_release(block);
    assert_int_equal(eski_sequence_trailer_read(esk_slice(bytes, size), 0, 100, &read, nullptr),
                     ESK_OK);
    assert_memory_equal(&read, &trailer, sizeof(read));
    size = golden(GOLDEN_2, "windows", bytes);
    assert_int_equal(
        eski_producers_decode(&partition->producers, esk_slice(bytes, size), &world->error),
        ESK_OK);
    const struct eski_producer *producer = eski_producer_find(&partition->producers, 1004);
    assert_int_equal(producer->next, 600);
    assert_int_equal(producer->low, 300);
    struct esk_buffer buffer;
    esk_buffer_init(&buffer);
    eski_window_encode(&buffer, producer);
    assert_int_equal(buffer.size, size);
    assert_memory_equal(buffer.data, bytes, size);
    esk_buffer_fini(&buffer);
    forget_all(partition);
}

static void malformed_bytes_are_refused(void **state) {
    struct world *world = *state;
    struct esk_partition *partition = world->partitions[0];
    uint8_t bytes[512];
    size_t size = golden(GOLDEN_1, "windows", bytes);
    struct eski_sequence_trailer trailer;
    for (size_t shorter = 1; shorter < size; shorter++) {
        struct esk_block *copy = esk_block_copy(esk_slice(bytes, shorter));
        bool whole = shorter == 66; /* This prefix holds exactly the first window. */
        assert_int_equal(eski_producers_decode(&partition->producers,
                                               esk_slice(copy->data, shorter),
                                               &world->error) == ESK_OK,
                         whole);
        forget_all(partition);
        esk_block_release(copy);
    }
    /* Any changed byte must be either refused or loaded, without a crash. */
    for (size_t i = 0; i < size; i++) {
        for (unsigned value = 0; value < 256; value += 15) {
            uint8_t before = bytes[i];
            bytes[i] = (uint8_t)value;
            (void)eski_producers_decode(&partition->producers, esk_slice(bytes, size),
                                        &world->error);
            forget_all(partition);
            bytes[i] = before;
        }
    }
    size = golden(GOLDEN_1, "trailer", bytes);
    assert_int_equal(eski_sequence_trailer_read(esk_slice(bytes, size), 0, 1, &trailer, nullptr),
                     ESK_OK);
    for (size_t shorter = 0; shorter < size; shorter++) {
        assert_int_equal(
            eski_sequence_trailer_read(esk_slice(bytes, shorter), 0, 1, &trailer, nullptr),
            ESK_ERR_CORRUPT);
    }
    assert_int_equal(
        eski_sequence_trailer_read(esk_slice(bytes, size + 1), 0, 1, &trailer, nullptr),
        ESK_ERR_CORRUPT);
    memset(bytes + 9, 0x7f, 1);
    memset(bytes + 10, 0xff, 7);
    assert_int_equal(eski_sequence_trailer_read(esk_slice(bytes, size), 0, 1, &trailer, nullptr),
                     ESK_OK);
    assert_int_equal(eski_sequence_trailer_read(esk_slice(bytes, size), 0, 2, &trailer, nullptr),
                     ESK_ERR_CORRUPT); /* The second record's sequence would overflow. */
    bytes[0] = 3;
    assert_int_equal(eski_sequence_trailer_read(esk_slice(bytes, size), 0, 1, &trailer, nullptr),
                     ESK_ERR_VERSION);
    size = golden(GOLDEN_2, "trailer", bytes);
    for (size_t shorter = 0; shorter < size; shorter++) {
        assert_int_equal(
            eski_sequence_trailer_read(esk_slice(bytes, shorter), 0, 1, &trailer, nullptr),
            ESK_ERR_CORRUPT);
    }
    memset(bytes + 17, 0x7f, 1); /* Makes `low` greater than the first sequence. */
    assert_int_equal(eski_sequence_trailer_read(esk_slice(bytes, size), 0, 1, &trailer, nullptr),
                     ESK_ERR_CORRUPT);
    size = golden(GOLDEN_2, "windows", bytes);
    bytes[5] = 1; /* The window is too long for version 1. */
    assert_int_equal(
        eski_producers_decode(&partition->producers, esk_slice(bytes, size), &world->error),
        ESK_ERR_CORRUPT);
    forget_all(partition);
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(a_large_request_is_known_when_it_comes_again, setup_world,
                                        teardown_world),
        cmocka_unit_test_setup_teardown(a_large_retry_that_brings_more_is_known_too, setup_world,
                                        teardown_world),
        cmocka_unit_test_setup_teardown(growing_retries_need_memory, setup_world, teardown_world),
        cmocka_unit_test_setup_teardown(trailer_and_snapshot_have_their_golden_bytes, setup_world,
                                        teardown_world),
        cmocka_unit_test_setup_teardown(long_windows_have_their_golden_bytes, setup_world,
                                        teardown_world),
        cmocka_unit_test_setup_teardown(malformed_bytes_are_refused, setup_world, teardown_world),
    };
    return cmocka_run_group_tests(tests, nullptr, nullptr);
}
