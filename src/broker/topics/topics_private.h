/* SPDX-License-Identifier: Apache-2.0 */
/* Work on the partitions of topics: what follows an entry, and cleaning. */
#ifndef ESK_BROKER_TOPICS_TOPICS_PRIVATE_H
#define ESK_BROKER_TOPICS_TOPICS_PRIVATE_H

#include "broker/shards/broker_private.h"
#include "broker/shards/changes.h"
#include "broker/topics/topics.h"

/* In shard 0, when a topic's entry is applied: makes its new partitions, then lets the change go
 * on. */
void eski_topic_make_partitions(struct esk_applied_change *applied);
/* In each shard, once they are made. */
void eski_topic_serve_partitions(struct esk_broker_shard *shard,
                                 const struct esk_catalogue_change *entry);

/* In shard 0, when all shards know that a topic is deleted: the change goes on when its partitions
 * are dropped; files and commits go behind that. */
void eski_topic_drop_partitions(struct esk_applied_change *applied);
/* Goes on with a deletion that a crash cut off; in shard 0's loop. */
void eski_topic_delete_again(struct esk_broker_shard *zero, uint64_t first_group);

/* identity.c */
struct esk_uuid eski_uuid_draw(const struct esk_broker_shard *shard);
/* In shard 0's loop, at a start: gives the cluster a uuid unless it has one. */
void eski_cluster_identify(struct esk_broker_shard *zero, void (*done)(void *zero));

/* cleaning_timers.c: each shard's passes, from its start to its stop. */
void eski_cleaning_start(struct esk_broker_shard *shard);
void eski_cleaning_stop(struct esk_broker_shard *shard);

#endif
