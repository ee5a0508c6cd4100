/* SPDX-License-Identifier: Apache-2.0 */
/* Tests a partition's tracking of open and aborted transactions. */
#include "partition/producers/producer_state.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>

#include <cmocka.h>

enum step { WRITE, ABORT, COMMIT };

static void apply_step(struct eski_transactions *transactions, int64_t offset, int64_t producer_id,
                       enum step step, int64_t time_ms) {
    const struct esk_batch_header header = {.base_offset = offset,
                                            .producer_id = producer_id,
                                            .producer_epoch = 2,
                                            .attributes = step == WRITE ? 0 : ESK_BATCH_CONTROL};
    const struct eski_producer_state_trailer trailer = {
        .used_ms = time_ms, .serial = 3, .commits = step == COMMIT};
    eski_transactions_apply(transactions, &header, &trailer, transactions->index + 1);
}

static void expect_golden(const char *path, const uint8_t *bytes, size_t size) {
    uint8_t golden[256];
    FILE *file = fopen(path, "rb");
    assert_non_null(file);
    assert_int_equal(fread(golden, 1, sizeof(golden), file), size);
    fclose(file);
    assert_memory_equal(bytes, golden, size);
}

static void a_marker_has_the_golden_bytes(void **) {
    const struct eski_producer_state_trailer trailer = {
        .used_ms = 1000, .serial = 3, .commits = true};
    struct esk_block *block =
        esk_block_grow(esk_marker_batch(&(struct esk_marker){7, 3, 2, true}, 1000), 1024);
    expect_golden("tests/golden/marker-entry-v2.bin", block->data,
                  block->size + eski_producer_state_trailer_write(block, &trailer));
    esk_block_release(block);
}

static void a_snapshot_has_the_golden_bytes_and_is_read_back(void **) {
    struct eski_transactions transactions;
    eski_transactions_init(&transactions);
    apply_step(&transactions, 10, 7, WRITE, 1000);
    apply_step(&transactions, 20, 8, WRITE, 1000);
    apply_step(&transactions, 30, 7, ABORT, 1000);
    for (int round = 0; round < 2; round++) {
        struct esk_buffer bytes = {0};
        eski_transactions_encode(&transactions, &bytes);
        expect_golden("tests/golden/transactions-v1.bin", bytes.data, bytes.size);
        eski_transactions_fini(&transactions);
        eski_transactions_init(&transactions);
        assert_int_equal(
            eski_transactions_decode(
                &transactions, esk_slice(bytes.data + 4, bytes.size - 4 - (size_t)round), nullptr),
            round == 0 ? ESK_OK : ESK_ERR_CORRUPT);
        esk_buffer_fini(&bytes);
    }
    eski_transactions_fini(&transactions);
}

static void a_marker_shuts_batches_out_before_it_is_applied(void **) {
    struct eski_transactions transactions;
    eski_transactions_init(&transactions);
    assert_int_equal(eski_transactions_close(&transactions, 7, 3, &(uint64_t){0}), ESKI_MARKER_NEW);
    assert_int_equal(eski_transactions_check(&transactions, 7, 3), ESK_ERR_TRANSACTION_STATE);
    assert_int_equal(eski_transactions_check(&transactions, 7, 4), ESK_OK);
    eski_transactions_fini(&transactions);
}

static void a_batch_waits_for_a_lost_marker_unless_the_serial_is_unknown(void **) {
    for (int is_rebuilt = 0; is_rebuilt <= 1; is_rebuilt++) {
        struct eski_transactions stored, loaded;
        struct esk_buffer bytes = {};
        eski_transactions_init(&stored);
        eski_transactions_init(&loaded);
        stored.index = 1;
        const struct esk_participant open = {
            .producer_id = 7, .serial = 1, .is_open = true, .is_rebuilt = is_rebuilt};
        esk_participants_put(&stored.participants, &open);
        eski_transactions_encode(&stored, &bytes);
        assert_int_equal(
            eski_transactions_decode(&loaded, esk_slice(bytes.data + 4, bytes.size - 4), nullptr),
            ESK_OK);
        assert_int_equal(eski_transactions_check(&loaded, 7, 1), ESK_OK);
        assert_int_equal(eski_transactions_check(&loaded, 7, 2),
                         is_rebuilt ? ESK_OK : ESK_ERR_TRANSACTION_BUSY);
        assert_int_equal(eski_transactions_close(&loaded, 7, 1, &(uint64_t){0}), ESKI_MARKER_NEW);
        assert_int_equal(eski_transactions_check(&loaded, 7, 2), ESK_OK);
        esk_buffer_fini(&bytes);
        eski_transactions_fini(&stored);
        eski_transactions_fini(&loaded);
    }
}

static void ended_transactions_expire_and_open_ones_stay(void **) {
    struct eski_transactions transactions;
    eski_transactions_init(&transactions);
    apply_step(&transactions, 1, 7, WRITE, 1);
    apply_step(&transactions, 2, 8, COMMIT, 1);
    apply_step(&transactions, 3, 9, COMMIT, ESK_PARTICIPANT_IDLE_MS + 2);
    assert_int_equal(transactions.participants.by_id.count, 2);
    assert_int_equal(eski_transactions_stable_offset(&transactions, 4), 1);
    eski_transactions_fini(&transactions);
}

static void aborted_ranges_count_as_memory_until_trimmed(void **) {
    struct esk_counter bytes = {0};
    struct eski_producer_index index;
    struct eski_producers producers;
    eski_producer_index_init(&index, 1000, &bytes);
    eski_producers_init(&producers, &index, 1);
    for (int64_t offset = 0; offset < 200; offset += 2) {
        const struct esk_batch_header marker = {
            .base_offset = offset + 1, .producer_id = 7, .attributes = ESK_BATCH_CONTROL};
        apply_step(&producers.transactions, offset, 7, WRITE, 1000);
        eski_producer_state_apply(&producers, &marker,
                                  &(struct eski_producer_state_trailer){.serial = 3},
                                  producers.transactions.index + 1);
    }
    assert_true(esk_counter_get(&bytes) >= 3200);
    assert_true(eski_producer_index_has_room(&index));
    eski_producers_trim_aborted(&producers, 198);
    assert_in_range(esk_counter_get(&bytes), 32, 320);
    eski_producers_fini(&producers);
    assert_int_equal(esk_counter_get(&bytes), 0);
    eski_producer_index_fini(&index);
}

static void a_marker_that_another_leader_may_have_overwritten_is_written_again(void **) {
    struct eski_transactions transactions;
    uint64_t offset = 11;
    eski_transactions_init(&transactions);
    assert_int_equal(eski_transactions_close(&transactions, 7, 3, &(uint64_t){10}),
                     ESKI_MARKER_NEW);
    assert_int_equal(eski_transactions_close(&transactions, 7, 3, &offset), ESKI_MARKER_IN_FLIGHT);
    assert_int_equal(offset, 10);
    eski_transactions_discard(&transactions);
    assert_int_equal(eski_transactions_close(&transactions, 7, 3, &offset), ESKI_MARKER_NEW);
    eski_transactions_fini(&transactions);
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_marker_that_another_leader_may_have_overwritten_is_written_again),
        cmocka_unit_test(a_marker_has_the_golden_bytes),
        cmocka_unit_test(aborted_ranges_count_as_memory_until_trimmed),
        cmocka_unit_test(a_snapshot_has_the_golden_bytes_and_is_read_back),
        cmocka_unit_test(a_marker_shuts_batches_out_before_it_is_applied),
        cmocka_unit_test(a_batch_waits_for_a_lost_marker_unless_the_serial_is_unknown),
        cmocka_unit_test(ended_transactions_expire_and_open_ones_stay),
    };
    return cmocka_run_group_tests(tests, nullptr, nullptr);
}
