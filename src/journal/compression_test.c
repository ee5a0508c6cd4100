/* SPDX-License-Identifier: Apache-2.0 */
/* Tests compressed frames: when they are written, what they count as, and how they are read. */
#include "support/journal/journal_fixture.h"

#define PAYLOAD_BYTES 15000

static struct fixture f;
static uint8_t payload[PAYLOAD_BYTES];

static int setup(void **) {
    memset(payload, 'p', sizeof(payload));
    fixture_init(&f);
    f.options.compression = ESK_JOURNAL_COMPRESSION_ON;
    assert_int_equal(try_recover(&f), ESK_OK);
    fixture_open_recovered(&f, nullptr, 0);
    fake_run_all(&f.fake);
    return 0;
}

static int teardown(void **) {
    fixture_fini(&f);
    return 0;
}

/* Returns the bytes that compression has saved of the entry. */
static uint64_t write_entry(uint64_t index) {
    const uint64_t before = esk_counter_get(&f.metrics.saved_bytes);
    struct entry *entry = append_bytes(&f, 7, index, esk_slice(payload, sizeof(payload)));
    fake_run_all(&f.fake);
    assert_int_equal(entry->callbacks, PERSISTED | DURABLE);
    return esk_counter_get(&f.metrics.saved_bytes) - before;
}

static void random_bytes_stay_as_they_are(void **) {
    for (size_t i = 0; i < sizeof(payload); i++) {
        payload[i] = (uint8_t)esk_hash64(&i, sizeof(i));
    }
    assert_int_equal(write_entry(1), 0);
    fixture_close(&f);
    fixture_recover(&f);
    assert_int_equal(esk_journal_recovery_last_index(f.recovery, 7), 1);
}

static void a_full_journal_has_at_most_twice_its_limit_to_replay(void **) {
    enum esk_err err;
    uint64_t count = 0;
    while (esk_journal_has_room(f.journal, &err)) {
        (void)write_entry(++count);
    }
    assert_in_range(count * PAYLOAD_BYTES, f.options.held_bytes_max, 2 * f.options.held_bytes_max);
    const uint64_t held_bytes = f.journal->held_bytes;
    fixture_close(&f);
    fixture_recover(&f);
    assert_int_equal(esk_journal_recovery_last_index(f.recovery, 7), count);
    fixture_reopen(&f);
    assert_true(f.journal->held_bytes >= held_bytes);
}

static void the_golden_frame_has_the_records_of_the_plain_one(void **) {
    static uint8_t plain[4 * ESKI_BLOCK_BYTES], compressed[ESKI_BLOCK_BYTES];
    const char *const paths[] = {"tests/golden/journal-v2.bin",
                                 "tests/golden/compressed-frame-v1.bin"};
    uint8_t *const contents[] = {plain, compressed};
    const size_t sizes[] = {sizeof(plain), sizeof(compressed)};
    for (size_t i = 0; i < 2; i++) {
        FILE *file = fopen(paths[i], "rb");
        assert_non_null(file);
        assert_int_equal(fread(contents[i], 1, sizes[i], file), sizes[i]);
        fclose(file);
    }
    const uint8_t *expected = plain + 2 * ESKI_BLOCK_BYTES;
    struct eski_frame_header header, expected_header;
    struct esk_buffer output = {0};
    assert_true(eski_frame_header_decode(expected, &expected_header));
    assert_true(eski_frame_header_decode(compressed, &header));
    assert_true(eski_frame_intact(compressed, &header));
    assert_int_equal(header.flags, ESKI_FRAME_COMPRESSED);
    struct eski_frame_header truncated = header;
    truncated.used--;
    assert_int_equal(eski_frame_decompress(compressed, &truncated, &output, nullptr),
                     ESK_ERR_CORRUPT);
    assert_int_equal(eski_frame_decompress(compressed, &header, &output, nullptr), ESK_OK);
    assert_int_equal(header.used, expected_header.used);
    assert_memory_equal(output.data + ESKI_FRAME_HEADER_BYTES, expected + ESKI_FRAME_HEADER_BYTES,
                        header.used - ESKI_FRAME_HEADER_BYTES);
    esk_buffer_fini(&output);
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(random_bytes_stay_as_they_are, setup, teardown),
        cmocka_unit_test_setup_teardown(a_full_journal_has_at_most_twice_its_limit_to_replay, setup,
                                        teardown),
        cmocka_unit_test(the_golden_frame_has_the_records_of_the_plain_one),
    };
    return cmocka_run_group_tests_name("compression", tests, nullptr, nullptr);
}
