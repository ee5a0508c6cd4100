/* SPDX-License-Identifier: Apache-2.0 */
/* Tests the bytes of esker.node, and which counter values a folder accounts for. */
#include "broker/cluster/integrity/node_state.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdio.h>

#include <cmocka.h>

static void the_state_has_its_golden_bytes(void **) {
    uint8_t stored[ESKI_NODE_STATE_BYTES + 1], written[ESKI_NODE_STATE_BYTES];
    struct eski_node_state state;
    FILE *file = fopen("tests/golden/node-v1.bin", "rb");
    assert_non_null(file);
    assert_int_equal(fread(stored, 1, sizeof(stored), file), ESKI_NODE_STATE_BYTES);
    fclose(file);
    assert_true(eski_node_state_decode(esk_slice(stored, ESKI_NODE_STATE_BYTES), &state));
    assert_int_equal(state.node, 3);
    assert_int_equal(state.journal_count, 4);
    assert_int_equal(state.flags, ESKI_CATALOGUE_LOST);
    assert_int_equal(state.runs[1].value, 120);
    assert_int_equal(state.peers[1].counter.value, 800);
    assert_int_equal(eski_node_state_peer_count(&state), 2);
    eski_node_state_encode(&state, written);
    assert_memory_equal(written, stored, ESKI_NODE_STATE_BYTES);
    for (size_t at = 0; at < sizeof(written); at++) {
        written[at] ^= 1;
        assert_false(eski_node_state_decode(esk_slice(written, sizeof(written)), &state));
        written[at] ^= 1;
    }
}

static void a_copy_is_older_even_after_it_has_counted_past_the_value(void **) {
    struct eski_node_state state = {0};
    eski_node_state_raise(&state, 1);
    struct eski_node_state copy = state;
    eski_node_state_raise(&state, 1);
    assert_true(eski_node_state_accounts_for(&state, state.runs[0]));
    assert_false(eski_node_state_accounts_for(&copy, state.runs[0]));
    for (int i = 0; i < 10; i++) {
        eski_node_state_raise(&copy, 2);
    }
    assert_true(copy.runs[0].value > state.runs[0].value);
    assert_false(eski_node_state_accounts_for(&copy, state.runs[0]));
}

static void a_value_from_before_the_listed_runs_is_accounted_for(void **) {
    struct eski_node_state state = {0};
    eski_node_state_raise(&state, 1);
    const struct eski_node_counter remembered = state.runs[0];
    for (uint64_t run = 2; run < 3 * (uint64_t)ESKI_RUNS_MAX; run++) {
        eski_node_state_raise(&state, run);
        assert_true(eski_node_state_accounts_for(&state, remembered));
    }
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(the_state_has_its_golden_bytes),
        cmocka_unit_test(a_copy_is_older_even_after_it_has_counted_past_the_value),
        cmocka_unit_test(a_value_from_before_the_listed_runs_is_accounted_for),
    };
    return cmocka_run_group_tests(tests, nullptr, nullptr);
}
