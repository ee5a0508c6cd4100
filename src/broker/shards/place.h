/* SPDX-License-Identifier: Apache-2.0 */
/* Where a partition lives. Any shard answers at once, without asking the partition's own. */
#ifndef ESK_BROKER_SHARDS_PLACE_H
#define ESK_BROKER_SHARDS_PLACE_H

#include "model/group_state.h"

struct esk_broker_shard;

struct esk_place {
    uint32_t leader; /* the node that clients are sent to */
    struct esk_configuration voters;
    uint32_t shard; /* that owns this node's replica */
};

uint32_t esk_broker_node(const struct esk_broker_shard *shard); /* this broker's id */
struct esk_place esk_broker_place(const struct esk_broker_shard *shard, uint64_t group_id);

#endif
