/* SPDX-License-Identifier: Apache-2.0 */
/* The offsets view is the topic __consumer_offsets, as Kafka's clients see it: a read-only view of
 * the committed offsets. Its partitions are the offset partitions, so it has their Raft groups,
 * leaders and epochs. It is not in the catalogue, and nothing of it is stored or replicated.
 *
 * At the first read in a leader epoch, the leader copies the partition's commits and tombstones
 * into a compacted log in memory, and then appends each change. Every epoch has its own range of
 * offsets, above the ranges of all earlier epochs. A consumer that follows a new leader therefore
 * receives them all again, and can miss none. The reported log start is that of the epoch's range,
 * because monitors count the end minus the start as records. A fetch below it is served too, since
 * a consumer that reset to the end would miss commits. No function blocks. */
#pragma once

#include "broker/offsets/queries.h"
#include "groups/offsets/commit_log.h"
#include "model/topic_groups.h"

#define ESK_OFFSETS_VIEW_NAME "__consumer_offsets"
/* The view's topic id is these 16 characters. It is not a UUID of version 4, as other ids are. */
#define ESK_OFFSETS_VIEW_UUID "consumer_offsets"

/* Returns whether a topic's Raft group is an offset partition, and so belongs to the view. */
bool esk_offsets_view_has_group(const struct esk_broker_shard *shard, uint64_t group_id);
/* Returns the Raft groups of the view if `name` is the view's name and no ordinary topic has that
 * name. Otherwise the result has no partitions. */
struct esk_topic_groups esk_offsets_view_groups(const struct esk_broker_shard *shard,
                                                struct esk_slice name);

struct esk_topic;
/* Stands for the view in a group's commits and subscriptions. It has only its id and its name, and
 * never changes. */
extern struct esk_topic esk_offsets_view_topic;
/* Returns the catalogue's topic with this id, esk_offsets_view_topic, or nullptr. */
struct esk_topic *esk_topic_or_view(const struct esk_broker_shard *shard, uint64_t topic_id);
/* Returns the serving topic with this name, esk_offsets_view_topic for the view's name, or nullptr.
 */
struct esk_topic *esk_topic_or_view_named(const struct esk_broker_shard *shard,
                                          struct esk_slice name);

/* Returns the log of a partition that this shard owns, or nullptr unless the shard is its
 * coordinator. The log is borrowed for this loop iteration. */
const struct esk_commit_log *esk_offsets_view_open(struct esk_broker_shard *shard,
                                                   uint64_t group_id);
/* Fills in the outputs of a query in the shard that owns its partition. Returns ESK_OK,
 * ESK_ERR_NOT_LEADER. */
enum esk_err esk_offsets_view_query(struct esk_broker_shard *shard, struct esk_offset_query *query);
