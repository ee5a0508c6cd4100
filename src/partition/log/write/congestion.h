/* SPDX-License-Identifier: Apache-2.0 */
/* Measures whether the disk is too slow to write every batch twice, and which partitions receive
 * enough to gather a direct write instead. The structs begin zeroed, and belong to one loop. */
#ifndef ESK_PARTITION_LOG_WRITE_CONGESTION_H
#define ESK_PARTITION_LOG_WRITE_CONGESTION_H

#include <stdbool.h>
#include <stdint.h>

/* Times one entry after another on its way through a journal. */
struct eski_congestion {
    uint64_t window_bytes; /* What a congested journal should have to write at most. */
    uint64_t appended_bytes, durable_bytes;
    uint64_t sample_bytes; /* appended_bytes after the entry that is being timed, or 0. */
    uint64_t sample_ns;
    uint64_t until_ns;
};

void eski_congestion_append(struct eski_congestion *congestion, uint64_t bytes, uint64_t now_ns);
/* Entries become durable in the order in which they were appended. */
void eski_congestion_complete(struct eski_congestion *congestion, uint64_t bytes, uint64_t now_ns);
/* Returns whether the journal was slow recently, and has more than its window to write now. */
bool eski_congestion_is_full(const struct eski_congestion *congestion, uint64_t now_ns);

/* Times how long a partition takes to receive the bytes of a direct write. */
struct eski_inflow {
    uint64_t bytes;
    uint64_t since_ns;
    uint64_t high_until_ns; /* Until this time, gathering is likely to succeed. */
};

void eski_inflow_add(struct eski_inflow *inflow, uint64_t bytes, uint64_t range_bytes,
                     uint64_t now_ns);

/* The longest time for which a partition gathers batches: 200 ms. */
#define ESKI_GATHER_NS UINT64_C(200000000)

#endif
