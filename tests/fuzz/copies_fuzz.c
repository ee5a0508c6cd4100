/* SPDX-License-Identifier: Apache-2.0 */
/* Fuzzes the messages about copies, inventories, audits with the plans made from them, and the
 * files `declarations` and `uncollected`. */
#include "fuzz.h"

#include "base/assert.h"
#include "broker/cluster/copies/copy_message.h"
#include "broker/cluster/copies/inventory.h"
#include "broker/cluster/copies/restore_plan.h"
#include "broker/cluster/joining/join_message.h"

#define DECODER(bytes, memory) (&(struct esk_serde){.in = esk_reader(bytes), .arena = (memory)})

static void plan_restore(const struct eski_audits *audits) {
    const struct esk_replica_audit *replicas[ESKI_PLAN_REPLICAS_MAX] = {0};
    struct eski_restore_plan plan;
    struct esk_buffer left = {0};
    for (size_t i = 0; i < audits->count && i < 3; i++) {
        replicas[i] = &audits->items[i];
    }
    eski_restore_plan_init(&plan, replicas);
    eski_restore_plan_build(&plan, eski_restore_plan_choose(&plan, 0), UINT32_MAX, UINT32_MAX);
    for (size_t i = 0; i < 3; i++) {
        eski_restore_plan_list_left(&plan, i, &left);
    }
    esk_buffer_fini(&left);
    eski_restore_plan_fini(&plan);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size) {
    const struct esk_slice input = esk_slice(data, size);
    struct eski_declarations declarations;
    struct eski_inventory inventory = {0};
    struct esk_buffer out = {0};
    struct esk_arena arena;
    esk_arena_init(&arena, 0);
    /* No node may mistake one of these messages for a join message. */
    if (eski_copy_request_serde(DECODER(input, &arena), &(struct eski_copy_request){0})) {
        ESK_ASSERT(!eski_join_params_serde(DECODER(input, &arena), &(struct eski_join_params){0}));
    }
    if (eski_copy_response_serde(DECODER(input, &arena), &(struct eski_copy_response){0})) {
        ESK_ASSERT(
            !eski_join_response_serde(DECODER(input, &arena), &(struct eski_join_response){0}));
    }
    if (eski_inventory_serde(DECODER(input, &arena), &inventory)) {
        for (size_t i = 0; i < inventory.file_count; i++) {
            ESK_ASSERT(inventory.files[i].path[0] != '/');
            ESK_ASSERT(strstr(inventory.files[i].path, "/..") == nullptr);
        }
    }
    struct eski_audits audits = {0};
    if (eski_audits_serde(DECODER(input, &arena), &audits) && audits.count > 0) {
        plan_restore(&audits);
    }
    (void)eski_uncollected_decode(input, &arena, &(struct eski_uncollected){0});
    if (eski_declarations_decode(input, &declarations)) {
        eski_declarations_encode(&declarations, &out);
        ESK_ASSERT(eski_declarations_decode(esk_buffer_slice(&out), &declarations));
    }
    esk_arena_fini(&arena);
    esk_buffer_fini(&out);
    return 0;
}
