/* SPDX-License-Identifier: Apache-2.0 */
/* How a broker with an empty folder becomes a node. The broker sends a join request to any member.
 * That member proposes one change, which assigns the next node id and places a replica of the
 * catalogue on the new node. The other nodes then connect to the new node. */
#pragma once

#include "broker/cluster/joining/join_message.h"
#include "broker/core/broker_private.h"
#include "broker/metadata/changes.h"
#include "transport/transport.h"

/* A join request at the member that received it. */
struct eski_join_admission {
    struct esk_change change;
    struct esk_broker_shard *shard;
    uint64_t channel;
    struct esk_arena arena;
    struct eski_join_params join_params;
    uint64_t replica; /* The catalogue replica id that was assigned; 0 if the sender must retry. */
};

/* Implements `decide` for the admission's change. */
enum esk_err eski_join_admission_decide(struct esk_change *change,
                                        const struct esk_catalogue *catalogue,
                                        struct esk_catalogue_change *entry,
                                        struct esk_error *error);

/* Joins a cluster through the nodes of options.join (joining.c), and sets the broker's node, uuid,
 * catalogue_replica and offset_partitions. Sets only the uuid if this broker is to found the
 * cluster (founding.h). Blocks, for up to a minute if this broker is absent from the list. */
enum esk_err eski_join_cluster(struct esk_broker *broker, struct esk_error *error);
/* Blocks until all other nodes of options.join, which lists this node, are empty and have promised
 * themselves to broker->uuid. Returns ESK_ERR_CONFLICT if one of them is a member of a cluster. */
enum esk_err eski_found_cluster_with_data(struct esk_broker *broker, struct esk_error *error);
void eski_join_receive(struct esk_broker_shard *shard, const struct esk_delivery *delivery);
