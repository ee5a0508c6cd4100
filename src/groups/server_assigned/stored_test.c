/* SPDX-License-Identifier: Apache-2.0 */
/* Checks the encodings of member states, group metadata and topologies against golden bytes. */
#include "groups/offsets/offsets.h"
#include "groups/server_assigned/topology.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>

#include <cmocka.h>

static void the_golden_entry_is_read_and_written(void **) {
    uint8_t bytes[256];
    struct esk_offsets offsets;
    FILE *file = fopen("tests/golden/served-changed-v1.bin", "rb");
    assert_non_null(file);
    const struct esk_entry entry = {.kind = ESK_ENTRY_OFFSETS,
                                    .payload = {bytes, fread(bytes, 1, sizeof(bytes), file)}};
    fclose(file);
    esk_offsets_init(&offsets);
    assert_int_equal(offsets.machine.ops->apply(&offsets.machine, &entry, nullptr), ESK_OK);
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
    const struct esk_group_metadata group_metadata = {
        .is_streams = true,
        .topology_epoch = 9,
        .topology = esk_slice_text(""),
        .layout = esk_topology_pack(&row, 1, &arena),
        .streams_status = ESK_STREAMS_STATUS_INTERNAL_TOPICS,
        .streams_status_text = esk_slice_text("why"),
        .first_join_ms = 1000,
        .standby_count = 2,
        .endpoints_epoch = 8,
        .is_shutting_down = true,
    };
    struct esk_buffer heap = {0};
    esk_partition_set_add(&heap, 17, 2);
    struct esk_slice revoking = esk_partition_set_seal(&heap, &arena);
    const struct esk_member_state member_state = {
        .name = esk_slice_text("m"),
        .group_protocol = ESK_GROUP_PROTOCOL_STREAMS,
        .epoch = 7,
        .known_epoch = 6,
        .loss_epoch = 5,
        .trusted_epoch = 4,
        .has_left_temporarily = true,
        .session_timeout_ms = 30,
        .rebalance_timeout_ms = 40,
        .assigned = esk_partition_set_difference(esk_membership_target_of(stored, 0, &arena),
                                                 revoking, &arena),
        .revoking = revoking,
        .standby_target = ESK_PARTITION_SET_EMPTY,
        .attributes[ESK_ATTRIBUTE_INSTANCE] = esk_slice_text("i"),
        .attributes[ESK_ATTRIBUTE_PROCESS] = esk_slice_text("p"),
    };
    struct esk_block *made[] = {
        esk_group_metadata_pack(&group_metadata, stored->group_metadata),
        esk_member_state_pack(&member_state, stored->members[0].member_state),
        esk_offsets_server_assigned_payload(esk_slice_text("g"), 7, 2000, stored,
                                            &(struct esk_membership){0}, true),
    };
    assert_ptr_equal(made[0], stored->group_metadata);
    assert_ptr_equal(made[1], stored->members[0].member_state);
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
    return cmocka_run_group_tests(tests, nullptr, nullptr);
}
