/* SPDX-License-Identifier: Apache-2.0 */
/* Applies entries to an offset partition's state and writes its snapshots. The effect of an entry
 * depends only on the state and the entry, never on operations in flight. Snapshots list groups by
 * name, so that equal states produce equal bytes. */
#include "groups/offsets/offsets.h"

#include "base/list.h"
#include "base/min_max.h"
#include "base/mutation.h"
#include "groups/classic/metadata.h"
#include "groups/edit.h"
#include "groups/member_state.h"
#include "groups/offsets/awaited_topics.h"
#include "groups/offsets/group_bytes.h"
#include "groups/offsets/notes.h"
#include "groups/offsets/queue_rows.h"
#include "groups/offsets/source_commits.h"
#include "model/names.h"
#include "model/partitioner.h"

#include <stdlib.h>
#include <string.h>

/* The limit for a group's generation, higher than any real group can reach. */
#define GENERATION_MAX (UINT64_C(1) << 62)
/* The most commits in one snapshot payload; about 4 MiB if all have the longest metadata. */
#define SNAPSHOT_COMMITS_MAX 1000
/* The memory counted for a member and its session, excluding its member state. */
#define MEMBER_BYTES 160

static size_t bytes_of(const struct esk_consumer_group_state *group) {
    return ESK_GROUP_BYTES + group->awaited_topics.size +
           group->started_topics.count * sizeof(struct esk_committed) +
           (group->commits.count + group->windows.count + group->window_indexes.count +
            group->queue_totals.count + group->source_commits.count) *
               sizeof(struct esk_committed) +
           group->commits.metadata_bytes + group->windows.metadata_bytes +
           group->window_indexes.metadata_bytes + group->source_commits.metadata_bytes;
}

static size_t assignment_bytes_of(const struct esk_membership *membership) {
    size_t bytes = 0;
    for (uint32_t m = 0; m < membership->member_count; m++) {
        bytes += MEMBER_BYTES + membership->members[m].topic_count * sizeof(uint16_t);
    }
    for (uint32_t t = 0; t < membership->topic_count; t++) {
        bytes += sizeof(struct esk_group_topic) +
                 membership->topics[t].partition_count * sizeof(uint16_t);
    }
    return bytes;
}

/* Takes the membership. The caller accounts for the member states. */
static void replace_members(struct esk_offsets *offsets, struct esk_consumer_group_state *group,
                            struct esk_membership membership) {
    offsets->assignment_bytes +=
        assignment_bytes_of(&membership) - assignment_bytes_of(&group->membership);
    esk_membership_fini(&group->membership);
    group->membership = membership;
    esk_block_release(group->classic_metadata);
    group->classic_metadata = nullptr;
}

static void forget_members(struct esk_offsets *offsets, struct esk_consumer_group_state *group) {
    offsets->member_state_bytes -= esk_member_states_bytes(&group->membership);
    replace_members(offsets, group, (struct esk_membership){0});
}

static void group_destroy(struct esk_offsets *offsets, struct esk_consumer_group_state *group) {
    forget_members(offsets, group);
    esk_commits_fini(&group->commits);
    esk_commits_fini(&group->started_topics);
    esk_commits_fini(&group->source_commits);
    esk_buffer_fini(&group->awaited_topics);
    esk_commits_fini(&group->windows);
    esk_commits_fini(&group->window_indexes);
    esk_stored_schedules_fini(&group->schedules);
    esk_commits_fini(&group->queue_totals);
    esk_commits_fini(&group->removed);
    esk_commits_fini(&group->notes);
    free(group);
}

/* Remembers the deletion of a commit, or of the whole group if `topic` is 0. */
static void keep_tombstone(struct esk_offsets *offsets,
                           const struct esk_consumer_group_state *group, uint64_t topic,
                           uint32_t partition) {
    const struct esk_offsets_tombstone_kept kept = {
        .topic = topic, .partition = partition, .group = esk_consumer_group_name(group)};
    if (!group->is_queue) {
        esk_tombstones_add(&offsets->tombstones, &kept);
    }
}

static enum esk_err apply_tombstone(struct esk_offsets *offsets,
                                    const struct esk_offsets_tombstone_kept *kept,
                                    struct esk_error *error) {
    if (esk_id_check(kept->group, "group", nullptr) != ESK_OK) {
        return esk_fail(error, ESK_ERR_CORRUPT, "a tombstone's group has no valid name");
    }
    esk_tombstones_add(&offsets->tombstones, kept);
    return ESK_OK;
}

static void apply_deleted(struct esk_offsets *offsets, struct esk_slice name) {
    struct esk_consumer_group_state *group = esk_map_remove(&offsets->groups, name);
    if (group != nullptr) {
        esk_sorted_names_remove(&offsets->group_names, group->name);
        if (offsets->observer != nullptr) {
            offsets->observer->group_deleted(offsets->observer, group);
        }
        for (size_t i = 0; i < group->commits.count; i++) {
            const struct esk_committed *commit = &group->commits.items[i];
            keep_tombstone(offsets, group, commit->topic, commit->partition);
        }
        keep_tombstone(offsets, group, 0, 0);
        offsets->bytes -= bytes_of(group);
        group_destroy(offsets, group);
    }
}

static bool has_nothing(const struct esk_consumer_group_state *group) {
    return group->commits.count == 0 && group->generation == 0 && !group->is_queue;
}

static struct esk_consumer_group_state *find_or_add(struct esk_offsets *offsets,
                                                    struct esk_slice name) {
    struct esk_consumer_group_state *group = esk_map_get(&offsets->groups, name);
    if (group == nullptr) {
        group = esk_alloc_zeroed(1, sizeof(*group) + name.size + 1);
        group->name_size = name.size;
        memcpy(group->name, name.data, name.size);
        esk_map_put(&offsets->groups, name, group);
        esk_sorted_names_add(&offsets->group_names, group->name);
        offsets->bytes += bytes_of(group);
    }
    return group;
}

static void report_commits(struct esk_offsets *offsets,
                           const struct esk_consumer_group_state *group,
                           const struct esk_committed *changes, size_t count) {
    if (offsets->observer != nullptr) {
        offsets->observer->committed(offsets->observer, group, changes, count);
    }
}

static enum esk_err change_commits(struct esk_offsets *offsets, struct esk_slice name,
                                   const struct esk_committed *changes, size_t count,
                                   struct esk_error *error) {
    if (esk_id_check(name, "group", nullptr) != ESK_OK) {
        return esk_fail(error, ESK_ERR_CORRUPT, "a commit's group has no valid name");
    }
    struct esk_consumer_group_state *group = find_or_add(offsets, name);
    offsets->bytes -= bytes_of(group);
    for (size_t i = 0; i < count; i++) {
        if (changes[i].offset == ESK_NO_COMMIT &&
            esk_commits_find(&group->commits, changes[i].topic, changes[i].partition) != nullptr) {
            keep_tombstone(offsets, group, changes[i].topic, changes[i].partition);
        }
    }
    esk_consumer_group_advance(group, changes, count);
    report_commits(offsets, group, changes, count);
    esk_queue_rows_forget(&group->windows, changes, count);
    esk_queue_rows_forget(&group->window_indexes, changes, count);
    for (size_t i = 0; i < count && group->schedules.count > 0; i++) {
        esk_stored_schedules_remove(&group->schedules, changes[i].topic, changes[i].partition);
    }
    offsets->bytes += bytes_of(group);
    if (has_nothing(group)) {
        apply_deleted(offsets, name);
    }
    return ESK_OK;
}

static enum esk_err apply_commit(struct esk_offsets *offsets,
                                 const struct esk_offsets_offset_committed *change,
                                 struct esk_error *error) {
    const struct esk_committed committed = {
        .topic = change->topic,
        .partition = change->partition,
        .leader_epoch = -1,
        .offset = change->offset,
    };
    return change_commits(offsets, change->group, &committed, 1, error);
}

static enum esk_err apply_commits(struct esk_offsets *offsets,
                                  const struct esk_offsets_offsets_committed *change,
                                  struct esk_error *error) {
    struct esk_committed *changes;
    size_t count;
    enum esk_err err = esk_commits_decode(change->commits, &changes, &count, error);
    if (err == ESK_OK) {
        err = change_commits(offsets, change->group, changes, count, error);
        free(changes);
    }
    return err;
}

static enum esk_err apply_override(struct esk_offsets *offsets,
                                   const struct esk_offsets_offsets_overridden *change,
                                   struct esk_error *error) {
    struct esk_committed *changes;
    size_t count;
    enum esk_err err = esk_commits_decode(change->commits, &changes, &count, error);
    if (err == ESK_OK) {
        esk_staged_drop_partitions(&offsets->staged, change->group, changes, count);
        err = change_commits(offsets, change->group, changes, count, error);
        free(changes);
    }
    return err;
}

/* The check for local commits happens here, because a client's commit may have been in flight when
 * the entry was submitted. */
static enum esk_err apply_copied(struct esk_offsets *offsets,
                                 const struct esk_offsets_offsets_copied *change,
                                 struct esk_error *error) {
    struct esk_consumer_group_state *group = esk_map_get(&offsets->groups, change->group);
    struct esk_committed *changes;
    size_t count;
    enum esk_err err = esk_commits_decode(change->commits, &changes, &count, error);
    if (err != ESK_OK) {
        return err;
    }
    if (group != nullptr) {
        offsets->bytes -= bytes_of(group);
        esk_source_commits_follow(group, changes, count);
        offsets->bytes += bytes_of(group);
        count = group->is_queue ? 0 : esk_commits_omit_local(&group->commits, changes, count);
    }
    err = change_commits(offsets, change->group, changes, count, error);
    free(changes);
    return err;
}

/* A running group may have committed again since the entry was submitted, and such a commit stays.
 */
static enum esk_err apply_expired(struct esk_offsets *offsets,
                                  const struct esk_offsets_offsets_expired *change,
                                  struct esk_error *error) {
    const struct esk_consumer_group_state *group = esk_offsets_group(offsets, change->group);
    struct esk_committed *listed;
    size_t count, removed = 0;
    enum esk_err err = esk_commits_decode(change->commits, &listed, &count, error);
    if (err != ESK_OK) {
        return err;
    }
    for (size_t i = 0; group != nullptr && i < count; i++) {
        const struct esk_committed *stored =
            esk_commits_find(&group->commits, listed[i].topic, listed[i].partition);
        if (stored != nullptr && stored->offset == listed[i].offset &&
            stored->time_ms == listed[i].time_ms &&
            stored->retention_ms == listed[i].retention_ms) {
            listed[removed++] = (struct esk_committed){
                .topic = stored->topic, .partition = stored->partition, .offset = ESK_NO_COMMIT};
        }
    }
    err = removed > 0 ? change_commits(offsets, change->group, listed, removed, error) : ESK_OK;
    free(listed);
    return err;
}

static enum esk_err apply_topic_started(struct esk_offsets *offsets,
                                        const struct esk_offsets_change *change,
                                        struct esk_error *error) {
    const struct esk_offsets_share_topic_started *share = &change->share_topic_started;
    const struct esk_offsets_consumer_topic_started *other = &change->consumer_topic_started;
    const bool is_queue = change->kind == ESK_OFFSETS_SHARE_TOPIC_STARTED;
    const struct esk_slice name = is_queue ? share->group : other->group;
    if (esk_id_check(name, "group", nullptr) != ESK_OK) {
        return esk_fail(error, ESK_ERR_CORRUPT, "a group has no valid name");
    }
    const struct esk_committed row = {.topic = is_queue ? share->topic : other->topic,
                                      .offset = is_queue ? share->partition_count
                                                         : other->partition_count};
    struct esk_consumer_group_state *group = find_or_add(offsets, name);
    offsets->bytes -= bytes_of(group);
    group->is_queue |= is_queue;
    esk_commits_change(&group->started_topics, &row, 1);
    offsets->bytes += bytes_of(group);
    return ESK_OK;
}

static void commit_stage(struct esk_staged *staged, const struct esk_staged_commits *stage) {
    (void)change_commits(ESK_CONTAINER(staged, struct esk_offsets, staged),
                         esk_slice(stage->group, stage->group_size), stage->commits.items,
                         stage->commits.count, nullptr);
}

static enum esk_err apply_queue(struct esk_offsets *offsets,
                                const struct esk_offsets_queue_stored *change,
                                struct esk_error *error) {
    if (esk_id_check(change->group, "group", nullptr) != ESK_OK) {
        return esk_fail(error, ESK_ERR_CORRUPT, "a share group has no valid name");
    }
    struct esk_buffer rows = {0}, indexes = {0};
    enum esk_err err = esk_queue_rows_decode(change->windows, &rows, error);
    err = err ? err
              : esk_queue_rows_index(esk_offsets_group(offsets, change->group), &rows, &indexes,
                                     error);
    if (err == ESK_OK) {
        struct esk_consumer_group_state *group = find_or_add(offsets, change->group);
        offsets->bytes -= bytes_of(group);
        group->is_queue = true;
        group->has_safe_defaults |= change->has_safe_defaults != 0;
        esk_queue_rows_apply(group, &rows, &indexes);
        offsets->bytes += bytes_of(group);
    }
    esk_buffer_fini(&indexes);
    esk_buffer_fini(&rows);
    return err;
}

static enum esk_err apply_queue_patches(struct esk_offsets *offsets,
                                        const struct esk_offsets_queue_patched *change,
                                        struct esk_error *error) {
    static const struct esk_commits none;
    const struct esk_consumer_group_state *group = esk_offsets_group(offsets, change->group);
    struct esk_buffer rows = {0};
    enum esk_err err = esk_queue_patches_expand(group != nullptr ? &group->windows : &none,
                                                change->patches, &rows, error);
    if (err == ESK_OK) {
        const struct esk_offsets_queue_stored whole = {.group = change->group,
                                                       .windows = esk_buffer_slice(&rows)};
        err = apply_queue(offsets, &whole, error);
    }
    esk_buffer_fini(&rows);
    return err;
}

static enum esk_err apply_queue_totals(struct esk_offsets *offsets,
                                       const struct esk_offsets_queue_counted *change,
                                       struct esk_error *error) {
    const struct esk_offsets_queue_patched patched = {change->group, change->patches};
    struct esk_buffer rows = {0};
    enum esk_err err = esk_queue_rows_decode(change->totals, &rows, error);
    err = err ? err : apply_queue_patches(offsets, &patched, error);
    if (err == ESK_OK) {
        struct esk_consumer_group_state *group = find_or_add(offsets, change->group);
        offsets->bytes -= bytes_of(group);
        esk_commits_change(&group->queue_totals, (const void *)rows.data,
                           rows.size / sizeof(struct esk_committed));
        offsets->bytes += bytes_of(group);
    }
    esk_buffer_fini(&rows);
    return err;
}

static enum esk_err apply_queue_schedules(struct esk_offsets *offsets,
                                          const struct esk_offsets_queue_scheduled *change,
                                          struct esk_error *error) {
    const struct esk_offsets_queue_counted counted = {change->group, change->patches,
                                                      change->totals};
    struct esk_buffer rows = {0};
    enum esk_err err = esk_schedule_rows_decode(change->schedules, &rows, error);
    err = err ? err : apply_queue_totals(offsets, &counted, error);
    if (err == ESK_OK) {
        esk_schedule_rows_apply(find_or_add(offsets, change->group), &rows);
    }
    esk_buffer_fini(&rows);
    return err;
}

static enum esk_err apply_awaited(struct esk_offsets *offsets,
                                  const struct esk_offsets_topic_awaited *change,
                                  struct esk_error *error) {
    if (esk_id_check(change->group, "group", nullptr) != ESK_OK) {
        return esk_fail(error, ESK_ERR_CORRUPT, "a share group has no valid name");
    }
    struct esk_consumer_group_state *group = find_or_add(offsets, change->group);
    offsets->bytes -= bytes_of(group);
    group->is_queue = true;
    esk_awaited_topics_set(group, change->name, true);
    offsets->bytes += bytes_of(group);
    return ESK_OK;
}

/* Removes a deleted topic from all groups, and deletes the groups that have no state left. */
static void apply_drop(struct esk_offsets *offsets, const struct esk_offsets_change *change) {
    const struct esk_offsets_named_topic_dropped drop =
        change->kind == ESK_OFFSETS_NAMED_TOPIC_DROPPED
            ? change->named_topic_dropped
            : (struct esk_offsets_named_topic_dropped){.topic = change->topic_dropped.topic};
    const uint64_t topic = drop.topic;
    struct esk_consumer_group_state **empty = nullptr;
    size_t empty_count = 0;
    size_t position = 0;
    void *value;
    if (offsets->observer != nullptr) {
        offsets->observer->topic_dropped(offsets->observer, topic);
    }
    while (esk_map_next(&offsets->groups, &position, nullptr, &value)) {
        struct esk_consumer_group_state *group = value;
        offsets->bytes -= bytes_of(group);
        if (drop.is_awaited && group->is_queue && !esk_topic_is_new_to(group, topic)) {
            esk_awaited_topics_set(group, drop.name, esk_consumer_group_reads(group, topic));
        }
        for (size_t i = esk_commits_position(&group->commits, topic, 0);
             i < group->commits.count && group->commits.items[i].topic == topic; i++) {
            keep_tombstone(offsets, group, topic, group->commits.items[i].partition);
        }
        esk_commits_drop_topic(&group->commits, topic);
        esk_commits_drop_topic(&group->source_commits, topic);
        esk_commits_drop_topic(&group->started_topics, topic);
        esk_commits_drop_topic(&group->queue_totals, topic);
        esk_commits_drop_topic(&group->removed, topic);
        esk_commits_drop_topic(&group->notes, topic);
        esk_commits_drop_topic(&group->windows, topic);
        esk_commits_drop_topic(&group->window_indexes, topic);
        esk_stored_schedules_drop_topic(&group->schedules, topic);
        offsets->bytes += bytes_of(group);
        offsets->assignment_bytes -= assignment_bytes_of(&group->membership);
        group->generation += esk_membership_drop_topic(&group->membership, topic);
        offsets->assignment_bytes += assignment_bytes_of(&group->membership);
        if (has_nothing(group)) {
            empty = esk_realloc(empty, (empty_count + 1) * sizeof(*empty));
            empty[empty_count++] = group;
        }
    }
    for (size_t i = 0; i < empty_count; i++) {
        apply_deleted(offsets, esk_consumer_group_name(empty[i]));
    }
    free(empty);
    esk_staged_drop_topic(&offsets->staged, topic);
    esk_tombstones_name_topic(&offsets->tombstones, topic, drop.name);
}

static enum esk_err apply_assigned(struct esk_offsets *offsets,
                                   const struct esk_offsets_group_assigned *change,
                                   struct esk_error *error) {
    if (esk_id_check(change->group, "group", nullptr) != ESK_OK ||
        change->generation > GENERATION_MAX) {
        return esk_fail(error, ESK_ERR_CORRUPT,
                        "a rebalance's group has no valid name or generation");
    }
    struct esk_membership membership;
    enum esk_err err = esk_membership_decode(change->membership, &membership, error);
    if (err != ESK_OK) {
        return err;
    }
    struct esk_consumer_group_state *group = find_or_add(offsets, change->group);
    forget_members(offsets, group);
    replace_members(offsets, group, membership);
    group->generation =
        change->generation > group->generation ? change->generation : group->generation + 1;
    return ESK_OK;
}

/* The entry has two forms. After a rebalance, `membership` holds the members and the partitions
 * that each shall get (the target assignment of KIP-848), and a new generation begins. Otherwise it
 * is empty, and only the states of existing members change as they move towards that target. */
static enum esk_err apply_server_assigned(struct esk_offsets *offsets,
                                          const struct esk_offsets_served_changed *change,
                                          struct esk_error *error) {
    struct esk_membership nobody = {0}, decoded = {0};
    struct esk_consumer_group_state *group = esk_map_get(&offsets->groups, change->group);
    struct esk_membership *before = group != nullptr ? &group->membership : &nobody;
    bool is_rebalance = change->membership.size > 0;
    if (esk_id_check(change->group, "group", nullptr) != ESK_OK ||
        change->generation > GENERATION_MAX || change->time_ms < 0 ||
        (!is_rebalance && before->group_metadata == nullptr)) {
        return esk_fail(error, ESK_ERR_CORRUPT,
                        "member states have no valid group, generation or time");
    }
    const size_t bytes_before = esk_member_states_bytes(before);
    enum esk_err err =
        is_rebalance ? esk_membership_decode(change->membership, &decoded, error) : ESK_OK;
    if (err == ESK_OK) {
        err = esk_member_states_decode(change->member_states, change->group_metadata, before,
                                       is_rebalance ? &decoded : before, error);
    }
    if (err != ESK_OK) {
        esk_membership_fini(&decoded);
        return err;
    }
    group = find_or_add(offsets, change->group);
    if (is_rebalance) {
        replace_members(offsets, group, decoded);
        group->generation =
            change->generation > group->generation ? change->generation : group->generation + 1;
    }
    offsets->member_state_bytes += esk_member_states_bytes(&group->membership) - bytes_before;
    group->metadata_ms = change->time_ms;
    return ESK_OK;
}

static enum esk_err apply_classic_metadata(struct esk_offsets *offsets,
                                           const struct esk_offsets_classic_stored *change,
                                           struct esk_error *error) {
    if (esk_id_check(change->group, "group", nullptr) != ESK_OK || change->generation == 0 ||
        change->generation > INT32_MAX || change->time_ms < 0) {
        return esk_fail(error, ESK_ERR_CORRUPT,
                        "a classic group's metadata has no valid name, generation or time");
    }
    enum esk_err err = esk_classic_metadata_check(change->classic_metadata, error);
    if (err != ESK_OK) {
        return err;
    }
    struct esk_consumer_group_state *group = find_or_add(offsets, change->group);
    forget_members(offsets, group);
    group->classic_metadata = esk_block_copy(change->classic_metadata);
    group->metadata_ms = change->time_ms;
    group->generation = change->generation;
    return ESK_OK;
}

static enum esk_err apply_reset(struct esk_offsets *offsets,
                                const struct esk_offsets_commits_reset *change,
                                struct esk_error *error) {
    if (change->starts.size % 8 != 0) {
        return esk_fail(error, ESK_ERR_CORRUPT, "a reset of commits has a truncated offset");
    }
    for (size_t at = 0; at < change->starts.size; at += 8) {
        if (esk_load_u64(change->starts.data + at) == ESK_NO_COMMIT) {
            return esk_fail(error, ESK_ERR_CORRUPT, "a reset of commits has an invalid offset");
        }
    }
    size_t position = 0;
    void *value;
    while (esk_map_next(&offsets->groups, &position, nullptr, &value)) {
        struct esk_consumer_group_state *group = value;
        offsets->bytes -= bytes_of(group);
        esk_commits_drop_topic(&group->windows, change->topic);
        esk_commits_drop_topic(&group->window_indexes, change->topic);
        esk_stored_schedules_drop_topic(&group->schedules, change->topic);
        offsets->bytes += bytes_of(group);
        for (size_t i = esk_commits_position(&group->commits, change->topic, 0);
             i < group->commits.count && group->commits.items[i].topic == change->topic &&
             group->commits.items[i].partition < change->starts.size / 8;
             i++) {
            struct esk_committed *commit = &group->commits.items[i];
            commit->offset = esk_load_u64(change->starts.data + (size_t)commit->partition * 8);
            commit->leader_epoch = -1;
            commit->negative_offset = 0;
            if (esk_committed_origin(commit) == ESK_COMMIT_MIRRORED) {
                esk_committed_set_origin(commit, ESK_COMMIT_BY_CLIENT);
            }
            report_commits(offsets, group, commit, 1);
        }
    }
    return ESK_OK;
}

static enum esk_err apply_change(struct esk_offsets *offsets,
                                 const struct esk_offsets_change *change, struct esk_error *error) {
    switch (change->kind) {
    case ESK_OFFSETS_OFFSET_COMMITTED:
        return apply_commit(offsets, &change->offset_committed, error);
    case ESK_OFFSETS_OFFSETS_COMMITTED:
        return apply_commits(offsets, &change->offsets_committed, error);
    case ESK_OFFSETS_QUEUE_STORED:
        return apply_queue(offsets, &change->queue_stored, error);
    case ESK_OFFSETS_QUEUE_COUNTED:
        return apply_queue_totals(offsets, &change->queue_counted, error);
    case ESK_OFFSETS_QUEUE_SCHEDULED:
        return apply_queue_schedules(offsets, &change->queue_scheduled, error);
    case ESK_OFFSETS_QUEUE_PATCHED:
        return apply_queue_patches(offsets, &change->queue_patched, error);
    case ESK_OFFSETS_CLASSIC_STORED:
        return apply_classic_metadata(offsets, &change->classic_stored, error);
    case ESK_OFFSETS_TRANSACTION_CHANGED:
        return esk_transaction_table_apply(&offsets->transactions, &change->transaction_changed,
                                           error);
    case ESK_OFFSETS_TRANSACTION_FORGOTTEN:
        esk_transaction_table_forget(&offsets->transactions,
                                     change->transaction_forgotten.transactional_id);
        return ESK_OK;
    case ESK_OFFSETS_OFFSETS_STAGED:
    case ESK_OFFSETS_OFFSETS_STAGED_IN_ORDER:
        return esk_staged_add(&offsets->staged, change, error);
    case ESK_OFFSETS_OFFSETS_MARKED:
        esk_staged_end(&offsets->staged, &change->offsets_marked, commit_stage);
        return ESK_OK;
    case ESK_OFFSETS_SERVED_CHANGED:
        return apply_server_assigned(offsets, &change->served_changed, error);
    case ESK_OFFSETS_TOPIC_DROPPED:
    case ESK_OFFSETS_NAMED_TOPIC_DROPPED:
        apply_drop(offsets, change);
        return ESK_OK;
    case ESK_OFFSETS_TOPIC_AWAITED:
        return apply_awaited(offsets, &change->topic_awaited, error);
    case ESK_OFFSETS_TOMBSTONE_KEPT:
        return apply_tombstone(offsets, &change->tombstone_kept, error);
    case ESK_OFFSETS_GROUP_ASSIGNED:
        return apply_assigned(offsets, &change->group_assigned, error);
    case ESK_OFFSETS_GROUP_DELETED:
        apply_deleted(offsets, change->group_deleted.group);
        return ESK_OK;
    case ESK_OFFSETS_GROUP_PURGED:
        esk_staged_drop_group(&offsets->staged, change->group_purged.group);
        apply_deleted(offsets, change->group_purged.group);
        return ESK_OK;
    case ESK_OFFSETS_OFFSETS_OVERRIDDEN:
        return apply_override(offsets, &change->offsets_overridden, error);
    case ESK_OFFSETS_OFFSETS_COPIED:
        return apply_copied(offsets, &change->offsets_copied, error);
    case ESK_OFFSETS_OFFSETS_EXPIRED:
        return apply_expired(offsets, &change->offsets_expired, error);
    case ESK_OFFSETS_EXPIRY_STARTED:
        if (offsets->expiry_started_ms == 0) {
            offsets->expiry_started_ms = change->expiry_started.time_ms;
        }
        return ESK_OK;
    case ESK_OFFSETS_SHARE_TOPIC_STARTED:
    case ESK_OFFSETS_CONSUMER_TOPIC_STARTED:
        return apply_topic_started(offsets, change, error);
    case ESK_OFFSETS_COMMITS_RESET:
        return apply_reset(offsets, &change->commits_reset, error);
    }
    return ESK_OK;
}

static enum esk_err machine_apply(struct esk_state_machine *machine, const struct esk_entry *entry,
                                  struct esk_error *error) {
    struct esk_offsets_change change;
    enum esk_err err = esk_offsets_decode(entry->payload, &change, error);
    return err ? err
               : apply_change(ESK_CONTAINER(machine, struct esk_offsets, machine), &change, error);
}

/* Emits the block as a payload and releases it. */
static void emit_block(struct esk_block *block,
                       void (*emit)(void *context, struct esk_slice payload), void *context) {
    emit(context, esk_slice(block->data, block->size));
    esk_block_release(block);
}

/* Emits a share group's windows (delivery states) into a snapshot. They must follow the group's
 * committed offsets, because applying a commit drops the partition's window. The last payload has
 * no row, and only marks the group as a share group. */
static void emit_queue(const struct esk_consumer_group_state *group,
                       void (*emit)(void *context, struct esk_slice payload), void *context) {
    struct esk_buffer row = {0};
    for (size_t i = 0; i <= group->windows.count && group->is_queue; i++) {
        row.size = 0;
        if (i < group->windows.count) {
            esk_queue_row_encode(&group->windows.items[i], &row);
        }
        emit_block(esk_queue_state_payload(group, esk_buffer_slice(&row)), emit, context);
    }
    for (size_t i = 0; i < group->queue_totals.count; i++) {
        row.size = 0;
        esk_queue_row_encode(&group->queue_totals.items[i], &row);
        emit_block(esk_queue_totals_payload(esk_consumer_group_name(group), esk_slice("", 0),
                                            esk_buffer_slice(&row)),
                   emit, context);
    }
    esk_buffer_fini(&row);
}

static void emit_group(const struct esk_consumer_group_state *group,
                       void (*emit)(void *context, struct esk_slice payload), void *context) {
    struct esk_slice name = esk_consumer_group_name(group);
    if (group->classic_metadata != nullptr && !ESK_MUTATED(CLASSIC_NOT_IN_SNAPSHOT)) {
        emit_block(esk_offsets_classic_metadata_payload(name, (uint32_t)group->generation,
                                                        group->metadata_ms,
                                                        esk_consumer_group_classic_metadata(group)),
                   emit, context);
    } else if (group->membership.group_metadata != nullptr) {
        emit_block(esk_offsets_server_assigned_payload(name, group->generation, group->metadata_ms,
                                                       &group->membership,
                                                       &(struct esk_membership){0}, true),
                   emit, context);
    } else if (group->generation > 0) {
        emit_block(esk_offsets_assign_payload(name, group->generation, &group->membership), emit,
                   context);
    }
    for (size_t i = 0; i < group->commits.count; i += SNAPSHOT_COMMITS_MAX) {
        size_t left = group->commits.count - i;
        size_t count = ESK_MIN(left, SNAPSHOT_COMMITS_MAX);
        emit_block(esk_offsets_commit_payload(name, &group->commits.items[i], count), emit,
                   context);
    }
    for (size_t i = 0; i < group->started_topics.count; i++) {
        const struct esk_committed *row = &group->started_topics.items[i];
        emit_block(esk_offsets_topic_started_payload(name, group->is_queue, row->topic,
                                                     (uint32_t)row->offset),
                   emit, context);
    }
}

static void machine_snapshot(struct esk_state_machine *machine,
                             void (*emit)(void *context, struct esk_slice payload), void *context) {
    struct esk_offsets *offsets = ESK_CONTAINER(machine, struct esk_offsets, machine);
    struct esk_sorted_names *names = &offsets->group_names;
    for (size_t i = esk_sorted_names_after(names, ""); i < names->count; i++) {
        const struct esk_consumer_group_state *group = esk_offsets_group_at(offsets, i);
        emit_group(group, emit, context);
        emit_queue(group, emit, context);
        esk_stored_schedules_snapshot(group, emit, context);
        esk_awaited_topics_snapshot(group, emit, context);
        esk_source_commits_snapshot(group, emit, context);
    }
    esk_transaction_table_snapshot(&offsets->transactions, emit, context);
    esk_staged_snapshot(&offsets->staged, emit, context);
    if (offsets->expiry_started_ms != 0) {
        emit_block(esk_offsets_expiry_started_payload(offsets->expiry_started_ms), emit, context);
    }
    esk_tombstones_snapshot(&offsets->tombstones, emit, context);
}

static void machine_clear(struct esk_state_machine *machine) {
    struct esk_offsets *offsets = ESK_CONTAINER(machine, struct esk_offsets, machine);
    esk_offsets_fini(offsets);
    esk_offsets_init(offsets);
}

static const struct esk_state_machine_ops machine_ops = {
    .apply = machine_apply, .snapshot = machine_snapshot, .clear = machine_clear};

void esk_offsets_init(struct esk_offsets *offsets) {
    *offsets =
        (struct esk_offsets){.machine = {.ops = &machine_ops, .entry_kind = ESK_ENTRY_OFFSETS}};
    esk_map_init(&offsets->groups);
    esk_staged_init(&offsets->staged);
    esk_tombstones_init(&offsets->tombstones);
}

void esk_offsets_fini(struct esk_offsets *offsets) {
    size_t position = 0;
    void *group;
    while (esk_map_next(&offsets->groups, &position, nullptr, &group)) {
        group_destroy(offsets, group);
    }
    if (offsets->observer != nullptr) {
        offsets->observer->destroy(offsets->observer);
        offsets->observer = nullptr;
    }
    esk_map_fini(&offsets->groups);
    esk_sorted_names_fini(&offsets->group_names);
    esk_transaction_table_fini(&offsets->transactions);
    esk_staged_fini(&offsets->staged);
    esk_tombstones_fini(&offsets->tombstones);
}

const struct esk_consumer_group_state *esk_offsets_group(const struct esk_offsets *offsets,
                                                         struct esk_slice name) {
    return esk_map_get(&offsets->groups, name);
}

const struct esk_consumer_group_state *esk_offsets_group_at(const struct esk_offsets *offsets,
                                                            size_t index) {
    return (const void *)(offsets->group_names.items[index] -
                          offsetof(struct esk_consumer_group_state, name));
}

size_t esk_offsets_find(const struct esk_offsets *offsets, struct esk_slice group,
                        const struct esk_committed **commits) {
    const struct esk_consumer_group_state *found = esk_offsets_group(offsets, group);
    if (found == nullptr) {
        return 0;
    }
    *commits = found->commits.items;
    return found->commits.count;
}

void esk_offsets_each(const struct esk_offsets *offsets,
                      void (*visit)(void *context, const struct esk_consumer_group_state *group),
                      void *context) {
    size_t position = 0;
    void *value;
    while (esk_map_next(&offsets->groups, &position, nullptr, &value)) {
        visit(context, value);
    }
}

bool esk_consumer_group_reads(const struct esk_consumer_group_state *group, uint64_t topic) {
    size_t at = esk_commits_position(&group->commits, topic, 0);
    return at < group->commits.count && group->commits.items[at].topic == topic;
}

uint32_t esk_offsets_partition(struct esk_slice group, uint32_t count) {
    return (uint32_t)esk_partition_for_key(ESK_PARTITIONER_FNV1A, group, (int32_t)count);
}
