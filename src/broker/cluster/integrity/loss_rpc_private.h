/* SPDX-License-Identifier: Apache-2.0 */
/* The struct of esk_replica_inspection_rpc and esk_replica_loss_rpc. The second needs an arena. */
#pragma once

#include "broker/cluster/integrity/accept_loss.h"
#include "broker/cluster/integrity/replica_inventory.h"
#include "partition/holes.h"

struct eski_loss_rpc {
    struct esk_rpc rpc;
    /* The request: nothing to inspect a node's replica, or the encoded holes that the leader adds.
     */
    struct esk_slice holes;
    struct eski_inventoried_replica replica;
    uint64_t start_offset;
    struct esk_slice damaged; /* An encoded struct esk_offset_set. */
    bool has_set_aside;
    struct esk_plan_transaction *transactions;
    size_t transaction_count;
    struct esk_arena arena; /* The caller's, in a round. */
    /* On the server: */
    struct esk_damage_search search;
    struct esk_submit submit;
};
