/* SPDX-License-Identifier: Apache-2.0 */
/* Detects that the shards with a journal limit the broker, while other shards have time left. */
#pragma once

#include "broker/core/options.h"

/* The previous sample, which is zeroed at first. The CPU times are means over the shards. */
struct eski_owner_load {
    uint64_t time_ns, owner_cpu_ns, other_cpu_ns;
};

/* Takes a sample with options->probe, and returns whether the owners have been the bottleneck since
 * the previous one. It does not block. */
bool eski_owner_load_sample(struct eski_owner_load *load, const struct esk_broker_options *options,
                            uint32_t journal_count, uint64_t now_ns);
