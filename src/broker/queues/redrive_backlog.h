/* SPDX-License-Identifier: Apache-2.0 */
/* Counts a group's dead letters that its next redrive would examine. The operation follows the
 * conventions of broker.h. The caller is responsible for authorization. */
#pragma once

#include "base/memory.h"

struct esk_broker_shard;

struct esk_redrive_backlog {
    struct esk_slice group, topic; /* The share group and its dead-letter topic. */
    void (*done)(struct esk_redrive_backlog *backlog);
    /* Output: the topic exists, all leaders have responded, and no letters are left to read. */
    bool is_known;
    uint64_t count; /* Output. */
    /* Output: a mirror has filled the topic, so it has letters of jobs that died elsewhere. */
    bool is_mirrored;
};
void esk_broker_redrive_backlog(struct esk_broker_shard *shard,
                                struct esk_redrive_backlog *backlog);
/* Frees the counts that the shard remembers. */
void esk_redrive_backlogs_forget(struct esk_broker_shard *shard);
