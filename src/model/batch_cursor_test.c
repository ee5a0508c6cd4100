/* SPDX-License-Identifier: Apache-2.0 */
/* Tests the verification of a segment's batches. */
#include "model/batch_cursor.h"

#include "base/min_max.h"

#include <setjmp.h>
#include <stdarg.h>

#include <cmocka.h>

#define FIRST_OFFSET 5
#define BATCHES 3

static struct esk_buffer make_segment(void) {
    struct esk_buffer segment = {0};
    for (int i = 0; i < BATCHES; i++) {
        struct esk_batch_builder builder;
        esk_batch_builder_begin(&builder, 1, 0);
        assert_int_equal(esk_batch_builder_add(&builder, esk_slice_text("key"),
                                               esk_slice_text("value"), nullptr, 0),
                         ESK_OK);
        struct esk_block *batch = esk_batch_builder_finish(&builder);
        esk_batch_patch(batch->data, FIRST_OFFSET + i, 1);
        esk_buffer_append(&segment, batch->data, batch->size);
        esk_block_release(batch);
    }
    return segment;
}

static struct esk_batch_cursor cursor_over(const struct esk_buffer *segment, bool allows_gaps) {
    return (struct esk_batch_cursor){.end_position = segment->size,
                                     .next_offset = FIRST_OFFSET,
                                     .end_offset = FIRST_OFFSET + BATCHES,
                                     .allows_gaps = allows_gaps};
}

static struct esk_batch_stream audit_in_chunks(const struct esk_buffer *segment, size_t size) {
    struct esk_batch_stream verifier = {.cursor = cursor_over(segment, true)};
    for (size_t at = 0; at < segment->size; at += size) {
        size_t left = segment->size - at;
        esk_batch_stream_feed(&verifier, esk_slice(segment->data + at, ESK_MIN(size, left)));
    }
    return verifier;
}

static void sound_batches_pass_however_they_are_cut(void **) {
    struct esk_buffer segment = make_segment();
    for (size_t size = 1; size <= segment.size; size++) {
        const struct esk_batch_stream verifier = audit_in_chunks(&segment, size);
        assert_null(verifier.fault);
        assert_int_equal(verifier.cursor.next_offset, FIRST_OFFSET + BATCHES);
    }
    esk_buffer_fini(&segment);
}

static void each_flipped_bit_is_found_but_those_of_the_leader_epoch(void **) {
    struct esk_buffer segment = make_segment();
    for (size_t bit = 0; bit < 8 * segment.size; bit++) {
        size_t at = bit / 8 % (segment.size / BATCHES);
        segment.data[bit / 8] ^= (uint8_t)(1u << bit % 8);
        assert_int_equal(audit_in_chunks(&segment, 1 + bit % 100).fault == nullptr,
                         at >= ESK_BATCH_AT_LEADER_EPOCH && at < ESK_BATCH_AT_MAGIC);
        segment.data[bit / 8] ^= (uint8_t)(1u << bit % 8);
    }
    esk_buffer_fini(&segment);
}

static void a_gap_passes_only_where_it_is_allowed(void **) {
    struct esk_buffer segment = make_segment();
    const uint8_t *second = segment.data + segment.size / BATCHES;
    struct esk_batch_cursor cursor = cursor_over(&segment, false);
    assert_string_equal(esk_batch_cursor_peek(&cursor, second),
                        "a batch with an unexpected offset");
    cursor.allows_gaps = true;
    assert_null(esk_batch_cursor_peek(&cursor, second));
    assert_null(esk_batch_cursor_take(&cursor, second));
    assert_int_equal(cursor.next_offset, FIRST_OFFSET + 2);
    assert_string_equal(esk_batch_cursor_peek(&cursor, second),
                        "a batch with an unexpected offset");
    esk_buffer_fini(&segment);
}

static void a_wrong_base_offset_is_counted_only_below_the_wanted_offset(void **) {
    struct esk_buffer segment = make_segment();
    struct esk_batch_cursor cursor = cursor_over(&segment, false);
    esk_batch_patch(segment.data, 99, 1);
    cursor.wanted_offset = FIRST_OFFSET;
    assert_string_equal(esk_batch_cursor_peek(&cursor, segment.data),
                        "a batch with an unexpected offset");
    cursor.wanted_offset++;
    assert_null(esk_batch_cursor_peek(&cursor, segment.data));
    esk_batch_cursor_skip(&cursor);
    assert_int_equal(cursor.next_offset, FIRST_OFFSET + 1);
    esk_buffer_fini(&segment);
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(sound_batches_pass_however_they_are_cut),
        cmocka_unit_test(each_flipped_bit_is_found_but_those_of_the_leader_epoch),
        cmocka_unit_test(a_gap_passes_only_where_it_is_allowed),
        cmocka_unit_test(a_wrong_base_offset_is_counted_only_below_the_wanted_offset),
    };
    return cmocka_run_group_tests(tests, nullptr, nullptr);
}
