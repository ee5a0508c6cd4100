/* SPDX-License-Identifier: Apache-2.0 */
/* Compares a set of offsets with a bitmap. */
#include "model/offset_set.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

static uint64_t bits_of(uint64_t first, uint64_t end) {
    return first < end ? ((UINT64_C(1) << end) - 1) & ~((UINT64_C(1) << first) - 1) : 0;
}

static void a_set_agrees_with_a_bitmap(void **) {
    struct esk_offset_set set = {0};
    uint64_t bits = 0, random = 1;
    for (int step = 0; step < 5000; step++) {
        random = random * UINT64_C(6364136223846793005) + 1;
        const uint64_t first = (random >> 40) % 54, end = first + (random >> 50) % 10;
        const uint64_t range = bits_of(first, end);
        assert_int_equal(esk_offset_set_count_in(&set, first, end),
                         __builtin_popcountll(bits & range));
        assert_int_equal(esk_offset_set_covers(&set, first, end), (bits & range) == range);
        (random >> 63 ? esk_offset_set_add : esk_offset_set_remove)(&set, first, end);
        bits = random >> 63 ? bits | range : bits & ~range;
        assert_int_equal(set.count, __builtin_popcountll(bits & ~(bits << 1)));
    }
    esk_offset_set_fini(&set);
}

static void the_encoding_is_stable_and_checked(void **) {
    static const uint8_t bytes[] = {5, 2, 0x80, 1, 1};
    struct esk_offset_set set = {0};
    struct esk_buffer encoded = {0};
    assert_true(esk_offset_set_decode(esk_slice(bytes, sizeof(bytes)), &set));
    assert_memory_equal(set.at, ((struct esk_offset_range[]){{5, 7}, {135, 136}}),
                        2 * sizeof(*set.at));
    esk_offset_set_encode(&set, &encoded);
    assert_int_equal(encoded.size, sizeof(bytes));
    assert_memory_equal(encoded.data, bytes, sizeof(bytes));
    assert_false(esk_offset_set_decode(esk_slice(bytes, sizeof(bytes) - 1), &set));
    assert_false(esk_offset_set_decode(esk_slice((uint8_t[]){1, 0}, 2), &set));
    esk_buffer_fini(&encoded);
    esk_offset_set_fini(&set);
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_set_agrees_with_a_bitmap),
        cmocka_unit_test(the_encoding_is_stable_and_checked),
    };
    return cmocka_run_group_tests(tests, nullptr, nullptr);
}
