/* SPDX-License-Identifier: Apache-2.0 */
/* Reports the state of the Raft groups. */
#pragma once

#include "broker/metadata/replica_set.h"
#include "consensus/consensus.h"

struct esk_broker_shard;

struct esk_raft_status {
    uint64_t group_id;
    const char *topic; /* nullptr for the catalogue. Owned by the listing. */
    uint32_t partition;
    bool is_there; /* False if this node has no replica, or it was removed during the listing. */
    bool is_lost;  /* The replica takes no part in Raft until it is rebuilt. */
    enum esk_role role;
    uint64_t term, last_index, commit_index, applied_index;
    uint32_t leader; /* A node id; 0 if unknown. */
    uint32_t replica_count;
    struct esk_raft_member replicas[ESK_REPLICAS_MAX];
};

struct esk_raft_listing {
    void (*done)(struct esk_raft_listing *listing);
    /* Output: the catalogue, the offset partitions, and then the topics by name. Release it with
     * esk_raft_listing_fini. */
    struct esk_raft_status *groups;
    size_t count;
    uint32_t node; /* This broker's node id. */
    char **names;
    size_t name_count;
};
/* Collects the states of all Raft groups from their shards, a bounded number per loop iteration. */
void esk_broker_list_raft_groups(struct esk_broker_shard *shard, struct esk_raft_listing *listing);
void esk_raft_listing_fini(struct esk_raft_listing *listing);
