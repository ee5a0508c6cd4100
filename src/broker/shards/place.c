/* SPDX-License-Identifier: Apache-2.0 */
/* A group stays with the voters that founded it, and the first of them leads. */
#include "broker/shards/place.h"

#include "broker/shards/broker_private.h"
#include "consensus/consensus.h"

uint32_t esk_broker_node(const struct esk_broker_shard *shard) {
    (void)shard;
    return ESKI_NODE;
}

struct esk_place esk_broker_place(const struct esk_broker_shard *shard, uint64_t group_id) {
    struct esk_configuration voters = esk_configuration_of_one(esk_broker_node(shard));
    return (struct esk_place){.leader = esk_broker_node(shard),
                              .voters = voters,
                              .shard = eski_owner(shard->broker, group_id)->index};
}
