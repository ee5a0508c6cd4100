/* SPDX-License-Identifier: Apache-2.0 */
/* Gives consumer groups the commits that only the object store's copy has: those for a partition
 * that no other source has, those of a lost offset partition, and the later ones for a partition
 * that takes later uploads. They become steps, and are then corrected like all commits.
 *
 * In other partitions, a group's own commit stays. It fits the recovered records, so a program
 * produces again whatever it had derived from the records after that commit. */
#include "broker/lifecycle/reconcile_private.h"

#include "recovery/plan.h"
#include "tier/transfer.h"

#include <stdlib.h>

static int compare_commits(const void *one, const void *other) {
    return esk_committed_compare(one, other);
}

/* Returns whether uploads continue a log that some source has. */
static bool is_extended(const struct eski_reconciliation *work,
                        const struct eski_reconciled_log *row) {
    return work->takes_later_uploads && row->log.end_offset > row->own_end;
}

/* Storing a commit resets a share group's window, so a commit within the log would repeat jobs
 * that the window shows as finished. */
static bool is_later(const struct eski_reconciled_log *row,
                     const struct esk_consumer_group_state *group, const struct esk_committed *own,
                     const struct esk_committed *stored) {
    return own == nullptr ||
           (stored->time_ms > own->time_ms && (!group->is_queue || stored->offset >= row->own_end));
}

/* Returns whether to take the commit, and adjusts it. Its time to expiry restarts, and it loses its
 * leader epoch, because the records of a lost partition do. */
static bool fit_commit(const struct eski_reconciliation *work, const struct esk_catalogue *stored,
                       uint32_t number, struct esk_slice group, struct esk_committed *commit) {
    const struct esk_topic *topic = esk_catalogue_topic(stored, commit->topic);
    const struct esk_consumer_group_state *own =
        esk_offsets_group(eski_reconciled_offsets(work, number), group);
    topic = topic != nullptr
                ? esk_catalogue_find_uuid(&work->broker->shards[0].catalogue, topic->uuid.bytes)
                : nullptr;
    if (topic == nullptr || commit->partition >= topic->groups.count) {
        return false;
    }
    const uint64_t group_id = esk_partition_group(&topic->groups, commit->partition);
    struct eski_reconciled_log *row = esk_u64_map_get(&work->by_group, group_id);
    const struct esk_committed *known =
        own != nullptr ? esk_commits_find(&own->commits, topic->topic_id, commit->partition)
                       : nullptr;
    const bool is_lost =
        known == nullptr &&
        (esk_u64_map_get(&work->lost, group_id) != nullptr ||
         esk_u64_map_get(&work->lost, ESK_FIRST_OFFSET_GROUP + (uint64_t)number) != nullptr);
    if (!is_lost && !(is_extended(work, row) && is_later(row, own, known, commit))) {
        return false;
    }
    if (!is_lost && work->broker->options.plan != nullptr) {
        esk_plan_note(work->broker->options.plan,
                      "The groups of %s take their later commits from the store, so they do not "
                      "produce again what they had derived from those records.",
                      topic->name);
    }
    commit->topic = topic->topic_id;
    commit->leader_epoch = -1;
    commit->time_ms = esk_tier_stamp_ms(work->tier);
    esk_recovered_log_record_commit(&row->log, commit);
    return true;
}

static enum esk_err take_entry(struct eski_reconciliation *work, const struct esk_catalogue *stored,
                               struct esk_slice payload, struct esk_error *error) {
    const struct esk_broker_options *options = &work->broker->options;
    struct esk_offsets_change entry;
    enum esk_err err = esk_offsets_decode(payload, &entry, error);
    if (err != ESK_OK || !esk_offsets_kinds[entry.kind].is_restored) {
        return err;
    }
    const bool is_queue = entry.kind == ESK_OFFSETS_QUEUE_STORED;
    ESK_ASSERT(is_queue || entry.kind == ESK_OFFSETS_OFFSETS_COMMITTED);
    const struct esk_slice group =
        is_queue ? entry.queue_stored.group : entry.offsets_committed.group;
    const uint32_t number = esk_offsets_partition(group, options->offset_partitions);
    if (is_queue) { /* The entry only creates the share group. */
        if (!options->only_plans &&
            esk_offsets_group(eski_reconciled_offsets(work, number), group) == nullptr) {
            eski_step_change_offsets(work, number, esk_block_copy(payload));
        }
        return ESK_OK;
    }
    ESK_CLEANUP_FREE struct esk_committed *commits = nullptr;
    size_t count = 0, kept = 0;
    err = esk_commits_decode(entry.offsets_committed.commits, &commits, &count, error);
    for (size_t i = 0; i < count && err == ESK_OK; i++) {
        commits[kept] = commits[i];
        kept += fit_commit(work, stored, number, group, &commits[kept]);
    }
    if (kept > 0 && !options->only_plans) {
        qsort(commits, kept, sizeof(*commits), compare_commits);
        eski_step_change_offsets(work, number, esk_offsets_commit_payload(group, commits, kept));
    }
    return err;
}

/* The store's first copy of the catalogue is made before a tiered topic has its row. */
static bool uses_store(const struct esk_catalogue *catalogue) {
    bool is_used = catalogue->tier_state.topic_count > 0;
    size_t position = 0;
    for (void *topic; !is_used && esk_map_next(&catalogue->by_name, &position, nullptr, &topic);) {
        is_used = ((const struct esk_topic *)topic)->config.tiered;
    }
    return is_used;
}

enum esk_err eski_reconcile_stored_commits(struct eski_reconciliation *work,
                                           struct esk_error *error) {
    const struct esk_catalogue *own = &work->broker->shards[0].catalogue;
    struct esk_recovery_plan *plan = work->broker->options.plan;
    ESK_CLEANUP(esk_stored_catalogue_fini) struct esk_stored_catalogue stored = {0};
    ESK_CLEANUP(esk_buffer_fini) struct esk_buffer entries = {0};
    bool needs_commits = work->lost.count > 0;
    for (size_t i = 0; i < work->log_count; i++) {
        needs_commits |= is_extended(work, &work->logs[i]);
    }
    if (work->tier == nullptr || !needs_commits || !uses_store(own)) {
        return ESK_OK;
    }
    enum esk_err err = eski_reconcile_fetch_catalogue(own, work->tier, &stored, error);
    err = err ? err
              : esk_tier_get_manifest(work->tier,
                                      esk_remote_cluster_path(stored.cluster, ESK_REMOTE_COMMITS),
                                      &(uint64_t){0}, &entries, error);
    for (struct esk_reader reader = esk_reader(esk_buffer_slice(&entries));
         err == ESK_OK && esk_reader_left(&reader) > 0;) {
        err = take_entry(work, &stored.catalogue, esk_read_bytes(&reader, esk_read_u32(&reader)),
                         error);
    }
    if (err == ESK_ERR_CORRUPT && plan != nullptr) {
        esk_plan_note(plan, "The store's copy of the groups' commits is damaged, and is left out.");
    }
    return err == ESK_ERR_NOT_FOUND || err == ESK_ERR_CORRUPT ? ESK_OK : err;
}
