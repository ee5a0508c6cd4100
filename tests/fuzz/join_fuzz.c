/* SPDX-License-Identifier: Apache-2.0 */
/* Fuzzes join requests, their responses, and the files that name another cluster. Whatever is
 * accepted must survive a round trip. */
#include "fuzz.h"

#include "base/assert.h"
#include "broker/cluster/joining/cluster_file.h"
#include "broker/cluster/joining/join_message.h"

static struct esk_serde decoder(struct esk_slice bytes, struct esk_arena *arena) {
    return (struct esk_serde){.in = esk_reader(bytes), .arena = arena};
}

static void try_request(struct esk_slice input, struct esk_arena *arena, struct esk_buffer *out) {
    struct eski_join_params first = {0}, again = {0};
    struct esk_serde serde = decoder(input, arena);
    if (eski_join_params_serde(&serde, &first)) {
        eski_join_params_serde(&(struct esk_serde){.out = out}, &first);
        serde = decoder(esk_buffer_slice(out), arena);
        ESK_ASSERT(eski_join_params_serde(&serde, &again));
        ESK_ASSERT(strcmp(first.name, again.name) == 0);
        ESK_ASSERT(strcmp(first.list, again.list) == 0);
        ESK_ASSERT(first.step == again.step);
    }
}

static void try_response(struct esk_slice input, struct esk_arena *arena, struct esk_buffer *out) {
    struct eski_join_response first = {0}, again = {0};
    struct esk_serde serde = decoder(input, arena);
    if (eski_join_response_serde(&serde, &first)) {
        eski_join_response_serde(&(struct esk_serde){.out = out}, &first);
        serde = decoder(esk_buffer_slice(out), arena);
        ESK_ASSERT(eski_join_response_serde(&serde, &again));
        ESK_ASSERT(first.replica == again.replica);
        ESK_ASSERT(first.agrees == again.agrees);
    }
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size) {
    const struct esk_slice input = esk_slice(data, size);
    struct eski_cluster_file file;
    struct esk_buffer out = {0};
    struct esk_arena arena;
    esk_arena_init(&arena, 0);
    if (eski_cluster_file_decode(input, &file)) {
        eski_cluster_file_encode(&file, &out);
        ESK_ASSERT(esk_slice_equal(esk_buffer_slice(&out), input));
    }
    out.size = 0;
    try_request(input, &arena, &out);
    out.size = 0;
    try_response(input, &arena, &out);
    esk_arena_fini(&arena);
    esk_buffer_fini(&out);
    return 0;
}
