/* SPDX-License-Identifier: Apache-2.0 */
/* Internal topic work: cleanup after a deletion, the cluster's uuid, and background cleaning. */
#pragma once

#include "broker/core/broker_private.h"
#include "broker/metadata/changes_private.h"
#include "broker/topics/topics.h"

/* Starts to remove everything that is left of a deleted topic (deletion.c). Called in shard 0's
 * loop, after the catalogue has marked the topic as deleted. */
void eski_topic_cleanup_start(struct esk_broker_shard *shard0, uint64_t topic_id);
void eski_topic_cleanup_start_all(struct esk_broker_shard *shard0);
/* Drops a deleted topic's committed offsets from one offset partition. */
extern const struct esk_rpc_kind eski_topic_drop_rpc;

/* Returns a new random uuid (identity.c). */
struct esk_uuid eski_uuid_generate(const struct esk_broker_shard *shard);
/* Gives the cluster a uuid if it has none. Called in shard 0's loop during a start. */
void eski_cluster_identify(struct esk_broker_shard *shard0, void (*done)(void *shard0));

/* Starts the shard's periodic retention and compaction passes (cleaning_timers.c). */
void eski_cleaning_start(struct esk_broker_shard *shard);
void eski_cleaning_stop(struct esk_broker_shard *shard);

/* size_warnings.c: logs a warning and returns true if the topic, which may be nullptr, allows
 * larger records than this node. */
bool eski_topic_warn_of_size(const struct esk_broker_shard *shard, const struct esk_topic *topic);
/* Logs that warning for the first few such topics. */
void eski_topics_warn_of_sizes(const struct esk_broker_shard *shard);
