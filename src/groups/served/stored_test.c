/* SPDX-License-Identifier: Apache-2.0 */
/* Seats, charters and topologies against their golden bytes. */
#include "groups/offsets.h"
#include "groups/served/topology.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>

#include <cmocka.h>

static void the_golden_entry_is_read_and_written(void **state) {
    uint8_t bytes[256];
    struct esk_offsets offsets;
    FILE *file = fopen("tests/golden/served-changed-v1.bin", "rb");
    (void)state;
    assert_non_null(file);
    const struct esk_entry entry = {.kind = ESK_ENTRY_OFFSETS,
                                    .payload = {bytes, fread(bytes, 1, sizeof(bytes), file)}};
    fclose(file);
    esk_offsets_init(&offsets);
    assert_int_equal(offsets.machine.ops->apply(&offsets.machine, &entry, NULL), ESK_OK);
    const struct esk_membership *stored =
        &esk_offsets_group(&offsets, esk_slice_text("g"))->membership;
    struct esk_topology_row row = {ESK_ROLE_CHANGELOG,
                                   esk_slice_text("0"),
                                   esk_slice_text("log"),
                                   0,
                                   3,
                                   2,
                                   esk_slice_text("\1k\1v"),
                                   true};
    struct esk_arena arena = {0};
    const struct esk_charter charter = {
        .is_streams = true,
        .topology_epoch = 9,
        .topology = esk_slice_text(""),
        .layout = esk_topology_pack(&row, 1, &arena),
        .obstacle = ESK_OBSTACLE_INTERNAL_TOPICS,
        .obstacle_text = esk_slice_text("why"),
        .founded_ms = 1000,
        .standby_count = 2,
        .endpoints_epoch = 8,
        .is_shutting_down = true,
    };
    struct esk_buffer heap = {0};
    esk_places_add(&heap, 17, 2);
    struct esk_slice revoking = esk_places_seal(&heap, &arena);
    const struct esk_seat seat = {
        .name = esk_slice_text("m"),
        .dialect = ESK_DIALECT_STREAMS,
        .epoch = 7,
        .known_epoch = 6,
        .loss_epoch = 5,
        .trusted_epoch = 4,
        .is_away = true,
        .session_timeout_ms = 30,
        .rebalance_timeout_ms = 40,
        .assigned = esk_places_without(esk_membership_share(stored, 0, &arena), revoking, &arena),
        .revoking = revoking,
        .standby_target = ESK_NO_PLACES,
        .traits[ESK_TRAIT_INSTANCE] = esk_slice_text("i"),
        .traits[ESK_TRAIT_PROCESS] = esk_slice_text("p"),
    };
    struct esk_block *made[] = {
        esk_charter_pack(&charter, stored->charter),
        esk_seat_pack(&seat, stored->members[0].seat),
        esk_offsets_served_payload(esk_slice_text("g"), 7, 2000, stored,
                                   &(struct esk_membership){0}, true),
    };
    assert_ptr_equal(made[0], stored->charter);
    assert_ptr_equal(made[1], stored->members[0].seat);
    assert_true(esk_slice_equal(esk_slice(made[2]->data, made[2]->size), entry.payload));
    for (size_t i = 0; i < 3; i++) {
        esk_block_release(made[i]);
    }
    esk_arena_fini(&arena);
    esk_offsets_fini(&offsets);
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(the_golden_entry_is_read_and_written),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
