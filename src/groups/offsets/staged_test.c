/* SPDX-License-Identifier: Apache-2.0 */
/* Tests the transactional offset commits that wait for their marker. */
#include "groups/offsets/staged.h"

#include <setjmp.h>
#include <stdarg.h>

#include <cmocka.h>

#define PRODUCER_ID 7

static void stage(struct esk_staged *staged, uint64_t serial) {
    struct esk_buffer bytes = {0};
    esk_commits_encode(&(struct esk_committed){.topic = 20, .offset = 5}, 1, &bytes);
    const struct esk_offsets_change entry = {
        .kind = ESK_OFFSETS_OFFSETS_STAGED,
        .offsets_staged = {PRODUCER_ID, serial, esk_slice_text("group"), esk_buffer_slice(&bytes)},
    };
    assert_int_equal(esk_staged_add(staged, &entry, nullptr), ESK_OK);
    esk_buffer_fini(&bytes);
}

/* No later marker would remove such offsets, so they would stay unstable for ever. */
static void offsets_that_follow_their_marker_are_ignored(void **) {
    struct esk_staged staged;
    esk_staged_init(&staged);
    esk_staged_end(&staged, &(struct esk_offsets_offsets_marked){PRODUCER_ID, 3, false, 1000},
                   nullptr);
    stage(&staged, 3);
    assert_false(esk_staged_has_group(&staged, esk_slice_text("group")));
    stage(&staged, 4);
    assert_true(esk_staged_has_group(&staged, esk_slice_text("group")));
    esk_staged_fini(&staged);
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(offsets_that_follow_their_marker_are_ignored),
    };
    return cmocka_run_group_tests(tests, nullptr, nullptr);
}
