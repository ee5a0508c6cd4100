/* SPDX-License-Identifier: Apache-2.0 */
/* Coordinators move with the leadership of offset partitions. A coordinator term is the time during
 * which this shard coordinates the contents of one offset partition. A term begins when the local
 * replica leads and has applied all earlier entries, and only after all work of the previous term
 * has ended. Therefore no decision that was made on an old state is submitted to a newer state.
 * Everything runs in the loop of the partition's shard. */
#pragma once

#include "broker/core/shards.h"

struct esk_submit;

/* The hooks by which one kind of coordinator manages the in-memory state that it keeps beside the
 * replicated state. */
struct esk_coordinator_ops {
    /* Builds the in-memory state from the replicated state and starts timers. Every timeout starts
     * afresh. */
    void (*begin)(struct esk_broker_shard *shard, uint32_t partition);
    /* Stops timers, fails waiting requests with ESK_ERR_NOT_LEADER and frees what it can. Returns
     * true when nothing is left or in flight. It is called repeatedly until all coordinators return
     * true, and the replicated state may change in any way meanwhile. It is not called when the
     * broker stops. */
    bool (*end)(struct esk_broker_shard *shard, uint32_t partition);
};
/* Registers a kind of coordinator before the loops run. Registering twice is harmless. */
void esk_coordinator_register(struct esk_broker *broker,
                              const struct esk_coordinator_ops *coordinator_ops);

/* Returns whether this shard coordinates the offset partition now. Requests that arrive while it
 * does not get ESK_ERR_NOT_LEADER. */
bool esk_coordinator_term_is_active(const struct esk_broker_shard *shard, uint32_t partition);
/* Calls esk_partition_submit on the offset partition. Outside a coordinator term the submit
 * completes with ESK_ERR_NOT_LEADER. */
void esk_coordinator_term_submit(struct esk_broker_shard *shard, uint32_t partition,
                                 struct esk_submit *submit);
/* Returns the offset partition's clock, or 0 if this shard no longer has a replica of it. */
int64_t esk_coordinator_term_time_ms(const struct esk_broker_shard *shard, uint32_t partition);

/* Begins the coordinator terms that are due. Called once the shard serves. */
void esk_coordinator_terms_start(struct esk_broker_shard *shard);
/* Schedules a check of which coordinator terms must begin or end. Called when the leadership of an
 * offset partition changes, or a replica is added or removed. */
void esk_coordinator_terms_update(struct esk_broker_shard *shard);
void esk_coordinator_terms_stop(struct esk_broker_shard *shard); /* May be called repeatedly. */
