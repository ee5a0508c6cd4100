/* SPDX-License-Identifier: Apache-2.0 */
/* A part is a node's data directory as a power cut would have left it, with the files of only some
 * replicas. Each part is recovered by itself, like an old layout of journals when the number of
 * shards changes. The catalogue is recovered first, because it says which partitions exist.
 *
 * A restore that fails here leaves the folder of the parts, and no broker starts on that. Collected
 * parts can be merged again, because no file moves, and their journals stay valid. */
#include "broker/lifecycle/merge_private.h"

#include "backup/cluster.h"
#include "base/min_max.h"
#include "broker/lifecycle/reconcile_private.h"
#include "broker/lifecycle/start_private.h"
#include "partition/audit.h"
#include "partition/salvage.h"
#include "recovery/plan.h"

#include <inttypes.h>
#include <stdlib.h>

#define SNAPSHOT_BYTES_MAX ((size_t)1 << 30) /* The same limit as for a snapshot file. */

struct part {
    char *folder;
    char *groups_folder;
    struct eski_layout layout;
    uint64_t *group_ids; /* In ascending order. */
    size_t group_count;
};

struct merge {
    struct esk_broker *broker;
    char *folder;
    struct esk_buffer parts;
    const struct eski_layout *own;
    struct esk_catalogue catalogue;
    struct esk_offsets *offsets; /* The state of each offset partition in a collected part. */
    struct esk_buffer *states;
    struct esk_error *error;
};

static char *parts_folder(const struct esk_broker *broker, const struct eski_layout *own) {
    if (own->layout == 0) {
        return esk_text_format("%s/" ESK_BACKUP_PARTS_FOLDER, broker->data_folder);
    }
    return esk_text_format("%s/" ESKI_COLLECTED_PARTS_FOLDER "/%" PRIu64, broker->data_folder,
                           own->layout);
}

static bool is_collected(const struct merge *merge) {
    return merge->own->layout != 0;
}

bool eski_merge_is_due(const struct esk_broker *broker, struct eski_layout *own) {
    struct esk_platform *platform = broker->options.platform;
    if (!broker->options.is_restored) {
        return false;
    }
    if (eski_layout_load(platform, broker->data_folder, own, &(struct esk_error){0}) != ESK_OK) {
        *own = (struct eski_layout){0};
    }
    ESK_CLEANUP_FREE char *folder = parts_folder(broker, own);
    return eski_has_folder(platform, folder);
}

/* --- Recovering each node's part of the backup --- */

static enum esk_err add_part(void *context, const char *name, bool is_folder) {
    struct merge *merge = context;
    if (!is_folder || strcmp(name, ESKI_COMPLETIONS_FOLDER) == 0) {
        return ESK_OK;
    }
    struct part part = {.folder = esk_text_format("%s/%s", merge->folder, name)};
    struct esk_storage storage = merge->broker->storage;
    storage.folder = part.groups_folder = esk_text_format("%s/groups", part.folder);
    enum esk_err err = eski_layout_load(storage.platform, part.folder, &part.layout, merge->error);
    if (err == ESK_OK) {
        err = esk_raft_group_files_list(&storage, &part.group_ids, &part.group_count, nullptr,
                                        nullptr, merge->error);
    }
    if (is_collected(merge) && strcmp(name, "0") == 0) {
        free(part.folder);
        part.folder = esk_text_copy(merge->broker->data_folder);
    }
    esk_buffer_append(&merge->parts, &part, sizeof(part));
    return err;
}

static bool has_catalogue(const struct part *part) {
    return part->group_count > 0 && part->group_ids[0] == ESK_CATALOGUE_GROUP;
}

/* Returns whether the group's topic is newer than the catalogue, which has lost its last entries.
 * The store may know it, or its files go to lost/, so they must get all its records. */
static bool is_unknown(const struct merge *merge, uint64_t group_id) {
    return is_collected(merge) && group_id >= merge->catalogue.next_group;
}

/* A replica that was being added may have no state yet. Only a partial backup has such replicas. */
static enum esk_err recover_replica(struct merge *merge, struct esk_log_shard *log,
                                    uint64_t group_id) {
    const struct esk_topic *topic = esk_catalogue_topic_of(&merge->catalogue, group_id);
    struct esk_partition_spec spec = {.group_id = group_id, .survives_alone = true};
    if (group_id == ESK_CATALOGUE_GROUP) {
        spec.machine = &merge->catalogue.machine;
    } else if (is_collected(merge) && group_id < merge->catalogue.first_topic_group) {
        spec.machine = &merge->offsets[group_id - ESK_FIRST_OFFSET_GROUP].machine;
    } else if (topic != nullptr && esk_log_shard_knows(log, group_id)) {
        spec.settings = topic->config;
    } else if (is_unknown(merge, group_id)) {
        esk_topic_config_init(&spec.settings);
    } else {
        return ESK_OK;
    }
    if (spec.machine != nullptr) { /* A salvage may load it again, from less of its data. */
        spec.machine->ops->clear(spec.machine);
        if (spec.machine->ops->restored != nullptr) { /* Its log may have no snapshot. */
            spec.machine->ops->restored(spec.machine);
        }
    }
    return esk_log_shard_recover_partition(log, &spec, nullptr, nullptr, merge->error);
}

static char *completion_path(const struct merge *merge, uint64_t group_id, const char *suffix) {
    return esk_text_format("%s/" ESKI_COMPLETIONS_FOLDER "/%016" PRIx64 "%s", merge->folder,
                           group_id, suffix);
}

static enum esk_err mend_replica(struct merge *merge, struct esk_partition *partition) {
    const struct esk_broker_options *options = &merge->broker->options;
    const uint64_t group_id = esk_partition_group_id(partition);
    const struct esk_topic *topic = esk_catalogue_topic_of(&merge->catalogue, group_id);
    ESK_CLEANUP_FREE char *mark = completion_path(merge, group_id, ESKI_DAMAGED_SUFFIX);
    uint32_t number = 0;
    if (topic == nullptr) {
        return ESK_OK;
    }
    esk_group_partition(&topic->groups, group_id, &number);
    const struct esk_loss_recorder recorder = {eski_resumed_loss_record, merge->broker};
    return esk_partition_mend(partition, eski_has_folder(options->platform, mark), &recorder,
                              esk_plan_partition(options->plan, topic->name, number), merge->error);
}

static enum esk_err complete_replica(struct merge *merge, struct esk_partition *partition) {
    const uint64_t group_id = esk_partition_group_id(partition);
    ESK_CLEANUP_FREE char *path = completion_path(merge, group_id, "");
    struct esk_file *file = nullptr;
    enum esk_err err =
        esk_file_open(merge->broker->options.platform, path, ESK_FILE_READ, &file, merge->error);
    if (err != ESK_OK && err != ESK_ERR_NOT_FOUND) {
        return err;
    }
    eski_plan_lost_entries(merge->broker, partition);
    err = esk_partition_complete(partition, file, merge->error);
    if (err == ESK_OK &&
        (file != nullptr || esk_partition_lacks_entries(partition) ||
         esk_partition_rebuilt_transactions(partition) != ESK_TRANSACTIONS_AS_STORED)) {
        err = eski_reconcile_record_completed(merge->broker, group_id, merge->error);
    }
    esk_file_close(file);
    return err ? err : mend_replica(merge, partition);
}

static enum esk_err keep_replica(struct merge *merge, const struct part *part,
                                 const struct esk_raft_group_state *state) {
    const struct esk_broker *broker = merge->broker;
    esk_buffer_append(merge->states, state, sizeof(*state));
    if (is_collected(merge)) {
        return ESK_OK;
    }
    ESK_CLEANUP_FREE char *from =
        esk_text_format("%s/%016" PRIx64, part->groups_folder, state->group_id);
    ESK_CLEANUP_FREE char *to =
        esk_text_format("%s/%016" PRIx64, broker->groups_folder, state->group_id);
    return esk_path_rename(broker->options.platform, from, to, merge->error);
}

/* Replays the Raft groups at the indexes [first, end) of part->group_ids that the journal has. */
static enum esk_err replay_journal(struct merge *merge, const struct part *part,
                                   const struct esk_log_shard_options *options, size_t first,
                                   size_t end, struct esk_log_shard **log) {
    enum esk_err err = esk_log_shard_recover(options, log, merge->error);
    for (size_t i = first; i < end && err == ESK_OK; i++) {
        if (part->group_ids[i] % part->layout.journal_count == options->journal.shard) {
            err = recover_replica(merge, *log, part->group_ids[i]);
        }
    }
    if (err == ESK_OK) {
        esk_log_shard_ignore_downtime(*log);
        err = esk_log_shard_replay(*log, UINT64_MAX, merge->error);
    }
    return err ? err : esk_log_shard_verify(*log, merge->error);
}

/* Recovers and checkpoints those Raft groups at the indexes [first, end) of part->group_ids that
 * belong to the journal of shard `index`. */
static enum esk_err checkpoint_journal(struct merge *merge, const struct part *part, uint32_t index,
                                       size_t first, size_t end) {
    struct esk_broker *broker = merge->broker;
    struct esk_storage storage = broker->storage;
    struct esk_salvage salvage = {.accepts_loss = true,
                                  .keeps_all = true,
                                  .may_be_patched = true,
                                  .naming_context = &broker->shards[0]};
    struct esk_log_shard_options options;
    struct esk_log_shard *log = nullptr;
    struct esk_raft_group_state *states = nullptr;
    size_t count = 0;
    char *journal = eski_layout_journal(part->folder, part->layout.layout, index);
    storage.folder = is_collected(merge) ? broker->groups_folder : part->groups_folder;
    eski_shard_options(broker, 0, journal, &options);
    options.journal.shard = index;
    options.storage = &storage;
    options.salvage = is_collected(merge) ? &salvage : nullptr;
    esk_u64_map_init(&salvage.failures);
    enum esk_err err = replay_journal(merge, part, &options, first, end, &log);
    while (err == ESK_OK && salvage.needs_another_pass) {
        salvage.needs_another_pass = false;
        esk_log_shard_destroy(log);
        log = nullptr;
        err = replay_journal(merge, part, &options, first, end, &log);
    }
    esk_u64_map_fini(&salvage.failures);
    size_t position = 0;
    for (struct esk_partition *partition;
         err == ESK_OK && is_collected(merge) &&
         (partition = esk_log_shard_next_partition(log, &position)) != nullptr;) {
        err = complete_replica(merge, partition);
    }
    if (err == ESK_OK) {
        err = esk_log_shard_checkpoint_all(log, &states, &count, merge->error);
    }
    if (log != nullptr) {
        esk_log_shard_destroy(log);
    }
    for (size_t i = 0; i < count && err == ESK_OK; i++) {
        err = keep_replica(merge, part, &states[i]);
    }
    if (err != ESK_OK) {
        esk_wrap(merge->error, "the data of node %u", part->layout.node);
    }
    free(states);
    free(journal);
    return err;
}

/* --- Restoring the offset partitions from their snapshots --- */

static void note_commits(void *newest_ms, const struct esk_consumer_group_state *group) {
    for (size_t i = 0; i < group->commits.count; i++) {
        *(int64_t *)newest_ms = ESK_MAX(*(int64_t *)newest_ms, group->commits.items[i].time_ms);
    }
}

/* Compares the latest commits, for a replica whose Raft index has not told which state is newer. */
static bool is_newer(struct esk_slice snapshot, const struct esk_offsets *replica) {
    struct esk_offsets offsets;
    int64_t replica_ms = 0, snapshot_ms = 0;
    enum esk_err err = ESK_OK;
    esk_offsets_init(&offsets);
    for (struct esk_reader reader = esk_reader(snapshot); !err && esk_reader_left(&reader) > 0;) {
        const struct esk_entry entry = {.kind = ESK_ENTRY_OFFSETS,
                                        .payload = esk_read_bytes(&reader, esk_read_u32(&reader))};
        err = offsets.machine.ops->apply(&offsets.machine, &entry, &(struct esk_error){0});
    }
    esk_offsets_each(&offsets, note_commits, &snapshot_ms);
    esk_offsets_each(replica, note_commits, &replica_ms);
    esk_offsets_fini(&offsets);
    return err == ESK_OK && snapshot_ms > replica_ms;
}

/* Stores the backup's snapshot of an offset partition as the next state of its Raft log, unless a
 * directory's replica is at least as new. */
static enum esk_err add_offset_partition(struct merge *merge, uint64_t group_id) {
    const struct esk_storage *storage = &merge->broker->storage;
    const uint64_t replica = esk_replica_id(merge->broker->node, 0);
    ESK_CLEANUP_FREE char *path =
        esk_text_format("%s/" ESK_BACKUP_OFFSETS_PREFIX "%" PRIu64, merge->folder, group_id);
    ESK_CLEANUP_FREE char *mark = completion_path(merge, group_id, ESKI_OUTDATED_SUFFIX);
    ESK_CLEANUP_FREE uint8_t *bytes = nullptr;
    size_t size = 0, at = 0, count = merge->states->size / sizeof(struct esk_raft_group_state);
    enum esk_err err =
        esk_file_load(storage->platform, path, SNAPSHOT_BYTES_MAX, &bytes, &size, merge->error);
    if (err != ESK_OK) { /* report_absent_partitions reports a partition without any state. */
        return err == ESK_ERR_NOT_FOUND ? ESK_OK : err;
    }
    while (at < count &&
           ((struct esk_raft_group_state *)merge->states->data)[at].group_id != group_id) {
        at++;
    }
    if (at == count) {
        const struct esk_raft_group_state empty = {0};
        esk_buffer_append(merge->states, &empty, sizeof(empty));
    } else if (!eski_has_folder(storage->platform, mark) &&
               !is_newer(esk_slice(bytes, size),
                         &merge->offsets[group_id - ESK_FIRST_OFFSET_GROUP])) {
        return ESK_OK;
    }
    struct esk_raft_group_state *state = (struct esk_raft_group_state *)merge->states->data + at;
    const uint64_t index = state->checkpoint.applied_index + 1, term = ESK_MAX(state->term, 1);
    *state = (struct esk_raft_group_state){.group_id = group_id,
                                           .replica = replica,
                                           .term = term,
                                           .commit_index = index,
                                           .configuration = esk_configuration_of_one(replica),
                                           .checkpoint = {.applied_index = index,
                                                          .applied_term = term,
                                                          .segment_timestamp_ms = -1,
                                                          .snapshot_index = index}};
    return esk_snapshot_store(storage, group_id, index, term, esk_slice(bytes, size), merge->error);
}

/* --- Merging all parts of the backup into the data directory --- */

static enum esk_err checkpoint_parts(struct merge *merge, const struct part *parts, size_t count,
                                     const struct part *with_catalogue) {
    uint32_t offset_partitions = merge->broker->options.offset_partitions;
    merge->offsets = esk_alloc_zeroed(offset_partitions, sizeof(*merge->offsets));
    for (uint32_t i = 0; i < offset_partitions; i++) {
        esk_offsets_init(&merge->offsets[i]);
    }
    enum esk_err err = checkpoint_journal(merge, with_catalogue, 0, 0, 1);
    for (const struct part *part = parts; part < parts + count; part++) {
        for (uint32_t index = 0; index < part->layout.journal_count && err == ESK_OK; index++) {
            err = checkpoint_journal(merge, part, index, has_catalogue(part), part->group_count);
        }
    }
    for (uint32_t i = 0; i < offset_partitions; i++) {
        err = err ? err : add_offset_partition(merge, ESK_FIRST_OFFSET_GROUP + (uint64_t)i);
        esk_offsets_fini(&merge->offsets[i]);
    }
    free(merge->offsets);
    return err;
}

static int compare_group_states(const void *a, const void *b) {
    const struct esk_raft_group_state *left = a, *right = b;
    return (left->group_id > right->group_id) - (left->group_id < right->group_id);
}

static enum esk_err report_absent_partitions(struct merge *merge) {
    struct esk_raft_group_state *states = (void *)merge->states->data;
    size_t count = merge->states->size / sizeof(*states);
    enum esk_err err = ESK_OK;
    qsort(states, count, sizeof(*states), compare_group_states);
    for (uint64_t id = ESK_FIRST_OFFSET_GROUP; id != ESK_NO_GROUP && err == ESK_OK;
         id = esk_catalogue_next_group(&merge->catalogue, id)) {
        const struct esk_raft_group_state key = {.group_id = id};
        if (bsearch(&key, states, count, sizeof(key), compare_group_states) == nullptr) {
            err =
                eski_report_lost(merge->broker, &merge->catalogue, id,
                                 "no source has this partition, so it starts empty", merge->error);
        }
    }
    return err;
}

static enum esk_err merge_listed(struct merge *merge, const struct part *parts, size_t count) {
    struct esk_broker *broker = merge->broker;
    const struct part *first = parts;
    while (first < parts + count && !has_catalogue(first)) {
        first++;
    }
    if (count == 0 || first == parts + count) {
        return esk_fail(merge->error, ESK_ERR_CORRUPT, "the backup has no catalogue");
    }
    broker->node = ESK_FIRST_NODE;
    broker->uuid = first->layout.cluster;
    broker->options.offset_partitions = first->layout.offset_partitions;
    broker->is_refounding = true;
    eski_shards_create(broker, 1); /* eski_shard_options needs a shard. */
    atomic_store(&broker->feature_level, esk_feature_level()); /* No other node remains. */
    esk_catalogue_init(&merge->catalogue,
                       ESK_FIRST_OFFSET_GROUP + (uint64_t)broker->options.offset_partitions);
    esk_keys_share(&merge->catalogue.keys, broker->usages);
    enum esk_err err = checkpoint_parts(merge, parts, count, first);
    if (err == ESK_OK) {
        err = report_absent_partitions(merge);
    }
    esk_catalogue_fini(&merge->catalogue);
    eski_shards_destroy(broker);
    if (err != ESK_OK) {
        return err;
    }
    return esk_folder_sync(broker->options.platform, broker->groups_folder, merge->error);
}

enum esk_err eski_merge_parts(struct esk_broker *broker, const struct eski_layout *own,
                              struct esk_buffer *states, struct esk_error *error) {
    struct merge merge = {
        .broker = broker,
        .folder = parts_folder(broker, own),
        .own = own,
        .states = states,
        .error = error,
    };
    enum esk_err err =
        esk_folder_list(broker->options.platform, merge.folder, add_part, &merge, error);
    struct part *parts = (void *)merge.parts.data;
    size_t count = merge.parts.size / sizeof(*parts);
    if (err == ESK_OK) {
        err = merge_listed(&merge, parts, count);
    }
    for (size_t i = 0; i < count; i++) {
        free(parts[i].folder);
        free(parts[i].groups_folder);
        free(parts[i].group_ids);
    }
    esk_buffer_fini(&merge.parts);
    free(merge.folder);
    return err;
}
