/* SPDX-License-Identifier: Apache-2.0 */
/* Counts the dead letters that a group's next redrive would examine, without reading them. The
 * operation follows the conventions of broker.h. The caller is responsible for authorization. */
#pragma once

#include "base/memory.h"

struct esk_broker_shard;

struct esk_redrive_backlog {
    struct esk_slice group, topic; /* The share group and its dead-letter topic. */
    void (*done)(struct esk_redrive_backlog *backlog);
    bool is_known;  /* Output: the topic exists, and all leaders have responded. */
    uint64_t count; /* Output. It includes the letters of other groups in the same topic. */
};
void esk_broker_redrive_backlog(struct esk_broker_shard *shard,
                                struct esk_redrive_backlog *backlog);
