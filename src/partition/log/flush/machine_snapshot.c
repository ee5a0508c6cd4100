/* SPDX-License-Identifier: Apache-2.0 */
/* The snapshot of a state machine in a tail flush. The loop must encode it in one step, so it only
 * takes references to large immutable parts, such as the texts of schemas. The writer thread copies
 * them into their places. */
#include "partition/log/flush/tail_flush_private.h"

#include "partition/log/log.h"

struct shared_block {
    size_t position; /* The block belongs before this byte of flush->snapshot. */
    struct esk_block *block;
};

static void emit(void *context, struct esk_slice payload) {
    struct eski_tail_flush *flush = context;
    esk_buffer_u32(&flush->snapshot, (uint32_t)payload.size);
    esk_buffer_append(&flush->snapshot, payload.data, payload.size);
}

static void share(void *context, struct esk_slice head, struct esk_block *rest) {
    struct eski_tail_flush *flush = context;
    esk_buffer_u32(&flush->snapshot, (uint32_t)head.size + rest->size);
    esk_buffer_append(&flush->snapshot, head.data, head.size);
    const struct shared_block shared = {flush->snapshot.size, esk_block_retain(rest)};
    esk_buffer_append(&flush->shared_blocks, &shared, sizeof shared);
}

void eski_tail_flush_snapshot_machine(struct eski_tail_flush *flush) {
    struct esk_state_machine *machine = flush->partition->machine;
    if (machine->ops->snapshot_sharing != nullptr) {
        machine->ops->snapshot_sharing(machine, emit, share, flush);
    } else {
        machine->ops->snapshot(machine, emit, flush);
    }
}

void eski_tail_flush_fill_in(const struct eski_tail_flush *flush, struct esk_buffer *whole) {
    const struct shared_block *shared = (const void *)flush->shared_blocks.data;
    size_t position = 0;
    for (size_t i = 0; i < flush->shared_blocks.size / sizeof *shared; i++) {
        esk_buffer_append(whole, flush->snapshot.data + position, shared[i].position - position);
        esk_buffer_append(whole, shared[i].block->data, shared[i].block->size);
        position = shared[i].position;
    }
    esk_buffer_append(whole, flush->snapshot.data + position, flush->snapshot.size - position);
}

void eski_tail_flush_release_snapshot(struct eski_tail_flush *flush) {
    const struct shared_block *shared = (const void *)flush->shared_blocks.data;
    for (size_t i = 0; i < flush->shared_blocks.size / sizeof *shared; i++) {
        esk_block_release(shared[i].block);
    }
    esk_buffer_fini(&flush->shared_blocks);
    esk_buffer_fini(&flush->snapshot);
}
