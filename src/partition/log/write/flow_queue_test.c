/* SPDX-License-Identifier: Apache-2.0 */
/* Tests the shares of a flow queue. */
#include "partition/log/write/flow_queue.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

#define FLOWS 10

/* Flow N always has an item of 1,000 * (N + 1) bytes. A further flow offers light_bytes after each
 * item. Returns how often that one could not pass. */
static unsigned serve(uint64_t light_bytes, uint64_t served[FLOWS]) {
    struct eski_flow_queue queue;
    struct esk_link items[FLOWS];
    unsigned refused = 0;
    eski_flow_queue_init(&queue, 5000);
    for (uint64_t id = 0; id < FLOWS; id++) {
        eski_flow_wait(&queue, id, &items[id]);
        assert_false(eski_flow_try_pass(&queue, id, 1)); /* It would overtake its own item. */
    }
    for (int i = 0; i < 5000; i++) {
        struct esk_link *item = eski_flow_queue_first(&queue);
        uint64_t id = (uint64_t)(item - items);
        esk_list_remove(item);
        eski_flow_charge(&queue, id, 1000 * (id + 1));
        served[id] += 1000 * (id + 1);
        eski_flow_wait(&queue, id, item);
        refused += !eski_flow_try_pass(&queue, FLOWS, light_bytes);
    }
    for (uint64_t id = 0; id < FLOWS; id++) {
        esk_list_remove(&items[id]);
    }
    assert_null(eski_flow_queue_first(&queue));
    eski_flow_charge(&queue, 0, 1u << 30);
    assert_int_equal(queue.flows.count, 0);
    eski_flow_queue_fini(&queue);
    return refused;
}

static void waiting_flows_get_equal_bytes_and_a_lighter_one_never_waits(void **) {
    uint64_t served[FLOWS] = {0};
    assert_int_equal(serve(250, served), 0);
    for (int id = 1; id < FLOWS; id++) {
        assert_in_range(served[id], served[0] * 9 / 10, served[0] * 11 / 10);
    }
}

static void a_flow_above_its_share_must_wait(void **) {
    uint64_t served[FLOWS] = {0};
    assert_true(serve(700, served) > 2000);
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(waiting_flows_get_equal_bytes_and_a_lighter_one_never_waits),
        cmocka_unit_test(a_flow_above_its_share_must_wait),
    };
    return cmocka_run_group_tests(tests, nullptr, nullptr);
}
