/* SPDX-License-Identifier: Apache-2.0 */
/* Fuzzes the messages about copies, and the file `declarations`. */
#include "fuzz.h"

#include "base/assert.h"
#include "broker/cluster/copies/copy_message.h"
#include "broker/cluster/joining/join_message.h"

#define DECODER(bytes, memory) (&(struct esk_serde){.in = esk_reader(bytes), .arena = (memory)})

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size) {
    const struct esk_slice input = esk_slice(data, size);
    struct eski_declarations declarations;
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
    if (eski_declarations_decode(input, &declarations)) {
        eski_declarations_encode(&declarations, &out);
        ESK_ASSERT(eski_declarations_decode(esk_buffer_slice(&out), &declarations));
    }
    esk_arena_fini(&arena);
    esk_buffer_fini(&out);
    return 0;
}
