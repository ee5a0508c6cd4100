/* SPDX-License-Identifier: Apache-2.0 */
/* Recovers replicas whose journal has lost entries, or whose files do not match the journal. The
 * aim is to keep as many records as possible, since the replica may have the last copy. A replica
 * is loaded from the remains of the journal, or from its files alone if they reach further or do
 * not match the journal's state. Blocks. */
#include "partition/salvage.h"
#include "partition/log/name.h"
#include "partition/log/tier.h"
#include "partition/recovery/recovery.h"

#include "base/min_max.h"
#include "base/mutation.h"
#include "base/time_units.h"
#include "storage/repair/audit.h"
#include "storage/repair/patch.h"
#include "storage/repair/salvage.h"
#include "storage/repair/set_aside.h"
#include "storage/segment/range.h"

#include <stdlib.h>

/* The source from which a group is loaded. After a failure, the next pass tries a later source. */
enum source {
    FROM_JOURNAL,
    FROM_PADDED_SEGMENTS, /* Like FROM_JOURNAL, with missing segment data padded with zeros. */
    FROM_REMAINING_FILES, /* Like FROM_JOURNAL, without a damaged snapshot or missing old segments.
                           */
    FROM_FILES,
    FROM_NOTHING,
};

static enum source source_of(const struct esk_salvage *salvage, uint64_t group_id) {
    return (enum source)(uintptr_t)esk_u64_map_get(&salvage->failures, group_id);
}

/* Returns true if `err` indicates damaged files. The catalogue is loaded first and refuses a newer
 * feature level, so an unknown version in another group's files is damage. */
static bool is_damage(const struct esk_partition *partition, enum esk_err err) {
    return err == ESK_ERR_CORRUPT || err == ESK_ERR_NOT_FOUND ||
           (err == ESK_ERR_VERSION && !partition->applies_durably);
}

/* Returns the source to try after a failure. A replica with a complete journal has all its entries
 * and votes, so it stays a voter if only its segments are damaged. Repair (partition/repair) later
 * replaces the padding from another copy. */
static enum source next_source(const struct esk_partition *partition) {
    const struct esk_salvage *salvage = partition->shard->options.salvage;
    enum source source = source_of(salvage, partition->group_id);
    if (source == FROM_JOURNAL && partition->machine == nullptr &&
        !partition->recovery->is_salvaged && !salvage->accepts_loss) {
        return FROM_PADDED_SEGMENTS;
    }
    /* With keeps_all, a replica that is loaded from its files still gets the journal's batches. */
    if ((source == FROM_JOURNAL || (source == FROM_PADDED_SEGMENTS && !salvage->keeps_all)) &&
        partition->machine == nullptr && !partition->recovery->is_from_files) {
        return FROM_REMAINING_FILES;
    }
    return source == FROM_FILES || partition->recovery->is_from_files ? FROM_NOTHING : FROM_FILES;
}

enum esk_err eski_salvage_record_failure(struct esk_partition *partition, enum esk_err err,
                                         const struct esk_error *error) {
    struct esk_salvage *salvage = partition->shard->options.salvage;
    if (salvage == nullptr || !is_damage(partition, err) ||
        source_of(salvage, partition->group_id) == FROM_NOTHING) {
        return err;
    }
    const struct eski_partition_name name =
        eski_partition_name_in(partition->shard, salvage->naming_context, partition->group_id);
    ESK_LOG(partition->shard->options.log, ESK_LOG_ERROR, "replica-damaged",
            "a replica cannot be loaded as it was stored; what is left of it is kept",
            esk_field_text("topic", name.topic), esk_field_u64("partition", name.partition),
            esk_field_u64("group", partition->group_id), esk_field_text("detail", error->text));
    /* Each pass tries a later source, so the passes end. */
    ESK_ASSERT(next_source(partition) > source_of(salvage, partition->group_id));
    esk_u64_map_put(&salvage->failures, partition->group_id,
                    (void *)(uintptr_t)next_source(partition));
    salvage->needs_another_pass = true;
    partition->recovery->has_failed_to_load = true;
    return ESK_OK;
}

/* --- Recovering a journal that may be damaged --- */

enum esk_err eski_journal_load(struct esk_log_shard *shard, struct esk_error *error) {
    const struct esk_log_shard_options *options = &shard->options;
    enum esk_err err = esk_journal_recover(&options->journal, &shard->recovery, error);
    if (err == ESK_OK && options->has_journal && esk_journal_recovery_is_new(shard->recovery)) {
        esk_journal_recovery_destroy(shard->recovery);
        shard->recovery = nullptr;
        err =
            esk_fail(error, ESK_ERR_CORRUPT, "%s: the journal is missing", options->journal.folder);
    }
    if (err != ESK_ERR_CORRUPT || options->salvage == nullptr) {
        return err;
    }
    ESK_REACHED(JOURNAL_SALVAGED);
    if (options->salvage->failures.count == 0) { /* Log only in the first pass. */
        ESK_LOG(options->log, ESK_LOG_ERROR, "journal-lost",
                "a journal has lost entries that were durable; what is left of it is kept",
                esk_field_text("detail", error->text));
    }
    shard->is_salvaged = true;
    return (eski_keeps_all(shard) ? esk_journal_salvage_all : esk_journal_salvage)(
        &options->journal, &shard->recovery, error);
}

bool esk_partition_lacks_entries(const struct esk_partition *partition) {
    return partition->recovery->lacks_entry || partition->recovery->is_from_files;
}

bool esk_partition_lacks_all_entries(const struct esk_partition *partition) {
    return partition->recovery->is_from_files && partition->checkpoint.snapshot_index == 0 &&
           partition->durable_index == partition->checkpoint.applied_index;
}

bool esk_log_shard_is_salvaged(const struct esk_log_shard *shard) {
    return shard->is_salvaged;
}

bool esk_log_shard_stores_lost(const struct esk_log_shard *shard, uint64_t group_id) {
    const struct esk_raft_group_state *state = esk_journal_recovery_find(shard->recovery, group_id);
    return state != nullptr && state->voted_for == ESK_VOTE_LOST;
}

bool esk_log_shard_stored_group(const struct esk_log_shard *shard, size_t index,
                                uint64_t *group_id) {
    if (index >= esk_journal_recovery_count(shard->recovery)) {
        return false;
    }
    *group_id = esk_journal_recovery_state(shard->recovery, index)->group_id;
    return true;
}

bool esk_log_shard_drops_entries(const struct esk_log_shard *shard) {
    bool drops_entries = shard->is_salvaged;
    size_t position = 0;
    for (struct esk_partition *partition;
         !drops_entries &&
         (partition = esk_log_shard_next_partition(shard, &position)) != nullptr;) {
        drops_entries = partition->recovery->is_from_files;
    }
    return drops_entries;
}

enum esk_err esk_log_shard_preserve_journal(const struct esk_log_shard *shard, const char *target,
                                            struct esk_error *error) {
    return esk_journal_recovery_preserve(shard->recovery, target, error);
}

/* --- Padding missing segment data with zeros --- */

enum esk_err eski_segment_pad(const struct esk_partition *partition, uint64_t base_offset,
                              uint32_t revision, uint64_t bytes, struct esk_error *error) {
    const struct esk_storage *storage = partition->shard->options.storage;
    /* Only for a padded partition does the start schedule the repair of the zeros. */
    ESK_ASSERT(partition->recovery->is_padded);
    return esk_segment_pad(storage, partition->group_id, base_offset, revision, bytes, error);
}

/* Pads missing segment data with zeros. A sealed segment's size comes from its index, and the
 * active segment's size from the checkpoint. */
static enum esk_err pad_segments(const struct esk_partition *partition,
                                 const struct esk_checkpoint *checkpoint, struct esk_error *error) {
    const struct esk_storage *storage = partition->shard->options.storage;
    struct esk_segment_file *files = nullptr;
    size_t count = 0;
    enum esk_err err = esk_segment_list(storage, partition->group_id, &files, &count, error);
    for (size_t i = 0; err == ESK_OK && i < count; i++) {
        struct esk_segment_summary summary;
        if (files[i].lone_index && files[i].base_offset < checkpoint->segment_offset) {
            err = esk_segment_load(storage, partition->group_id, files[i].base_offset, &summary,
                                   nullptr, error);
            err = err != ESK_OK ? err
                                : eski_segment_pad(partition, summary.base_offset, summary.revision,
                                                   summary.bytes, error);
        }
    }
    free(files);
    return err == ESK_OK && checkpoint->segment_bytes > 0
               ? eski_segment_pad(partition, checkpoint->segment_offset, 0,
                                  checkpoint->segment_bytes, error)
               : err;
}

/* --- Deriving a Raft group's state from its files, without the journal --- */

static void note_epoch(void *context, const struct esk_batch_header *header, struct esk_slice) {
    struct esk_segment_end *end = context;
    if (header != nullptr && header->leader_epoch > 0) {
        end->leader_epoch = (uint64_t)header->leader_epoch;
    }
}

/* A compacted segment or an offset gap is always sealed, so the log ends with an empty segment that
 * follows it. The epoch is that of its last intact batch. */
static enum esk_err find_compacted_end(const struct esk_partition *partition, uint64_t base_offset,
                                       struct esk_segment_end *end, struct esk_error *error) {
    const struct esk_storage *storage = partition->shard->options.storage;
    struct esk_segment_summary summary;
    enum esk_err err =
        esk_segment_load(storage, partition->group_id, base_offset, &summary, nullptr, error);
    if (err != ESK_OK) {
        return err;
    }
    end->next_offset = summary.end_offset;
    err = esk_segment_visit_batches(storage, partition->group_id, &summary, note_epoch, end, error);
    return err == ESK_ERR_CORRUPT ? ESK_OK : err;
}

struct heads {
    const struct esk_partition *partition;
    struct esk_buffer bytes;
    bool is_damaged, is_too_long;
};

static void keep_head(void *context, const struct esk_batch_header *header,
                      struct esk_slice batch) {
    struct heads *heads = context;
    heads->is_damaged |= header == nullptr;
    heads->is_too_long |= heads->bytes.size > heads->partition->shard->options.tail_bytes_max;
    if (header != nullptr && !heads->is_too_long) {
        esk_buffer_append(&heads->bytes, batch.data,
                          header->attributes & ESK_BATCH_CONTROL ? batch.size
                                                                 : ESK_BATCH_HEADER_BYTES);
    }
}

/* Finds the end of the last segment file that has data, and the epoch of its last batch. With
 * `heads`, it reads all of that file. Without, it only looks for a batch beyond the replayed log.
 */
static enum esk_err find_files_end(const struct esk_partition *partition, struct heads *heads,
                                   uint64_t *base_offset, struct esk_segment_end *end,
                                   struct esk_error *error) {
    const struct esk_storage *storage = partition->shard->options.storage;
    const struct esk_checkpoint *known =
        heads == nullptr ? &partition->checkpoint : &(struct esk_checkpoint){};
    struct esk_segment_file *files = nullptr;
    size_t count = 0;
    *base_offset = 0;
    *end = (struct esk_segment_end){0};
    enum esk_err err = esk_segment_list(storage, partition->group_id, &files, &count, error);
    while (err == ESK_OK && count > 0 && end->bytes == 0 &&
           files[count - 1].base_offset >= known->segment_offset) {
        const struct esk_segment_file *file = &files[--count];
        if (file->revision > 0) {
            err = find_compacted_end(partition, file->base_offset, end, error);
            *base_offset = end->next_offset;
            break;
        }
        const struct esk_end_search search = { *base_offset = file->base_offset,
                                               heads != nullptr ? UINT64_MAX
                                                                : partition->next_offset,
                                               eski_keeps_all(partition->shard) ||
                                                   !partition->shard->options.salvage->accepts_loss,
                                               heads != nullptr ? keep_head : nullptr, heads};
        const bool is_known = file->base_offset == known->segment_offset;
        *end = (struct esk_segment_end){.bytes = is_known ? known->segment_bytes : 0,
                                        .next_offset =
                                            is_known ? known->next_offset : file->base_offset};
        err = esk_segment_find_end(storage, partition->group_id, &search, end, error);
    }
    free(files);
    return err;
}

/* Finds the end of the files, and keeps what spares the later steps a second read of the last. */
static enum esk_err read_last_file(struct esk_partition *partition, uint64_t *base_offset,
                                   struct esk_segment_end *end, struct esk_error *error) {
    struct heads heads = {.partition = partition};
    enum esk_err err = find_files_end(partition, &heads, base_offset, end, error);
    if (!heads.is_damaged && end->bytes > 0) {
        esk_offset_set_add(&partition->recovery->verified, *base_offset, *base_offset + 1);
    }
    if (heads.is_damaged || heads.is_too_long) {
        esk_buffer_fini(&heads.bytes);
    } else {
        partition->recovery->last_heads = heads.bytes;
    }
    return err;
}

/* Sets *index to the index of the newest snapshot file, or to 0 if none is readable. */
static enum esk_err find_snapshot(struct esk_partition *partition, uint64_t *index,
                                  struct esk_error *error) {
    const struct esk_storage *storage = partition->shard->options.storage;
    uint8_t *payload = nullptr;
    size_t size;
    enum esk_err err = esk_snapshot_newest(storage, partition->group_id, index, error);
    if (err == ESK_OK && *index > 0) {
        err = esk_snapshot_load(storage, partition->group_id, *index, &payload, &size, error);
    }
    free(payload);
    if (partition->machine == nullptr && is_damage(partition, err)) {
        partition->recovery->has_lost_snapshot = *index > 0;
        *index = 0; /* The producer state is rebuilt from the records. */
        return ESK_OK;
    }
    return err;
}

/* Returns whether a state machine has lost only its state, and not the snapshot that its entries in
 * the journal follow. */
static bool continues_snapshot(const struct esk_partition *partition, enum source source,
                               const struct esk_raft_group_state *state, uint64_t snapshot_index) {
    return partition->machine != nullptr && source == FROM_FILES && partition->shard->is_salvaged &&
           eski_keeps_all(partition->shard) && snapshot_index >= state->checkpoint.snapshot_index;
}

/* Builds `state` from the partition's files. The checkpoint is usually placed after all of the
 * group's journal entries, so that none of them is replayed. */
static enum esk_err derive_state(struct esk_partition *partition, enum source source,
                                 struct esk_raft_group_state *state, struct esk_error *error) {
    const struct esk_log_shard *shard = partition->shard;
    struct esk_checkpoint checkpoint = {.segment_limit_bytes = partition->settings.segment_bytes,
                                        .segment_timestamp_ms = -1};
    struct esk_segment_end end = {0};
    enum esk_err err = ESK_OK;
    /* A replica that drops its entries must not go on as the voter that acknowledged them. */
    ESK_ASSERT(partition->recovery->is_salvaged);
    ESK_ASSERT(source >= FROM_FILES);
    if (source == FROM_NOTHING) {
        err = esk_raft_group_files_set_aside(shard->options.storage, partition->group_id, error);
        err = err == ESK_ERR_NOT_FOUND ? ESK_OK : err;
    } else {
        err = find_snapshot(partition, &checkpoint.snapshot_index, error);
    }
    if (err == ESK_OK && source == FROM_FILES && partition->machine == nullptr) {
        err = read_last_file(partition, &checkpoint.segment_offset, &end, error);
    }
    if (err == ESK_OK && partition->machine == nullptr) {
        err = eski_complete_add_spares(partition, end.next_offset, &state->checkpoint, error);
    }
    ESK_REACHED(REPLICA_FROM_FILES);
    if (checkpoint.snapshot_index < state->checkpoint.snapshot_index) {
        partition->recovery->has_lost_snapshot |= checkpoint.snapshot_index == 0;
    } else {
        partition->recovery->snapshot_offset = state->checkpoint.next_offset;
    }
    partition->recovery->true_log_start = state->checkpoint.log_start_offset;
    checkpoint.segment_bytes = end.bytes;
    checkpoint.next_offset = end.next_offset;
    /* Recovery clamps INT64_MAX to the current time. */
    checkpoint.segment_timestamp_ms = end.bytes > 0 ? INT64_MAX : -1;
    checkpoint.log_start_offset = ESK_MIN(state->checkpoint.log_start_offset, end.next_offset);
    checkpoint.applied_index =
        ESK_MAX(checkpoint.snapshot_index, ESK_MAX(state->checkpoint.applied_index, 1));
    if (!continues_snapshot(partition, source, state, checkpoint.snapshot_index)) {
        checkpoint.applied_index =
            ESK_MAX(checkpoint.applied_index,
                    esk_journal_recovery_last_index(shard->recovery, partition->group_id));
    }
    checkpoint.applied_term = state->term = ESK_MAX(ESK_MAX(state->term, end.leader_epoch), 1);
    if (end.leader_epoch > 0 && !shard->options.salvage->accepts_loss) {
        checkpoint.applied_term = end.leader_epoch; /* A plan compares the replicas' logs by it. */
    }
    state->commit_index = checkpoint.applied_index;
    state->configuration.index = checkpoint.applied_index;
    state->install_index = 0;
    ESK_ASSERT(checkpoint.applied_index >= state->checkpoint.applied_index);
    state->checkpoint = checkpoint;
    partition->recovery->is_from_files = true;
    return err;
}

enum esk_err eski_salvage_state(struct esk_partition *partition,
                                const struct esk_partition_spec *spec,
                                struct esk_raft_group_state *state, struct esk_error *error) {
    const struct esk_log_shard *shard = partition->shard;
    const struct esk_salvage *salvage = shard->options.salvage;
    if (salvage == nullptr) {
        return ESK_OK;
    }
    if (eski_keeps_all(shard) && partition->machine == nullptr &&
        eski_mend_headers(partition, &state->checkpoint, error) != ESK_OK) {
        return error->code;
    }
    partition->recovery->was_lost = state->voted_for == ESK_VOTE_LOST;
    enum source source = source_of(salvage, partition->group_id);
    bool is_unknown = state->term == 0 || (spec->replica != 0 && spec->replica != state->replica);
    if (source == FROM_JOURNAL && !shard->is_salvaged && !spec->is_lost) {
        return ESK_OK;
    }
    if (source == FROM_PADDED_SEGMENTS) {
        partition->recovery->is_padded = true;
        return pad_segments(partition, &state->checkpoint, error);
    }
    if (is_unknown && ESK_MUTATED(LOST_REPLICA_FOUNDS)) {
        enum esk_err err =
            esk_raft_group_files_set_aside(shard->options.storage, spec->group_id, error);
        return err == ESK_ERR_NOT_FOUND ? ESK_OK : err;
    }
    source = source == FROM_JOURNAL && is_unknown ? FROM_FILES : source;
    partition->recovery->is_salvaged = true;
    /* An earlier pass may have padded the files, and a plan needs to know that damage. */
    partition->recovery->is_padded =
        source == FROM_REMAINING_FILES && !salvage->keeps_all && !salvage->accepts_loss;
    partition->recovery->may_lack_files = source != FROM_JOURNAL && partition->machine == nullptr;
    enum esk_err err =
        source >= FROM_FILES ? derive_state(partition, source, state, error) : ESK_OK;
    if (salvage->accepts_loss) {
        state->term += ESK_TERM_GAP;
    } else {
        state->replica = spec->replica != 0 ? spec->replica : state->replica;
        state->voted_for = ESK_VOTE_LOST;
    }
    return err;
}

/* --- Checking files against the journal; an ordinary start does so only as it changes them --- */

/* An earlier salvage may have derived the snapshot from segments whose damage is now filled. It has
 * not written one that is ahead of the checkpoint. */
static bool may_have_stale_transactions(const struct esk_partition *partition) {
    const struct eski_transactions *transactions = &partition->producers.transactions;
    return partition->shard->options.salvage->may_be_patched &&
           (partition->recovery->was_lost || transactions->unread.count > 0) &&
           transactions->index <= partition->applied_index &&
           eski_rebuild_known_offset(partition) <= partition->next_offset;
}

enum esk_err eski_salvage_check_files(struct esk_partition *partition, struct esk_error *error) {
    const struct eski_cut *cut = &partition->recovery->cut;
    if (partition->shard->options.salvage == nullptr || partition->machine != nullptr) {
        return ESK_OK;
    }
    enum esk_err err = partition->recovery->may_lack_files
                           ? eski_spares_prepend(partition, eski_files_start(partition), error)
                           : ESK_OK;
    if (!err && may_have_stale_transactions(partition)) {
        err = eski_rebuild_transactions(partition, error);
    } else if (!err &&
               (partition->recovery->is_from_files || partition->recovery->has_lost_snapshot)) {
        err = eski_rebuild_producers(partition, error);
    }
    if (err != ESK_OK || !cut->due) {
        return err;
    }
    struct esk_segment *file = nullptr;
    err = esk_segment_open(partition->shard->options.storage, partition->group_id,
                           cut->segment_offset, &file, error);
    err = err == ESK_OK ? esk_segment_check_range_end(file, cut->bytes, error) : err;
    esk_segment_release(file);
    return err;
}

enum esk_err eski_salvage_check_replay(struct esk_partition *partition, struct esk_error *error) {
    const struct esk_log_shard *shard = partition->shard;
    if (shard->options.salvage == nullptr) {
        return ESK_OK;
    }
    if (partition->recovery->may_lack_files) {
        eski_rebuild_log_start(partition);
    }
    if (partition->machine == nullptr &&
        partition->segments[0]->base_offset > eski_files_start(partition)) {
        return esk_fail(error, ESK_ERR_CORRUPT, "a segment below offset %llu is missing",
                        (unsigned long long)partition->segments[0]->base_offset);
    }
    if (!partition->recovery->is_salvaged || partition->recovery->is_from_files) {
        return ESK_OK;
    }
    uint64_t base_offset, snapshot_index = 0;
    struct esk_segment_end end = {0};
    enum esk_err err = partition->machine == nullptr
                           ? find_files_end(partition, nullptr, &base_offset, &end, error)
                           : esk_snapshot_newest(shard->options.storage, partition->group_id,
                                                 &snapshot_index, error);
    if (err == ESK_OK &&
        (end.next_offset > partition->next_offset || snapshot_index > partition->durable_index)) {
        return esk_fail(error, ESK_ERR_CORRUPT, "its files have later entries than its journal");
    }
    return err;
}

/* --- Keeping the batches that follow the damage at which a salvaged log ends --- */

/* Returns the last run of the file that reaches beyond the cut, or one without bytes. The stale
 * batches of a reused file may count too, but keeping a file too many does no harm. */
static enum esk_err find_cut_batches(const struct esk_partition *partition, struct esk_run *last,
                                     struct esk_error *error) {
    const struct eski_cut *cut = &partition->recovery->cut;
    const struct esk_segment_summary whole = {.base_offset = cut->segment_offset,
                                              .end_offset = cut->segment_offset + UINT32_MAX,
                                              .bytes = INT64_MAX};
    struct esk_buffer found = {0};
    const struct esk_segment_audit audit = {.storage = partition->shard->options.storage,
                                            .group_id = partition->group_id,
                                            .runs = &found,
                                            .start_position = cut->bytes};
    enum esk_err err = esk_segment_audit(&audit, &whole, error);
    const struct esk_run *runs = (const void *)found.data;
    *last = (struct esk_run){0};
    for (size_t i = 0; i < found.size / sizeof(*runs); i++) {
        if (runs[i].kind == ESK_RUN_SEGMENT) {
            *last = runs[i];
        }
    }
    esk_buffer_fini(&found);
    return err;
}

enum esk_err eski_salvage_keep_cut_batches(const struct esk_partition *partition,
                                           struct esk_error *error) {
    const struct esk_log_shard *shard = partition->shard;
    struct esk_run last = {0};
    /* Such a partition is cut only after the replay, so next_offset is the log's end. */
    bool has_lost_entries = shard->is_salvaged || partition->recovery->is_from_files;
    enum esk_err err = has_lost_entries ? find_cut_batches(partition, &last, error) : ESK_OK;
    if (err != ESK_OK || last.end_offset <= partition->next_offset) {
        return err;
    }
    /* The folder is named after the time, and this start may just have set a snapshot aside. */
    esk_pause(shard->platform, ESK_NS_PER_MS);
    const struct esk_segment_copy copy = {.base_offset = last.segment_offset,
                                          .file_bytes = last.position + last.bytes};
    err = esk_segment_files_set_aside(shard->options.storage, partition->group_id, &copy, 1, error);
    if (err == ESK_OK) {
        ESK_LOG(shard->options.log, ESK_LOG_ERROR, "records-set-aside",
                "a salvaged log ends at damage, so the segment with the later records is copied to "
                "lost/; read them with esk admin read-segment",
                esk_field_u64("group", partition->group_id),
                esk_field_u64("start", partition->next_offset),
                esk_field_u64("end", last.end_offset));
    }
    /* Only a node with peers may give up these records, to start on a full disk. */
    if (err == ESK_ERR_NO_SPACE && partition->recovered.voted_for == ESK_VOTE_LOST) {
        ESK_LOG(shard->options.log, ESK_LOG_ERROR, "records-not-set-aside",
                "a salvaged log ends at damage, and the disk has no room to keep the later records",
                esk_field_u64("group", partition->group_id));
        return ESK_OK;
    }
    return err;
}
