/* SPDX-License-Identifier: Apache-2.0 */
/* The coordinator's part of a reset of all groups' offsets on one topic. */
#pragma once

#include "base/bytes.h"
#include "base/error.h"

struct esk_broker_shard;

struct esk_topic_reset {
    uint64_t topic;
    uint64_t *starts; /* The new offset of each partition. Borrowed until `done`. */
    uint32_t start_count;
    void (*done)(struct esk_topic_reset *reset, enum esk_err err);
    uint64_t groups;         /* Output: the number of groups that were reset. */
    struct esk_error *error; /* Receives the reason of a failure. */
};

/* Resets the groups of one offset partition, in the loop of its shard. Success means that the
 * offsets are durable, and that no member continues at an earlier position. Fails with
 * ESK_ERR_CONFLICT, after resetting the others, if a group's members are not consumers. */
void esk_topic_reset_start(struct esk_broker_shard *shard, uint32_t partition,
                           struct esk_topic_reset *reset);
