/* SPDX-License-Identifier: Apache-2.0 */
/* Advances an erasure (partition/erasure.h) on every node, including the nodes without a replica,
 * which may have had one. This is an operation as described in broker.h. */
#pragma once

#include "broker/rpc/rpc.h"
#include "partition/erasure.h"

struct esk_erasure_wait {
    const char *reason; /* A word for programs. */
    const char *text;
    bool is_blocked;
};

/* Owned by the caller, and must stay valid until `done`. */
struct esk_erasure {
    struct esk_erasure_scope scope;
    /* Borrows what a node still waits for. The erasure is complete if this is never called. */
    void (*waits)(struct esk_erasure *erasure, uint32_t node, const struct esk_erasure_wait *wait);
    void (*done)(struct esk_erasure *erasure);
    struct esk_rpc_round nodes; /* Internal. */
};
void esk_broker_run_erasure(struct esk_broker_shard *shard, struct esk_erasure *erasure);

extern const struct esk_rpc_kind esk_erasure_rpc;
