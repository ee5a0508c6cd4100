/* SPDX-License-Identifier: Apache-2.0 */
/* The per-group results of recovery, and its second pass, which replays the entries above the
 * checkpoints. Replaced entries are skipped: the first pass records each log truncation in
 * `cutoffs`. Truncations are rare.
 *
 * The first pass also keeps the journal's first frames in memory. A replay of all groups frees each
 * of them as it passes, so the frames and the memory tails that they become share one budget. */
#include "journal/recovery_private.h"
#include "journal/search.h"

#include "base/assert.h"
#include "base/memory.h"

#include <inttypes.h>
#include <stdlib.h>

/* The bits of an ordinal that identify a record within its frame. They suffice because a record has
 * at least 16 bytes and a frame at most 73 MiB. */
#define ORDINAL_BITS 23

static void cutoffs_add(struct esk_journal_recovery *recovery, uint64_t group_id, uint64_t ordinal,
                        uint64_t index) {
    struct eski_cutoffs *cutoffs = esk_u64_map_get(&recovery->cutoffs, group_id);
    if (!cutoffs) {
        cutoffs = esk_alloc_zeroed(1, sizeof(*cutoffs));
        esk_u64_map_put(&recovery->cutoffs, group_id, cutoffs);
    }
    while (cutoffs->count > 0 && cutoffs->items[cutoffs->count - 1].index >= index) {
        cutoffs->count--;
    }
    cutoffs->items = esk_realloc(cutoffs->items, (cutoffs->count + 1) * sizeof(*cutoffs->items));
    cutoffs->items[cutoffs->count++] = (struct eski_cutoff){ordinal, index};
}

static bool is_cut_off(const struct esk_journal_recovery *recovery, uint64_t group_id,
                       uint64_t ordinal, uint64_t index) {
    const struct eski_cutoffs *cutoffs = esk_u64_map_get(&recovery->cutoffs, group_id);
    for (size_t i = cutoffs ? cutoffs->count : 0; i-- > 0;) {
        if (cutoffs->items[i].ordinal <= ordinal) {
            return false;
        }
        if (cutoffs->items[i].index <= index) {
            return true;
        }
    }
    return false;
}

static void take_entry(struct esk_journal_recovery *recovery, struct eski_file *file,
                       uint64_t ordinal, const struct eski_record *record) {
    struct eski_journal_group *group =
        eski_journal_group_obtain(&recovery->groups, record->group_id);
    if (eski_journal_group_enter(&recovery->groups, group, record->entry.index, file)) {
        cutoffs_add(recovery, record->group_id, ordinal, record->entry.index);
    }
    eski_journal_group_commit(group, record->commit_index);
    if (record->entry.kind == ESK_ENTRY_BATCH_REFERENCE) {
        group->reference_index = record->entry.index;
    } else if (record->entry.index <= group->reference_index) {
        group->reference_index = record->entry.index - 1;
    }
}

static void take_record(struct esk_journal_recovery *recovery, struct eski_file *file,
                        uint64_t ordinal, const struct eski_record *record) {
    if (record->kind == ESKI_RECORD_ENTRY) {
        take_entry(recovery, file, ordinal, record);
        return;
    }
    struct eski_journal_group *group = eski_journal_group_find(&recovery->groups, record->group_id);
    bool discarded_files =
        record->kind == ESKI_RECORD_FORGET || record->part == ESK_STATE_INSTALL_SNAPSHOT;
    /* A forgotten group may reappear with another replica id, so discard its earlier entries. */
    if (group && discarded_files) {
        cutoffs_add(recovery, record->group_id, ordinal, 0);
        eski_journal_group_remove(&recovery->groups, group);
    }
    if (record->kind == ESKI_RECORD_STATE) {
        eski_journal_group_store(&recovery->groups, &record->state, record->part, nullptr);
    }
}

static void keep_frame(struct esk_journal_recovery *recovery,
                       const struct eski_frame_header *header, const uint8_t *frame) {
    size_t size = sizeof(struct eski_kept_frame) + header->used;
    if (size > recovery->keepable_bytes) {
        recovery->keepable_bytes = 0; /* The kept frames must have no gap. */
        return;
    }
    struct eski_kept_frame *kept = esk_alloc_uninitialized(size);
    kept->header = *header;
    memcpy(kept->bytes, frame, header->used);
    esk_list_init(&kept->link);
    esk_list_append(&recovery->kept_frames, &kept->link);
    recovery->keepable_bytes -= size;
}

enum esk_err eski_recovery_take_frame(struct esk_journal_recovery *recovery, struct eski_file *file,
                                      const struct eski_frame_header *header, const uint8_t *frame,
                                      struct esk_error *error) {
    struct esk_reader reader = esk_reader(
        esk_slice(frame + ESKI_FRAME_HEADER_BYTES, header->used - ESKI_FRAME_HEADER_BYTES));
    for (uint64_t i = 0; i < header->records; i++) {
        struct eski_record record;
        enum esk_err err = eski_record_decode(&reader, &record, error);
        if (err != ESK_OK) {
            return err;
        }
        take_record(recovery, file, header->sequence << ORDINAL_BITS | i, &record);
    }
    if (esk_reader_left(&reader) != 0) {
        return esk_fail(error, ESK_ERR_CORRUPT, "%zu bytes after the last record",
                        esk_reader_left(&reader));
    }
    keep_frame(recovery, header, frame);
    return ESK_OK;
}

static int compare_ids(const void *a, const void *b) {
    uint64_t left = (*(struct eski_journal_group *const *)a)->state.group_id;
    uint64_t right = (*(struct eski_journal_group *const *)b)->state.group_id;
    return left < right ? -1 : left > right;
}

void eski_recovery_sort(struct esk_journal_recovery *recovery) {
    recovery->sorted = esk_alloc(recovery->groups.map.count * sizeof(struct eski_journal_group *));
    size_t position = 0;
    void *value;
    while (esk_u64_map_next(&recovery->groups.map, &position, nullptr, &value)) {
        struct eski_journal_group *group = value;
        if (group->has_state) {
            recovery->sorted[recovery->sorted_count++] = group;
        }
    }
    if (recovery->sorted_count > 1) {
        qsort(recovery->sorted, recovery->sorted_count, sizeof(struct eski_journal_group *),
              compare_ids);
    }
}

size_t esk_journal_recovery_count(const struct esk_journal_recovery *recovery) {
    return recovery->sorted_count;
}

const struct esk_raft_group_state *
esk_journal_recovery_state(const struct esk_journal_recovery *recovery, size_t index) {
    ESK_ASSERT(index < recovery->sorted_count);
    return &recovery->sorted[index]->state;
}

const struct esk_raft_group_state *
esk_journal_recovery_find(const struct esk_journal_recovery *recovery, uint64_t group_id) {
    const struct eski_journal_group *group = eski_journal_group_find(&recovery->groups, group_id);
    return group && group->has_state ? &group->state : nullptr;
}

uint64_t esk_journal_recovery_reference_index(const struct esk_journal_recovery *recovery,
                                              uint64_t group_id) {
    const struct eski_journal_group *group = eski_journal_group_find(&recovery->groups, group_id);
    return group ? group->reference_index : 0;
}

bool esk_journal_recovery_is_new(const struct esk_journal_recovery *recovery) {
    return recovery->file_count == 0;
}

uint64_t esk_journal_recovery_last_index(const struct esk_journal_recovery *recovery,
                                         uint64_t group_id) {
    const struct eski_journal_group *group = eski_journal_group_find(&recovery->groups, group_id);
    if (group == nullptr) {
        return 0;
    }
    return group->last != nullptr ? group->last->index_max : group->state.checkpoint.applied_index;
}

struct replay {
    struct esk_journal_recovery *recovery;
    uint64_t only_group;
    bool takes_checkpointed;
    enum esk_err (*visit)(void *context, uint64_t group_id, const struct esk_entry *entry,
                          struct esk_error *error);
    void *context;
    struct esk_u64_map expected; /* Maps a group id to its next index, cast to a pointer. */
    struct esk_link *next_kept;
};

static enum esk_err replay_entry(struct replay *replay, uint64_t ordinal,
                                 const struct eski_record *record, struct esk_error *error) {
    uint64_t id = record->group_id;
    uint64_t index = record->entry.index;
    const struct eski_journal_group *group = eski_journal_group_find(&replay->recovery->groups, id);
    if (!group || (index <= group->state.checkpoint.applied_index && !replay->takes_checkpointed) ||
        is_cut_off(replay->recovery, id, ordinal, index)) {
        return ESK_OK;
    }
    uint64_t expected = (uintptr_t)esk_u64_map_get(&replay->expected, id);
    if (expected == 0) {
        expected = group->state.checkpoint.applied_index + 1;
    }
    /* After a salvage, gaps in the indexes are left to the replay's `visit` callback. */
    if (index != expected && !replay->recovery->is_salvaged && !replay->takes_checkpointed) {
        return esk_fail(error, ESK_ERR_CORRUPT,
                        "group %" PRIu64 ": found entry %" PRIu64 ", but expected entry %" PRIu64,
                        id, index, expected);
    }
    esk_u64_map_put(&replay->expected, id, (void *)(uintptr_t)(index + 1));
    return replay->visit(replay->context, id, &record->entry, error);
}

static enum esk_err replay_frame(struct replay *replay, const struct eski_frame_header *header,
                                 const uint8_t *frame, struct esk_error *error) {
    struct esk_reader reader = esk_reader(
        esk_slice(frame + ESKI_FRAME_HEADER_BYTES, header->used - ESKI_FRAME_HEADER_BYTES));
    for (uint64_t i = 0; i < header->records; i++) {
        struct eski_record record;
        enum esk_err err = eski_record_decode(&reader, &record, error);
        if (err == ESK_OK && record.kind == ESKI_RECORD_ENTRY &&
            (replay->only_group == UINT64_MAX || replay->only_group == record.group_id)) {
            err = replay_entry(replay, header->sequence << ORDINAL_BITS | i, &record, error);
        }
        if (err != ESK_OK) {
            return err;
        }
    }
    return ESK_OK;
}

static enum esk_err replay_from_disk(struct replay *replay, const struct eski_file *file,
                                     uint64_t position, struct esk_error *error) {
    struct esk_journal_recovery *recovery = replay->recovery;
    struct eski_read_window window;
    enum esk_err err = eski_read_window_open(&window, recovery->platform, recovery->folder,
                                             file->number, ESKI_CHUNK_BYTES, error);
    if (err != ESK_OK) {
        return err;
    }
    while (err == ESK_OK && position < file->position) {
        struct eski_frame_header header;
        const uint8_t *frame;
        err = recovery->passes_damage
                  ? eski_read_window_next_frame(&window, file, file->position, &header, &frame,
                                                &position, error)
                  : eski_read_window_frame(&window, position, file->generation, file->number,
                                           &header, &frame, error);
        if (err == ESK_OK && !frame) {
            err = esk_fail(error, ESK_ERR_CORRUPT,
                           "%s at %" PRIu64 ": a frame changed between two reads; check the disk",
                           window.path, position);
        } else if (err == ESK_OK) {
            err = replay_frame(replay, &header, frame, error);
            position += header.size;
        }
    }
    eski_read_window_close(&window);
    return err;
}

/* Returns true if `file` has entries above the checkpoint of only_group (UINT64_MAX: any group). */
static bool is_needed(const struct esk_journal_recovery *recovery, const struct eski_file *file,
                      uint64_t only_group) {
    if (only_group == UINT64_MAX) {
        return file->held > 0;
    }
    const struct eski_journal_group *group = eski_journal_group_find(&recovery->groups, only_group);
    const struct eski_file_hold *hold = group ? group->first : nullptr;
    while (hold && hold->file != file) {
        hold = hold->next;
    }
    return hold != nullptr;
}

static enum esk_err replay_file(struct replay *replay, const struct eski_file *file,
                                struct esk_error *error) {
    const bool has_entries =
        replay->takes_checkpointed || is_needed(replay->recovery, file, replay->only_group);
    uint64_t position = ESKI_BLOCK_BYTES;
    while (replay->next_kept != &replay->recovery->kept_frames) {
        struct eski_kept_frame *kept =
            ESK_CONTAINER(replay->next_kept, struct eski_kept_frame, link);
        if (kept->header.file != file->number || kept->header.position != position) {
            break;
        }
        if (has_entries) {
            enum esk_err err = replay_frame(replay, &kept->header, kept->bytes, error);
            if (err != ESK_OK) {
                return err;
            }
        }
        position += kept->header.size;
        replay->next_kept = kept->link.next;
        if (replay->only_group == UINT64_MAX) {
            esk_list_remove(&kept->link);
            free(kept);
        }
    }
    if (!has_entries || position >= file->position) {
        return ESK_OK;
    }
    return replay_from_disk(replay, file, position, error);
}

static enum esk_err replay_files(struct replay replay, struct esk_error *error) {
    const struct esk_journal_recovery *recovery = replay.recovery;
    enum esk_err err = ESK_OK;
    replay.next_kept = recovery->kept_frames.next;
    esk_u64_map_init(&replay.expected);
    for (size_t i = 0; err == ESK_OK && i < recovery->file_count; i++) {
        err = replay_file(&replay, recovery->files[i], error);
    }
    esk_u64_map_fini(&replay.expected);
    return err;
}

enum esk_err esk_journal_recovery_replay(struct esk_journal_recovery *recovery, uint64_t only_group,
                                         enum esk_err (*visit)(void *context, uint64_t group_id,
                                                               const struct esk_entry *entry,
                                                               struct esk_error *error),
                                         void *context, struct esk_error *error) {
    return replay_files((struct replay){recovery, only_group, .visit = visit, .context = context},
                        error);
}

enum esk_err esk_journal_recovery_search(struct esk_journal_recovery *recovery, uint64_t group_id,
                                         enum esk_err (*visit)(void *context, uint64_t group_id,
                                                               const struct esk_entry *entry,
                                                               struct esk_error *error),
                                         void *context, struct esk_error *error) {
    return replay_files((struct replay){recovery, group_id, .takes_checkpointed = true,
                                        .visit = visit, .context = context},
                        error);
}

void esk_journal_recovery_destroy(struct esk_journal_recovery *recovery) {
    if (!recovery) {
        return;
    }
    size_t position = 0;
    void *value;
    while (esk_u64_map_next(&recovery->cutoffs, &position, nullptr, &value)) {
        free(((struct eski_cutoffs *)value)->items);
        free(value);
    }
    esk_u64_map_fini(&recovery->cutoffs);
    for (struct esk_link *link = recovery->kept_frames.next, *next; link != &recovery->kept_frames;
         link = next) {
        next = link->next;
        free(ESK_CONTAINER(link, struct eski_kept_frame, link));
    }
    eski_journal_groups_fini(&recovery->groups);
    for (size_t i = 0; i < recovery->file_count; i++) {
        eski_file_destroy(recovery->files[i]);
    }
    esk_buffer_fini(&recovery->added);
    free(recovery->files);
    free(recovery->discarded_files);
    free(recovery->spares);
    free(recovery->sorted);
    free(recovery->folder);
    free(recovery);
}
