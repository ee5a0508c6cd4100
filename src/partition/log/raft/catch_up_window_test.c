/* SPDX-License-Identifier: Apache-2.0 */
/* Runs a window against a model of a link with one queue. */
#include "partition/log/raft/catch_up_window.h"

#include "base/min_max.h"
#include "base/time_units.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

#define CHUNKS 2000
#define CHUNK_NS (2 * ESK_NS_PER_MS) /* 256 KiB at 1 Gbit/s. */

struct copy {
    struct eski_catch_up_window window;
    uint64_t now_ns;
    uint64_t rate_percent; /* Of the link's rate. */
    uint64_t queue_ms;     /* The longest wait in the link's queue. */
};

static void run(struct copy *copy, uint64_t round_trip_ms, bool is_paced) {
    static uint64_t requested_ns[CHUNKS], written_ns[CHUNKS];
    uint64_t begun_ns = copy->now_ns, free_ns = 0;
    eski_catch_up_window_join(&copy->window, copy->now_ns);
    for (size_t written = 0, requested = 0; written < CHUNKS; written++) {
        for (; requested < CHUNKS && requested - written < copy->window.chunks; requested++) {
            free_ns = ESK_MAX(free_ns, copy->now_ns);
            uint64_t queue_ms = (free_ns - copy->now_ns) / ESK_NS_PER_MS;
            copy->queue_ms = ESK_MAX(queue_ms, copy->queue_ms);
            free_ns += CHUNK_NS;
            requested_ns[requested] = copy->now_ns;
            written_ns[requested] = free_ns + round_trip_ms * ESK_NS_PER_MS;
        }
        copy->now_ns = written_ns[written];
        copy->now_ns += eski_catch_up_window_record(&copy->window, requested_ns[written],
                                                    copy->now_ns, is_paced);
    }
    copy->window.users--;
    copy->rate_percent = CHUNKS * CHUNK_NS * 100 / (copy->now_ns - begun_ns);
}

static void a_paced_copy_fills_the_link_and_at_most_doubles_its_delay(void **state) {
    (void)state;
    for (uint64_t round_trip_ms = 2; round_trip_ms <= 30; round_trip_ms++) {
        struct copy copy = {0};
        run(&copy, round_trip_ms, true);
        assert_in_range(copy.rate_percent, 90, 100);
        assert_in_range(copy.queue_ms, 0, round_trip_ms + 1);
    }
}

static void an_unpaced_copy_opens_the_window_until_clients_return(void **state) {
    (void)state;
    struct copy copy = {0};
    run(&copy, 2, false);
    assert_int_equal(copy.window.chunks, ESKI_WINDOW_CHUNKS_MAX);
    run(&copy, 2, true);
    assert_in_range(copy.window.chunks, 2, 3);
}

static void a_longer_route_does_not_starve_the_copy(void **state) {
    (void)state;
    struct copy copy = {0};
    run(&copy, 2, true);
    run(&copy, 30, true);
    run(&copy, 30, true);
    assert_in_range(copy.rate_percent, 90, 100);
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_paced_copy_fills_the_link_and_at_most_doubles_its_delay),
        cmocka_unit_test(an_unpaced_copy_opens_the_window_until_clients_return),
        cmocka_unit_test(a_longer_route_does_not_starve_the_copy),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
