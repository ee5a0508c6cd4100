/* SPDX-License-Identifier: Apache-2.0 */
/* Replays the journal's entries above the checkpoints. Entries known to be committed are applied by
 * the same code as live entries; later entries stay pending. Memory tails that exceed their limit
 * are flushed along the way. Blocks, and runs before anything is served. The terms are defined in
 * recovery.h. */
#include "partition/producers/producer_state.h"
#include "partition/recovery/recovery.h"
#include "tier/manifest.h"

#include "base/assert.h"
#include "base/mutation.h"
#include "model/record_batch.h"
#include "storage/space/ballast.h"

#include <stdlib.h>
#include <string.h>

/* The most bytes in one tail flush during recovery. The limit only bounds the memory for the
 * flush's slices. */
#define CHECKPOINT_BYTES (4u << 20)

/* --- Replaying journal entries and flushing their tails --- */

enum esk_err eski_partition_checkpoint_all(struct esk_partition *partition,
                                           struct esk_raft_group_state *state,
                                           struct esk_error *error) {
    enum esk_err cut_err = eski_partition_cut(partition, error);
    if (cut_err != ESK_OK) {
        return cut_err;
    }
    while (eski_partition_dirty(partition)) {
        struct eski_tail_flush *flush = eski_tail_flush_create(partition, CHECKPOINT_BYTES, true);
        ESK_ASSERT(flush != nullptr);
        bool checkpoint;
        eski_tail_flush_encode(flush, SIZE_MAX);
        (void)eski_tail_flush_execute(flush); /* The next call returns its error. */
        enum esk_err err = eski_tail_flush_finish(flush, &checkpoint, state, error);
        eski_tail_flush_destroy(flush);
        if (err != ESK_OK) {
            return err;
        }
        partition->checkpoint = state->checkpoint;
    }
    return partition->recovery->has_rebuilt_state ? eski_rebuild_store(partition, error) : ESK_OK;
}

/* Flushes a tail to free its memory. On a full disk the tails stay in memory instead, where the
 * size of the journal bounds them. */
static enum esk_err flush_tail(struct esk_partition *partition, struct esk_error *error) {
    bool is_optional = !partition->recovery->has_rebuilt_state;
    enum esk_err err = eski_partition_cut(partition, error);
    if (err != ESK_OK) {
        return err;
    }
    err = eski_partition_checkpoint_all(partition, &(struct esk_raft_group_state){0}, error);
    partition->shard->admission.no_room_count += err == ESK_ERR_NO_SPACE;
    return err == ESK_ERR_NO_SPACE && is_optional ? ESK_OK : err;
}

/* Reserves `size` bytes of ballast and returns false if that fails. A full disk must not prevent
 * the start, nor cause an allocation attempt for each entry, because a failing allocation may take
 * milliseconds. */
static bool reserve_room(const struct esk_storage *storage, uint32_t size) {
    enum esk_err err = esk_ballast_take(storage->ballast, size);
    if (err == ESK_ERR_AGAIN && !esk_account_is_short(storage->account) &&
        esk_account_update(storage, size, (struct esk_space){0}, nullptr) == ESK_OK) {
        err = esk_ballast_take(storage->ballast, size);
    }
    return err == ESK_OK;
}

/* Reserves memory and disk space for one more batch, flushing the oldest tails if necessary. */
static enum esk_err make_room(struct esk_partition *partition, uint32_t size,
                              struct esk_error *error) {
    struct esk_log_shard *shard = partition->shard;
    enum esk_err err = ESK_OK;
    struct esk_deadline *oldest = nullptr;
    /* A salvaged shard must not flush: a flush truncates files, which may hold more than the
     * damaged journal does. */
    while (err == ESK_OK && shard->admission.tail_bytes + size > shard->options.tail_bytes_max &&
           (!shard->is_salvaged || partition->recovery->is_completing) &&
           shard->admission.no_room_count == 0 &&
           (oldest = esk_deadlines_min(&shard->segment_writer.oldest)) != nullptr) {
        ESK_REACHED(REPLAY_MOVES);
        err = flush_tail(ESK_CONTAINER(oldest, struct esk_partition, flush.oldest), error);
        esk_deadlines_remove(&shard->segment_writer.oldest, oldest);
    }
    shard->admission.tail_bytes += size;
    esk_account_claim(shard->options.storage->account, (struct esk_space){size, 0});
    if (err == ESK_OK && reserve_room(shard->options.storage, size)) {
        shard->admission.reserved_bytes += size;
    }
    return err;
}

static enum esk_err check_batch(const struct esk_partition *partition,
                                const struct esk_entry *entry, uint32_t held_bytes,
                                const struct esk_batch_header *header, struct esk_error *error) {
    /* Other kinds have a trailer, which eski_apply checks. */
    bool alone = entry->kind == ESK_ENTRY_BATCH;
    if ((alone && held_bytes != entry->payload.size) ||
        header->record_count < (entry->kind == ESK_ENTRY_MIRRORED_BATCH ? 0 : 1) ||
        header->last_offset_delta < 0 || (uint64_t)header->base_offset != partition->next_offset) {
        return esk_fail(error, ESK_ERR_CORRUPT, "its batch begins at offset %lld, not %llu",
                        (long long)header->base_offset, (unsigned long long)partition->next_offset);
    }
    return ESK_OK;
}

/* Fills in the batch fields of `applied` that a live submit would have supplied. */
static enum esk_err take_batch(struct esk_partition *partition, struct eski_entry *applied,
                               struct esk_error *error) {
    struct esk_entry *entry = &applied->entry;
    struct esk_batch_header header;
    bool referred = entry->kind == ESK_ENTRY_BATCH_REFERENCE;
    enum esk_err err = referred ? eski_direct_write_resolve(partition, entry, &header, error)
                                : esk_batch_parse(entry->payload, &header, error);
    if (err != ESK_OK) {
        return err;
    }
    uint32_t held_bytes = referred ? ESK_BATCH_HEADER_BYTES : header.size_bytes;
    err = check_batch(partition, entry, held_bytes, &header, error);
    if (entry->index <= partition->recovery->cut.reference_index) {
        applied->direct_bytes = header.size_bytes;
    } else if (err == ESK_OK) {
        err = make_room(partition, header.size_bytes, error);
    }
    struct eski_producer_state_trailer trailer = {0};
    if (err == ESK_OK && partition->recovery->undecided.size > 0 &&
        entry->kind == ESK_ENTRY_IDEMPOTENT_BATCH &&
        (header.attributes & ESK_BATCH_TRANSACTIONAL) &&
        entry->index > partition->producers.transactions.index &&
        eski_producer_state_entry_read(entry->payload, held_bytes, &header, &trailer, nullptr) ==
            ESK_OK) {
        eski_markers_precede(partition, &header, trailer.serial);
    }
    if (err == ESK_OK) {
        applied->block = esk_block_copy(esk_slice(entry->payload.data, held_bytes));
        applied->base_offset = (uint64_t)header.base_offset;
        applied->record_count = (uint32_t)header.last_offset_delta + 1;
        applied->timestamp_ms = eski_clock_of_record_ms(partition, header.max_timestamp_ms);
    }
    return err;
}

static bool is_committed(const struct esk_partition *partition, uint64_t index) {
    return index <= partition->recovered.commit_index ||
           (partition->shard->is_salvaged && eski_keeps_all(partition->shard)) ||
           (partition->recovered.voted_for == ESK_VOTE_LOST && !partition->applies_durably) ||
           esk_raft_group_state_is_alone(&partition->recovered) || ESK_MUTATED(REPLAY_APPLIES_ALL);
}

static enum esk_err keep_pending(struct esk_partition *partition, const struct esk_entry *entry,
                                 struct esk_error *error) {
    struct esk_entry whole = *entry;
    struct esk_buffer payload = {0};
    enum esk_err err = entry->kind == ESK_ENTRY_BATCH_REFERENCE
                           ? eski_direct_write_load(partition, &whole, &payload, error)
                           : ESK_OK;
    struct eski_pending_entry *pending =
        err == ESK_OK ? eski_pending_copy(partition, &whole) : nullptr;
    esk_buffer_fini(&payload);
    if (err != ESK_OK) {
        return err;
    }
    if (pending == nullptr) {
        return esk_fail(error, ESK_ERR_CORRUPT, "entry %llu has no batch",
                        (unsigned long long)entry->index);
    }
    ESK_REACHED(REPLAY_KEEPS_PENDING);
    pending->durable = true;
    eski_pending_link(pending);
    if (entry->index <= partition->recovery->cut.reference_index && pending->batch_bytes > 0) {
        eski_direct_write_keep(partition, pending->position + pending->batch_bytes,
                               pending->entry.base_offset + pending->entry.record_count);
    }
    return make_room(partition, pending->batch_bytes, error);
}

enum esk_err eski_replay_entry(void *context, uint64_t group_id, const struct esk_entry *entry,
                               struct esk_error *error) {
    struct esk_log_shard *shard = context;
    struct esk_partition *partition = esk_log_shard_find(shard, group_id);
    if (partition == nullptr || partition->recovery->has_failed_to_load ||
        eski_complete_put_aside(partition, entry) || entry->index <= partition->durable_index) {
        /* The partition is deleted or failed to load, or an earlier pass replayed the entry. */
        return ESK_OK;
    }
    enum esk_err err = ESK_OK;
    struct eski_entry applied = {.entry = *entry};
    bool applies = is_committed(partition, entry->index);
    if (entry->index != partition->durable_index + 1) {
        err = esk_fail(error, ESK_ERR_CORRUPT, "entry %llu follows entry %llu",
                       (unsigned long long)entry->index,
                       (unsigned long long)partition->durable_index);
    } else if (entry->term > partition->recovered.term) {
        err = esk_fail(error, ESK_ERR_CORRUPT,
                       "entry %llu has term %llu, but the group's term is %llu",
                       (unsigned long long)entry->index, (unsigned long long)entry->term,
                       (unsigned long long)partition->recovered.term);
    } else if (!applies) {
        err = keep_pending(partition, entry, error);
    } else if ((esk_entry_has_batch(entry->kind) || entry->kind == ESK_ENTRY_BATCH_REFERENCE) &&
               partition->machine == nullptr) {
        err = take_batch(partition, &applied, error);
    }
    if (err == ESK_OK && applies) {
        err = eski_apply(partition, &applied, error);
        ESK_REACHED(REPLAY);
    }
    if (partition->recovery->has_lost_snapshot) { /* The entries are changes to a lost manifest. */
        esk_manifest_destroy(partition->producers.manifest);
        partition->producers.manifest = nullptr;
    }
    if (err != ESK_OK) {
        esk_wrap(error, "replay group %016llx", (unsigned long long)group_id);
        esk_deadlines_remove(&shard->segment_writer.oldest, &partition->flush.oldest);
        return partition->recovery->is_completing
                   ? err
                   : eski_salvage_record_failure(partition, err, error);
    }
    partition->durable_index = entry->index;
    partition->durable_term = entry->term;
    if (applied.direct_bytes > 0) {
        eski_direct_write_keep(partition, eski_active_segment(partition)->bytes,
                               partition->next_offset);
    }
    /* Before its last batch reference a partition has no memory tail, and a tail flush would
     * truncate its file. */
    if (entry->index >= partition->recovery->cut.reference_index ||
        ESK_MUTATED(REPLAY_MOVES_OVER_RANGE)) {
        eski_segment_writer_track(partition, 0);
    }
    return ESK_OK;
}

enum esk_err esk_log_shard_replay(struct esk_log_shard *shard, uint64_t only_group,
                                  struct esk_error *error) {
    return esk_journal_recovery_replay(shard->recovery, only_group, eski_replay_entry, shard,
                                       error);
}

/* --- Detecting entries that the journal has lost --- */

/* Checks that the journal has not lost entries at its end. Only durable entries reach segments and
 * snapshots, so a file with data beyond the last replayed entry proves such a loss. That does not
 * hold in a group that had other replicas: a snapshot installation may have left such files, and
 * the leader detects a loss there. */
static enum esk_err verify(struct esk_partition *partition, struct esk_error *error) {
    const struct esk_log_shard *shard = partition->shard;
    uint64_t snapshot_index = 0;
    enum esk_err err = ESK_OK;
    if (partition->machine != nullptr) {
        err = esk_snapshot_newest(shard->options.storage, partition->group_id, &snapshot_index,
                                  error);
    }
    if (err != ESK_OK) {
        return err;
    }
    bool was_alone = esk_raft_group_state_is_alone(&partition->recovered) &&
                     partition->recovered.configuration.index == 0;
    bool has_later_files = snapshot_index > partition->applied_index ||
                           (partition->recovery->has_files_after_cut &&
                            partition->recovery->last_file_offset > partition->next_offset);
    if ((was_alone && has_later_files) ||
        !eski_producers_covered(&partition->producers, partition->applied_index)) {
        return esk_fail(error, ESK_ERR_CORRUPT,
                        "%s: it lost its end: its entries for group %016llx stop at %llu (offset "
                        "%llu), but files in %s have later ones",
                        shard->options.journal.folder, (unsigned long long)partition->group_id,
                        (unsigned long long)partition->applied_index,
                        (unsigned long long)partition->next_offset, shard->options.storage->folder);
    }
    err = eski_direct_write_verify(partition, error);
    return err == ESK_OK ? eski_salvage_check_replay(partition, error) : err;
}

enum esk_err esk_log_shard_verify(const struct esk_log_shard *shard, struct esk_error *error) {
    size_t position = 0;
    uint64_t group_id;
    void *value;
    enum esk_err err = ESK_OK;
    while (err == ESK_OK && esk_u64_map_next(&shard->partitions, &position, &group_id, &value)) {
        struct esk_partition *partition = value;
        if (!partition->recovery->has_failed_to_load) {
            err = eski_salvage_record_failure(partition, verify(partition, error), error);
        }
    }
    return err;
}

/* --- Carrying partitions across a change in the number of shards --- */

enum esk_err esk_log_shard_checkpoint_all(struct esk_log_shard *shard,
                                          struct esk_raft_group_state **states, size_t *count,
                                          struct esk_error *error) {
    struct esk_raft_group_state *all = esk_alloc_zeroed(shard->partitions.count + 1, sizeof(*all));
    size_t position = 0;
    size_t made = 0;
    uint64_t group_id;
    void *value;
    enum esk_err err = ESK_OK;
    while (err == ESK_OK && esk_u64_map_next(&shard->partitions, &position, &group_id, &value)) {
        struct esk_partition *partition = value;
        struct esk_raft_group_state state;
        /* Only this recovery knows whether stray files must be set aside instead of removed. */
        err = eski_partition_ready(partition, error);
        err = err == ESK_OK ? eski_partition_checkpoint_all(partition, &state, error) : err;
        all[made] = partition->recovered;
        all[made].checkpoint = partition->checkpoint;
        all[made++].clock = eski_clock_mark(partition, &partition->checkpoint);
    }
    if (err != ESK_OK) {
        free(all);
        return err;
    }
    *states = all;
    *count = made;
    return ESK_OK;
}

/* An uncommitted entry, followed by its payload. This format never leaves the process. */
struct packed_entry {
    uint64_t group_id;
    /* The index of the group's last batch reference. The old journals need the referenced bytes
     * until the new journals take effect. */
    uint64_t reference_index;
    struct esk_entry entry;
};

void esk_log_shard_pack_open_entries(const struct esk_log_shard *shard,
                                     struct esk_buffer *entries) {
    const struct esk_partition *partition;
    size_t position = 0;
    while ((partition = esk_log_shard_next_partition(shard, &position)) != nullptr &&
           !ESK_MUTATED(LAYOUT_DROPS_OPEN_ENTRIES)) {
        for (struct eski_pending_entry *pending = eski_pending_at(partition, partition->unapplied);
             pending != nullptr; pending = eski_pending_at(partition, pending->link.next)) {
            const struct packed_entry packed = {partition->group_id,
                                                partition->recovery->cut.reference_index,
                                                pending->entry.entry};
            esk_buffer_append(entries, &packed, sizeof(packed));
            esk_buffer_append(entries, packed.entry.payload.data, packed.entry.payload.size);
        }
    }
}

enum esk_err esk_log_shard_unpack_open_entries(struct esk_log_shard *shard,
                                               struct esk_slice entries, struct esk_error *error) {
    enum esk_err err = ESK_OK;
    for (size_t at = 0; at < entries.size && err == ESK_OK;) {
        struct packed_entry packed;
        memcpy(&packed, entries.data + at, sizeof(packed));
        packed.entry.payload.data = entries.data + at + sizeof(packed);
        at += sizeof(packed) + packed.entry.payload.size;
        struct esk_partition *partition = esk_log_shard_find(shard, packed.group_id);
        if (partition != nullptr) {
            partition->recovery->cut.reference_index = packed.reference_index;
            esk_journal_recovery_add(shard->recovery, packed.group_id, &packed.entry);
            err = eski_replay_entry(shard, packed.group_id, &packed.entry, error);
        }
    }
    return err;
}
