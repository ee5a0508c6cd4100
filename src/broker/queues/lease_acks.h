/* SPDX-License-Identifier: Apache-2.0 */
/* Acknowledges the jobs of several leases of one share group, each of which succeeds alone. The
 * operation follows the conventions of broker.h. */
#pragma once

#include "broker/queues/call.h"

struct esk_lease_acks {
    /* Each has its request, and an action from a worker's acknowledgement. They are applied in this
     * order, and each gets its result in rpc.error, whose code is ESK_OK after a success. */
    struct esk_queue_call **calls;
    size_t count;
    void (*done)(struct esk_lease_acks *acks);
    void *context; /* For `done`. */
    union {        /* Internal state. */
        struct esk_queue_call carrier;
        struct esk_rpc_round round;
    };
};
/* Sends the acknowledgements without a take. `count` must be from 1 to ESK_LEASE_ACKS_MAX. */
void esk_broker_acknowledge_leases(struct esk_broker_shard *shard, struct esk_lease_acks *acks);

/* Returns whether another call may carry them all, as its lease_acks. */
bool esk_lease_acks_fit_one_call(const struct esk_broker_shard *shard,
                                 const struct esk_lease_acks *acks);
/* Gives them all the error of the call that carried them. */
void esk_lease_acks_fail(struct esk_lease_acks *acks, enum esk_err err,
                         const struct esk_error *error);
