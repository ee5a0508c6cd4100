/* SPDX-License-Identifier: Apache-2.0 */
/* The groups and commits that an offset partition has deleted most recently. They are part of the
 * partition's state, so that a reader of __consumer_offsets learns of a deletion even if the leader
 * restarts or changes first. A tombstone stays when its group or commit is created again. One event
 * loop owns the tombstones, and no function blocks or fails. */
#pragma once

#include "base/list.h"
#include "base/map.h"
#include "model/entries.h"

/* Older tombstones are removed, as Kafka removes them after delete.retention.ms. Groups and commits
 * are counted separately, so that the commits of one large group displace no other group. */
#define ESK_TOMBSTONES_KEPT 10000

enum esk_tombstone_kind { ESK_TOMBSTONE_OF_COMMIT, ESK_TOMBSTONE_OF_GROUP, ESK_TOMBSTONE_KINDS };

struct esk_tombstones {
    struct esk_map by_key[ESK_TOMBSTONE_KINDS];
    struct esk_link oldest_first[ESK_TOMBSTONE_KINDS];
};

void esk_tombstones_init(struct esk_tombstones *tombstones);
void esk_tombstones_fini(struct esk_tombstones *tombstones);

/* Adds a copy as the newest tombstone. The tombstone of a group has the topic 0. */
void esk_tombstones_add(struct esk_tombstones *tombstones,
                        const struct esk_offsets_tombstone_kept *added);
/* Stores the name of a deleted topic, which the catalogue is about to forget, in its tombstones.
 * An empty name removes the tombstones that have no name yet. */
void esk_tombstones_name_topic(struct esk_tombstones *tombstones, uint64_t topic,
                               struct esk_slice name);
/* Visits the tombstones of commits and then those of groups, the oldest first. */
void esk_tombstones_each(const struct esk_tombstones *tombstones,
                         void (*visit)(void *context,
                                       const struct esk_offsets_tombstone_kept *kept),
                         void *context);
/* Emits one payload for each tombstone. */
void esk_tombstones_snapshot(const struct esk_tombstones *tombstones,
                             void (*emit)(void *context, struct esk_slice payload), void *context);
