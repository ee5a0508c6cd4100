/* SPDX-License-Identifier: Apache-2.0 */
/* A packed cursor fits its size, never skips a record, and is exact where the size allows. */
#include "broker/browse/cursor.h"

#include "broker/browse/partition_cursor_private.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdlib.h>

#include <cmocka.h>

#define COUNT 10000
#define BYTES_MAX ((size_t)48 * 1024)
#define QUERY_HASH 77

/* Returns the most offsets that a partition repeats. Partition 1 begins at its end. */
static uint64_t round_trip(uint64_t lowest, uint64_t spread) {
    struct eski_partition_cursor *written = esk_alloc_zeroed(COUNT, sizeof *written);
    struct eski_partition_cursor *read = esk_alloc_zeroed(COUNT, sizeof *read);
    for (uint64_t p = 0; p < COUNT; p++) {
        const uint64_t distance = p == 2 ? spread : p * UINT64_C(0x9e3779b97f4a7c15) % (spread + 1);
        written[p].low = p == 1 ? INT64_MAX : lowest + distance;
        written[p].reached_ms = (int64_t)p;
        written[p].high = read[p].high = read[p].log_end = INT64_MAX;
    }
    struct esk_buffer plain = {0}, packed = {0};
    eski_browse_cursor_write(QUERY_HASH, written, COUNT, &plain);
    esk_browse_cursor_pack(esk_buffer_slice(&plain), BYTES_MAX, &packed);
    assert_true(packed.size <= BYTES_MAX);
    assert_false(eski_browse_cursor_read(esk_buffer_slice(&packed), QUERY_HASH + 1, read, COUNT));
    assert_false(eski_browse_cursor_read(esk_buffer_slice(&packed), QUERY_HASH, read, COUNT - 1));
    assert_true(eski_browse_cursor_read(esk_buffer_slice(&packed), QUERY_HASH, read, COUNT));
    uint64_t most = 0;
    for (size_t p = 0; p < COUNT; p++) {
        assert_true(read[p].low <= written[p].low);
        most = written[p].low - read[p].low > most ? written[p].low - read[p].low : most;
    }
    esk_buffer_fini(&plain);
    esk_buffer_fini(&packed);
    free(written);
    free(read);
    return most;
}

static void near_positions_are_exact(void **) {
    for (uint64_t spread = 0; spread < 70; spread++) {
        assert_int_equal(round_trip(spread, spread), 0);
    }
    assert_int_equal(round_trip(UINT64_C(1) << 60, 500000000), 0);
}

static void far_positions_are_rounded_down(void **) {
    assert_int_equal(round_trip(5, UINT64_C(1) << 32), 15);
    assert_true(round_trip(0, INT64_MAX - 1) > 0);
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(near_positions_are_exact),
        cmocka_unit_test(far_positions_are_rounded_down),
    };
    return cmocka_run_group_tests(tests, nullptr, nullptr);
}
