/* SPDX-License-Identifier: Apache-2.0 */
/* The broker's entry point for JoinGroup, SyncGroup, Heartbeat and LeaveGroup. The state machine is
 * in groups/classic/classic.h. */
#pragma once

#include "broker/groups/request.h"
#include "groups/classic/classic.h"

struct esk_classic_operation {
    struct esk_group_request request;
    struct esk_classic_call call; /* The caller frees call.answer.arena after `done`. */
    /* For a join: the readable topic prefixes, encoded as for ESK_ATTRIBUTE_READABLE. */
    struct esk_slice readable;
    void *internal;
};

/* Sends the call to the group's coordinator. A join or sync may wait for a whole rebalance. In
 * addition to the state machine's errors, the call may fail with:
 * - ESK_ERR_SESSION_TIMEOUT, if the session timeout is out of range;
 * - the errors of a server-assigned group, which also accepts classic consumers;
 * - ESK_ERR_UNAVAILABLE or an error of a full disk, after which the client retries. */
void esk_broker_classic_call(struct esk_broker_shard *shard,
                             struct esk_classic_operation *operation);
/* Cancels the operation: if it is waiting for other members, it fails with ESK_ERR_UNAVAILABLE.
 * Call this at most once, and only before `done`. */
void esk_broker_classic_cancel(struct esk_classic_operation *operation);
