/* SPDX-License-Identifier: Apache-2.0 */
/* Share sessions (KIP-932). A session stores the partitions that a member fetches from this node
 * and the epoch of its next request. A client may acknowledge over a second connection, so all
 * shards share one table, guarded by a lock. When the connection that opened a session closes, the
 * session ends and its acquired records are released. */
#pragma once

#include "server/kafka/protocol/call.h"

#define ESK_SHARE_OPENS 0 /* The session epoch that opens a session. */
#define ESK_SHARE_CLOSES (-1)

struct esk_share_partition {
    struct esk_kafka_uuid topic;
    int32_t partition;
};

struct esk_share_partitions {
    struct esk_share_partition *items;
    size_t count;
};

struct esk_share_step {
    struct esk_slice group;
    uint64_t holder; /* Identifies the member: a hash of its member id. */
    int32_t epoch;
    struct esk_share_partitions added;
    struct esk_share_partitions forgotten;
    /* Output, in the call's arena: all partitions of the session, in any order. */
    struct esk_share_partitions topic_partitions;
};
/* Opens, advances or closes a session according to step->epoch. The group name must be valid.
 * Returns NONE, SHARE_SESSION_NOT_FOUND, INVALID_SHARE_SESSION_EPOCH or
 * SHARE_SESSION_LIMIT_REACHED. */
int16_t esk_share_session_step(struct esk_kafka_call *call, struct esk_share_step *step);
