/* SPDX-License-Identifier: Apache-2.0 */
/* The replica reconciler gives a shard exactly the replicas that its copy of the catalogue places
 * on this node, with their topics' settings. After any event it compares groups with the catalogue
 * and corrects them, a bounded number per loop iteration. The catalogue never goes back, so a group
 * that is missing from it was deleted. Everything runs in the shard's loop. */
#pragma once

#include "broker/metadata/changes_private.h"

void eski_replica_reconciler_init(struct esk_broker_shard *shard);
void eski_replica_reconciler_fini(struct esk_broker_shard *shard);

/* Fills *spec for the group's replica on this node. Returns false if no replica is placed here. May
 * also be called before the loops run. */
bool eski_local_replica_spec(struct esk_broker_shard *owner, const struct esk_catalogue *catalogue,
                             uint64_t group_id, struct esk_partition_spec *spec);
/* Returns the Raft configuration of the replicas that are not leaving. Their order depends only on
 * the node ids and the group id. */
struct esk_configuration eski_placement_configuration(const struct esk_placement *placement);

/* Reconciles the Raft groups that a catalogue revision's effect concerns. Keeps the effect from
 * finishing until new replicas are durable and old replicas are unreachable; the old files are
 * deleted afterwards. */
void eski_replica_reconciler_apply(struct eski_effect *effect);
void eski_replica_reconcile_all(struct esk_broker_shard *shard);
/* Reconciles one Raft group, in a later loop iteration. */
void eski_replica_reconcile(struct esk_broker_shard *shard, uint64_t group_id);

/* Returns whether the files of all replicas that had to be removed are gone. */
bool eski_replica_removals_done(const struct esk_broker_shard *shard);
