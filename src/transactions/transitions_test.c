/* SPDX-License-Identifier: Apache-2.0 */
/* Tests epoch exhaustion, which takes 32,767 transactions to reach. The other transitions are
 * compared with Kafka in tests/compare. */
#include "transactions/transitions.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>

#include <cmocka.h>

static const struct esk_transaction worn = {.serial = 9,
                                            .phase = ESK_TRANSACTION_ONGOING,
                                            .producer = {5, INT16_MAX - 1},
                                            .previous = {-1, -1}};

static void the_last_epoch_ends_under_the_old_id_and_goes_on_under_a_fresh_one(void **) {
    struct esk_transaction_command command = {
        .action = ESK_TRANSACTION_COMMIT, .producer = worn.producer, .raises_epoch = true};
    assert_int_equal(esk_transaction_decide(&worn, &command, -1, 0).step, ESK_TRANSITION_NEEDS_ID);
    struct esk_transaction next = esk_transaction_decide(&worn, &command, 6, 0).next;
    assert_true(next.marked.id == 5 && next.marked.epoch == INT16_MAX);
    assert_true(next.producer.id == 6 && next.producer.epoch == 0);

    struct esk_transaction_transition again = esk_transaction_decide(&next, &command, -1, 0);
    assert_true(again.step == ESK_TRANSITION_ANSWER && again.err == ESK_OK);
    assert_int_equal(again.next.producer.id, 6);
    command.action = ESK_TRANSACTION_ADD_PARTITIONS;
    assert_int_equal(esk_transaction_decide(&next, &command, -1, 0).err, ESK_ERR_PRODUCER_EPOCH);
}

static void a_new_producer_in_the_last_epoch_fences_the_old_producer(void **) {
    struct esk_transaction_command command = {.action = ESK_TRANSACTION_INIT, .producer = {-1, -1}};
    struct esk_transaction_transition transition = esk_transaction_decide(&worn, &command, 6, 0);
    assert_int_equal(transition.step, ESK_TRANSITION_STORE_FIRST);
    assert_true(transition.next.phase == ESK_TRANSACTION_ABORTING &&
                transition.next.marked.id == 5);
    assert_int_equal(esk_transaction_decide(&transition.next, &command, -1, 0).err,
                     ESK_ERR_TRANSACTION_BUSY);
    command.producer = worn.producer;
    assert_int_equal(esk_transaction_decide(&transition.next, &command, -1, 0).err,
                     ESK_ERR_PRODUCER_EPOCH);
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(the_last_epoch_ends_under_the_old_id_and_goes_on_under_a_fresh_one),
        cmocka_unit_test(a_new_producer_in_the_last_epoch_fences_the_old_producer),
    };
    return cmocka_run_group_tests(tests, nullptr, nullptr);
}
