/* SPDX-License-Identifier: Apache-2.0 */
/* The common first member of all operations on one consumer group. The conventions of broker.h
 * apply. Every such operation may fail with ESK_ERR_GROUP_NAME, or with ESK_ERR_FORBIDDEN if the
 * group belongs to another API key. */
#pragma once

#include "base/bytes.h"
#include "base/error.h"

struct esk_broker_shard;

struct esk_group_request {
    struct esk_slice group;
    /* This member and the next come from esk_broker_group_access; owner 0 is anonymous. */
    uint64_t owner;
    bool admin;
    void (*done)(struct esk_group_request *request, enum esk_err err);
    /* If another node is the coordinator, fail with ESK_ERR_NOT_LEADER instead of forwarding. */
    bool no_forwarding;
    bool is_bundled;        /* For a read that is one of many; see struct esk_rpc. */
    struct esk_error error; /* Output. */
};

/* Returns whether the group belongs to another key, according to this shard's copy of the
 * catalogue. */
bool esk_broker_group_is_foreign(const struct esk_broker_shard *shard,
                                 const struct esk_group_request *request);

/* Returns the node that coordinates the group or transactional id, or 0 if there is none at
 * present. */
uint32_t esk_broker_coordinator(const struct esk_broker_shard *shard, struct esk_slice name);
