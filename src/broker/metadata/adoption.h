/* SPDX-License-Identifier: Apache-2.0 */
/* Lets a new topic adopt the hash function of its Kafka producers, if nobody has chosen its
 * partitioner. The partitions' leaders report keys to the catalogue's leader, which infers the
 * function (model/key_routing.h).
 *
 * Such a topic's partitioner is *settled* by one catalogue change: either the adoption, or the one
 * that the first key from an HTTP or ES01 client waits for. The partitioner therefore never changes
 * after the broker has written a key with it. Any shard may call the functions, and none blocks. */
#pragma once

#include "base/error.h"
#include "model/key_routing.h"

struct esk_broker_shard;

/* Returns whether the next Kafka batch with keys for this Raft group should be examined. */
bool esk_adoption_wants_evidence(const struct esk_broker_shard *shard, uint64_t group_id);
/* Sends a batch's evidence to the catalogue's leader. Nothing waits for that, and it may fail. */
void esk_adoption_report(struct esk_broker_shard *shard, uint64_t group_id,
                         const struct esk_key_evidence *evidence);

/* Makes `partitioner` final, unless the topic is settled already or is gone. Calls `done` later in
 * this loop, with the errors of a catalogue change. After ESK_OK, the shard's catalogue is settled.
 */
void esk_adoption_settle(struct esk_broker_shard *shard, uint64_t topic_id,
                         enum esk_partitioner partitioner,
                         void (*done)(void *context, enum esk_err err), void *context);

extern const struct esk_rpc_kind esk_key_evidence_rpc;
