/* SPDX-License-Identifier: Apache-2.0 */
/* Implements compaction_pacer.h. */
#include "partition/cleaning/compaction_pacer.h"

#include "base/min_max.h"

#include <stdbool.h>

/* The most bytes that compaction usually reads and writes for each byte of its backlog. */
#define IO_PER_BYTE 6
/* Flushes count as delayed if they take half as long again as at best, plus a fiftieth of the time
 * between them, which is kept between 0.5 and 5 ms. Where writes are rare, an average consists of
 * one flush, and the disk's usual variation would keep the pause at its longest. */
#define TOLERATED_SHARE 50
#define TOLERATED_NS_MIN UINT64_C(500000)
#define TOLERATED_NS_MAX UINT64_C(5000000)
/* A shorter pause becomes no pause, because a thread cannot sleep more precisely: 0.1 ms. */
#define PAUSE_NS_MIN UINT64_C(100000)
#define BACK_OFF_FACTOR 4

void eski_compaction_pacer_init(struct eski_compaction_pacer *pacer,
                                const struct eski_compaction_load *load) {
    *pacer = (struct eski_compaction_pacer){.first = *load,
                                            .last = *load,
                                            .best_flush_ns = UINT64_MAX,
                                            .pause_ns = ESKI_COMPACTION_PAUSE_NS_MAX};
}

void eski_compaction_pacer_update(struct eski_compaction_pacer *pacer,
                                  const struct eski_compaction_load *load) {
    uint64_t flush_count = load->flush_count - pacer->last.flush_count;
    uint64_t arrived_bytes = load->compactable_bytes - pacer->first.compactable_bytes;
    bool is_behind = arrived_bytes * IO_PER_BYTE > load->io_bytes - pacer->first.io_bytes;
    bool delays_clients = false;
    /* Another thread may have counted a flush whose duration it has not added yet. */
    if (flush_count > 0 && load->flush_ns > pacer->last.flush_ns) {
        uint64_t flush_ns = (load->flush_ns - pacer->last.flush_ns) / flush_count;
        pacer->best_flush_ns = ESK_MIN(flush_ns, pacer->best_flush_ns);
        uint64_t tolerated_ns = (load->now_ns - pacer->last.now_ns) / flush_count / TOLERATED_SHARE;
        tolerated_ns = ESK_MAX(tolerated_ns, TOLERATED_NS_MIN);
        tolerated_ns = ESK_MIN(tolerated_ns, TOLERATED_NS_MAX);
        delays_clients = flush_ns > pacer->best_flush_ns + pacer->best_flush_ns / 2 + tolerated_ns;
        pacer->last = *load;
    } else if (!is_behind) {
        return;
    }
    if (delays_clients && !is_behind) {
        uint64_t pause_ns = (pacer->pause_ns + PAUSE_NS_MIN) * BACK_OFF_FACTOR;
        pacer->pause_ns = ESK_MIN(pause_ns, ESKI_COMPACTION_PAUSE_NS_MAX);
    } else {
        pacer->pause_ns = pacer->pause_ns / 2 < PAUSE_NS_MIN ? 0 : pacer->pause_ns / 2;
    }
}
