/* SPDX-License-Identifier: Apache-2.0 */
/* The struct of esk_replica_inspection_rpc and esk_replica_loss_rpc. The second needs an arena. */
#pragma once

#include "broker/cluster/integrity/accept_loss.h"
#include "broker/cluster/integrity/replica_inventory.h"
#include "partition/holes.h"
#include "partition/lost_uploads.h"

struct eski_loss_rpc {
    struct esk_rpc rpc;
    /* The request to the leader has the encoded holes that it adds. A node inspects its replica. */
    struct esk_slice holes;
    struct esk_slice uploads; /* Nothing, or the stored manifest, which the response counts in. */
    bool applies;             /* The replica takes the other copies that the plan counts on. */
    /* The response: */
    struct eski_inventoried_replica replica;
    uint64_t term;
    struct esk_replica_extent extent;
    /* As in struct esk_damage_search. The first three are each an encoded struct esk_offset_set. */
    struct esk_slice damaged, set_aside, unfillable, folders;
    struct esk_plan_transaction *transactions;
    size_t transaction_count;
    struct esk_arena arena; /* The caller's, in a round. */
    /* On the server: */
    struct esk_damage_search search;
    struct esk_submit submit;
};
