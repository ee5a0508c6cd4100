/* SPDX-License-Identifier: Apache-2.0 */
/* Simulates a consumer group whose coordinator moves. A fetched offset must never be older than a
 * commit that was acknowledged before the fetch, and a partition must have one owner in a
 * generation. */
#include "cluster.h"

#include "base/map.h"
#include "broker/groups/membership.h"

#include <inttypes.h>

#define GROUP "billing"
#define MEMBERS 2
#define COMMITS 4096

struct known {
    uint64_t sent_offset, answered_offset;
    bool is_answered[COMMITS];  /* An unacknowledged commit may still apply after later commits. */
    struct esk_u64_map holders; /* Maps a generation and partition to a member id. */
};

struct member {
    struct cluster_actor actor;
    struct known *known;
    struct esk_offset_commit commit;
    struct esk_offset_fetch fetch;
    uint64_t least_offset;
    struct esk_member_operation operation;
    struct esk_slice topic;
    char id[ESK_MEMBER_ID_BYTES + 1];
};

static void take_commit(struct esk_offset_commit *commit, enum esk_err err) {
    struct member *member = ESK_CONTAINER(commit, struct member, commit);
    if (err == ESK_OK) {
        member->known->answered_offset = commit->offset;
        member->known->is_answered[commit->offset] = true;
    }
    cluster_actor_done(&member->actor, err);
}

static void commit_next(struct cluster_actor *actor) {
    struct member *member = (struct member *)actor;
    member->commit = (struct esk_offset_commit){.group = esk_slice_text(GROUP),
                                                .topic = member->topic,
                                                .offset = ++member->known->sent_offset,
                                                .done = take_commit};
    ESK_ASSERT(member->commit.offset < COMMITS);
    esk_broker_offset_commit(actor->shard, &member->commit);
}

static void take_fetch(struct esk_offset_fetch *fetch, enum esk_err err) {
    struct member *member = ESK_CONTAINER(fetch, struct member, fetch);
    const struct known *known = member->known;
    uint64_t offset = err == ESK_OK && fetch->count > 0 ? (uint64_t)fetch->offsets[0].offset : 0;
    if (err == ESK_OK &&
        (offset > known->sent_offset ||
         (offset < member->least_offset && (offset == 0 || known->is_answered[offset])))) {
        sim_run_fail(member->actor.cluster->run,
                     "offset %" PRIu64 " is read after %" PRIu64 " was committed", offset,
                     member->least_offset);
    }
    esk_offset_fetch_fini(fetch);
    cluster_actor_done(&member->actor, err);
}

static void fetch_offset(struct cluster_actor *actor) {
    struct member *member = (struct member *)actor;
    member->least_offset = member->known->answered_offset;
    member->fetch = (struct esk_offset_fetch){
        .group = esk_slice_text(GROUP), .topic = member->topic, .done = take_fetch};
    esk_broker_offset_fetch(actor->shard, &member->fetch);
}

static void take_assignment(struct esk_member_operation *operation, enum esk_err err) {
    struct member *member = ESK_CONTAINER(operation, struct member, operation);
    if (err == ESK_OK && member->id[0] == '\0') {
        memcpy(member->id, operation->member, sizeof(member->id));
    }
    for (size_t i = 0; err == ESK_OK && i < operation->partition_count; i++) {
        uint64_t key = operation->generation << 8 | operation->partitions[i].partition;
        const char *before =
            esk_u64_map_put(&member->known->holders, key, esk_text_copy(member->id));
        if (before != nullptr && strcmp(before, member->id) != 0) {
            sim_run_fail(member->actor.cluster->run,
                         "a partition has two members in generation %" PRIu64,
                         operation->generation);
        }
    }
    if (err == ESK_ERR_NOT_FOUND || operation->status == ESK_MEMBER_UNKNOWN) {
        member->id[0] = '\0';
    }
    esk_member_operation_fini(operation);
    cluster_actor_done(&member->actor, err == ESK_ERR_NOT_FOUND ? ESK_OK : err);
}

static void take_part(struct cluster_actor *actor) {
    static void (*const calls[])(struct esk_broker_shard *, struct esk_member_operation *) = {
        esk_broker_group_leave, esk_broker_group_heartbeat, esk_broker_group_assignment,
        esk_broker_group_assignment};
    struct member *member = (struct member *)actor;
    member->operation =
        (struct esk_member_operation){.group = esk_slice_text(GROUP), .done = take_assignment};
    if (member->id[0] == '\0') {
        member->operation.topics = &member->topic;
        member->operation.topic_count = 1;
        esk_broker_group_join(actor->shard, &member->operation);
    } else {
        member->operation.member_id = esk_slice_text(member->id);
        calls[sim_below(actor->cluster->random, 4)](actor->shard, &member->operation);
    }
}

static void add_one(struct cluster *cluster, struct known *known, const char *name,
                    void (*step)(struct cluster_actor *actor)) {
    struct member *member = cluster_actor_create(cluster, sizeof(*member), name, step, 500);
    member->known = known;
    member->topic = esk_slice_text(cluster->logs[0].topic);
}

void cluster_add_members(struct cluster *cluster) {
    struct known *known = esk_alloc_zeroed(1, sizeof(*known));
    esk_u64_map_init(&known->holders);
    add_one(cluster, known, "committer", commit_next);
    add_one(cluster, known, "fetcher", fetch_offset);
    for (int i = 0; i < MEMBERS; i++) {
        add_one(cluster, known, "member", take_part);
    }
}
