/* SPDX-License-Identifier: Apache-2.0 */
#include "catalogue/placement/placement.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

static void the_origin_of_a_move_has_its_golden_bytes(void **) {
    static const uint8_t golden[] = {17, 1, 0x8a, 2, 2, 1, 3, 3, 0, 5, 1, 1, 3};
    const struct esk_placement old = {
        .group_id = 17, .is_pinned = true, .count = 1, .replicas = {{.node = 3, .votes = true}}};
    struct esk_placement next = esk_placement_begin_move(&old, (const uint32_t[]){2}, 1, 1);
    struct esk_buffer bytes = {0};
    esk_placement_keep_origin(&old, &next);
    esk_placement_write(&next, &bytes);
    assert_true(esk_slice_equal(esk_buffer_slice(&bytes), esk_slice(golden, sizeof golden)));
    esk_buffer_fini(&bytes);
    for (size_t size = 0; size <= sizeof golden; size++) {
        struct esk_reader reader = esk_reader(esk_slice(golden, size));
        assert_int_equal(esk_placement_read(&reader, &next), size == sizeof golden);
    }
    assert_true(next.origin.is_pinned && next.origin.count == 1 && next.origin.voters[0] == 3);
    assert_int_equal(esk_placement_complete_move(&next).origin.count, 0);
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(the_origin_of_a_move_has_its_golden_bytes),
    };
    return cmocka_run_group_tests(tests, nullptr, nullptr);
}
