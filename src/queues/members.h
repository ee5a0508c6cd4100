/* SPDX-License-Identifier: Apache-2.0 */
/* The members of a share group. Every member is assigned all partitions of its topics, so no member
 * waits for another and members need not be stored. A new coordinator learns them from their
 * heartbeats. */
#pragma once

#include "base/bytes.h"

struct esk_queue_member {
    struct esk_slice id;
    struct esk_slice rack; /* nullptr data if the member has no rack. */
    struct esk_slice client_id;
    struct esk_slice host;
    const struct esk_slice *topics;
    int32_t topic_count;
    int32_t epoch;
    bool lacks_subscription; /* The member has told only an earlier coordinator its topics. */
    /* A hash of the topics' ids and partition counts, as of the member's epoch. */
    uint64_t assignment_hash;
    uint64_t session_expires_ms;
};

/* Returns the size of a deep copy of the member, in bytes. */
size_t esk_queue_member_bytes(const struct esk_queue_member *member);
/* Makes a deep copy in `room`, which must be aligned and have esk_queue_member_bytes bytes. */
struct esk_queue_member *esk_queue_member_copy(const struct esk_queue_member *member, void *room);
