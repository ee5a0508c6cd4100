/* SPDX-License-Identifier: Apache-2.0 */
/* Tests the state of Kafka's idempotent producers across changes of leader. */
#include "support/partition/replicas_fixture.h"

static void send_begin(struct write *write, int32_t sequence) {
    struct esk_batch_builder builder;
    esk_batch_builder_begin(&builder, 1000, 200);
    builder.producer_id = 7;
    builder.producer_epoch = 0;
    builder.base_sequence = sequence;
    assert_int_equal(
        esk_batch_builder_add(&builder, esk_slice(nullptr, 0), esk_slice_text("v"), nullptr, 0),
        ESK_OK);
    *write = (struct write){.submit = {.kind = ESK_ENTRY_BATCH,
                                       .block = esk_batch_builder_finish(&builder),
                                       .record_count = 1,
                                       .is_idempotent = true,
                                       .done = write_done}};
    esk_partition_submit(records_at(1), &write->submit);
}

static uint64_t offset_of_sequence(int32_t sequence) {
    static struct write write;
    send_begin(&write, sequence);
    assert_int_equal(outcome_of(&write), ESK_OK);
    return write.submit.base_offset;
}

static void a_batch_that_was_overwritten_is_no_duplicate(void **) {
    static struct write overwritten;
    assert_int_equal(offset_of_sequence(0), 0);
    send_begin(&overwritten, 1);
    set_dead(1, true);
    pass_ms(100);
    write_numbers(1, 2);
    set_dead(1, false);
    pass_ms(1500);
    assert_true(esk_partition_transfer_leadership(records_at(leader_of(RECORDS)), 1));
    pass_ms(0);
    assert_int_equal(leader_of(RECORDS), 1);
    assert_int_equal(overwritten.err, ESK_ERR_OUTCOME_UNKNOWN);
    assert_int_equal(offset_of_sequence(0), 0);
    assert_int_equal(offset_of_sequence(1), 2);
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(a_batch_that_was_overwritten_is_no_duplicate, start_three,
                                        stop_nodes),
    };
    return cmocka_run_group_tests(tests, nullptr, nullptr);
}
