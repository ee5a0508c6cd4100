/* SPDX-License-Identifier: Apache-2.0 */
/* Fuzzes the decoding of RPCs. The input is one byte that chooses the kind, a request, and then a
 * response. */
#include "broker/lifecycle/start_private.h"

#include <stdlib.h>

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size) {
    struct esk_arena arena = {0};
    struct esk_serde serde = {.in = esk_reader(esk_slice(data, size)), .arena = &arena};
    const struct esk_rpc_kind *kind = eski_rpc_kinds[esk_read_u8(&serde.in) % ESK_RPC_NUMBER_LIMIT];
    if (kind == nullptr) {
        return 0;
    }
    struct esk_rpc *rpc = esk_alloc_zeroed(1, kind->size);
    rpc->kind = kind;
    rpc->arena = &arena;
    if (kind->request != nullptr) {
        kind->request(&serde, rpc);
    }
    if (kind->answer != nullptr && !serde.in.failed) {
        kind->answer(&serde, rpc);
    }
    if (kind->clean != nullptr) {
        kind->clean(rpc);
    }
    esk_arena_fini(&arena);
    free(rpc);
    return 0;
}
