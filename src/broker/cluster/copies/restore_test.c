/* SPDX-License-Identifier: Apache-2.0 */
/* Tests the bytes of the file `declarations`, and the order in which a recovery ranks replicas. */
#include "broker/cluster/copies/declarations.h"
#include "broker/cluster/copies/inventory.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdcountof.h>
#include <stdio.h>

#include <cmocka.h>

static void the_file_has_its_golden_bytes(void **) {
    struct eski_declarations declarations = {.stage = ESKI_RESTORE_FOUNDING,
                                             .inventories_crc = 7,
                                             .is_rehearsal = true,
                                             .moved_count = 1,
                                             .moved = {{2, "b:9003"}}};
    struct esk_buffer written = {0};
    uint8_t stored[64];
    FILE *golden = fopen("tests/golden/declarations-v1.bin", "rb");
    assert_non_null(golden);
    size_t size = fread(stored, 1, sizeof(stored), golden);
    fclose(golden);
    eski_declarations_add(&declarations, "rehearsal:a");
    eski_declarations_add(&declarations, "move:b");
    eski_declarations_add(&declarations, "rehearsal:a");
    eski_declarations_encode(&declarations, &written);
    assert_int_equal(written.size, size);
    assert_memory_equal(written.data, stored, size);
    assert_true(eski_declarations_decode(esk_slice(stored, size), &declarations));
    assert_true(eski_declarations_have(&declarations, "rehearsal:a"));
    assert_false(eski_declarations_have(&declarations, "restore:a"));
    for (size_t at = 0; at < size; at++) {
        stored[at] ^= 1;
        assert_false(eski_declarations_decode(esk_slice(stored, size), &declarations));
        stored[at] ^= 1;
    }
    esk_buffer_fini(&written);
}

static void a_later_term_beats_a_longer_log(void **) {
    static const struct eski_volume_replica best_first[] = {
        {.last_term = 3, .last_index = 6, .is_lost = true},
        {.last_term = 3, .last_index = 5},
        {.last_term = 3, .last_index = 5, .is_lost = true},
        {.last_term = 2, .last_index = 9},
        {.last_term = 4, .last_index = 9, .awaits_snapshot = true}};
    const size_t count = countof(best_first);
    for (size_t i = 0; i < count; i++) {
        for (size_t j = 0; j < count; j++) {
            assert_int_equal(eski_volume_replica_is_better(&best_first[i], &best_first[j]), i < j);
        }
    }
}

static void salvaged_replicas_count_only_as_a_majority_with_more_entries(void **) {
    const struct eski_volume_replica salvaged = {.last_term = 4, .last_index = 9, .voter_count = 3};
    struct eski_volume_replica intact = {.last_term = 3, .last_index = 8};
    assert_false(eski_salvaged_replica_is_needed(&salvaged, 1, &intact));
    assert_true(eski_salvaged_replica_is_needed(&salvaged, 2, &intact));
    intact.last_index = 9;
    assert_false(eski_salvaged_replica_is_needed(&salvaged, 2, &intact));
    intact.awaits_snapshot = true;
    assert_true(eski_salvaged_replica_is_needed(&salvaged, 1, &intact));
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(the_file_has_its_golden_bytes),
        cmocka_unit_test(a_later_term_beats_a_longer_log),
        cmocka_unit_test(salvaged_replicas_count_only_as_a_majority_with_more_entries),
    };
    return cmocka_run_group_tests(tests, nullptr, nullptr);
}
