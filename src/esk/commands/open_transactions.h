/* SPDX-License-Identifier: Apache-2.0 */
/* A read_committed reader stops at the last stable offset, where a partition's oldest open
 * transaction begins. Commands that read to the end use these functions to wait for it, or to warn
 * and name it. */
#pragma once

#include "esk/http/retry.h"

struct esk_blocked_partition {
    uint32_t partition;
    uint64_t stable_offset;
    uint64_t high_watermark;
};

/* Appends a struct esk_blocked_partition, in partition order, for each partition that has an open
 * transaction according to `topic`, the response of GET /topics/:name. */
void esk_blocked_partitions_read(const struct esk_json_value *topic, struct esk_buffer *blocked);

/* Waits until the last stable offsets have reached the high watermarks in `blocked`, or until
 * deadline_ms of esk_steady_ms. Later transactions begin above those, so they are not awaited.
 * Leaves the partitions that are still blocked, and returns an enum esk_exit. */
int esk_blocked_partitions_await(struct esk_retry *retry, const char *topic, uint64_t deadline_ms,
                                 struct esk_buffer *blocked);

/* Warns that the offsets from each last stable offset (inclusive) to the high watermark (exclusive)
 * were not `done` (for example, "exported"), and returns the number of those offsets. Queries the
 * broker for the transactional ids, which requires an admin key and overwrites the session's last
 * response. */
uint64_t esk_blocked_partitions_warn(struct esk_session *session, const char *topic,
                                     const struct esk_buffer *blocked, const char *done);
