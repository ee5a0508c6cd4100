/* SPDX-License-Identifier: Apache-2.0 */
#include "platform/fair_queue.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <string.h>

#include <cmocka.h>

static struct esk_mail jobs[8], *posted[8];
static size_t posted_count;
static char order[9];

static void post(struct esk_executor *, struct esk_mail *mail) {
    posted[posted_count++] = mail;
}

static void run_job(struct esk_mail *mail) {
    order[strlen(order)] = (char)('0' + (mail - jobs));
}

static void a_client_with_many_requests_gets_one_turn_in_each_round(void **) {
    static const struct esk_executor_ops ops = {.post = post};
    static const uint64_t clients[] = {0, 0, 0, 0, 0, 1, 2, 2};
    struct esk_executor worker = {&ops};
    struct esk_fair_queue *queue = esk_fair_queue_create(&worker, 2);
    for (uint8_t i = 0; i < 8; i++) {
        jobs[i].run = run_job;
        esk_fair_queue_post(queue, clients[i], &jobs[i]);
    }
    assert_int_equal(posted_count, 2);
    for (size_t i = 0; i < posted_count; i++) {
        posted[i]->run(posted[i]);
    }
    assert_string_equal(order, "01256374");
    esk_fair_queue_destroy(queue);
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_client_with_many_requests_gets_one_turn_in_each_round),
    };
    return cmocka_run_group_tests(tests, nullptr, nullptr);
}
