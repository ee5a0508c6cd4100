/* SPDX-License-Identifier: Apache-2.0 */
#include "transactions/table.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>

#include <cmocka.h>

#define MODEL_IDS 700

static void apply_payload(void *ids, struct esk_slice payload) {
    struct esk_offsets_change change;
    assert_int_equal(esk_offsets_decode(payload, &change, nullptr), ESK_OK);
    assert_int_equal(esk_transaction_table_apply(ids, &change.transaction_changed, nullptr),
                     ESK_OK);
}

static void store(struct esk_transaction_table *ids, const char *id,
                  const struct esk_transaction *state) {
    struct esk_block *payload = esk_transaction_table_payload(esk_slice_text(id), state);
    apply_payload(ids, esk_slice(payload->data, payload->size));
    esk_block_release(payload);
}

static struct esk_transaction committed(uint32_t number) {
    return (struct esk_transaction){
        .owner = UINT64_C(0xfedcba9876543210),
        .serial = 1,
        .phase = ESK_TRANSACTION_COMMITTED,
        .producer = {1000 + number, 1},
        .previous = {number % 2 == 0 ? -1 : 1000 + (int64_t)number, number % 2 == 0 ? -1 : 0},
        .marked = {1000 + number, 1},
        .timeout_ms = 900000,
        .started_ms = number % 3 == 0 ? -1 : INT64_C(1800000000000) + number,
        .changed_ms = INT64_C(1800000005000) + number,
    };
}

static void assert_same_state(const struct esk_transaction *a, const struct esk_transaction *b) {
    struct esk_block *left = esk_transaction_table_payload(esk_slice_text("id"), a);
    struct esk_block *right = esk_transaction_table_payload(esk_slice_text("id"), b);
    assert_int_equal(left->size, right->size);
    assert_memory_equal(left->data, right->data, left->size);
    esk_block_release(left);
    esk_block_release(right);
}

/* A broker with --memory 512MiB has 115 MiB for new ids, which is 120 bytes for each of a million.
 */
static void an_idle_id_of_flink_counts_under_seventy_bytes(void **) {
    const uint32_t count = 20000;
    struct esk_transaction_table ids = {0};
    for (uint32_t i = 0; i < count; i++) {
        char id[100];
        snprintf(id, sizeof id, "orders-enrichment-job-kafka-sink-%u-%u", i % 8, 16 * i);
        const struct esk_transaction ended = committed(1000000 + i);
        store(&ids, id, &ended);
    }
    assert_int_equal(ids.idle.count, count);
    assert_in_range(esk_transaction_table_bytes(&ids), 20 * count, 70 * count);
    esk_transaction_table_fini(&ids);
}

static void count_payload(void *bytes, struct esk_slice payload) {
    *(size_t *)bytes += sizeof(uint32_t) + payload.size;
}

static void ids_that_pack_well_still_count_half_of_their_snapshot(void **) {
    struct esk_transaction_table ids = {0};
    size_t snapshot_bytes = 0;
    for (uint32_t i = 0; i < 200; i++) {
        char id[ESK_TRANSACTIONAL_ID_BYTES_MAX + 1];
        snprintf(id, sizeof id, "%0*u", ESK_TRANSACTIONAL_ID_BYTES_MAX, i);
        const struct esk_transaction ended = committed(i);
        store(&ids, id, &ended);
    }
    esk_transaction_table_snapshot(&ids, count_payload, &snapshot_bytes);
    assert_in_range(snapshot_bytes, 4 * ids.idle.bytes, 2 * esk_transaction_table_bytes(&ids));
    esk_transaction_table_fini(&ids);
}

static void name_id(uint32_t number, char id[ESK_TRANSACTIONAL_ID_BYTES_MAX + 1]) {
    int width = number % 50 == 0 ? ESK_TRANSACTIONAL_ID_BYTES_MAX : 1;
    snprintf(id, ESK_TRANSACTIONAL_ID_BYTES_MAX + 1, "%0*u", width, number);
}

static void count_id(void *count, struct esk_slice, const struct esk_transaction *state) {
    assert_false(esk_transaction_is_open(state->phase));
    ++*(size_t *)count;
}

static void check_model(const struct esk_transaction_table *ids,
                        const struct esk_transaction *model) {
    size_t idle = 0, scanned = 0;
    for (uint32_t i = 0; i < MODEL_IDS; i++) {
        char id[ESK_TRANSACTIONAL_ID_BYTES_MAX + 1];
        struct esk_transaction found;
        name_id(i, id);
        assert_int_equal(esk_transaction_table_find(ids, esk_slice_text(id), &found),
                         model[i].serial > 0);
        if (model[i].serial > 0) {
            assert_same_state(&found, &model[i]);
            idle += !esk_transaction_is_open(found.phase);
        }
    }
    struct esk_buffer cursor = {0};
    for (size_t step = 7; step == 7;) {
        step = esk_transaction_table_scan_idle(ids, &cursor, 7, count_id, &scanned);
    }
    assert_int_equal(scanned, idle);
    esk_buffer_fini(&cursor);
}

static void random_changes_agree_with_a_model_and_survive_a_snapshot(void **) {
    static struct esk_transaction model[MODEL_IDS];
    struct esk_transaction_table ids = {0}, copy = {0};
    char id[ESK_TRANSACTIONAL_ID_BYTES_MAX + 1];
    unsigned seed = 1;
    for (uint32_t step = 1; step <= 10000; step++) {
        uint32_t number = (uint32_t)rand_r(&seed) % MODEL_IDS;
        name_id(number, id);
        model[number] = committed(step);
        model[number].phase = (enum esk_transaction_phase)(rand_r(&seed) % ESK_TRANSACTION_PHASES);
        if (rand_r(&seed) % 4 == 0) {
            model[number].serial = 0;
            esk_transaction_table_forget(&ids, esk_slice_text(id));
        } else {
            store(&ids, id, &model[number]);
        }
        if (step % 1000 == 0) {
            check_model(&ids, model);
        }
    }
    esk_transaction_table_snapshot(&ids, apply_payload, &copy);
    check_model(&copy, model);
    for (uint32_t i = 0; i < MODEL_IDS; i++) {
        name_id(i, id);
        esk_transaction_table_forget(&ids, esk_slice_text(id));
    }
    assert_int_equal(esk_transaction_table_bytes(&ids), 0);
    esk_transaction_table_fini(&ids);
    esk_transaction_table_fini(&copy);
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(an_idle_id_of_flink_counts_under_seventy_bytes),
        cmocka_unit_test(ids_that_pack_well_still_count_half_of_their_snapshot),
        cmocka_unit_test(random_changes_agree_with_a_model_and_survive_a_snapshot),
    };
    return cmocka_run_group_tests(tests, nullptr, nullptr);
}
