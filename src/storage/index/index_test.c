/* SPDX-License-Identifier: Apache-2.0 */
/* Tests the index's density and lookups. Also checks that building an index from a segment gives
 * the same entries, stops at the given end, and finds the batches after damage. */
#include "support/storage/storage_fixture.h"

#include "base/hash.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdcountof.h>

#include <cmocka.h>

#define GROUP 7
#define BASE 1000
#define END 100000 /* Above every offset in the tests. */
#define DATA_BYTES (400 * 1024)

/* Generates batches of varied sizes from offset BASE, and their expected index. */
static size_t make_batches(uint8_t *data, uint64_t offsets[], uint64_t positions[], size_t *count,
                           struct esk_index *index) {
    size_t size = 0;
    uint64_t offset = BASE;
    uint32_t random = 3;
    *count = 0;
    while (size < DATA_BYTES - 80 * 1024) {
        random = random * 1664525 + 1013904223;
        size_t fill = (random >> 28) == 0 ? 70 * 1024 : (random >> 20) & 1023;
        uint32_t records = 1 + ((random >> 12) & 15);
        int64_t timestamp = 5000 + (int64_t)((random >> 4) & 1023);
        offsets[*count] = offset;
        positions[(*count)++] = size;
        esk_index_add(index, offset - BASE, size, timestamp);
        uint8_t *batch = data + size;
        size += fake_batch(batch, offset, records, fill, timestamp);
        esk_store_u32(batch + ESK_BATCH_AT_CRC,
                      esk_crc32c(0, batch + ESK_BATCH_AT_ATTRIBUTES,
                                 (size_t)(data + size - batch) - ESK_BATCH_AT_ATTRIBUTES));
        offset += records;
    }
    return size;
}

struct world {
    struct fixture *fixture;
    struct esk_segment *segment;
    struct esk_index index; /* The expected index. */
    uint8_t *data;
    uint64_t offsets[4096];
    uint64_t positions[4096];
    size_t count;
    size_t size;
};

static int start(void **state) {
    struct world *world = esk_alloc_zeroed(1, sizeof(*world));
    world->fixture = fixture_create(0);
    world->data = esk_alloc(DATA_BYTES);
    esk_index_init(&world->index);
    world->size =
        make_batches(world->data, world->offsets, world->positions, &world->count, &world->index);
    assert_int_equal(esk_segment_create(&world->fixture->storage, GROUP, BASE, &world->segment,
                                        &world->fixture->error),
                     ESK_OK);
    struct esk_slice slice = esk_slice(world->data, world->size);
    assert_int_equal(esk_segment_append(world->segment, 0, &slice, 1, nullptr), ESK_OK);
    *state = world;
    return 0;
}

static int stop(void **state) {
    struct world *world = *state;
    esk_index_fini(&world->index);
    esk_segment_release(world->segment);
    fixture_destroy(world->fixture);
    free(world->data);
    free(world);
    return 0;
}

static void an_index_has_an_entry_per_interval(void **state) {
    struct world *world = *state;
    assert_true(world->index.count > 10);
    assert_true(world->index.count < world->count);
    for (size_t i = 1; i < world->index.count; i++) {
        assert_true(world->index.entries[i].position - world->index.entries[i - 1].position >=
                    ESK_INDEX_INTERVAL_BYTES);
    }
}

static void every_offset_is_found_at_or_before_its_batch(void **state) {
    struct world *world = *state;
    for (size_t i = 0; i < world->count; i++) {
        uint64_t found = esk_index_find(&world->index, world->offsets[i] - BASE).position;
        assert_true(found <= world->positions[i]);
        assert_true(world->positions[i] - found < ESK_INDEX_INTERVAL_BYTES + 1024 + 61 ||
                    i + 1 == world->count);
    }
    assert_int_equal(esk_index_find(&world->index, UINT64_MAX).position,
                     world->index.entries[world->index.count - 1].position);
    struct esk_index empty;
    esk_index_init(&empty);
    assert_int_equal(esk_index_find(&empty, 5).position, 0);
}

static void an_entry_has_the_newest_timestamp_so_far(void **) {
    struct esk_index index;
    esk_index_init(&index);
    esk_index_add(&index, 0, 0, 40);
    esk_index_add(&index, 1, 100, 90);
    esk_index_add(&index, 2, 5000, 70);
    assert_int_equal(index.count, 2);
    assert_int_equal(index.entries[0].timestamp_ms, 40);
    assert_int_equal(index.entries[1].timestamp_ms, 90);
    assert_int_equal(index.timestamp_ms, 90);
    esk_index_fini(&index);
}

static void batches_beyond_32_bits_are_found_from_the_last_entry(void **) {
    struct esk_index index;
    esk_index_init(&index);
    esk_index_add(&index, 0, 0, 1);
    esk_index_add(&index, UINT32_MAX, 8192, 1);
    esk_index_add(&index, (uint64_t)UINT32_MAX + 1, 90000, 1);
    esk_index_add(&index, (uint64_t)UINT32_MAX + 9, (uint64_t)UINT32_MAX + 1, 7);
    assert_int_equal(index.count, 2);
    assert_int_equal(esk_index_find(&index, UINT64_MAX).position, 8192);
    assert_int_equal(index.timestamp_ms, 7);
    esk_index_fini(&index);
}

static void assert_same(const struct esk_index *a, const struct esk_index *b) {
    assert_int_equal(a->count, b->count);
    for (size_t i = 0; i < a->count; i++) {
        assert_int_equal(a->entries[i].offset_delta, b->entries[i].offset_delta);
        assert_int_equal(a->entries[i].position, b->entries[i].position);
        assert_int_equal(a->entries[i].timestamp_ms, b->entries[i].timestamp_ms);
    }
    assert_int_equal(a->timestamp_ms, b->timestamp_ms);
}

static void building_gives_the_index_that_appending_gave(void **state) {
    struct world *world = *state;
    struct esk_index built;
    esk_index_init(&built);
    assert_int_equal(esk_index_build(world->segment, END, world->size, &built, nullptr), ESK_OK);
    assert_same(&built, &world->index);
    assert_int_equal(esk_index_build(world->segment, END, 0, &built, nullptr), ESK_OK);
    assert_int_equal(built.count, 0);
    esk_index_fini(&built);
}

static void building_stops_at_the_given_end(void **state) {
    struct world *world = *state;
    struct esk_index built;
    struct esk_index expected;
    esk_index_init(&built);
    esk_index_init(&expected);
    size_t half = world->count / 2;
    for (size_t i = 0; i < half; i++) {
        esk_index_add(
            &expected, world->offsets[i] - BASE, world->positions[i],
            (int64_t)esk_load_u64(world->data + world->positions[i] + ESK_BATCH_AT_MAX_TIMESTAMP));
    }
    /* Batches after the given end must be ignored. */
    assert_int_equal(esk_index_build(world->segment, END, world->positions[half], &built, nullptr),
                     ESK_OK);
    assert_same(&built, &expected);
    esk_index_fini(&built);
    esk_index_fini(&expected);
}

static void overwrite(struct world *world, uint64_t position, const void *bytes, size_t size) {
    struct esk_slice slice = esk_slice(bytes, size);
    assert_int_equal(esk_file_write(world->segment->file, &slice, 1,
                                    ESK_SEGMENT_HEADER_BYTES + position, nullptr),
                     ESK_OK);
}

/* Checks that every entry is correct, and that an entry points to the batch after the damaged
 * one. */
static void assert_passes(struct world *world, size_t damaged) {
    struct esk_index built;
    esk_index_init(&built);
    assert_int_equal(esk_index_build(world->segment, END, world->size, &built, nullptr), ESK_OK);
    for (size_t i = 0, batch = 0; i < built.count; i++) {
        while (batch < world->count && world->positions[batch] != built.entries[i].position) {
            batch++;
        }
        assert_true(batch < world->count);
        assert_int_equal(built.entries[i].offset_delta, world->offsets[batch] - BASE);
    }
    esk_index_add(&built, END - BASE, world->size, 0);
    size_t behind = damaged + 1;
    uint64_t offset = behind < world->count ? world->offsets[behind] : END;
    assert_true(esk_index_find(&built, offset - BASE).position > world->positions[damaged]);
    esk_index_fini(&built);
}

static void building_passes_any_flipped_bit_of_offset_length_and_magic(void **state) {
    struct world *world = *state;
    const size_t batches[] = {0, 3, world->count / 2, world->count - 1};
    for (size_t i = 0; i < countof(batches); i++) {
        for (unsigned bit = 0; bit < 8 * (ESK_BATCH_LENGTH_BYTES + 1); bit++) {
            uint64_t at = world->positions[batches[i]] +
                          (bit / 8 < ESK_BATCH_LENGTH_BYTES ? bit / 8 : ESK_BATCH_AT_MAGIC);
            uint8_t flipped = world->data[at] ^ (uint8_t)(1 << bit % 8);
            overwrite(world, at, &flipped, 1);
            assert_passes(world, batches[i]);
            overwrite(world, at, world->data + at, 1);
        }
    }
}

static void batches_in_a_value_are_not_taken_for_the_log(void **state) {
    struct world *world = *state;
    size_t large = 0;
    while (world->positions[large + 1] - world->positions[large] < 1000) {
        large++;
    }
    uint8_t bytes[500] = {0};
    size_t size = 100 + fake_batch(bytes + 100, world->offsets[large] + 1, 1, 20, 1);
    size += fake_batch(bytes + size, world->offsets[large] + 2, 1, 20, 1);
    overwrite(world, world->positions[large], bytes, size);
    assert_passes(world, large);
}

static void a_batch_in_the_last_bytes_of_a_damaged_one_is_not_taken_for_the_log(void **state) {
    struct world *world = *state;
    size_t large = 0;
    while (world->positions[large + 1] - world->positions[large] < 1000 ||
           world->offsets[large + 1] - world->offsets[large] < 2) {
        large++;
    }
    uint8_t embedded[200];
    esk_store_u32(embedded, (uint32_t)(world->offsets[large + 1] - world->offsets[large]));
    overwrite(world, world->positions[large] + ESK_BATCH_AT_RECORD_COUNT, embedded, 4);
    size_t size = fake_batch(embedded, world->offsets[large + 1] - 1, 1, 20, 1);
    overwrite(world, world->positions[large + 1] - size, embedded, size);
    for (unsigned bit = 0; bit < 8 * ESK_BATCH_AT_BASE_TIMESTAMP; bit++) {
        uint64_t at = world->positions[large] + bit / 8;
        uint8_t flipped = world->data[at] ^ (uint8_t)(1 << bit % 8);
        if (bit / 8 < ESK_BATCH_LENGTH_BYTES || bit / 8 >= ESK_BATCH_AT_LAST_DELTA) {
            overwrite(world, at, &flipped, 1);
            assert_passes(world, large);
            overwrite(world, at, world->data + at, 1);
        }
    }
}

static void building_fails_on_a_file_that_is_too_short(void **state) {
    struct world *world = *state;
    struct esk_index built;
    struct esk_error error = {0};
    esk_index_init(&built);
    assert_int_equal(esk_index_build(world->segment, END, world->size + 100, &built, &error),
                     ESK_ERR_CORRUPT);
    assert_non_null(strstr(error.text, "/00000000000000001000.segment"));
    assert_int_equal(built.count, 0);
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(an_index_has_an_entry_per_interval, start, stop),
        cmocka_unit_test_setup_teardown(every_offset_is_found_at_or_before_its_batch, start, stop),
        cmocka_unit_test(an_entry_has_the_newest_timestamp_so_far),
        cmocka_unit_test(batches_beyond_32_bits_are_found_from_the_last_entry),
        cmocka_unit_test_setup_teardown(building_gives_the_index_that_appending_gave, start, stop),
        cmocka_unit_test_setup_teardown(building_stops_at_the_given_end, start, stop),
        cmocka_unit_test_setup_teardown(building_passes_any_flipped_bit_of_offset_length_and_magic,
                                        start, stop),
        cmocka_unit_test_setup_teardown(batches_in_a_value_are_not_taken_for_the_log, start, stop),
        cmocka_unit_test_setup_teardown(
            a_batch_in_the_last_bytes_of_a_damaged_one_is_not_taken_for_the_log, start, stop),
        cmocka_unit_test_setup_teardown(building_fails_on_a_file_that_is_too_short, start, stop),
    };
    return cmocka_run_group_tests_name("storage.index", tests, nullptr, nullptr);
}
