/* SPDX-License-Identifier: Apache-2.0 */
/* Accessors for the broker and for its shards. A shard is the part that one event loop owns. */
#pragma once

#include "broker/core/options.h"
#include "model/feature_level.h"
#include "platform/compute_pool.h"

struct esk_broker;
struct esk_broker_shard;

/* Returns the shard with this index. Valid only after esk_broker_start has returned. */
struct esk_broker_shard *esk_broker_shard(struct esk_broker *broker, uint32_t shard);
struct esk_loop *esk_broker_shard_loop(const struct esk_broker_shard *shard);
const struct esk_broker_options *esk_broker_shard_options(const struct esk_broker_shard *shard);
struct esk_compute_pool *esk_broker_compute_pool(const struct esk_broker_shard *shard);
struct esk_executor *esk_broker_file_readers(const struct esk_broker_shard *shard);
struct esk_read_memory *esk_broker_read_memory(const struct esk_broker *broker);
const struct esk_storage *esk_broker_storage(const struct esk_broker *broker);

/* Returns whether the broker serves: false once it has failed or is stopping. Any thread may call
 * it. */
bool esk_broker_ready(const struct esk_broker *broker);

/* Returns whether the messages and formats of `level` may be written. Any thread may call it. */
bool esk_broker_has_level(const struct esk_broker *broker, enum esk_feature_level level);
/* Returns ESK_OK if the cluster has `level`. Otherwise fails with `refusal`, and says that
 * `feature`, such as "a mirror", needs an upgrade. Any thread may call it. */
enum esk_err esk_require_level(const struct esk_broker *broker, enum esk_feature_level level,
                               const char *feature, enum esk_err refusal, struct esk_error *error);

/* Returns false while produces are refused because the disk is full. Any thread may call it while
 * the broker is ready. */
bool esk_broker_has_room(const struct esk_broker *broker);
