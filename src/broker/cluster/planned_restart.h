/* SPDX-License-Identifier: Apache-2.0 */
/* The steps that hide a planned restart from clients, besides the leadership transfer.
 *
 * - Metadata waits briefly for a new leader, and otherwise names the outgoing one.
 * - After the transfer, a stopping node keeps answering for --stop-delay. kafka-go learns of a new
 *   leader only from a Metadata request that it sends within every 6 s on one connection, and gives
 *   up a write after 7.4 s. It cannot afford to lose one of those requests to a closed connection.
 *   Other producers learn of a new leader when their next write is refused. If a pod's address has
 *   gone silent by then, they wait for a timeout instead.
 * - The node announces its exit, so that the other nodes drop it from Metadata at once. Admin
 *   clients send some requests to every listed broker.
 * - A started node reports ESK_CONDITION_LEAD_DELAY for --lead-delay, because clients may be able
 *   to reach it only later than the other nodes can.
 *
 * No stored data depends on these steps. If an announcement is lost, the stop looks like a crash.
 */
#pragma once

#include <stdatomic.h>
#include <stdint.h>

struct esk_broker;
struct esk_broker_shard;

struct eski_planned_restart {
    atomic_uint_fast64_t serving_since_ns;  /* When the listeners opened; 0 before that. */
    atomic_uint_fast64_t metadata_ns;       /* The time of the last Metadata request, or 0. */
    atomic_uint_fast64_t may_stop_until_ns; /* See esk_broker_override_stop_check. */
    atomic_int kafka_clients;               /* The open connections that have sent a request. */
    atomic_bool has_successors;             /* Another node accepts leaderships. */
};

/* Returns whether news of the group's leader is due at any moment: the leader has just resigned or
 * died, the connection to it has just broken, the group is new, or this node has just started. */
bool esk_broker_expects_leader(const struct esk_broker_shard *shard, uint64_t group_id);
/* Returns the live node that is transferring the group's leadership to a successor that has not
 * announced itself yet, or 0. */
uint32_t esk_broker_outgoing_leader(const struct esk_broker_shard *shard, uint64_t group_id);
/* Records a Kafka client's Metadata request, in any shard's loop. */
void esk_broker_note_metadata_request(const struct esk_broker_shard *shard);
/* Adds 1 or -1 to the number of connected Kafka clients, in any shard's loop. */
void esk_broker_count_kafka_clients(const struct esk_broker_shard *shard, int change);

/* Returns whether this node has begun to stop. Any thread may call it. */
bool esk_broker_is_leaving(const struct esk_broker *broker);

/* Updates the state, in shard 0's loop. */
void eski_planned_restart_tick(const struct esk_broker_shard *shard0);
/* Returns whether this node waits for its --lead-delay. Any thread may call it. */
bool eski_is_in_lead_delay(const struct esk_broker *broker);
/* Blocks for --stop-delay, which counts from the last Metadata request if no Kafka client is
 * connected. Returns early when no node is left to which clients could turn. */
void eski_await_stop_delay(const struct esk_broker *broker);
/* Announces the exit, in shard 0's loop. */
void eski_announce_stop(const struct esk_broker_shard *shard0);
