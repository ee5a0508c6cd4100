/* SPDX-License-Identifier: Apache-2.0 */
/* How a broker with an empty folder becomes a node. It asks any member, which proposes one change:
 * the next node id, and a replica of the catalogue there. The others then come to it. */
#ifndef ESK_BROKER_CLUSTER_JOIN_PRIVATE_H
#define ESK_BROKER_CLUSTER_JOIN_PRIVATE_H

#include "broker/shards/broker_private.h"
#include "cluster/courier.h"

/* Asks the nodes of options.join in turn, for a minute; sets the broker's node, uuid,
 * catalogue_replica and offset_partitions. Blocks. */
enum esk_err eski_join_cluster(struct esk_broker *broker, struct esk_error *error);
void eski_join_receive(struct esk_broker_shard *shard, const struct esk_delivery *delivery);

#endif
