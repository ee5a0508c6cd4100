/* SPDX-License-Identifier: Apache-2.0 */
/* Opens a journal by starting a new generation in a new file. The file header records where the
 * previous generation ended. The first frames (the head) store the states of the groups to keep and
 * forget all other groups. Everything is synced before the file gets its numbered name. This code
 * blocks and runs on a worker; the loop takes over with `start_mail`.
 *
 * If the disk has room for two more files, the previous process's spares and prepared files are
 * removed instead of reused. The data directory may be a copy that shares its blocks with the
 * original, and overwriting such files can fail on a full disk. */
#include "journal/journal_private.h"

#include "base/align.h"
#include "base/assert.h"
#include "base/memory.h"
#include "base/mutation.h"

#include <inttypes.h>
#include <stdlib.h>

#define HEAD_FRAME_BYTES (256u << 10)

/* A builder for the head: the consecutive first frames of a new generation. */
struct head {
    uint8_t *bytes;
    size_t size;
    uint8_t *at; /* The write position in the open frame; nullptr if no frame is open. */
    uint32_t records;
    struct esk_slice entries;        /* Encoded entry records to write after the states. */
    struct eski_frame_header header; /* The header of the next frame. */
};

static void head_begin(struct head *head) {
    head->at = head->bytes + head->size + ESKI_FRAME_HEADER_BYTES;
    head->records = 0;
}

static void head_end(struct head *head) {
    uint8_t *frame = head->bytes + head->size;
    size_t used = (size_t)(head->at - frame);
    size_t size = ESK_ALIGN_UP(used, (size_t)ESKI_BLOCK_BYTES);
    memset(head->at, 0, size - used);
    head->header.size = (uint32_t)size;
    head->header.used = (uint32_t)used;
    head->header.records = head->records;
    eski_frame_header_encode(&head->header, frame);
    eski_frame_seal(frame, head->header.size);
    head->header.position += size;
    head->header.sequence++;
    head->size += size;
    head->at = nullptr;
}

static void head_need(struct head *head, size_t size) {
    uint8_t *frame = head->bytes + head->size;
    if (head->at && (size_t)(head->at - frame) + size > HEAD_FRAME_BYTES) {
        head_end(head);
    }
    if (!head->at) {
        head_begin(head);
    }
    head->records++;
}

static size_t head_bytes_max(const struct esk_raft_group_state *states, size_t count,
                             size_t other_bytes) {
    size_t bytes = other_bytes;
    for (size_t i = 0; i < count; i++) {
        bytes += eski_state_record_size(&states[i], ESK_STATE_WHOLE);
    }
    size_t frames = bytes / (HEAD_FRAME_BYTES / 2) + 1;
    return bytes + frames * (2 * (size_t)ESKI_BLOCK_BYTES);
}

/* Registers `states` as stored in the new file and removes all other groups. Returns an owned array
 * of the *forgets removed group ids, for which the head needs forget records. */
static uint64_t *adopt_states(struct esk_journal *journal,
                              const struct esk_raft_group_state *states, size_t count,
                              size_t *forgets) {
    struct eski_journal_groups *groups = &journal->groups;
    for (size_t i = 0; i < count; i++) {
        eski_journal_group_store(groups, &states[i], ESK_STATE_WHOLE, journal->rotation.current);
    }
    uint64_t *ids = esk_alloc((groups->map.count + 1) * sizeof(*ids));
    size_t position = 0;
    void *value;
    *forgets = 0;
    while (esk_u64_map_next(&groups->map, &position, nullptr, &value)) {
        const struct eski_journal_group *group = value;
        if (group->state_file != journal->rotation.current) {
            ids[(*forgets)++] = group->state.group_id;
        }
    }
    for (size_t i = 0; i < *forgets; i++) {
        eski_journal_group_remove(groups, eski_journal_group_find(groups, ids[i]));
    }
    return ids;
}

/* Takes over the recovered files. Files from the first one still needed onwards stay live; the
 * others are queued for release. */
static void adopt_files(struct esk_journal *journal, struct esk_journal_recovery *recovery) {
    for (size_t i = 0; i < recovery->discarded_count; i++) {
        struct eski_file *file = eski_file_create(journal, recovery->discarded_files[i]);
        file->stale = journal->erasure.renewed;
        file->previous_number = ESKI_ANY_FILE;
        esk_list_append(&journal->rotation.retiring, &file->link);
    }
    recovery->discarded_count = 0;
    bool needed = false;
    for (size_t i = 0; i < recovery->file_count; i++) {
        struct eski_file *file = recovery->files[i];
        file->journal = journal;
        file->stale = journal->erasure.renewed;
        file->previous_number = ESKI_ANY_FILE;
        needed = needed || file->held > 0;
        esk_list_append(needed ? &journal->rotation.files : &journal->rotation.retiring,
                        &file->link);
    }
    recovery->file_count = 0;
    esk_list_append(&journal->rotation.files, &journal->rotation.current->link);
}

static void build_head(struct esk_journal *journal, const struct esk_raft_group_state *states,
                       size_t count, const uint64_t *forgotten, size_t forgets, struct head *head) {
    head->bytes = eski_aligned_alloc(
        head_bytes_max(states, count, forgets * ESKI_RECORD_HEADER_BYTES + head->entries.size));
    head->header = (struct eski_frame_header){
        .file = journal->rotation.current->number,
        .position = ESKI_BLOCK_BYTES,
        .generation = journal->rotation.header.generation,
        .sequence = journal->commit.sequence_next,
        .durable_upto = journal->commit.sequence_next - 1,
        .oldest_file = eski_oldest_file(journal),
    };
    for (size_t i = 0; i < forgets; i++) {
        head_need(head, ESKI_RECORD_HEADER_BYTES);
        head->at = eski_forget_encode(head->at, forgotten[i]);
    }
    for (size_t i = 0; i < count; i++) {
        head_need(head, eski_state_record_size(&states[i], ESK_STATE_WHOLE));
        head->at = eski_state_encode(head->at, &states[i], ESK_STATE_WHOLE);
    }
    for (struct esk_reader rest = esk_reader(head->entries); esk_reader_left(&rest) > 0;) {
        struct esk_slice record = eski_relocated_enter(journal, &rest);
        head_need(head, record.size);
        memcpy(head->at, record.data, record.size);
        head->at += record.size;
    }
    if (!head->at) {
        head_begin(head); /* A generation has at least one frame. */
    }
    head_end(head);
}

/* Chooses an existing file to reuse, so that a start needs no space on a full disk. The order of
 * preference is a leftover ESKI_NEXT_NAME, a spare, and a discarded file after the journal's end.
 * Sets *number to the spare's number, or to 0 if no spare is used. */
static enum esk_err pick_spare(struct esk_journal *journal, struct esk_journal_recovery *recovery,
                               uint64_t *number, struct esk_error *error) {
    *number = 0;
    if (recovery->next_exists || journal->erasure.renewed) {
        return ESK_OK;
    }
    if (recovery->spare_count > 0) {
        *number = recovery->spares[--recovery->spare_count];
        return ESK_OK;
    }
    if (recovery->discarded_count == 0 || recovery->is_salvaged) {
        return ESK_OK;
    }
    *number = recovery->discarded_files[--recovery->discarded_count];
    return eski_to_spare(journal->options.platform, journal->folder, *number, error);
}

static enum esk_err make_folder(struct esk_journal *journal, struct esk_error *error) {
    struct esk_platform *platform = journal->options.platform;
    enum esk_err err = esk_folder_make(platform, journal->folder, error);
    return err == ESK_OK ? eski_names_sync(platform, journal->folder, error) : err;
}

static enum esk_err make_file(struct esk_journal *journal, const struct head *head, uint64_t spare,
                              struct esk_error *error) {
    struct eski_prepare prepare = {
        .header = journal->rotation.header,
        .spare = {spare, ESKI_ANY_FILE},
        .fresh = journal->erasure.renewed && journal->rotation.current->reserved_bytes == 0,
        .head = esk_slice(head->bytes, head->size),
        .file = journal->rotation.current,
    };
    prepare.header.file = journal->rotation.current->number;
    enum esk_err err = eski_prepare_run(journal, &prepare, error);
    if (err == ESK_ERR_UNSUPPORTED && journal->has_direct_io) {
        ESK_REACHED(JOURNAL_BUFFERED);
        ESK_LOG(journal->options.log, ESK_LOG_WARN, "journal_buffered",
                "the file system does not support O_DIRECT, so buffered writes and syncs are used",
                esk_field_text("folder", journal->folder));
        journal->has_direct_io = false;
        journal->mode = journal->mode == ESKI_MODE_DIRECT ? ESKI_MODE_SYNC : ESKI_MODE_RELAXED;
        prepare.spare.number =
            0; /* The first attempt already renamed the spare to ESKI_NEXT_NAME. */
        err = eski_prepare_run(journal, &prepare, error);
    }
    const struct esk_journal_options *options = &journal->options;
    for (unsigned tries = 0; options->make_room != nullptr &&
                             options->make_room(options->room_context, &tries, &err, error);) {
        err = eski_prepare_run(journal, &prepare, error);
    }
    /* A copy-on-write file system must free a reused file's blocks before it can replace them. */
    if (err == ESK_ERR_NO_SPACE && !prepare.fresh) {
        prepare.fresh = true;
        err = eski_prepare_run(journal, &prepare, error);
    }
    return err;
}

static void start(struct esk_journal *journal, struct esk_journal_recovery *recovery,
                  const struct head *head) {
    struct esk_platform *platform = journal->options.platform;
    for (unsigned i = 0; i < journal->options.writes_max; i++) {
        journal->commit.slots[i].journal = journal;
        journal->commit.slots[i].number = i;
        journal->commit.slots[i].worker = esk_worker_create(platform, "flusher", 1);
    }
    journal->helper = esk_worker_create(platform, "journal", 1);
    journal->rotation.current->position = head->header.position;
    journal->rotation.current->last_sequence = head->header.sequence - 1;
    journal->commit.sequence_next = head->header.sequence;
    /* Recovery treats a generation's first frame as durable, so no later frame has to record
     * that. */
    bool several = head->header.sequence > head->header.durable_upto + 2;
    journal->commit.content_sequence = several ? head->header.sequence - 1 : 0;
    journal->commit.recorded_durable_sequence = head->header.durable_upto;
    journal->rotation.relocate_below = journal->rotation.current->number;
    journal->commit.written_sequence = journal->commit.durable_sequence =
        journal->commit.sequence_next - 1;
    journal->timer.run = eski_journal_tick;
    eski_files_account(journal);
    enum esk_err err;
    journal->had_room = esk_journal_has_room(journal, &err);
    journal->recovery = recovery;
    journal->start_mail.run = eski_start_in_loop;
    esk_post(&journal->options.loop->executor, &journal->start_mail);
}

/* No later start could read the files around the damage, so none of them may stay in use. */
static void forget_entries(struct eski_journal_groups *groups) {
    size_t position = 0;
    for (void *group; esk_u64_map_next(&groups->map, &position, nullptr, &group);) {
        eski_journal_group_release(groups, group);
    }
}

static struct esk_journal *create(const struct esk_journal_options *options,
                                  struct esk_journal_recovery *recovery) {
    struct esk_journal *journal = esk_alloc_zeroed(1, sizeof(*journal));
    journal->options = *options;
    journal->folder = esk_text_copy(options->folder);
    journal->mode = options->flush_every_records == 1 ? ESKI_MODE_DIRECT : ESKI_MODE_RELAXED;
    journal->has_direct_io = true;
    journal->groups = recovery->groups;
    eski_journal_groups_init(&recovery->groups);
    esk_list_init(&journal->rotation.files);
    esk_list_init(&journal->rotation.retiring);
    esk_list_init(&journal->rotation.releasing);
    esk_list_init(&journal->commit.queue);
    esk_list_init(&journal->commit.pending);
    atomic_init(&journal->rotation.fill_pause_ns, 0);
    atomic_init(&journal->rotation.fill_left_ns, 0);
    journal->rotation.pace_ns = UINT64_MAX;
    atomic_init(&journal->abandon, false);
    journal->rotation.number_next = recovery->number_max + 2;
    journal->rotation.pace_sequence = journal->commit.sequence_next = recovery->sequence + 1;
    journal->rotation.current = eski_file_create(journal, recovery->number_max + 1);
    journal->rotation.current->reserved_bytes = recovery->reserved_bytes;
    journal->rotation.header.generation = recovery->generation + !ESK_MUTATED(NO_GENERATION);
    journal->rotation.current->generation = journal->rotation.header.generation;
    if (recovery->file_count > 0) {
        const struct eski_file *last = recovery->files[recovery->file_count - 1];
        journal->rotation.header.previous_file = last->number;
        if (!ESK_MUTATED(NO_GENERATION)) {
            journal->rotation.header.cut_file = last->number;
            journal->rotation.header.cut_position = last->position;
            journal->rotation.header.cut_sequence = recovery->sequence;
        }
    }
    return journal;
}

/* Removes the retired files after a salvage, because files after the damage may lack a header and
 * would fail the next start. The evidence is reset last, so that until then every start detects the
 * loss again. */
static enum esk_err finish_salvage(struct esk_journal *journal, const struct head *head,
                                   struct esk_error *error) {
    enum esk_err err = ESK_OK;
    for (struct esk_link *link;
         err == ESK_OK && (link = esk_list_first(&journal->rotation.retiring));) {
        struct eski_file *file = ESK_CONTAINER(link, struct eski_file, link);
        char *path = eski_path(journal->folder, file->number, "journal");
        err = esk_path_remove(journal->options.platform, path, error);
        err = err == ESK_OK ? eski_folder_sync(journal->options.platform, journal->folder, error)
                            : err;
        free(path);
        esk_list_remove(link);
        eski_file_destroy(file);
    }
    return err == ESK_OK ? eski_evidence_reset(journal, head->header.sequence - 1, error) : err;
}

static void abandon(struct esk_journal *journal) {
    eski_evidence_fini(journal);
    eski_files_destroy(&journal->rotation.files);
    eski_files_destroy(&journal->rotation.retiring);
    eski_journal_groups_fini(&journal->groups);
    free(journal->folder);
    free(journal);
}

enum esk_err esk_journal_open(const struct esk_journal_options *options,
                              struct esk_journal_recovery **taken,
                              const struct esk_raft_group_state *states, size_t count,
                              struct esk_journal **result, struct esk_error *error) {
    ESK_ASSERT(options->writes_max >= 1 && options->writes_max <= ESKI_WRITES_MAX);
    ESK_ASSERT(options->frame_bytes_max <= ESK_ENTRY_BYTES_MAX);
    struct esk_journal_recovery *recovery = *taken;
    *taken = nullptr;
    struct esk_journal *journal = create(options, recovery);
    struct head head = {.entries = esk_buffer_slice(&recovery->added)};
    size_t forgets;
    uint64_t spare = 0;
    if (recovery->passes_damage) {
        forget_entries(&journal->groups);
    }
    uint64_t *forgotten = adopt_states(journal, states, count, &forgets);
    enum esk_err err = recovery->folder_exists ? ESK_OK : make_folder(journal, error);
    journal->evidence.is_enabled = recovery->has_evidence || options->creates_evidence;
    /* Drop the file numbers from the evidence, because those files may be recycled from now on. */
    if (err == ESK_OK && !recovery->is_salvaged) {
        err = eski_evidence_reset(journal, recovery->sequence, error);
    }
    if (err == ESK_OK) {
        journal->erasure.renewed = eski_recovery_can_renew(recovery, options->file_bytes);
        err = pick_spare(journal, recovery, &spare, error);
    }
    adopt_files(journal, recovery);
    if (err == ESK_OK) {
        build_head(journal, states, count, forgotten, forgets, &head);
        err = make_file(journal, &head, spare, error);
    }
    /* Other writers have taken the space for a new file, so reuse an old file after all. */
    if (err == ESK_ERR_NO_SPACE && journal->erasure.renewed) {
        journal->erasure.renewed = false;
        recovery->next_exists = false;
        err = pick_spare(journal, recovery, &spare, error);
        err = err == ESK_OK ? make_file(journal, &head, spare, error) : err;
    }
    if (err == ESK_OK && recovery->is_salvaged) {
        err = finish_salvage(journal, &head, error);
    }
    if (err == ESK_OK) {
        start(journal, recovery, &head);
        *result = journal;
    } else {
        esk_wrap(error, "open the journal in %s", journal->folder);
        abandon(journal);
        esk_journal_recovery_destroy(recovery);
    }
    free(head.bytes);
    free(forgotten);
    return err;
}
