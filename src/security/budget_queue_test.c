/* SPDX-License-Identifier: Apache-2.0 */
/* Runs senders that obey Retry-After against one budget, in virtual time. */
#include "base/min_max.h"
#include "base/time_units.h"
#include "security/budget_queue.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdcountof.h>

#include <cmocka.h>

#define RATE UINT64_C(100000)
#define SECONDS 120

struct sender {
    uint64_t bytes;
    uint64_t pause_ms; /* After a success. */
    uint64_t due_ms;
    uint64_t sent_ms, gap_ms_max; /* The last success, and the longest time without one. */
};

/* Returns the bytes that all senders got through. */
static uint64_t run(struct sender *senders, size_t count) {
    struct esk_budget budget = {0};
    struct esk_budget_queue queue;
    uint64_t total = 0;
    esk_budget_queue_init(&queue);
    for (uint64_t now_ms = 0; now_ms < SECONDS * 1000; now_ms++) {
        for (struct sender *sender = senders; sender < senders + count; sender++) {
            uint64_t wait_ns;
            sender->gap_ms_max = ESK_MAX(sender->gap_ms_max, now_ms - sender->sent_ms);
            if (sender->due_ms > now_ms) {
                continue;
            }
            if (esk_budget_queue_take(&queue, &budget, RATE, sender->bytes, now_ms * ESK_NS_PER_MS,
                                      &wait_ns)) {
                total += sender->bytes;
                sender->sent_ms = now_ms;
                sender->due_ms = now_ms + sender->pause_ms;
            } else {
                sender->due_ms = now_ms + (wait_ns / ESK_NS_PER_S + 1) * 1000;
            }
        }
    }
    esk_budget_queue_fini(&queue);
    assert_true(total <= RATE * (SECONDS + 1));
    return total;
}

static void senders_of_all_sizes_get_their_turn(void **) {
    static const uint64_t large_bytes[][2] = {{60000, 60000}, {RATE, 30000}, {90000, 60000}};
    for (size_t shape = 0; shape < countof(large_bytes); shape++) {
        struct sender senders[8];
        for (size_t i = 0; i < countof(senders); i++) {
            senders[i] = (struct sender){.bytes = i < 2 ? large_bytes[shape][i] : 5000 + i,
                                         .pause_ms = i < 2 ? 3000 : 250,
                                         .due_ms = 170 * i};
        }
        assert_true(run(senders, countof(senders)) >= RATE * SECONDS * 7 / 10);
        for (size_t i = 0; i < countof(senders); i++) {
            assert_in_range(senders[i].gap_ms_max, 0, 15000);
        }
    }
}

static void a_large_sender_without_a_pause_does_not_starve_a_small_one(void **) {
    struct sender senders[] = {{.bytes = RATE}, {.bytes = 1000, .pause_ms = 100, .due_ms = 1}};
    assert_true(run(senders, countof(senders)) >= RATE * SECONDS / 2);
    assert_in_range(senders[0].gap_ms_max, 0, 5000);
    assert_in_range(senders[1].gap_ms_max, 0, 5000);
}

static void only_a_request_that_is_repeated_holds_others_back(void **) {
    struct esk_budget budget = {0};
    struct esk_budget_queue queue;
    uint64_t wait_ns;
    esk_budget_queue_init(&queue);
    assert_true(esk_budget_queue_take(&queue, &budget, RATE, 10, 0, &wait_ns));
    assert_false(esk_budget_queue_take(&queue, &budget, RATE, RATE, 0, &wait_ns));
    assert_true(esk_budget_queue_take(&queue, &budget, RATE, 10, ESK_NS_PER_S, &wait_ns));
    assert_false(esk_budget_queue_take(&queue, &budget, RATE, RATE, ESK_NS_PER_S, &wait_ns));
    assert_false(esk_budget_queue_take(&queue, &budget, RATE, 10, 2 * ESK_NS_PER_S, &wait_ns));
    assert_true(esk_budget_queue_take(&queue, &budget, RATE, 10, 5 * ESK_NS_PER_S, &wait_ns));
    esk_budget_queue_fini(&queue);
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(senders_of_all_sizes_get_their_turn),
        cmocka_unit_test(a_large_sender_without_a_pause_does_not_starve_a_small_one),
        cmocka_unit_test(only_a_request_that_is_repeated_holds_others_back),
    };
    return cmocka_run_group_tests(tests, nullptr, nullptr);
}
