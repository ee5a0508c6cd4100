/* SPDX-License-Identifier: Apache-2.0 */
/* Tests using more segments than the limit on open files. */
#include "support/storage/storage_fixture.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>

#include <cmocka.h>

#define GROUP 1
#define SEGMENTS 20
#define FILES 4

static int start(void **state) {
    struct fixture *fixture = fixture_create(1u << 20);
    esk_pool_limit_files(fixture->storage.pool, FILES);
    *state = fixture;
    return 0;
}

static int stop(void **state) {
    fixture_destroy(*state);
    return 0;
}

/* Returns the number of open files. Unsynced files must be open, so that write-back errors reach
 * their writer. */
static unsigned opens(const struct fixture *fixture) {
    unsigned count = 0;
    for (size_t i = 0; i < fixture->disk.count; i++) {
        const struct fake_node *node = fixture->disk.nodes[i];
        assert_true(node->folder || !node->dirty || node->opens > 0);
        count += node->opens;
    }
    return count;
}

static void create_all(struct fixture *fixture, struct esk_segment **segments, bool sync) {
    for (uint64_t i = 0; i < SEGMENTS; i++) {
        char text[8];
        snprintf(text, sizeof(text), "%07d", (int)i);
        const struct esk_slice slice = esk_slice(text, 8);
        assert_int_equal(esk_segment_create(&fixture->storage, GROUP, i, &segments[i], nullptr),
                         ESK_OK);
        assert_int_equal(esk_segment_append(segments[i], 0, &slice, 1, nullptr), ESK_OK);
        assert_int_equal(sync ? esk_segment_sync(segments[i], nullptr) : ESK_OK, ESK_OK);
        assert_true(opens(fixture) <= FILES);
    }
}

static void release_all(struct esk_segment **segments) {
    for (size_t i = 0; i < SEGMENTS; i++) {
        esk_segment_release(segments[i]);
    }
}

static void all_segments_are_served_with_few_files_open(void **state) {
    struct fixture *fixture = *state;
    struct esk_segment *segments[SEGMENTS];
    create_all(fixture, segments, true);
    for (int round = 0; round < 2; round++) {
        for (int i = 0; i < SEGMENTS; i++) {
            char expected[8];
            char text[8];
            size_t got = 0;
            snprintf(expected, sizeof(expected), "%07d", i);
            assert_int_equal(esk_segment_read(segments[i], text, 8, 0, 8, 0, &got, nullptr),
                             ESK_OK);
            assert_int_equal(got, 8);
            assert_string_equal(text, expected);
            assert_true(opens(fixture) <= FILES);
        }
    }
    release_all(segments);
    assert_int_equal(opens(fixture), 0);
}

static void what_is_not_synced_is_synced_before_it_is_closed(void **state) {
    struct fixture *fixture = *state;
    struct esk_segment *segments[SEGMENTS];
    create_all(fixture, segments, false);
    assert_in_range(fixture->disk.syncs, SEGMENTS - FILES, 2 * SEGMENTS);
    release_all(segments);
}

static void a_nowait_read_does_not_reopen_a_closed_file(void **state) {
    struct fixture *fixture = *state;
    struct esk_segment *segments[SEGMENTS];
    char text[8];
    size_t got = 0;
    create_all(fixture, segments, true);
    assert_int_equal(esk_segment_read(segments[0], text, 8, 0, 8, ESK_READ_NOWAIT, &got, nullptr),
                     ESK_ERR_AGAIN);
    assert_int_equal(esk_segment_read(segments[0], text, 8, 0, 8, 0, &got, nullptr), ESK_OK);
    assert_int_equal(esk_segment_read(segments[0], text, 8, 0, 8, ESK_READ_NOWAIT, &got, nullptr),
                     ESK_OK);
    /* A handle of a removed segment must not read another file. */
    assert_int_equal(esk_segment_remove(&fixture->storage, GROUP, 1, 0, nullptr), ESK_OK);
    assert_int_equal(esk_segment_read(segments[1], text, 8, 0, 8, 0, &got, nullptr),
                     ESK_ERR_NOT_FOUND);
    release_all(segments);
}

static void files_that_nobody_uses_are_closed_on_demand(void **state) {
    struct fixture *fixture = *state;
    struct esk_segment *segments[SEGMENTS];
    create_all(fixture, segments, true);
    assert_true(esk_pool_close_files(fixture->storage.pool));
    assert_int_equal(opens(fixture), 0);
    assert_false(esk_pool_close_files(fixture->storage.pool));
    release_all(segments);
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(all_segments_are_served_with_few_files_open, start, stop),
        cmocka_unit_test_setup_teardown(what_is_not_synced_is_synced_before_it_is_closed, start,
                                        stop),
        cmocka_unit_test_setup_teardown(a_nowait_read_does_not_reopen_a_closed_file, start, stop),
        cmocka_unit_test_setup_teardown(files_that_nobody_uses_are_closed_on_demand, start, stop),
    };
    return cmocka_run_group_tests(tests, nullptr, nullptr);
}
