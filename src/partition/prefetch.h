/* SPDX-License-Identifier: Apache-2.0 */
/* Loads the state of partitions into the processor's cache before a fetch examines them. */
#pragma once

#include <stddef.h>
#include <stdint.h>

struct esk_log_shard;

#define ESK_PREFETCH_PARTITIONS_MAX 32

/* Starts to load the offsets, leadership and watches of at most ESK_PREFETCH_PARTITIONS_MAX
 * partitions, and ignores unknown ids. It affects only speed. Call it in the shard's loop. */
void esk_log_shard_prefetch(const struct esk_log_shard *shard, const uint64_t *group_ids,
                            size_t count);
