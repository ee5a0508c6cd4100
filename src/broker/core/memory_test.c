/* SPDX-License-Identifier: Apache-2.0 */
/* Tests which reservations are granted, and in which order. The test runs posted mails by hand. */
#include "broker/core/broker_private.h"

#include <setjmp.h>
#include <stdarg.h>
#include <string.h>

#include <cmocka.h>

#define SHARE 1000
#define RESERVATIONS 6

static struct esk_mail *posted;
static struct esk_broker broker;
static struct esk_broker_shard shard;
static struct esk_memory_reservation reservations[RESERVATIONS];
static char order[RESERVATIONS + 1]; /* The order in which the waiting reservations were granted. */

static void post(struct esk_executor *, struct esk_mail *mail) {
    assert_null(posted); /* The only mail is never posted twice. */
    posted = mail;
}
static bool is_current(const struct esk_executor *) {
    return true;
}
static const struct esk_executor_ops executor_ops = {post, is_current};
static struct esk_loop loop = {.executor = {&executor_ops}};

static void run_mails(void) {
    struct esk_mail *mail = posted;
    posted = nullptr;
    if (mail) {
        mail->run(mail);
    }
}

static int begin(void **) {
    memset(&broker, 0, sizeof broker);
    memset(&shard, 0, sizeof shard);
    memset(reservations, 0, sizeof reservations);
    memset(order, 0, sizeof order);
    posted = nullptr;
    broker.budgets.request_bytes = SHARE;
    shard.broker = &broker;
    shard.loop = &loop;
    eski_memory_start(&shard);
    return 0;
}

static void granted(struct esk_memory_reservation *reservation) {
    order[strlen(order)] = (char)('0' + (reservation - reservations));
}

static bool reservation(int index, enum esk_memory_kind kind, uint64_t bytes) {
    reservations[index] =
        (struct esk_memory_reservation){.kind = kind, .bytes = bytes, .granted = granted};
    return esk_broker_memory_reserve(&shard, &reservations[index]);
}

static void settle(int index) {
    esk_broker_memory_unreserve(&shard, &reservations[index]);
    run_mails();
}

static uint64_t used(void) {
    return esk_request_memory_used(&shard, ESK_BUDGET_GENERAL);
}

static void bodies_are_granted_in_arrival_order(void **) {
    assert_true(reservation(0, ESK_MEMORY_BODY, 300));
    assert_false(reservation(1, ESK_MEMORY_BODY, 300));
    assert_false(reservation(2, ESK_MEMORY_BODY, 100)); /* Would fit, but must queue. */
    assert_false(reservation(3, ESK_MEMORY_BODY, 400));
    assert_int_equal(used(), 300);
    settle(0);
    assert_string_equal(order, "12");
    assert_int_equal(used(), 400);
    settle(1);
    assert_string_equal(order, "123");
    settle(2);
    settle(3);
    assert_int_equal(used(), 0);
}

static void an_oversized_request_leaves_room_for_small_ones(void **) {
    uint64_t large = 0, small = 0, second = 0;
    assert_true(esk_broker_memory_charge(&shard, &large, 5 * SHARE));
    assert_true(esk_broker_memory_charge(&shard, &small, SHARE / 8));
    assert_false(esk_broker_memory_charge(&shard, &second, 5 * SHARE));
    assert_false(esk_broker_memory_charge(&shard, &small, SHARE / 4));
    assert_int_equal(used(), large);
    esk_broker_memory_release(&shard, large);
    assert_int_equal(used(), 0);
}

static void an_oversized_reservation_is_granted_alone(void **) {
    assert_true(reservation(0, ESK_MEMORY_BODY, 5000));
    assert_int_equal(used(), SHARE / 2); /* Room is left for small requests. */
    assert_true(esk_broker_memory_acquire(&shard, 400));
    assert_false(esk_broker_memory_acquire(&shard, 200));
    assert_false(reservation(1, ESK_MEMORY_BODY, 5000));
    settle(0);
    assert_string_equal(order, "1");
    assert_int_equal(used(), 400 + SHARE / 2);
    settle(1);
    esk_broker_memory_release(&shard, 400);
    assert_int_equal(used(), 0);
}

/* One parser is granted even when bodies use their whole limit and small requests use more, because
 * only parsing releases bodies. */
static void some_parser_always_works(void **) {
    assert_true(reservation(0, ESK_MEMORY_BODY, 500));
    assert_true(esk_broker_memory_acquire(&shard, 500));
    assert_true(reservation(1, ESK_MEMORY_PARSER, 7000));
    assert_false(reservation(2, ESK_MEMORY_PARSER, 10));
    /* The only holder of a parser reservation may exceed the share. */
    assert_true(esk_broker_memory_acquire_more(&shard, &reservations[1], 900));
    esk_broker_memory_release(&shard, 900);
    settle(1);
    assert_string_equal(order, "2");
    settle(2);
    settle(0);
    esk_broker_memory_release(&shard, 500);
    assert_int_equal(used(), 0);
}

static void a_cancelled_reservation_is_not_granted(void **) {
    assert_true(reservation(0, ESK_MEMORY_BODY, 500));
    assert_false(reservation(1, ESK_MEMORY_BODY, 500));
    assert_false(reservation(2, ESK_MEMORY_BODY, 500));
    settle(1);
    settle(1); /* Unreserving twice is harmless. */
    settle(0);
    assert_string_equal(order, "2");
    settle(2);
    assert_int_equal(used(), 0);
    esk_broker_memory_unreserve(&shard, &reservations[5]); /* This reservation was never made. */
    assert_null(posted);
}

/* Memory that small requests release also wakes the queue. No mail is posted while the queue is
 * empty. */
static void small_releases_wake_the_queue(void **) {
    assert_true(esk_broker_memory_acquire(&shard, 450));
    /* The first reservation is always granted. */
    assert_true(reservation(0, ESK_MEMORY_BODY, 100));
    assert_false(reservation(1, ESK_MEMORY_BODY, 100));
    esk_broker_memory_release(&shard, 450);
    assert_string_equal(order, ""); /* Nothing is granted inside the release call. */
    run_mails();
    assert_string_equal(order, "1");
    settle(0);
    settle(1);
    assert_true(esk_broker_memory_acquire(&shard, 450));
    esk_broker_memory_release(&shard, 450);
    assert_null(posted);
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup(bodies_are_granted_in_arrival_order, begin),
        cmocka_unit_test_setup(an_oversized_reservation_is_granted_alone, begin),
        cmocka_unit_test_setup(an_oversized_request_leaves_room_for_small_ones, begin),
        cmocka_unit_test_setup(some_parser_always_works, begin),
        cmocka_unit_test_setup(a_cancelled_reservation_is_not_granted, begin),
        cmocka_unit_test_setup(small_releases_wake_the_queue, begin),
    };
    return cmocka_run_group_tests(tests, nullptr, nullptr);
}
