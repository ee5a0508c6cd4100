/* SPDX-License-Identifier: Apache-2.0 */
/* The largest records and batches that this node accepts from producers. These limits never apply
 * to what is stored or replicated, so a node with less memory still serves every batch. Any thread
 * may call the first two functions. The others read the catalogue, in the loop of the shard. */
#pragma once

#include "broker/core/shards.h"
#include "model/topic_config.h"

uint32_t esk_batch_bytes_max(const struct esk_broker_shard *shard);

/* Returns ESK_ERR_TOO_LARGE, with the remedy, if `bytes` exceeds esk_batch_bytes_max. */
enum esk_err esk_batch_size_check(const struct esk_broker_shard *shard, uint64_t bytes,
                                  struct esk_error *error);

/* Returns the largest record that Kafka's producers and imports may write to a
 * topic. Unless the operator has set --max-record-bytes, a max.message.bytes that is set raises
 * that limit, as far as the memory of every node allows, because a replica can move to any node. */
uint32_t esk_topic_record_bytes_max(const struct esk_broker_shard *shard,
                                    const struct esk_topic_config *config);

/* Returns whether this node refuses records that a max.message.bytes of `bytes` allows. `warning`
 * then names every remedy. */
bool esk_message_size_is_unreachable(const struct esk_broker_shard *shard, int64_t bytes,
                                     struct esk_error *warning);
/* The same for a topic's settings, or for the cluster's defaults. */
bool esk_topic_size_is_unreachable(const struct esk_broker_shard *shard,
                                   const struct esk_topic_config *config,
                                   struct esk_error *warning);
