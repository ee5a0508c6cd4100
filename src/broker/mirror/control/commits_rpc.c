/* SPDX-License-Identifier: Apache-2.0 */
/* Writes the differences between the source's commits and a coordinator's, with at most one entry
 * for each group. It ignores topics that have been switched since the caller read the source. */
#include "broker/mirror/control/commits_rpc.h"

#include "broker/groups/coordinator_private.h"
#include "broker/mirror/control/commits_private.h"
#include "groups/offsets/queue_rows.h"
#include "model/limits.h"
#include "model/names.h"

#include <stdlib.h>

struct write {
    struct esk_submit submit;
    struct esk_mirror_commits_call *call;
};

struct comparison {
    struct esk_mirror_commits_call *call;
    struct esk_partition *log;
    struct esk_u64_map topics;
    struct esk_buffer changes; /* An array of struct esk_committed, for the current group. */
    struct esk_buffer beside;  /* Likewise for the group's source_commits. */
    size_t added_bytes;        /* The memory that the call's new commits need. */
    uint64_t mirror_id;
    bool tracks; /* The cluster's feature level allows tracked commits. */
    /* Of the current group: */
    const struct esk_consumer_group_state *state;
    bool has_moved, has_source_commits;
};

static struct esk_mirror_commits_call *call_of(struct esk_rpc *rpc) {
    return ESK_CONTAINER(rpc, struct esk_mirror_commits_call, rpc);
}

static void release(struct esk_mirror_commits_call *call, enum esk_err err) {
    call->err = err != ESK_OK ? err : call->err;
    if (--call->holds == 0) {
        esk_rpc_respond(&call->rpc, call->err);
    }
}

static void written(struct esk_submit *submit, enum esk_err err) {
    struct write *write = ESK_CONTAINER(submit, struct write, submit);
    release(write->call, err);
    free(write);
}

static void submit_entry(const struct comparison *comparison, struct esk_block *payload) {
    struct write *write = esk_alloc(sizeof(*write));
    *write = (struct write){
        {.kind = ESK_ENTRY_OFFSETS, .strict = true, .block = payload, .done = written},
        comparison->call};
    comparison->call->holds++;
    esk_partition_submit(comparison->log, &write->submit);
}

/* offsets_copied has no effect on a queue. If a local worker's acknowledgement is in flight, the
 * other entry may undo it, which only repeats a job. */
static void write_changes(struct comparison *comparison, struct esk_mirrored_group *group,
                          bool is_queue) {
    struct esk_buffer commits = {0}, payload = {0};
    esk_commits_encode((const void *)comparison->changes.data,
                       comparison->changes.size / sizeof(struct esk_committed), &commits);
    const struct esk_offsets_change copied = {
        .kind = ESK_OFFSETS_OFFSETS_COPIED,
        .offsets_copied = {group->name, esk_buffer_slice(&commits)}};
    const struct esk_offsets_change overridden = {
        .kind = ESK_OFFSETS_OFFSETS_OVERRIDDEN,
        .offsets_overridden = {group->name, esk_buffer_slice(&commits)}};
    esk_offsets_encode(&payload, comparison->call->overwrites || is_queue ? &overridden : &copied);
    if (payload.size > ESK_ENTRY_BYTES_MAX) {
        group->outcome = ESK_MIRRORED_GROUP_NO_ROOM;
    } else {
        submit_entry(comparison, esk_block_copy(esk_buffer_slice(&payload)));
    }
    esk_buffer_fini(&payload);
    esk_buffer_fini(&commits);
}

bool eski_mirrored_group_has_moved(const struct esk_broker_shard *shard, uint64_t mirror_id,
                                   const struct esk_commits *commits) {
    for (size_t i = 0; i < commits->count; i++) {
        const struct esk_committed *commit = &commits->items[i];
        if (esk_committed_origin(commit) != ESK_COMMIT_BY_CLIENT) {
            continue;
        }
        const struct esk_topic *topic = esk_catalogue_topic(&shard->catalogue, commit->topic);
        if (topic != nullptr && topic->mirror_id == mirror_id && !esk_topic_is_following(topic)) {
            return true;
        }
    }
    return false;
}

bool eski_mirrored_group_has_members(const struct esk_consumer_group_state *state,
                                     const struct eski_consumer_group *running) {
    return (state != nullptr && state->membership.member_count > 0) ||
           eski_has_classic_members(running) ||
           (running != nullptr && running->queue_members != nullptr &&
            running->queue_members->count > 0);
}

static void add_change(struct comparison *comparison, struct esk_committed change, bool is_new,
                       struct esk_buffer *changes) {
    change.leader_epoch = -1;
    esk_committed_set_origin(&change, ESK_COMMIT_MIRRORED);
    if (comparison->tracks) {
        esk_committed_set_tracked(&change);
    }
    change.time_ms = esk_partition_time_ms(comparison->log);
    esk_buffer_append(changes, &change, sizeof change);
    comparison->added_bytes += is_new ? sizeof change + change.metadata.size : 0;
}

/* Keeps the source's position beside a client's commit, for a fail-over. */
static void copy_beside(struct comparison *comparison, struct esk_committed change) {
    const struct esk_committed *kept =
        esk_commits_find(&comparison->state->source_commits, change.topic, change.partition);
    if (change.offset == ESK_NO_COMMIT && comparison->has_source_commits) {
        change.offset = 0;
        change.negative_offset = -1;
    }
    const bool is_current = kept == nullptr ? change.offset == ESK_NO_COMMIT
                                            : kept->offset == change.offset &&
                                                  kept->negative_offset == change.negative_offset &&
                                                  esk_slice_equal(kept->metadata, change.metadata);
    if (comparison->tracks && !is_current) {
        add_change(comparison, change, false, &comparison->beside);
    }
}

/* Compares one partition's commits, of which either may be nullptr. */
static void compare_commit(struct comparison *comparison, struct esk_mirrored_group *group,
                           const struct esk_committed *local, const struct esk_committed *source) {
    struct esk_committed change = source != nullptr
                                      ? *source
                                      : (struct esk_committed){.topic = local->topic,
                                                               .partition = local->partition,
                                                               .offset = ESK_NO_COMMIT};
    if (esk_u64_map_get(&comparison->topics, change.topic) == nullptr ||
        (source != nullptr && source->offset == ESK_NO_COMMIT)) {
        return;
    }
    bool is_equal = esk_committed_position(local) == change.offset;
    bool is_own = local != nullptr && esk_committed_origin(local) != ESK_COMMIT_MIRRORED;
    if (is_own && comparison->has_moved && (source == nullptr || local->offset >= source->offset)) {
        group->outcome = is_equal || group->outcome != ESK_MIRRORED_GROUP_EQUAL
                             ? group->outcome
                             : ESK_MIRRORED_GROUP_MOVED;
        copy_beside(comparison, change);
    } else if (is_own && !comparison->call->overwrites) {
        group->outcome = is_equal ? group->outcome : ESK_MIRRORED_GROUP_DIFFERS;
        copy_beside(comparison, change);
    } else if (local == nullptr || !is_equal ||
               !esk_slice_equal(local->metadata, change.metadata) ||
               (comparison->tracks && !is_own && !esk_committed_is_tracked(local))) {
        add_change(comparison, change, local == nullptr, &comparison->changes);
    }
}

static enum esk_err copy_group(struct comparison *comparison, struct esk_mirrored_group *group) {
    struct esk_rpc *rpc = &comparison->call->rpc;
    const struct esk_consumer_group_state *state = esk_offsets_group(
        rpc->server->owned->offsets[rpc->group_id - ESK_FIRST_OFFSET_GROUP], group->name);
    const struct esk_commits local = state != nullptr ? state->commits : (struct esk_commits){0};
    struct esk_committed *source;
    size_t count, bytes_before = comparison->added_bytes;
    if (esk_id_check(group->name, "group", &rpc->error) != ESK_OK ||
        esk_commits_decode(group->commits, &source, &count, &rpc->error) != ESK_OK) {
        return rpc->error.code;
    }
    group->outcome = ESK_MIRRORED_GROUP_EQUAL;
    comparison->changes.size = 0;
    comparison->has_moved =
        eski_mirrored_group_has_moved(rpc->server, comparison->mirror_id, &local);
    comparison->has_source_commits = count > 0;
    comparison->state = state;
    comparison->beside.size = 0;
    const struct eski_consumer_group *running = eski_consumer_group_find(rpc->server, group->name);
    const bool is_queue = eski_is_queue(state, running);
    group->has_members = count > 0 && eski_mirrored_group_has_members(state, running);
    for (size_t l = 0, s = 0; l < local.count || s < count;) {
        int order = l == local.count ? 1
                    : s == count     ? -1
                                     : esk_committed_compare(&local.items[l], &source[s]);
        compare_commit(comparison, group, order <= 0 ? &local.items[l++] : nullptr,
                       order >= 0 ? &source[s++] : nullptr);
    }
    /* The members of a moved group matter only if some of its commits are to be replaced. */
    group->has_members &= !comparison->has_moved || group->outcome == ESK_MIRRORED_GROUP_DIFFERS;
    if (is_queue != group->is_queue && count > 0 && (is_queue || state || group->has_members)) {
        group->outcome = ESK_MIRRORED_GROUP_OTHER_KIND;
    } else if (comparison->added_bytes > bytes_before &&
               !eski_group_has_room(rpc->server, state, comparison->added_bytes)) {
        group->outcome = ESK_MIRRORED_GROUP_NO_ROOM;
    } else if (comparison->changes.size > 0) {
        if (group->is_queue && state == nullptr) {
            submit_entry(comparison, esk_queue_created_payload(group->name, esk_slice(nullptr, 0)));
        }
        write_changes(comparison, group, is_queue || group->is_queue);
    }
    if (comparison->beside.size > 0 && group->outcome != ESK_MIRRORED_GROUP_OTHER_KIND) {
        submit_entry(comparison, esk_offsets_copy_payload(
                                     group->name, (const void *)comparison->beside.data,
                                     comparison->beside.size / sizeof(struct esk_committed)));
    }
    free(source);
    return ESK_OK;
}

static void serve(struct esk_rpc *rpc, struct esk_partition *partition) {
    struct esk_mirror_commits_call *call = call_of(rpc);
    struct comparison comparison = {
        .call = call,
        .log = partition,
        .tracks = esk_broker_has_level(rpc->server->broker, ESK_LEVEL_SOURCE_COMMITS)};
    for (size_t i = 0; i < call->topic_count; i++) {
        struct esk_topic *topic = esk_catalogue_topic(&rpc->server->catalogue, call->topics[i]);
        if (topic != nullptr && esk_topic_is_following(topic)) {
            esk_u64_map_put(&comparison.topics, call->topics[i], topic);
            comparison.mirror_id = topic->mirror_id;
        }
    }
    enum esk_err err = call->err = ESK_OK;
    call->holds = 1;
    for (size_t i = 0; i < call->group_count && err == ESK_OK; i++) {
        err = copy_group(&comparison, &call->groups[i]);
    }
    esk_buffer_fini(&comparison.changes);
    esk_buffer_fini(&comparison.beside);
    esk_u64_map_fini(&comparison.topics);
    release(call, err);
}

static void serde_request(struct esk_serde *serde, struct esk_rpc *rpc) {
    struct esk_mirror_commits_call *call = call_of(rpc);
    ESK_SERDE(serde, call->overwrites);
    ESK_SERDE_ARRAY(serde, call->topics, call->topic_count);
    for (size_t i = 0; i < call->topic_count; i++) {
        ESK_SERDE(serde, call->topics[i]);
    }
    ESK_SERDE_ARRAY(serde, call->groups, call->group_count);
    for (size_t i = 0; i < call->group_count; i++) {
        esk_serde_bytes(serde, &call->groups[i].name);
        esk_serde_bytes(serde, &call->groups[i].commits);
    }
    /* Release 0.11 ends the request here if no group is a queue. */
    const bool has_kinds = !esk_serde_is_decoding(serde) || esk_reader_left(&serde->in) > 0;
    for (size_t i = 0; has_kinds && i < call->group_count; i++) {
        ESK_SERDE(serde, call->groups[i].is_queue);
    }
}

static void serde_outcomes(struct esk_serde *serde, struct esk_rpc *rpc) {
    for (size_t i = 0; i < call_of(rpc)->group_count; i++) {
        ESK_SERDE(serde, call_of(rpc)->groups[i].outcome);
        ESK_SERDE(serde, call_of(rpc)->groups[i].has_members);
    }
}

const struct esk_rpc_kind esk_mirror_commits_rpc = {
    .number = ESK_RPC_MIRROR_COMMITS,
    .size = sizeof(struct esk_mirror_commits_call),
    .is_idempotent = true,
    .request = serde_request,
    .answer = serde_outcomes,
    .serve = serve,
};
