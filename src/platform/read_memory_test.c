/* SPDX-License-Identifier: Apache-2.0 */
/* Tests the pools of read memory, with an executor that counts the mails of granted waits. */
#include "platform/read_memory.h"

#include "base/memory.h"

#include <setjmp.h>
#include <stdarg.h>

#include <cmocka.h>

#define MIB (UINT64_C(1) << 20)
#define READS ESK_POOL_BACKLOG_READS
#define RESPONSES ESK_POOL_BACKLOG_RESPONSES

static struct esk_read_memory *memory;
static struct esk_reservation readers[4];
static unsigned notified[4];

static void post(struct esk_executor *, struct esk_mail *mail) {
    mail->run(mail);
}

static void on_memory(struct esk_mail *mail) {
    notified[ESK_CONTAINER(mail, struct esk_reservation, mail) - readers]++;
}

static void wait_for(unsigned reader, enum esk_read_pool pool, uint64_t bytes) {
    static const struct esk_executor_ops ops = {.post = post};
    static struct esk_executor executor = {&ops};
    assert_false(esk_reserve(&readers[reader], pool, bytes, ESK_ESSENTIAL));
    esk_reservation_wait(&readers[reader], &executor, on_memory);
}

static bool is_granted(unsigned reader, uint64_t bytes, enum esk_urgency urgency) {
    return esk_reserve(&readers[reader], READS, bytes, urgency);
}

static int set_up(void **) {
    memory = esk_read_memory_create((uint64_t[]){8 * MIB, MIB, MIB, MIB, 8 * MIB, MIB});
    for (unsigned i = 0; i < 4; i++) {
        readers[i] = (struct esk_reservation){.memory = memory};
        notified[i] = 0;
    }
    return 0;
}

static int tear_down(void **) {
    for (unsigned i = 0; i < 4; i++) {
        esk_reservation_release(&readers[i]);
    }
    assert_int_equal(esk_read_memory_used(memory, READS), 0);
    assert_int_equal(esk_read_memory_used(memory, RESPONSES), 0);
    esk_read_memory_destroy(memory);
    return 0;
}

static void optional_bytes_leave_room_for_essential_ones(void **) {
    assert_true(is_granted(0, 4 * MIB, ESK_OPTIONAL));
    assert_false(is_granted(0, MIB, ESK_OPTIONAL));
    assert_true(readers[0].is_shrunk);
    assert_false(readers[0].is_contended);
    assert_true(is_granted(1, MIB, ESK_OPTIONAL));
    assert_false(is_granted(2, MIB, ESK_OPTIONAL));
    assert_true(readers[2].is_contended);
    assert_true(is_granted(2, 3 * MIB, ESK_ESSENTIAL));
    assert_false(is_granted(3, MIB, ESK_ESSENTIAL));
    assert_true(is_granted(3, ESK_UNRESERVED_BYTES, ESK_OPTIONAL));
    assert_int_equal(esk_read_memory_used(memory, READS), 8 * MIB);
}

static void waiters_hold_nothing_and_are_served_in_order(void **) {
    assert_true(is_granted(0, 4 * MIB, ESK_ESSENTIAL) && is_granted(1, 3 * MIB, ESK_ESSENTIAL));
    assert_true(esk_reserve(&readers[2], RESPONSES, MIB, ESK_OPTIONAL));
    wait_for(2, READS, 4 * MIB);
    assert_int_equal(esk_read_memory_used(memory, RESPONSES), 0);
    wait_for(3, READS, 4 * MIB);
    assert_int_equal(notified[2] + notified[3], 0);
    esk_reservation_release(&readers[1]);
    assert_true(notified[2] == 1 && notified[3] == 0);
    assert_true(is_granted(2, 4 * MIB, ESK_ESSENTIAL));
    esk_reservation_expedite(&readers[3]);
    assert_int_equal(notified[3], 1);
    assert_false(esk_reservation_is_held(&readers[3]));
}

static void small_requests_pass_a_large_waiter_but_not_for_ever(void **) {
    assert_true(is_granted(0, 4 * MIB, ESK_ESSENTIAL) && is_granted(1, 3 * MIB, ESK_ESSENTIAL));
    wait_for(2, READS, 4 * MIB);
    for (unsigned i = 0; i < 6; i++) {
        assert_true(is_granted(3, MIB, ESK_ESSENTIAL));
        esk_reservation_release(&readers[3]);
    }
    wait_for(3, READS, MIB);
    esk_reservation_release(&readers[1]);
    assert_true(notified[2] == 1 && notified[3] == 0);
}

static void a_small_waiter_is_served_before_a_large_one(void **) {
    assert_true(is_granted(0, 4 * MIB, ESK_ESSENTIAL) && is_granted(1, 4 * MIB, ESK_ESSENTIAL));
    wait_for(2, READS, 4 * MIB);
    wait_for(3, READS, MIB);
    esk_reservation_release(&readers[1]);
    assert_true(notified[2] == 0 && notified[3] == 1);
}

static void a_shared_block_is_charged_once_until_its_last_reader_leaves(void **) {
    struct esk_block *block = esk_block_create(6 * MIB);
    block->size = block->capacity;
    for (unsigned i = 0; i < 2; i++) {
        assert_true(esk_reserve_shared(&readers[i], RESPONSES, block, ESK_ESSENTIAL));
    }
    esk_block_release(block);
    esk_reservation_merge(&readers[2], &readers[1]);
    assert_int_equal(esk_read_memory_used(memory, RESPONSES), 6 * MIB);
    assert_int_equal(esk_reservation_awaited_bytes(&readers[2]), 0);
    assert_false(esk_read_memory_is_short(memory));
    wait_for(3, RESPONSES, 5 * MIB);
    assert_true(esk_read_memory_is_short(memory));
    assert_int_equal(esk_reservation_awaited_bytes(&readers[2]), 3 * MIB);
    esk_reservation_release(&readers[0]);
    assert_int_equal(notified[3], 0);
    esk_reservation_release(&readers[2]);
    assert_int_equal(notified[3], 1);
}

static void batches_above_the_pool_take_turns_beside_it(void **) {
    assert_true(is_granted(0, 60 * MIB, ESK_ESSENTIAL));
    wait_for(1, READS, 5 * MIB);
    assert_true(is_granted(2, 4 * MIB, ESK_OPTIONAL));
    esk_reservation_release(&readers[0]);
    assert_int_equal(notified[1], 1);
}

static void a_wait_for_a_response_covers_its_repeated_read(void **) {
    assert_true(esk_reserve(&readers[0], RESPONSES, 4 * MIB, ESK_ESSENTIAL));
    assert_true(esk_reserve(&readers[1], RESPONSES, 4 * MIB, ESK_ESSENTIAL));
    assert_true(is_granted(2, 3 * MIB, ESK_ESSENTIAL));
    wait_for(2, RESPONSES, MIB);
    esk_reservation_release(&readers[0]);
    assert_true(is_granted(0, 4 * MIB, ESK_ESSENTIAL) && is_granted(3, 4 * MIB, ESK_ESSENTIAL));
    assert_true(is_granted(2, 3 * MIB, ESK_ESSENTIAL));
    assert_false(is_granted(2, MIB, ESK_ESSENTIAL));
}

int main(void) {
#define TEST(name) cmocka_unit_test_setup_teardown(name, set_up, tear_down)
    const struct CMUnitTest tests[] = {
        TEST(optional_bytes_leave_room_for_essential_ones),
        TEST(waiters_hold_nothing_and_are_served_in_order),
        TEST(small_requests_pass_a_large_waiter_but_not_for_ever),
        TEST(a_small_waiter_is_served_before_a_large_one),
        TEST(a_shared_block_is_charged_once_until_its_last_reader_leaves),
        TEST(batches_above_the_pool_take_turns_beside_it),
        TEST(a_wait_for_a_response_covers_its_repeated_read),
    };
    return cmocka_run_group_tests(tests, nullptr, nullptr);
}
