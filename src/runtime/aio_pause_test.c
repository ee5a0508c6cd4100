/* SPDX-License-Identifier: Apache-2.0 */
/* Tests that a loop stops submitting writes itself after submissions have blocked it. The program
 * replaces the C library's syscall() and getrusage(), so no write reaches the kernel. */
#include "base/time_units.h"
#include "runtime/aio.h"
#include "runtime/runtime_private.h"

#include <setjmp.h>
#include <stdarg.h>
#include <sys/resource.h>
#include <unistd.h>

#include <cmocka.h>

#define SUBMISSION_NS (3 * ESK_NS_PER_MS)

static bool submissions_sleep;
static long sleep_count;

int getrusage(__rusage_who_t who, struct rusage *usage) {
    assert_int_equal(who, RUSAGE_THREAD);
    usage->ru_nvcsw = sleep_count;
    return 0;
}

long syscall(long, ...) {
    uint64_t until_ns = eski_monotonic_ns() + SUBMISSION_NS;
    sleep_count += submissions_sleep;
    while (eski_monotonic_ns() < until_ns) {
    }
    return 1;
}

/* Returns whether two submissions in a row start a pause. */
static bool starts_pause(void) {
    struct eski_aio aio = {.context = 1};
    uint64_t before_ns = eski_monotonic_ns();
    assert_true(eski_aio_write(&aio, -1, &(struct esk_write){0}));
    return !eski_aio_write(&aio, -1, &(struct esk_write){0}) || aio.paused_until_ns > before_ns;
}

static void submissions_that_sleep_start_a_pause(void **) {
    submissions_sleep = true;
    assert_true(starts_pause());
}

/* A busy machine may lengthen the block, so the bound depends on its real duration. */
static void a_lone_block_of_up_to_5_ms_starts_no_pause(void **) {
    struct eski_aio aio = {.context = 1};
    submissions_sleep = true;
    const uint64_t before_ns = eski_monotonic_ns();
    assert_true(eski_aio_write(&aio, -1, &(struct esk_write){0}));
    const uint64_t after_ns = eski_monotonic_ns();
    assert_true(aio.paused_until_ns <= after_ns + 200 * (after_ns - before_ns - 5 * ESK_NS_PER_MS));
}

static void submissions_that_are_only_slow_start_no_pause(void **) {
    submissions_sleep = false;
    assert_false(starts_pause());
}

static void writes_are_refused_until_the_pause_ends(void **) {
    struct eski_aio aio = {.context = 1, .paused_until_ns = UINT64_MAX};
    assert_false(eski_aio_write(&aio, -1, &(struct esk_write){0}));
    aio.paused_until_ns = eski_monotonic_ns();
    assert_true(eski_aio_write(&aio, -1, &(struct esk_write){0}));
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(submissions_that_sleep_start_a_pause),
        cmocka_unit_test(a_lone_block_of_up_to_5_ms_starts_no_pause),
        cmocka_unit_test(submissions_that_are_only_slow_start_no_pause),
        cmocka_unit_test(writes_are_refused_until_the_pause_ends),
    };
    return cmocka_run_group_tests(tests, nullptr, nullptr);
}
