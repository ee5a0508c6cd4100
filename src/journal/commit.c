/* SPDX-License-Identifier: Apache-2.0 */
/* Group commit: as soon as a write slot is free, all queued appends go into one frame. The build is
 * posted as a mail to the journal's own loop and runs after the mails already waiting, so the
 * appends of one event loop iteration share a frame. While all slots are busy, appends accumulate.
 *
 * The loop builds the frame in the slot's aligned buffer and submits a small frame itself. For
 * other frames, a flusher thread copies the large payloads (which stay borrowed until they are
 * durable), adds the checksum and writes.
 *
 * Submitting a small frame with Linux's native AIO and RWF_NOWAIT saves the hand-over to a thread,
 * which would cost a third of that write's CPU time.
 *
 * With relaxed flushing, frames go to the page cache. Strict appends take the direct writes of the
 * default mode whenever all earlier frames are durable, because a write and a separate sync would
 * take twice as long. */
#include "journal/journal_private.h"

#include "base/align.h"
#include "base/assert.h"
#include "base/min_max.h"
#include "base/mutation.h"
#include "journal/deferral.h"
#include "platform/huge_page.h"

#include <stdlib.h>

/* A larger frame is built in a huge page, which the kernel writes with less work. */
#define SMALL_PAGES_BYTES_MAX (256u << 10)

/* --- Writing a frame on a flusher thread --- */

static void flushed_in_loop(struct esk_mail *mail) {
    eski_flushed(ESK_CONTAINER(mail, struct eski_write_slot, mail));
}

static enum esk_err flush_write(struct eski_write_slot *slot, struct esk_file *file) {
    for (size_t i = 0; i < slot->copy_count; i++) {
        memcpy(slot->copies[i].to, slot->copies[i].from.data, slot->copies[i].from.size);
    }
    slot->copy_count = 0; /* A retry must not copy again. */
    eski_frame_seal(slot->buffer, slot->size);
    struct esk_slice bytes = esk_slice(slot->buffer, slot->size);
    const struct esk_journal_options *options = &slot->journal->options;
    unsigned tries = 0;
    enum esk_err err;
    do {
        err = esk_file_write(file, &bytes, 1, slot->position, &slot->error);
    } while (options->make_room != nullptr &&
             options->make_room(options->room_context, &tries, &err, &slot->error));
    return err;
}

static void flush_in_worker(struct esk_mail *mail) {
    struct eski_write_slot *slot = ESK_CONTAINER(mail, struct eski_write_slot, mail);
    struct esk_journal *journal = slot->journal;
    unsigned own = ESK_MUTATED(FAILED_SYNC_TOLD_ONCE) ? 0 : slot->number;
    enum esk_err err = ESK_OK;
    slot->begun_ns = esk_monotonic_ns(journal->options.platform);
    slot->result_final = slot->syncing;
    if (!slot->syncing) {
        const struct eski_file *file = slot->files[0];
        err = flush_write(slot, journal->mode == ESKI_MODE_DIRECT ? file->direct[own]
                                                                  : file->buffered[own]);
    }
    if (err == ESK_OK && (slot->syncing || journal->mode == ESKI_MODE_SYNC)) {
        slot->result_final = true;
        for (unsigned i = 0; i < 2 && err == ESK_OK && slot->files[i]; i++) {
            err = esk_file_sync(slot->files[i]->buffered[own], &slot->error);
        }
    }
    slot->duration_ns = esk_monotonic_ns(journal->options.platform) - slot->begun_ns;
    slot->result = err;
    mail->run = flushed_in_loop;
    esk_post(&journal->options.loop->executor, mail);
}

static void post_to_worker(struct eski_write_slot *slot) {
    slot->mail.run = flush_in_worker;
    esk_post(slot->worker, &slot->mail);
}

/* --- Submitting a small frame from the loop, without a flusher --- */

static void write_ended(struct esk_mail *mail) {
    struct eski_write_slot *slot = ESK_CONTAINER(mail, struct eski_write_slot, write.mail);
    if (slot->write.result == ESK_ERR_AGAIN || slot->write.result == ESK_ERR_NO_SPACE) {
        ESK_REACHED(JOURNAL_WRITE_AGAIN);
        post_to_worker(slot);
        return;
    }
    slot->duration_ns = esk_monotonic_ns(slot->journal->options.platform) - slot->begun_ns;
    slot->result = slot->write.result;
    slot->result_final = false;
    slot->error = slot->write.error;
    eski_flushed(slot);
}

/* Submits a small frame as an asynchronous write from the loop. Returns false if the flusher must
 * do the work instead. That includes writes beyond the file's filled part, which may block in the
 * file system. */
static bool begin_write(struct eski_write_slot *slot) {
    struct esk_journal *journal = slot->journal;
    const struct eski_file *file = slot->files[0];
    if (slot->syncing || journal->mode != ESKI_MODE_DIRECT || slot->copy_count > 0 ||
        slot->size > ESKI_BEGIN_BYTES_MAX ||
        slot->position + slot->size > ESK_MIN(file->filled_bytes, file->prepared_bytes)) {
        return false;
    }
    eski_frame_seal(slot->buffer, slot->size);
    slot->begun_ns = esk_monotonic_ns(journal->options.platform);
    slot->write = (struct esk_write){
        .mail = {.run = write_ended},
        .loop = journal->options.loop,
        .bytes = esk_slice(slot->buffer, slot->size),
        .position = slot->position,
    };
    return esk_file_write_begin(file->direct[slot->number], &slot->write);
}

void eski_slot_post(struct eski_write_slot *slot) {
    struct esk_journal *journal = slot->journal;
    slot->busy = true;
    if (journal->commit.slots_busy++ == 0) {
        atomic_store_explicit(&journal->unfinished_since_ns, esk_loop_now_ns(journal->options.loop),
                              memory_order_relaxed);
    }
    if (!begin_write(slot)) {
        post_to_worker(slot);
    }
}

struct eski_write_slot *eski_slot_free(struct esk_journal *journal) {
    const bool is_single =
        journal->options.has_single_direct_writes && journal->mode != ESKI_MODE_RELAXED;
    for (unsigned i = 0; i < (is_single ? 1 : journal->options.writes_max); i++) {
        if (!journal->commit.slots[i].busy && !journal->commit.slots[i].stalled) {
            return &journal->commit.slots[i];
        }
    }
    return nullptr;
}

/* --- Building frames in the loop --- */

size_t eski_append_size(const struct esk_journal_append *append) {
    if (eski_is_own(append)) {
        return append->entry.payload.size > 0 ? append->entry.payload.size
                                              : ESKI_RECORD_HEADER_BYTES;
    }
    return append->state ? eski_state_record_size(append->state, append->part)
                         : ESKI_ENTRY_HEADER_BYTES + append->entry.payload.size;
}

/* Returns the encoded size of the queued appends that fit in the next frame, and their number in
 * *count. The first append is included even if it is too large. */
static size_t collect_appends(const struct esk_journal *journal, size_t *count) {
    size_t bytes = 0;
    *count = 0;
    for (const struct esk_link *link = journal->commit.queue.next; link != &journal->commit.queue;
         link = link->next) {
        size_t size = eski_append_size(ESK_CONTAINER(link, struct esk_journal_append, link));
        if (*count > 0 && bytes + size > journal->options.frame_bytes_max) {
            break;
        }
        bytes += size;
        (*count)++;
    }
    return bytes;
}

void eski_slot_drop_buffer(struct eski_write_slot *slot) {
    if (slot->has_huge_page) {
        esk_huge_page_destroy(slot->buffer);
    } else {
        free(slot->buffer);
    }
    slot->buffer = nullptr;
    slot->capacity = 0;
    slot->has_huge_page = false;
}

static void reserve(struct eski_write_slot *slot, size_t size) {
    if (slot->capacity >= size) {
        return;
    }
    eski_slot_drop_buffer(slot);
    if (size > SMALL_PAGES_BYTES_MAX && size <= ESK_HUGE_PAGE_BYTES &&
        (slot->buffer = esk_huge_page_create()) != nullptr) {
        slot->has_huge_page = true;
        slot->capacity = ESK_HUGE_PAGE_BYTES;
        return;
    }
    slot->capacity = 4 * (size_t)ESKI_BLOCK_BYTES;
    while (slot->capacity < size) {
        slot->capacity *= 2;
    }
    slot->buffer = eski_aligned_alloc(slot->capacity);
}

static uint8_t *put_entry(struct esk_journal *journal, struct eski_write_slot *slot, uint8_t *at,
                          const struct esk_journal_append *append) {
    const struct esk_slice *payload = &append->entry.payload;
    at = eski_entry_encode(at, append->group_id, &append->entry, append->commit_index);
    if (payload->size >= ESKI_COPY_BYTES_MIN && slot->copy_count < ESKI_COPIES_MAX &&
        !slot->compresses) {
        slot->copies[slot->copy_count++] = (struct eski_payload_copy){at, *payload};
    } else if (payload->size > 0) {
        memcpy(at, payload->data, payload->size);
    }
    struct eski_journal_group *group =
        eski_journal_group_obtain(&journal->groups, append->group_id);
    (void)eski_journal_group_enter(&journal->groups, group, append->entry.index,
                                   journal->rotation.current);
    if (payload->size > 0) {
        eski_journal_group_note_payload(group, journal->rotation.current);
    }
    uint64_t before = append->entry.index - 1;
    eski_journal_group_commit(group, ESK_MIN(append->commit_index, before));
    return at + payload->size;
}

static uint8_t *put_append(struct esk_journal *journal, struct eski_write_slot *slot, uint8_t *at,
                           const struct esk_journal_append *append, uint32_t *records) {
    struct esk_slice payload = append->entry.payload;
    if (eski_is_own(append) && payload.size > 0) {
        for (struct esk_reader rest = esk_reader(payload); esk_reader_left(&rest) > 0; ++*records) {
            (void)eski_relocated_enter(journal, &rest);
        }
        journal->relocating_bytes -= payload.size;
        journal->rotation.current->copied_bytes += payload.size;
        memcpy(at, payload.data, payload.size);
        return at + payload.size;
    }
    ++*records;
    if (eski_is_own(append)) {
        struct eski_journal_group *group =
            eski_journal_group_find(&journal->groups, append->group_id);
        eski_erasure_schedule(journal, group ? group->payload_files : (struct eski_file_set){0});
        if (group) {
            eski_journal_group_remove(&journal->groups, group);
        }
        return eski_forget_encode(at, append->group_id);
    }
    if (append->state) {
        ESK_ASSERT(append->state->group_id == append->group_id);
        eski_journal_group_store(&journal->groups, append->state, append->part,
                                 journal->rotation.current);
        return eski_state_encode(at, append->state, append->part);
    }
    return put_entry(journal, slot, at, append);
}

/* Rewrites group states from old files into the frame, using at most `bytes`. Returns the new
 * end. */
static uint8_t *put_relocated(struct esk_journal *journal, uint8_t *at, size_t bytes,
                              uint32_t *records) {
    const uint8_t *end = at + bytes;
    struct eski_file *file;
    while ((size_t)(end - at) >= ESKI_STATE_BYTES_MAX && (file = eski_relocation_file(journal))) {
        struct eski_journal_group *group =
            ESK_CONTAINER(file->states.next, struct eski_journal_group, link);
        struct esk_raft_group_state state = group->state;
        at = eski_state_encode(at, &state, ESK_STATE_WHOLE);
        eski_journal_group_store(&journal->groups, &state, ESK_STATE_WHOLE,
                                 journal->rotation.current);
        (*records)++;
        ESK_REACHED(JOURNAL_CARRY);
    }
    return at;
}

/* Returns how many bytes of states to relocate in a frame that already has `bytes`. The states must
 * not extend past the file's prepared end, unless the frame would otherwise be empty. */
static size_t relocation_bytes(const struct esk_journal *journal, size_t bytes, size_t appends) {
    const struct eski_file *current = journal->rotation.current;
    uint64_t used = current->position + bytes;
    uint64_t left = current->prepared_bytes > used ? current->prepared_bytes - used : 0;
    if (!eski_relocation_file(journal)) {
        return 0;
    }
    return left >= ESKI_RELOCATE_BYTES || (appends == 0 && left < ESKI_STATE_BYTES_MAX)
               ? ESKI_RELOCATE_BYTES
               : (size_t)left;
}

static struct eski_frame *frame_push(struct esk_journal *journal) {
    size_t at = (journal->commit.frame_first + journal->commit.frame_count) % ESKI_FRAMES_MAX;
    ESK_ASSERT(journal->commit.frame_count < ESKI_FRAMES_MAX);
    if (journal->commit.frame_count++ > 0) {
        ESK_REACHED(TWO_WRITES_OUT);
    }
    return &journal->commit.frames[at];
}

/* Moves `count` appends from the queue into the frame. */
static uint8_t *put_queue(struct esk_journal *journal, struct eski_write_slot *slot, uint8_t *at,
                          size_t count, uint32_t *records) {
    struct eski_frame *frame = slot->frame;
    for (size_t i = 0; i < count; i++) {
        struct esk_link *link = esk_list_first(&journal->commit.queue);
        struct esk_journal_append *append = ESK_CONTAINER(link, struct esk_journal_append, link);
        at = put_append(journal, slot, at, append, records);
        frame->records += append->records;
        frame->strict = frame->strict || append->strict;
        journal->commit.built_position = append->position;
        esk_list_remove(link);
        esk_list_append(&journal->commit.pending, link);
        if (!journal->commit.unpersisted) {
            journal->commit.unpersisted = link;
        }
    }
    return at;
}

static void frame_finish(struct esk_journal *journal, struct eski_write_slot *slot, uint8_t *end,
                         uint32_t records) {
    struct eski_frame *frame = slot->frame;
    struct eski_file *file = journal->rotation.current;
    const size_t content = (size_t)(end - slot->buffer);
    size_t used = slot->compresses ? eski_frame_compress(journal, slot->buffer, content) : content;
    size_t size = ESK_ALIGN_UP(used, (size_t)ESKI_BLOCK_BYTES);
    memset(slot->buffer + used, 0, size - used);
    slot->size = (uint32_t)size;
    slot->files[0] = file;
    slot->files[1] = nullptr;
    slot->position = file->position;
    slot->syncing = false;
    struct eski_frame_header header = {
        .size = slot->size,
        .used = (uint32_t)used,
        .flags = used < content ? ESKI_FRAME_COMPRESSED : 0,
        .records = records,
        .file = file->number,
        .position = file->position,
        .generation = file->generation,
        .sequence = journal->commit.sequence_next++,
        .durable_upto = journal->commit.durable_sequence,
        .oldest_file = eski_oldest_file(journal),
    };
    eski_frame_header_encode(&header, slot->buffer);
    file->position += size;
    const uint32_t saved_bytes = eski_file_count_frame(file, slot->size, (uint32_t)content);
    if (saved_bytes > 0) {
        ESK_REACHED(JOURNAL_COMPRESSED);
        esk_counter_add(&journal->options.metrics->saved_bytes, saved_bytes);
    }
    file->last_sequence = header.sequence;
    frame->sequence = header.sequence;
    frame->end_position = journal->commit.built_position;
    journal->commit.recorded_durable_sequence = header.durable_upto;
    if (records > 0) {
        journal->commit.content_sequence = header.sequence;
    } else {
        ESK_REACHED(JOURNAL_EMPTY_FRAME);
    }
}

static void build_frame(struct esk_journal *journal, struct eski_write_slot *slot) {
    size_t count;
    size_t bytes = ESKI_FRAME_HEADER_BYTES + collect_appends(journal, &count);
    size_t least = bytes + (count == 0 ? ESKI_STATE_BYTES_MAX : 0);
    eski_files_roll(journal, ESK_ALIGN_UP(least, (size_t)ESKI_BLOCK_BYTES));
    size_t relocated = relocation_bytes(journal, bytes, count);
    reserve(slot, ESK_ALIGN_UP(bytes + relocated, (size_t)ESKI_BLOCK_BYTES));
    slot->frame = frame_push(journal);
    *slot->frame = (struct eski_frame){.strict = journal->commit.want_empty};
    slot->copy_count = 0;
    slot->compresses = eski_frame_should_compress(journal, bytes + relocated);
    journal->commit.want_empty = false;
    eski_deferral_end(journal);
    uint32_t records = 0;
    uint8_t *at = put_queue(journal, slot, slot->buffer + ESKI_FRAME_HEADER_BYTES, count, &records);
    at = put_relocated(journal, at, relocated, &records);
    frame_finish(journal, slot, at, records);
    if (count > 0) {
        esk_histogram_record(&journal->options.metrics->commit_records, slot->frame->records);
    }
    eski_slot_post(slot);
}

/* Returns the mode for the next frame. A direct write counts as durable when it ends, so it can
 * follow only durable frames, or those that the running sync covers. */
static enum eski_write_mode next_mode(const struct esk_journal *journal) {
    const struct eski_journal_commit *commit = &journal->commit;
    if (journal->options.flush_every_records == 1 || !journal->has_direct_io) {
        return journal->mode;
    }
    if (commit->strict_position <= commit->built_position) {
        return commit->position > commit->built_position ? ESKI_MODE_RELAXED : journal->mode;
    }
    const uint64_t synced =
        journal->sync.is_running ? journal->sync.sequence : commit->durable_sequence;
    return synced + 1 == commit->sequence_next || ESK_MUTATED(DIRECT_AFTER_UNSYNCED)
               ? ESKI_MODE_DIRECT
               : journal->mode;
}

static void enter_next_mode(struct esk_journal *journal) {
    const enum eski_write_mode mode = next_mode(journal);
    if (mode != journal->mode) {
        ESK_REACHED(JOURNAL_MODE_CHANGED);
        journal->mode = mode;
        journal->sync.strict_written = false;
        journal->sync.records_written = 0;
    }
}

/* Returns true if a frame should be built now. While a write is in flight, a second write starts
 * only when as much data is queued as is in flight, or ESKI_SECOND_WRITE_BYTES. Smaller frames
 * would double the CPU spent on writes and still could not be acknowledged before the first write.
 * A disk that favours latency needs only half as much. */
static bool is_due(const struct esk_journal *journal) {
    if ((journal->commit.frame_count > 0 || journal->sync.is_running) &&
        next_mode(journal) != journal->mode) {
        return false;
    }
    if (esk_journal_is_deferring(journal)) {
        return false;
    }
    if (journal->commit.frame_count == 0) {
        return !esk_list_empty(&journal->commit.queue) || journal->commit.want_empty ||
               eski_relocation_file(journal);
    }
    uint64_t waiting = journal->commit.position - journal->commit.built_position;
    uint64_t out = journal->commit.built_position - journal->commit.written_position;
    out /= eski_journal_favours_latency(journal) ? 2 : 1;
    return waiting > 0 && (waiting >= out || waiting >= ESKI_SECOND_WRITE_BYTES);
}

static void build_run(struct esk_mail *mail) {
    struct esk_journal *journal = ESK_CONTAINER(mail, struct esk_journal, commit.build_mail);
    journal->commit.build_posted = false;
    bool built = false;
    while (!eski_journal_has_failed(journal) && journal->commit.stalled == 0 &&
           !journal->cut.is_running && journal->commit.frame_count < ESKI_FRAMES_MAX - 1 &&
           is_due(journal) && eski_slot_free(journal) != nullptr) {
        enter_next_mode(journal);
        build_frame(journal, eski_slot_free(journal));
        built = true;
    }
    if (built) {
        eski_files_account(journal);
        eski_files_prepare(journal);
        eski_deliver(journal); /* Delivers nothing new, except under a test mutation. */
        eski_room_update(journal);
    } else if (eski_journal_is_closing(journal)) {
        eski_journal_advance(journal); /* The shutdown was waiting for this mail. */
    }
}

void eski_build_schedule(struct esk_journal *journal) {
    if (journal->commit.build_posted || eski_journal_has_failed(journal) ||
        journal->commit.stalled > 0 || journal->cut.is_running || !is_due(journal) ||
        !eski_slot_free(journal)) {
        return;
    }
    journal->commit.build_posted = true;
    journal->commit.build_mail.run = build_run;
    esk_post(&journal->options.loop->executor, &journal->commit.build_mail);
}
