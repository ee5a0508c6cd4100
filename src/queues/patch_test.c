/* SPDX-License-Identifier: Apache-2.0 */
#include "queues/patch.h"

#include "queues/window.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdcountof.h>
#include <stdlib.h>

#include <cmocka.h>

static const struct esk_queue_limits rules = {
    .now_ms = 1, .pending_max = ESK_QUEUE_PENDING_MAX, .deliveries_max = 100};

static void take(struct esk_queue_window *window, uint64_t holder, uint32_t count) {
    struct esk_queue_acquisition acquisition = {holder, UINT64_C(1800000000000),
                                                .records_left = count};
    struct esk_buffer ranges = {0};
    esk_queue_window_acquire(window, &rules, 0, INT32_MAX, &acquisition, &ranges);
    esk_buffer_fini(&ranges);
}

/* Checks that the patch from `stored` to the window gives the window, stores that, and returns the
 * patch's size. */
static size_t store(struct esk_queue_window *window, uint32_t epoch, uint64_t *start,
                    struct esk_buffer *stored) {
    struct esk_buffer next = {0}, patch = {0}, patched = {0};
    esk_queue_window_normalize(window, &rules);
    esk_queue_window_encode(window, epoch, &next);
    if (stored->size > 0 && next.size > 0) {
        esk_queue_patch_make(
            &(struct esk_queue_encoded){.start = *start, .bytes = esk_buffer_slice(stored)},
            esk_queue_window_start(window), esk_buffer_slice(&next), &patch);
        assert_true(
            esk_queue_patch_apply(esk_buffer_slice(stored), esk_buffer_slice(&patch), &patched));
        assert_true(esk_slice_equal(esk_buffer_slice(&patched), esk_buffer_slice(&next)));
    }
    size_t size = patch.size;
    esk_buffer_fini(stored);
    esk_buffer_fini(&patch);
    esk_buffer_fini(&patched);
    *stored = next;
    *start = esk_queue_window_start(window);
    return size;
}

static void a_patch_is_small_and_restores_the_window(void **) {
    struct esk_queue_window window = {0};
    struct esk_buffer stored = {0};
    uint64_t start = 0, holder = UINT64_C(1) << 62;
    unsigned seed = 1;
    for (size_t i = 0; i < 500; i++) {
        take(&window, holder += 2, 3);
    }
    (void)store(&window, 0, &start, &stored);
    assert_true(stored.size > 9000);
    for (uint32_t step = 0; step < 2000; step++) {
        const struct esk_queue_run run = window.runs[(size_t)rand_r(&seed) % window.count];
        if (run.holder == 0 || rand_r(&seed) % 3 == 0) {
            take(&window, holder += 2, 3);
        } else {
            uint64_t first = run.first + (uint64_t)rand_r(&seed) % (run.end - run.first);
            uint8_t outcome = rand_r(&seed) % 4 == 0 ? ESK_ACK_TYPE_RELEASE : ESK_ACK_TYPE_ACCEPT;
            (void)esk_queue_window_acknowledge(
                &window, &(struct esk_queue_acquisition){.holder = run.holder},
                (struct esk_queue_range){first, first + 1, .outcome = outcome});
        }
        assert_in_range(store(&window, step / 700, &start, &stored), 1, 120);
    }
    esk_buffer_fini(&stored);
    esk_queue_window_fini(&window);
}

static void a_patch_that_reaches_beyond_its_input_is_refused(void **) {
    static const uint8_t patches[][3] = {{5, 0, 0}, {2, 3, 0}, {0, 0, 1}, {0, 0, 0x80}};
    struct esk_buffer next = {0};
    for (size_t i = 0; i < countof(patches); i++) {
        assert_false(
            esk_queue_patch_apply(esk_slice_text("abcd"), esk_slice(patches[i], 3), &next));
    }
    esk_buffer_fini(&next);
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_patch_is_small_and_restores_the_window),
        cmocka_unit_test(a_patch_that_reaches_beyond_its_input_is_refused),
    };
    return cmocka_run_group_tests(tests, nullptr, nullptr);
}
