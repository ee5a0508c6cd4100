/* SPDX-License-Identifier: Apache-2.0 */
/* Commits a single offset, and fetches a group's committed offsets. The operations follow the
 * conventions of broker.h. */
#pragma once

#include "broker/groups/views.h"

struct esk_offset_commit {
    struct esk_slice group;
    struct esk_slice topic;
    uint32_t partition;
    uint64_t offset;
    uint64_t topic_id;          /* If not 0, the commit has no effect once this topic is deleted. */
    struct esk_slice member_id; /* May be empty; see ESK_COMMIT_PLAIN. */
    uint64_t owner;             /* The owner id of the caller's API key; 0 is anonymous. */
    bool admin;
    void (*done)(struct esk_offset_commit *commit, enum esk_err err);
    struct esk_error error;
    void *internal;
};
/* Commits the offset, which is durable when `done` reports success. A group without an owner
 * becomes the caller's. Fails with ESK_ERR_NOT_FOUND for an unknown topic or partition,
 * ESK_ERR_FORBIDDEN if the group belongs to another key, and ESK_ERR_CONFLICT if the group has
 * classic members. */
void esk_broker_offset_commit(struct esk_broker_shard *shard, struct esk_offset_commit *commit);

struct esk_offset_fetch {
    struct esk_slice group;
    struct esk_slice topic; /* Empty selects all topics. */
    /* The caller goes on to consume this partition of `topic`, and no other. */
    bool has_partition;
    uint32_t partition;
    uint64_t owner; /* As in struct esk_offset_commit. */
    bool admin;
    /* Only topics that this caller may read are returned; nullptr returns all. */
    const struct esk_caller *caller;
    void (*done)(struct esk_offset_fetch *fetch, enum esk_err err);
    /* Output: the commits, sorted by topic and partition. esk_offset_fetch_fini frees them. */
    struct esk_offset_view *offsets;
    size_t count;
    struct esk_arena arena;
    struct esk_error error;
};
void esk_broker_offset_fetch(struct esk_broker_shard *shard, struct esk_offset_fetch *fetch);
void esk_offset_fetch_fini(struct esk_offset_fetch *fetch);
