/* SPDX-License-Identifier: Apache-2.0 */
/* Each shard's table of Raft group leaders. A leader announces itself to all shards of all nodes,
 * and again on each new channel. The announcement with the highest epoch is valid while its node is
 * alive and has not restarted. The table is only a routing hint, and is empty in a standalone
 * broker. All functions run in the shard's loop. */
#pragma once

#include "broker/core/broker_private.h"
#include "broker/metadata/replica_set.h"

struct eski_leader_info {
    uint64_t start;
    uint64_t size_bytes;   /* The approximate size of the group's log. */
    uint64_t behind_bytes; /* The bytes of files that still have to be copied to replicas. */
    /* When this shard heard that behind_bytes had risen, and to what. These are not sent. */
    uint64_t copy_begun_ns, copy_begun_bytes;
    uint64_t heard_ns; /* When this shard received the announcement. */
    uint32_t node;
    int32_t epoch;
    bool has_ended;
    bool is_stalled; /* See stalled_leader.h. Such a node does not lead, so has_ended is set too. */
    struct esk_node_set in_sync; /* Includes learners. */
    /* The current voters, which the placement does not show during a move. */
    struct esk_node_set voters;
};

void eski_leaders_init(struct esk_broker_shard *shard);
void eski_leaders_fini(struct esk_broker_shard *shard);

/* Returns the group's latest announcement, or nullptr if there was none. */
const struct eski_leader_info *eski_leader_info_of(const struct esk_broker_shard *shard,
                                                   uint64_t group_id);
/* Announces the leadership of one of this shard's groups. Fills in `node` and `start` itself. */
void eski_leader_info_announce(struct esk_broker_shard *shard, uint64_t group_id,
                               struct eski_leader_info leadership);
void eski_leader_info_forget(struct esk_broker_shard *shard, uint64_t group_id);

/* Repeats this shard's announcements to a node that has a new channel. */
void eski_leaders_announce_to(struct esk_broker_shard *shard, uint32_t node);
void eski_leaders_receive(struct esk_broker_shard *shard, const struct esk_delivery *delivery);
void eski_leader_watches_call(struct esk_broker_shard *shard);
