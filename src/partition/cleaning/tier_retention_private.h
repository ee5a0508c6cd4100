/* SPDX-License-Identifier: Apache-2.0 */
/* Retention decisions for a partition with tiered storage. These functions do not change the
 * partition. */
#pragma once

#include "partition/log/tier.h"

/* Advances the offset *start past the expired objects in the object store. No record from the
 * offset `held` on expires by age. Returns true if no object remains, so that retention should go
 * on to the local segments. */
bool eski_remote_expire(const struct esk_partition *partition, uint64_t held, uint64_t *start);
/* Advances *offset past the objects that are older than retention_ms, and returns the size of
 * those that are not in `holes`. */
uint64_t eski_remote_expired_bytes(const struct esk_partition *partition,
                                   const struct esk_offset_set *holes, uint64_t *offset);
bool eski_remote_is_old(const struct esk_partition *partition,
                        const struct esk_manifest_item *item);

/* Kafka's rule for retention by size: the oldest segment is deleted only if the segments after it,
 * of `rest_bytes`, still reach the limit. A negative limit means none. */
static inline bool eski_rest_reaches(uint64_t rest_bytes, int64_t limit_bytes) {
    return limit_bytes >= 0 && rest_bytes >= (uint64_t)limit_bytes;
}
