/* SPDX-License-Identifier: Apache-2.0 */
/* Loads a partition from its files and its journal state before anything is served. Blocks.
 *
 * A group starts from its newest checkpoint. Segments below the checkpoint are described by the
 * `summaries` file, or else by their index files. The active segment is truncated to the checkpoint
 * and later files are removed, except for data that batch references point to (direct_writes.c).
 * Truncation and removal wait for eski_partition_ready, which runs after all journals were replayed
 * and found complete. Only a replay that has to flush a memory tail truncates earlier. */
#include "partition/recovery/recovery.h"

#include "base/mutation.h"
#include "partition/gap.h"
#include "partition/log/tier.h"
#include "storage/incoming.h"
#include "storage/index/summaries.h"
#include "storage/repair/salvage.h"
#include "storage/repair/unopenable.h"
#include "storage/segment/range.h"

#include <stdlib.h>

static enum esk_err lost(const struct esk_partition *partition, uint64_t base_offset,
                         const char *what, struct esk_error *error) {
    return esk_fail(error, ESK_ERR_CORRUPT, "%s/%016llx/%020llu.segment: %s",
                    partition->shard->options.storage->folder,
                    (unsigned long long)partition->group_id, (unsigned long long)base_offset, what);
}

/* Handles a missing segment or index below the checkpoint by discarding all earlier segments.
 * Retention removes segments from the lowest up, index first, and a power cut may persist any
 * subset of those removals. eski_partition_ready fails if the log start lies in the discarded
 * range. */
static void leave_gap(struct esk_partition *partition, uint64_t missing_offset) {
    eski_segments_forget(partition, 0);
    partition->recovery->has_missing_segment = true;
    partition->recovery->missing_offset = missing_offset;
}

static bool keeps_neighbours(const struct esk_partition *partition) {
    return partition->recovery->may_lack_files &&
           (eski_keeps_all(partition->shard) || partition->recovered.voted_for == ESK_VOTE_LOST);
}

static void check_gap(struct esk_partition *partition, uint64_t base_offset) {
    struct eski_segment *last =
        partition->segment_count > 0 ? eski_active_segment(partition) : nullptr;
    if (last == nullptr || last->end_offset == base_offset) {
        return;
    }
    if (!keeps_neighbours(partition) || base_offset <= partition->log_start ||
        base_offset < last->end_offset) {
        leave_gap(partition, last->end_offset);
    } else if (!eski_keeps_all(partition->shard)) {
        /* A full disk must not keep the node from starting. */
        if (eski_mend_up_to(partition, base_offset, &(struct esk_error){}) != ESK_OK) {
            leave_gap(partition, eski_active_segment(partition)->end_offset);
        }
    } else if (last->end_offset == last->base_offset) {
        last->end_offset = base_offset;
    } else {
        eski_segment_add_missing(partition, last->end_offset, base_offset);
    }
}

/* Adds a segment whose index can neither be read nor rebuilt. check_gap ends it at the next one. */
static void add_unindexed(struct esk_partition *partition, const struct esk_segment_file *file) {
    const struct esk_segment_summary summary = {
        .base_offset = file->base_offset,
        .end_offset = file->base_offset,
        .bytes =
            esk_segment_sealed_bytes(partition->shard->options.storage, partition->group_id, file),
        .timestamp_ms = INT64_MAX, /* The load clamps it to the current time. */
        .horizon_ms = ESK_HORIZON_NONE,
        .revision = file->revision,
        .largest_ms = INT64_MIN};
    if (summary.bytes > 0) {
        check_gap(partition, summary.base_offset);
        eski_segment_add_stored(partition, &summary);
    }
}

/* Loads a sealed segment. `files` lists all files with that segment's base offset. */
static enum esk_err recover_sealed(struct esk_partition *partition,
                                   const struct esk_segment_file *files, size_t count,
                                   struct esk_error *error) {
    struct esk_segment_summary summary;
    uint64_t base_offset = files[0].base_offset;
    size_t named = 0;
    enum esk_err err = esk_segment_load(partition->shard->options.storage, partition->group_id,
                                        base_offset, &summary, nullptr, error);
    bool is_damaged = err == ESK_ERR_NOT_FOUND || err == ESK_ERR_CORRUPT || err == ESK_ERR_VERSION;
    if (is_damaged && keeps_neighbours(partition)) {
        partition->recovery->has_strays = true;
        add_unindexed(partition, &files[0]);
        return ESK_OK;
    }
    if (err == ESK_ERR_NOT_FOUND || (is_damaged && partition->recovery->may_lack_files)) {
        leave_gap(partition, base_offset);
        return ESK_OK;
    }
    if (err != ESK_OK) {
        return err;
    }
    while (named < count && files[named].revision != summary.revision) {
        named++;
    }
    partition->recovery->has_strays |= count > 1;
    if (named == count) {
        partition->recovery->has_strays = true;
        if (!keeps_neighbours(partition)) {
            leave_gap(partition, base_offset);
        }
        return ESK_OK;
    }
    check_gap(partition, base_offset);
    eski_segment_add_stored(partition, &summary);
    return ESK_OK;
}

enum esk_err eski_partition_cut(struct esk_partition *partition, struct esk_error *error) {
    struct esk_segment *file;
    struct eski_cut *cut = &partition->recovery->cut;
    if (!cut->due) {
        return ESK_OK;
    }
    /* The journal no longer has the checkpointed batches, so none of them may be cut off. */
    ESK_ASSERT(cut->segment_offset >= partition->checkpoint.segment_offset);
    ESK_ASSERT(cut->segment_offset > partition->checkpoint.segment_offset ||
               cut->bytes >= partition->checkpoint.segment_bytes);
    cut->due = false;
    enum esk_err err = eski_salvage_keep_cut_batches(partition, error);
    if (err == ESK_OK) {
        err = esk_segment_open(partition->shard->options.storage, partition->group_id,
                               cut->segment_offset, &file, error);
    }
    if (err != ESK_OK) {
        return err;
    }
    err = esk_segment_cut(file, cut->bytes, error);
    if (err == ESK_OK) {
        ESK_REACHED(SEGMENT_CUT);
        err = esk_segment_repair_range_end(file, cut->bytes, esk_buffer_slice(&cut->edge), error);
    }
    esk_buffer_fini(&cut->edge);
    esk_segment_release(file);
    return err;
}

/* Returns the size of the data in the active segment's file. Only the SEGMENTS_NOT_CUT test
 * mutation uses it. */
static uint64_t end_as_found(const struct esk_partition *partition) {
    struct esk_segment *file;
    size_t size = 1u << 20;
    size_t got = 0;
    if (esk_segment_open(partition->shard->options.storage, partition->group_id,
                         partition->checkpoint.segment_offset, &file, nullptr) == ESK_OK) {
        uint8_t *bytes = esk_alloc_uninitialized(size);
        /* The read ends with an error at the end of the file, which is what it looks for. */
        (void)esk_segment_read(file, bytes, size, 0, UINT64_MAX, 0, &got, nullptr);
        free(bytes);
        esk_segment_release(file);
    }
    return got;
}

static enum esk_err recover_open(struct esk_partition *partition, bool on_disk,
                                 struct esk_error *error) {
    const struct esk_checkpoint *checkpoint = &partition->checkpoint;
    if (!on_disk && checkpoint->segment_bytes > 0) {
        return lost(partition, checkpoint->segment_offset, "the file is missing", error);
    }
    check_gap(partition, checkpoint->segment_offset);
    struct eski_segment *segment = eski_segment_add(partition, checkpoint->segment_offset);
    segment->end_offset = checkpoint->next_offset;
    segment->bytes = segment->written = segment->synced = segment->indexed =
        checkpoint->segment_bytes;
    segment->limit_bytes = checkpoint->segment_limit_bytes;
    segment->timestamp_ms = segment->written_timestamp_ms = checkpoint->segment_timestamp_ms;
    segment->on_disk = on_disk;
    segment->index_ready = checkpoint->segment_bytes == 0;
    segment->largest_unknown = checkpoint->segment_bytes > 0;
    if (ESK_MUTATED(SEGMENTS_NOT_CUT) && on_disk) {
        segment->bytes = segment->written = segment->synced = end_as_found(partition);
        return ESK_OK;
    }
    partition->recovery->cut.due = on_disk;
    partition->recovery->cut.segment_offset = checkpoint->segment_offset;
    partition->recovery->cut.bytes = checkpoint->segment_bytes;
    return ESK_OK;
}

/* Loads a segment below the checkpoint. A segment that compaction merged from several segments
 * supersedes them, so their leftover files are removed later as strays. */
static enum esk_err recover_below(struct esk_partition *partition,
                                  const struct esk_summaries *summaries,
                                  const struct esk_segment_file *files, size_t count,
                                  struct esk_error *error) {
    bool covered = partition->segment_count > 0 &&
                   eski_active_segment(partition)->end_offset > files[0].base_offset;
    if (covered || files[0].lone_index) {
        partition->recovery->has_strays = true;
        return ESK_OK;
    }
    /* Of several revisions, only the index knows the valid one. */
    const struct esk_segment_summary *summary =
        count == 1 && files[0].has_index ? esk_summaries_find(summaries, &files[0]) : nullptr;
    if (summary == nullptr) {
        return recover_sealed(partition, files, count, error);
    }
    check_gap(partition, summary->base_offset);
    eski_segment_add_stored(partition, summary)->is_summarized = true;
    return ESK_OK;
}

/* Loads the summaries of a partition with `file_count` segment files. A replica that has lost data
 * gets none, so that all its indexes are checked. So does a replica whose checkpoint is older than
 * its summaries, because it may write these segments again. */
static struct esk_summaries load_summaries(struct esk_partition *partition, size_t file_count) {
    struct eski_partition_recovery *recovery = partition->recovery;
    struct esk_summaries summaries = {0};
    if (file_count > 0) {
        summaries = esk_summaries_load(partition->shard->options.storage, partition->group_id);
    }
    recovery->has_bad_summaries =
        summaries.count > 0 &&
        (recovery->is_salvaged || recovery->is_padded ||
         summaries.items[summaries.count - 1].end_offset > partition->checkpoint.segment_offset);
    summaries.count = recovery->has_bad_summaries ? 0 : summaries.count;
    return summaries;
}

/* The partition's clock may have been far behind the wall clock (eski_clock_rewind). If its mark is
 * lost, it therefore resumes at the newest stored time, so that no record expires early. */
static void resume_lost_clock(struct esk_partition *partition) {
    if (!partition->recovery->is_salvaged || partition->recovered.clock.time_ms > 0 ||
        partition->settings.retention_ms < 0) {
        return;
    }
    for (size_t i = partition->segment_count; i-- > 0;) {
        int64_t time_ms = partition->segments[i]->timestamp_ms;
        if (time_ms > 0 && time_ms < partition->downtime.resumed_ms) {
            eski_clock_jump(partition, time_ms + 1 - partition->downtime.resumed_ms);
            return;
        }
    }
}

static enum esk_err recover_segments(struct esk_partition *partition, struct esk_error *error) {
    const struct esk_storage *storage = partition->shard->options.storage;
    const struct esk_checkpoint *checkpoint = &partition->checkpoint;
    struct esk_segment_file *files = nullptr;
    size_t count = 0;
    bool open_on_disk = false;
    enum esk_err err =
        esk_segment_sweep_and_list(storage, partition->group_id, &files, &count, error);
    if (err == ESK_OK && count > 0 && partition->recovered.term == 0) {
        err = lost(partition, files[0].base_offset, "the journal has no state for its Raft group",
                   error);
    }
    const struct esk_summaries summaries = load_summaries(partition, count);
    size_t end;
    for (size_t i = 0; err == ESK_OK && i < count; i = end) {
        uint64_t base_offset = files[i].base_offset;
        for (end = i + 1; end < count && files[end].base_offset == base_offset;) {
            end++;
        }
        if (base_offset < checkpoint->segment_offset) {
            err = recover_below(partition, &summaries, &files[i], end - i, error);
        } else if (files[i].lone_index) {
            partition->recovery->has_strays = true;
        } else if (base_offset == checkpoint->segment_offset && checkpoint->segment_bytes > 0) {
            /* The active segment's file is kept only if the checkpoint has data in it. Otherwise
             * even its header may be invalid. */
            open_on_disk = true;
        } else {
            partition->recovery->has_files_after_cut = true;
            partition->recovery->last_file_offset = base_offset;
        }
    }
    free(summaries.items);
    free(files);
    if (err == ESK_OK) {
        err = recover_open(partition, open_on_disk, error);
    }
    if (err == ESK_OK) {
        eski_clock_bound_segments(partition);
        resume_lost_clock(partition);
    }
    return err;
}

/* Removes `file` unless it belongs to a current segment. A salvage moves unknown segments to lost/
 * instead. */
static enum esk_err drop_if_stray(struct esk_partition *partition,
                                  const struct esk_segment_file *file, int64_t time_ms,
                                  struct esk_error *error) {
    const struct esk_storage *storage = partition->shard->options.storage;
    const struct eski_segment *segment = eski_segment_at(partition, file->base_offset);
    bool known = segment->base_offset == file->base_offset && segment->on_disk;
    if ((known && segment->revision == file->revision) ||
        (partition->recovery->keeps_replaced && eski_is_remote(partition, file->base_offset))) {
        return ESK_OK;
    }
    if (partition->recovery->is_salvaged && !known && !file->lone_index) {
        return esk_segment_set_aside(storage, partition->group_id, file, time_ms, error);
    }
    if (known || file->revision > 0) {
        ESK_REACHED(COMPACTION_LEFTOVER);
    }
    if (!known) {
        return esk_segment_remove(storage, partition->group_id, file->base_offset, file->revision,
                                  error);
    }
    /* The previous run may have ended between the rename of the index and its sync. A power loss
     * would then bring back the index that names this file. */
    enum esk_err err = esk_segment_sync_names(storage, partition->group_id, error);
    return err != ESK_OK ? err
                         : esk_segment_remove_revision(storage, partition->group_id,
                                                       file->base_offset, file->revision, error);
}

/* Removes unreferenced files: those that retention had started to remove, those that compaction had
 * started to write or had replaced, and those created after the checkpoint. */
static enum esk_err drop_strays(struct esk_partition *partition, struct esk_error *error) {
    struct esk_segment_file *files = nullptr;
    size_t count = 0;
    enum esk_err err = esk_segment_list(partition->shard->options.storage, partition->group_id,
                                        &files, &count, error);
    int64_t time_ms =
        partition->recovery->is_salvaged ? esk_wall_ms(partition->shard->platform) : 0;
    for (size_t i = 0; err == ESK_OK && i < count; i++) {
        err = drop_if_stray(partition, &files[i], time_ms, error);
        /* No new segment can take this file's name, so a retention pass may remove it later. */
        if ((err == ESK_ERR_CONFLICT || err == ESK_ERR_PERMISSION) &&
            !partition->recovery->is_salvaged &&
            files[i].base_offset < partition->checkpoint.segment_offset) {
            err = ESK_OK;
        }
    }
    free(files);
    return err;
}

void esk_partition_keep_replaced(struct esk_partition *partition) {
    partition->recovery->keeps_replaced = true;
}

enum esk_err esk_partition_set_replaced_aside(struct esk_partition *partition,
                                              struct esk_error *error) {
    struct eski_partition_recovery *recovery = partition->recovery;
    if (!recovery->keeps_replaced || !(recovery->has_strays || recovery->has_missing_segment)) {
        return ESK_OK;
    }
    recovery->keeps_replaced = false;
    recovery->is_salvaged = true;
    return drop_strays(partition, error);
}

/* After a salvage, the log may end below the offset up to which it was compacted. Compaction would
 * then overlook the new records there, and remove their tombstones but not the deleted values. */
static enum esk_err lower_cleaned_offset(const struct esk_partition *partition,
                                         struct esk_error *error) {
    const struct esk_storage *storage = partition->shard->options.storage;
    uint64_t sealed_end = eski_active_segment(partition)->base_offset;
    uint64_t cleaned;
    enum esk_err err = esk_cleaned_load(storage, partition->group_id, &cleaned, nullptr, error);
    return err == ESK_OK && cleaned > sealed_end
               ? esk_cleaned_store(storage, partition->group_id, sealed_end, nullptr, error)
               : err;
}

enum esk_err eski_partition_ready(struct esk_partition *partition, struct esk_error *error) {
    /* Files that the loaded segments do not name are deleted below, so the load must be complete.
     */
    ESK_ASSERT(partition->state == ESKI_PARTITION_RECOVERING);
    ESK_ASSERT(!partition->recovery->has_failed_to_load);
    ESK_ASSERT(partition->checkpoint.applied_index <= partition->applied_index);
    ESK_ASSERT(partition->applied_index <= partition->durable_index);
    if (partition->recovered.configuration.index == ESKI_INDEX_OF_SURVIVAL) {
        partition->recovered.configuration.index = partition->applied_index;
    }
    if (partition->machine != nullptr) {
        return ESK_OK;
    }
    eski_markers_settle(partition);
    eski_rebuild_forget_lost(partition);
    enum esk_err err = eski_partition_cut(partition, error);
    if (err == ESK_OK && partition->recovery->is_salvaged) {
        err = lower_cleaned_offset(partition, error);
    }
    if (err == ESK_OK && partition->recovery->has_bad_summaries) {
        err = esk_summaries_remove(partition->shard->options.storage, partition->group_id, error);
    }
    const struct eski_segment *first = partition->segments[0];
    if (err == ESK_OK && first->base_offset > eski_files_start(partition)) {
        err = lost(partition,
                   partition->recovery->has_missing_segment ? partition->recovery->missing_offset
                                                            : eski_files_start(partition),
                   "the file or its index is missing", error);
    }
    if (err == ESK_OK &&
        (partition->recovery->has_missing_segment || partition->recovery->has_files_after_cut ||
         partition->recovery->has_strays)) {
        err = drop_strays(partition, error);
    }
    if (err == ESK_OK && partition->recovery->has_rebuilt_state) {
        err = eski_partition_checkpoint_all(partition, &(struct esk_raft_group_state){0}, error);
    }
    if (err == ESK_OK) {
        eski_partition_check(partition);
    }
    return err;
}

static enum esk_err recover_snapshot(struct esk_partition *partition, struct esk_error *error) {
    uint64_t index = partition->checkpoint.snapshot_index;
    if (index == 0) {
        return ESK_OK;
    }
    uint8_t *payload;
    size_t size;
    enum esk_err err = esk_snapshot_load(partition->shard->options.storage, partition->group_id,
                                         index, &payload, &size, error);
    if (err == ESK_ERR_CORRUPT && partition->shard->options.salvage != nullptr) {
        /* The rebuilt replica may write a snapshot with the same name. */
        enum esk_err moved = esk_unopenable_snapshot_set_aside(partition->shard->options.storage,
                                                               partition->group_id, index, error);
        err = moved != ESK_OK ? moved : err;
    }
    if (partition->recovery->may_lack_files &&
        (err == ESK_ERR_CORRUPT || err == ESK_ERR_NOT_FOUND || err == ESK_ERR_VERSION)) {
        partition->recovery->has_lost_snapshot = true;
        partition->checkpoint.snapshot_index = 0;
        return ESK_OK;
    }
    if (err != ESK_OK) {
        return err;
    }
    if (partition->machine != nullptr) {
        ESK_REACHED(SNAPSHOT_USED);
    }
    if (partition->machine == nullptr) {
        ESK_REACHED(PRODUCERS_SNAPSHOT_USED);
    }
    partition->claims.snapshot_bytes = size;
    err = eski_applied_decode(partition, index, esk_slice(payload, size), error);
    free(payload);
    return err;
}

/* Completes or discards a snapshot installation that the previous run left unfinished. That run may
 * have ended between a rename and its sync, so the folder is synced first. */
static enum esk_err recover_install(struct esk_partition *partition, struct esk_error *error) {
    struct esk_log_shard *shard = partition->shard;
    const struct esk_storage *storage = shard->options.storage;
    enum esk_err err = shard->replicas.has_synced_names
                           ? ESK_OK
                           : esk_folder_sync(storage->platform, storage->folder, error);
    shard->replicas.has_synced_names = true;
    return err != ESK_OK ? err
                         : esk_incoming_recover(storage, partition->group_id,
                                                partition->recovered.install_index, error);
}

/* Validates a stored state. The state is intact, but may come from a broker with capabilities that
 * this broker lacks, such as replicas on other nodes. */
static enum esk_err check_state(const struct esk_log_shard *shard,
                                const struct esk_raft_group_state *state, struct esk_error *error) {
    const struct esk_checkpoint *checkpoint = &state->checkpoint;
    if (esk_replica_node(state->replica) != shard->options.node ||
        (shard->options.peers == nullptr && !esk_raft_group_state_is_alone(state))) {
        return esk_fail(error, ESK_ERR_VERSION,
                        "group %016llx has replicas on other nodes, which this broker is not set "
                        "up to reach",
                        (unsigned long long)state->group_id);
    }
    if (checkpoint->log_start_offset > checkpoint->next_offset ||
        checkpoint->segment_offset > checkpoint->next_offset ||
        checkpoint->applied_term > state->term) {
        return esk_fail(error, ESK_ERR_CORRUPT,
                        "the stored state of Raft group %016llx is inconsistent",
                        (unsigned long long)state->group_id);
    }
    return ESK_OK;
}

void eski_partition_recovery_end(struct esk_partition *partition) {
    if (partition->recovery != nullptr) {
        esk_buffer_fini(&partition->recovery->cut.edge);
        esk_buffer_fini(&partition->recovery->later_batches);
        esk_buffer_fini(&partition->recovery->undecided);
        esk_buffer_fini(&partition->recovery->last_heads);
        esk_offset_set_fini(&partition->recovery->verified);
        esk_offset_set_fini(&partition->recovery->lost_objects);
        eski_markers_forget(partition->recovery);
        free(partition->recovery);
        partition->recovery = nullptr;
    }
}

enum esk_err esk_log_shard_recover_partition(struct esk_log_shard *shard,
                                             const struct esk_partition_spec *spec,
                                             const struct esk_raft_group_state *carried,
                                             struct esk_partition **partition,
                                             struct esk_error *error) {
    struct esk_raft_group_state state = eski_first_state(shard, spec);
    uint64_t replica = state.replica;
    const struct esk_raft_group_state *known =
        carried != nullptr ? carried : esk_journal_recovery_find(shard->recovery, spec->group_id);
    if (known != nullptr) {
        state = *known;
        ESK_REACHED(CHECKPOINT_USED);
    }
    struct esk_partition *made = eski_partition_create(shard, spec);
    made->recovery = esk_alloc_zeroed(1, sizeof(*made->recovery));
    if (partition != nullptr) {
        *partition = made;
    }
    enum esk_err err = eski_salvage_state(made, spec, &state, error);
    if (err != ESK_OK) {
        return eski_salvage_record_failure(made, err, error);
    }
    bool had_others = !esk_raft_group_state_is_alone(&state);
    if (spec->survives_alone) {
        state.replica = state.voted_for = replica;
        state.configuration = esk_configuration_of_one(replica);
        state.configuration.index = ESKI_INDEX_OF_SURVIVAL;
        state.install_index = state.install_index == ESK_SNAPSHOT_AWAITED ? 0 : state.install_index;
    }
    err = check_state(shard, &state, error);
    if (err != ESK_OK) {
        return err;
    }
    made->recovered = state;
    made->recovery->cut.reference_index =
        esk_journal_recovery_reference_index(shard->recovery, spec->group_id);
    eski_partition_reset_to(made, &state.checkpoint);
    eski_clock_begin(made, &state.clock);
    if (spec->machine == nullptr) {
        err = had_others ? recover_install(made, error) : ESK_OK;
        err = err == ESK_OK ? recover_segments(made, error) : err;
    }
    err = err == ESK_OK ? recover_snapshot(made, error) : err;
    err = err == ESK_OK ? eski_salvage_check_files(made, error) : err;
    eski_partition_raise_first_term(made, spec);
    eski_timeline_load(made);
    return eski_salvage_record_failure(made, err, error);
}
