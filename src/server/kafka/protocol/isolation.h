/* SPDX-License-Identifier: Apache-2.0 */
/* Moves Kafka clients away from a node that cannot reach a majority.
 *
 * Such a node cannot distinguish failed peers from a network partition, so it keeps serving
 * committed records. No error code makes a client leave the node: the Java client and librdkafka
 * both send Metadata requests on a connection that is already open, and a consumer at the end of a
 * log sends none at all. After a disconnect, however, both clients refresh their metadata from
 * another broker, because this node is in reconnect backoff. So once a connection has depended on
 * the missing majority for a grace period, the node closes the connection after a response. A
 * client that finds no other node reconnects and continues to read. */
#pragma once

#include "server/kafka/protocol/call.h"

/* Returns whether this node can reach neither a majority of the Raft group `group_id`, which the
 * response concerns, nor a majority of the catalogue's group. If so, the connection may be closed
 * after the response. */
bool esk_kafka_check_isolation(struct esk_kafka_call *call, uint64_t group_id);
