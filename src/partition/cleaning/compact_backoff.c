/* SPDX-License-Identifier: Apache-2.0 */
/* Keeps frequent compaction passes cheap. A scheduled pass repeats an unchanged report to the other
 * replicas, or a compaction that keeps failing, only after 1, 2, 4 and up to 64 passes. */
#include "partition/cleaning/compact_private.h"

#include "partition/log/raft/raft.h"

#define PASSES_MAX 64 /* About five minutes with the default interval. */

static bool is_turn(uint32_t passes) {
    return passes % PASSES_MAX == 0 || (passes & (passes - 1)) == 0;
}

bool eski_compact_is_turn_to_report(struct esk_partition *partition) {
    struct eski_cleaned_state *cleaned = &partition->cleaned;
    uint64_t sum = cleaned->offset + cleaned->offset_wanted + esk_raft_group_term(partition->group);
    cleaned->quiet_passes = sum == cleaned->reported_sum ? cleaned->quiet_passes + 1 : 0;
    cleaned->reported_sum = sum;
    return is_turn(cleaned->quiet_passes);
}

bool eski_compact_is_turn_to_work(struct esk_partition *partition) {
    struct eski_cleaned_state *cleaned = &partition->cleaned;
    cleaned->failed_passes = cleaned->has_failed ? cleaned->failed_passes + 1 : 0;
    return is_turn(cleaned->failed_passes);
}
