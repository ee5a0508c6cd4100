/* SPDX-License-Identifier: Apache-2.0 */
/* The running journal: its public calls, the work between completions, the timer and the shutdown.
 * eski_journal_advance runs after every completion and is the only path that frees the journal. */
#include "journal/journal_private.h"

#include "base/assert.h"
#include "base/memory.h"
#include "base/min_max.h"
#include "base/mutation.h"
#include "base/time_units.h"

#include <stdlib.h>

/* After this much idle time, the journal writes an empty frame whose header records that the last
 * frame with records is durable. Recovery can then distinguish damage to that frame from a torn
 * write. */
#define EMPTY_FRAME_AFTER_NS 10000000u
#define BUFFERS_AFTER_NS ESK_NS_PER_S /* Idle time before the write buffers are freed. */
/* The delay before a write or file preparation that found the disk full is retried. */
#define RETRY_AFTER_NS 20000000u
/* The minimum that esk_journal_fullness reports while the journal is erasing deleted Raft groups'
 * data. Other groups must checkpoint before the old files can be removed. This value causes a
 * checkpoint every 4 ms, which covers thousands of groups in a minute. */
#define ERASE_FULLNESS 0.45
/* The minimum while the disk is nearly full. Checkpoints then run without a pause, so that the
 * journal reuses its files instead of adding more. */
#define SHORT_FULLNESS 0.5
/* After a Raft group is forgotten, erasing its data from the journal waits at least
 * erase_interval_ms / ERASE_SOON, so that one erasure covers a burst of deletions. A group that is
 * forgotten during that wait joins the erasure that is already scheduled. */
#define ERASE_SOON 6

/* --- Accepting appends and reporting free space --- */

static void assert_in_loop(const struct esk_journal *journal) {
    ESK_ASSERT(esk_executor_is_current(&journal->options.loop->executor));
}

void esk_journal_append(struct esk_journal *journal, struct esk_journal_append *append) {
    assert_in_loop(journal);
    ESK_ASSERT(!eski_journal_is_closing(journal) || eski_is_own(append));
    ESK_ASSERT(append->state ||
               append->entry.payload.size <= esk_entry_bytes_max(append->entry.kind) ||
               eski_is_own(append));
    journal->commit.position += eski_append_size(append);
    append->position = journal->commit.position;
    if (append->strict) {
        journal->commit.strict_position = append->position;
    }
    esk_list_append(&journal->commit.queue, &append->link);
    eski_build_schedule(journal);
}

static void own_persisted(struct esk_journal_append *) {
}

static void own_durable(struct esk_journal_append *append) {
    free(append);
}

bool eski_is_own(const struct esk_journal_append *append) {
    return append->persisted == own_persisted;
}

void eski_append_own(struct esk_journal *journal, struct esk_journal_append *append) {
    append->strict = true;
    append->persisted = own_persisted;
    append->durable = own_durable;
    esk_journal_append(journal, append);
}

void esk_journal_forget(struct esk_journal *journal, uint64_t group_id) {
    assert_in_loop(journal);
    struct esk_journal_append *append = esk_alloc_zeroed(1, sizeof(*append));
    append->group_id = group_id;
    eski_append_own(journal, append);
}

void eski_erasure_schedule(struct esk_journal *journal, struct eski_file_set files) {
    journal->erasure.files = eski_file_set_union(journal->erasure.files, files);
    uint64_t interval_ns = journal->options.erase_interval_ms * ESK_NS_PER_MS;
    if (interval_ns > 0 && journal->erasure.due_ns == 0) {
        uint64_t soon = esk_loop_now_ns(journal->options.loop) + interval_ns / ERASE_SOON;
        uint64_t next = journal->erasure.begun_ns + interval_ns;
        journal->erasure.due_ns = journal->erasure.begun_ns > 0 && next > soon ? next : soon;
    }
}

/* Returns true if new produce requests must be refused for lack of disk space. If no next file can
 * be prepared, the last quarter of the current file is reserved for appends already admitted and
 * for checkpoints, which free older files. */
static bool out_of_space(const struct esk_journal *journal) {
    const struct eski_file *current = journal->rotation.current;
    return journal->commit.stalled > 0 || (journal->rotation.prepare_no_space &&
                                           current->position > current->prepared_bytes / 4 * 3);
}

bool esk_journal_has_room(const struct esk_journal *journal, enum esk_err *err) {
    if (out_of_space(journal)) {
        *err = ESK_ERR_NO_SPACE;
        return false;
    }
    if (eski_journal_has_failed(journal) || journal->held_bytes > journal->options.held_bytes_max) {
        *err = ESK_ERR_AGAIN;
        return false;
    }
    *err = ESK_OK;
    return true;
}

uint64_t esk_journal_frames_left(const struct esk_journal *journal) {
    const struct eski_file *current = journal->rotation.current;
    uint64_t end = ESK_MAX(current->prepared_bytes, current->reserved_bytes);
    return journal->rotation.prepare_no_space
               ? (end - ESK_MIN(end, current->position)) / ESKI_BLOCK_BYTES
               : UINT64_MAX;
}

uint64_t esk_journal_no_room_count(const struct esk_journal *journal) {
    return journal->no_room_count;
}

uint64_t esk_journal_unfinished_since_ns(const struct esk_journal *journal) {
    return atomic_load_explicit(&journal->unfinished_since_ns, memory_order_relaxed);
}

bool esk_journal_is_erasing(const struct esk_journal *journal) {
    for (const struct esk_link *link = journal->rotation.files.next;
         link != &journal->rotation.current->link; link = link->next) {
        if (ESK_CONTAINER(link, struct eski_file, link)->stale) {
            return !journal->erasure.renewed;
        }
    }
    return false;
}

double esk_journal_fullness(const struct esk_journal *journal) {
    double fullness = (double)journal->held_bytes / (double)journal->options.held_bytes_max;
    if (journal->rotation.is_short_of_space &&
        journal->held_bytes > eski_file_counted_bytes(journal->rotation.current)) {
        fullness = ESK_MAX(fullness, SHORT_FULLNESS);
    }
    if (esk_journal_is_erasing(journal) && fullness < ERASE_FULLNESS) {
        return ERASE_FULLNESS;
    }
    return ESK_MIN(fullness, 1);
}

const struct esk_raft_group_state *esk_journal_state(const struct esk_journal *journal,
                                                     uint64_t group_id) {
    const struct eski_journal_group *group = eski_journal_group_find(&journal->groups, group_id);
    return group && group->has_state ? &group->state : nullptr;
}

void eski_room_update(struct esk_journal *journal) {
    enum esk_err err;
    bool room = esk_journal_has_room(journal, &err);
    if (!room && journal->had_room && err == ESK_ERR_AGAIN) {
        ESK_REACHED(JOURNAL_FULL);
    }
    bool back = room && !journal->had_room;
    bool has_failed_again = journal->no_room_told != journal->no_room_count;
    journal->had_room = room;
    journal->no_room_told = journal->no_room_count;
    if (back && journal->options.room) {
        journal->options.room(journal->options.context);
    } else if (has_failed_again && journal->options.no_room) {
        journal->options.no_room(journal->options.context);
    }
}

void eski_journal_set_state(struct esk_journal *journal, enum eski_journal_state state) {
    static const bool may_follow[ESKI_JOURNAL_CLOSING_FAILED + 1][ESKI_JOURNAL_CLOSING_FAILED + 1] =
        {
            [ESKI_JOURNAL_RUNNING][ESKI_JOURNAL_CLOSING] = true,
            [ESKI_JOURNAL_RUNNING][ESKI_JOURNAL_FAILED] = true,
            [ESKI_JOURNAL_CLOSING][ESKI_JOURNAL_CLOSING_FAILED] = true,
            [ESKI_JOURNAL_FAILED][ESKI_JOURNAL_CLOSING_FAILED] = true,
    };
    ESK_ASSERT(may_follow[journal->state][state]);
    journal->state = state;
    atomic_store_explicit(&journal->abandon, true, memory_order_relaxed);
}

void eski_journal_fail(struct esk_journal *journal, const struct esk_error *error) {
    if (eski_journal_has_failed(journal)) {
        return;
    }
    ESK_REACHED(JOURNAL_FAILED);
    eski_journal_set_state(journal, eski_journal_is_closing(journal) ? ESKI_JOURNAL_CLOSING_FAILED
                                                                     : ESKI_JOURNAL_FAILED);
    ESK_LOG(journal->options.log, ESK_LOG_ERROR, "journal_failed", error->text,
            esk_field_u64("shard", journal->options.shard));
    if (journal->options.failed) {
        journal->options.failed(journal->options.context, error);
    }
}

/* --- Follow-up work after completions, and the timer --- */

static bool is_idle(const struct esk_journal *journal) {
    return esk_list_empty(&journal->commit.queue) && journal->commit.frame_count == 0 &&
           !journal->sync.is_running;
}

/* Returns true if an empty frame is needed to record that the last frame with records is durable,
 * or to advance a file's release. */
static bool needs_empty(const struct esk_journal *journal) {
    if (journal->commit.content_sequence > journal->commit.recorded_durable_sequence &&
        journal->commit.content_sequence <= journal->commit.durable_sequence) {
        return true;
    }
    const struct esk_link *last = journal->rotation.retiring.previous;
    return last != &journal->rotation.retiring &&
           ESK_CONTAINER(last, struct eski_file, link)->release_sequence ==
               journal->commit.sequence_next;
}

static bool has_buffers(const struct esk_journal *journal) {
    for (unsigned i = 0; i < journal->options.writes_max; i++) {
        if (journal->commit.slots[i].buffer) {
            return true;
        }
    }
    return false;
}

static void buffers_free(struct esk_journal *journal, size_t above) {
    for (unsigned i = 0; i < journal->options.writes_max; i++) {
        struct eski_write_slot *slot = &journal->commit.slots[i];
        if (!slot->busy && !slot->stalled && slot->capacity > above) {
            eski_slot_drop_buffer(slot);
        }
    }
}

/* Retries stalled writes and file preparation. A slot stays stalled, and the journal reports no
 * space, until the slot's write succeeds. */
static void retry(struct esk_journal *journal) {
    journal->retry_at_ns = 0;
    for (unsigned i = 0; i < journal->options.writes_max; i++) {
        struct eski_write_slot *slot = &journal->commit.slots[i];
        if (slot->stalled && !slot->busy) {
            eski_slot_post(slot);
        }
    }
    eski_files_prepare(journal);
}

void eski_journal_tick(struct esk_timer *timer) {
    struct esk_journal *journal = ESK_CONTAINER(timer, struct esk_journal, timer);
    journal->timer_due_ns = 0;
    eski_journal_advance(journal);
}

static void timer_arm(struct esk_journal *journal) {
    uint64_t due = journal->retry_at_ns ? journal->retry_at_ns : UINT64_MAX;
    uint64_t sync = eski_sync_due_ns(journal);
    /* A sync that is due now (0) needs no timer: it starts once a slot is free. */
    if (sync != 0 && sync < due) {
        due = sync;
    }
    uint64_t evidence = eski_evidence_due_ns(journal);
    due = evidence != 0 && evidence < due ? evidence : due;
    if (journal->erasure.due_ns != 0 && journal->erasure.due_ns < due) {
        due = journal->erasure.due_ns;
    }
    if (is_idle(journal)) {
        uint64_t idle = needs_empty(journal)   ? journal->active_ns + EMPTY_FRAME_AFTER_NS
                        : has_buffers(journal) ? journal->active_ns + BUFFERS_AFTER_NS
                                               : UINT64_MAX;
        due = ESK_MIN(idle, due);
    }
    if (due != UINT64_MAX && (journal->timer_due_ns == 0 || due < journal->timer_due_ns)) {
        journal->timer_due_ns = due;
        esk_timer_start(journal->options.loop, &journal->timer, due);
    }
}

/* Does the time-driven work: retrying after a full disk, erasing deleted Raft groups' data,
 * requesting an empty frame, and freeing idle buffers. */
static void handle_time(struct esk_journal *journal) {
    uint64_t now = esk_loop_now_ns(journal->options.loop);
    if (journal->retry_at_ns != 0 && now >= journal->retry_at_ns) {
        retry(journal);
    }
    if ((journal->commit.stalled > 0 || journal->rotation.prepare_no_space) &&
        journal->retry_at_ns == 0) {
        journal->retry_at_ns = now + RETRY_AFTER_NS;
    }
    if (journal->erasure.due_ns != 0 && now >= journal->erasure.due_ns &&
        !eski_journal_is_closing(journal)) {
        journal->erasure.due_ns = 0;
        journal->erasure.begun_ns = now;
        journal->erasure.renewed = false;
        eski_files_erase(journal, journal->erasure.files);
        journal->erasure.files = (struct eski_file_set){0};
    }
    if (!is_idle(journal)) {
        return;
    }
    if (eski_files_should_leave(journal) && !eski_journal_is_closing(journal)) {
        journal->commit.want_empty =
            true; /* Writing a frame makes the journal roll to the next file. */
    } else if (needs_empty(journal)) {
        if (now >= journal->active_ns + EMPTY_FRAME_AFTER_NS || eski_journal_is_closing(journal)) {
            journal->commit.want_empty = true;
        }
    } else if (now >= journal->active_ns + BUFFERS_AFTER_NS) {
        buffers_free(journal, 0);
        eski_frame_compressor_fini(&journal->commit.compressor);
    }
}

/* --- Closing the journal --- */

static bool is_finished(const struct esk_journal *journal) {
    if (!eski_journal_is_closing(journal) || journal->helper_jobs > 0 ||
        journal->commit.build_posted || journal->commit.deliver_posted || journal->close_posted ||
        journal->recovery != nullptr || journal->evidence.writes_out > 0) {
        return false;
    }
    for (unsigned i = 0; i < journal->options.writes_max; i++) {
        if (journal->commit.slots[i].busy) {
            return false;
        }
    }
    return eski_journal_has_failed(journal) ||
           (is_idle(journal) && esk_list_empty(&journal->commit.pending) && !needs_empty(journal) &&
            journal->commit.durable_sequence + 1 == journal->commit.sequence_next);
}

/* Frees the appends in the list that the journal allocated itself and that never became durable. */
static void own_appends_free(struct esk_link *appends) {
    struct esk_link *next;
    for (struct esk_link *link = appends->next; link != appends; link = next) {
        struct esk_journal_append *append = ESK_CONTAINER(link, struct esk_journal_append, link);
        next = link->next;
        if (eski_is_own(append)) {
            free(append);
        }
    }
}

static void finish(struct esk_journal *journal) {
    void (*done)(void *context) = journal->done;
    void *context = journal->done_context;
    if (journal->timer_due_ns != 0) {
        esk_timer_stop(journal->options.loop, &journal->timer);
    }
    for (unsigned i = 0; i < journal->options.writes_max; i++) {
        esk_worker_destroy(journal->options.platform, journal->commit.slots[i].worker);
        eski_slot_drop_buffer(&journal->commit.slots[i]);
    }
    eski_frame_compressor_fini(&journal->commit.compressor);
    esk_worker_destroy(journal->options.platform, journal->helper);
    eski_evidence_fini(journal);
    own_appends_free(&journal->commit.queue);
    own_appends_free(&journal->commit.pending);
    eski_journal_groups_fini(&journal->groups);
    eski_files_destroy(&journal->rotation.files);
    eski_files_destroy(&journal->rotation.retiring);
    if (journal->rotation.next) {
        eski_file_destroy(journal->rotation.next);
    }
    free(journal->folder);
    free(journal);
    done(context);
}

void eski_journal_advance(struct esk_journal *journal) {
    if (!eski_journal_has_failed(journal)) {
        handle_time(journal);
        eski_sync_start(journal);
        eski_files_release(journal);
        eski_files_prepare(journal);
        eski_build_schedule(journal);
        eski_evidence_write_if_due(journal);
        buffers_free(journal, 2 * (size_t)journal->options.frame_bytes_max + ESKI_RELOCATE_BYTES);
    }
    eski_room_update(journal);
    if (!eski_journal_has_failed(journal)) {
        timer_arm(journal);
    }
    if (is_finished(journal)) {
        finish(journal);
    }
}

void eski_start_in_loop(struct esk_mail *mail) {
    struct esk_journal *journal = ESK_CONTAINER(mail, struct esk_journal, start_mail);
    struct esk_journal_recovery *recovery = journal->recovery;
    journal->recovery = nullptr;
    for (size_t i = 0; i < recovery->spare_count; i++) {
        struct eski_file *spare = eski_file_create(journal, recovery->spares[i]);
        spare->stale = journal->erasure.renewed;
        spare->has_old_frames = true;
        eski_files_spare(spare);
    }
    esk_journal_recovery_destroy(recovery);
    eski_journal_advance(journal);
}

static void close_in_loop(struct esk_mail *mail) {
    struct esk_journal *journal = ESK_CONTAINER(mail, struct esk_journal, close_mail);
    journal->close_posted = false;
    eski_journal_advance(journal);
}

void esk_journal_close(struct esk_journal *journal, void (*done)(void *context), void *context) {
    assert_in_loop(journal);
    eski_journal_set_state(journal, eski_journal_has_failed(journal) ? ESKI_JOURNAL_CLOSING_FAILED
                                                                     : ESKI_JOURNAL_CLOSING);
    eski_deferral_end(journal);
    journal->done = done;
    journal->done_context = context;
    journal->close_posted = true;
    journal->close_mail.run = close_in_loop;
    esk_post(&journal->options.loop->executor, &journal->close_mail);
}
