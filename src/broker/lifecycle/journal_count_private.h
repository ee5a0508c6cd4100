/* SPDX-License-Identifier: Apache-2.0 */
/* Chooses the number of journals for a new data directory.
 *
 * Each journal lets another core work on partitions, but the same load then needs more disk
 * operations, and the memory budgets are divided further. The number starts at ESK_JOURNALS_USUAL,
 * and doubles for as long as every resource suffices. A power of two divides the offset partitions
 * evenly, and lets one placement suit nodes with different numbers. */
#pragma once

#include "broker/core/options.h"

struct eski_journal_choice {
    uint32_t count;
    const char *reason; /* Why there are no more journals. */
};

/* Computes the number for a disk with this free space and this rate of durable writes. */
struct eski_journal_choice eski_journal_count_fit(const struct esk_broker_options *options,
                                                  uint64_t free_bytes, uint64_t writes_per_second);
/* Returns the number and logs the reason. The directory `journal` must exist. If all other
 * resources allow more than the usual number, this blocks for 0.1 to 0.3 s to measure the disk. */
uint32_t eski_journal_count_choose(const struct esk_broker_options *options);
