/* SPDX-License-Identifier: Apache-2.0 */
/* Notices topics in which one key goes to two partitions, because Kafka's clients hash keys
 * themselves and may use another function than the topic's partitioner. Each node judges the
 * batches that it receives or leads. Any shard may call these functions, and none blocks. */
#pragma once

#include "model/key_routing.h"

struct esk_broker_shard;
struct esk_topic;

/* Samples a batch that was produced over HTTP or ES01. Such batches are not compressed. `producer`
 * is the name of its idempotent producer, or empty. */
void esk_split_keys_sample(struct esk_broker_shard *shard, uint64_t group_id, uint32_t partition,
                           struct esk_slice producer, struct esk_slice batch);
/* Records that a Kafka client's batch for this Raft group had ESK_KEYS_ELSEWHERE with
 * `partitioner`. */
void esk_split_keys_note_kafka(struct esk_broker_shard *shard, uint64_t group_id,
                               enum esk_partitioner partitioner);
/* Returns whether both kinds of client have written keys in the last hour, and disagree. */
bool esk_topic_splits_keys(const struct esk_broker_shard *shard, const struct esk_topic *topic);
/* Returns the same for the topic of a Raft group, unless the warning is silenced. It is cheap if no
 * topic has ever had the warning. */
bool esk_raft_group_splits_keys(const struct esk_broker_shard *shard, uint64_t group_id);
/* Returns the topic in which this node has most recently noticed that, or nullptr if it has ended.
 */
const struct esk_topic *esk_split_keys_topic(const struct esk_broker_shard *shard);
/* Returns the sentence that says how to make the clients agree. */
const char *esk_split_keys_remedy(enum esk_partitioner partitioner);
