/* SPDX-License-Identifier: Apache-2.0 */
/* Makes the readers of batches above 16 MiB take turns. Every read returns at least one batch,
 * whatever its budget, so a crowd of consumers would otherwise hold one copy each. Consumers that
 * do not read their responses only slow the others down. */
#include "partition/log/read/segment_read_private.h"

#include "base/time_units.h"

#include <stdlib.h>

/* A fetch may hold one batch while it reads the next. */
#define ASSURED_COUNT 2
/* Without room, one read is admitted in each such interval. */
#define ADMISSION_NS (2000 * ESK_NS_PER_MS)
#define POLL_NS (10 * ESK_NS_PER_MS)

struct lent_block {
    struct esk_timer timer;
    struct esk_log_shard *shard;
    struct esk_block *block;
    uint64_t bytes;
};

bool eski_large_read_fits(const struct eski_segment_read *io) {
    const struct eski_reads *reads = &io->shard->reads;
    return reads->large_count < ASSURED_COUNT ||
           reads->large_bytes + io->large_bytes <= io->shard->options.tail_bytes_max / 2;
}

bool eski_large_read_admit(struct eski_segment_read *io) {
    struct eski_reads *reads = &io->shard->reads;
    uint64_t now_ns = esk_loop_now_ns(io->shard->loop);
    if (!eski_large_read_fits(io) && now_ns < reads->large_admitted_ns + ADMISSION_NS) {
        return false;
    }
    io->needs_admission = false;
    reads->large_count++;
    reads->large_bytes += io->large_bytes;
    reads->large_admitted_ns = now_ns;
    return true;
}

/* Any thread may release a block, so the shard polls for the last other reference to go. */
static void poll_block(struct esk_timer *timer) {
    struct lent_block *lent = ESK_CONTAINER(timer, struct lent_block, timer);
    struct esk_log_shard *shard = lent->shard;
    if (atomic_load(&lent->block->references) > 1 && !shard->stopping) {
        esk_timer_start(shard->loop, timer, esk_loop_now_ns(shard->loop) + POLL_NS);
        return;
    }
    shard->reads.large_count--;
    shard->reads.large_bytes -= lent->bytes;
    esk_block_release(lent->block);
    free(lent);
    eski_shard_step_stop(shard);
}

void eski_large_read_end(const struct eski_segment_read *io) {
    struct lent_block *lent = esk_alloc(sizeof(*lent));
    *lent = (struct lent_block){.timer.run = poll_block,
                                .shard = io->shard,
                                .block = esk_block_retain(io->block),
                                .bytes = io->large_bytes};
    esk_timer_start(io->shard->loop, &lent->timer, esk_loop_now_ns(io->shard->loop) + POLL_NS);
}
