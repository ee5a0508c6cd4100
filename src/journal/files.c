/* SPDX-License-Identifier: Apache-2.0 */
/* Manages a running journal's files from its loop. The helper thread prepares the next file when
 * the current file is half full or will soon be full. Older files are released in order of number
 * once no group needs them. A release first waits until a frame that records it (`oldest_file`) is
 * durable. The helper then renames the file to a spare, which a later file reuses.
 *
 * A file grows during use only if it is the first after a start, if the next file is not ready in
 * time, or if a single frame is larger than the file.
 *
 * Under a heavy load, new files are filled with zeros (prepare.c) only if the disk favours latency
 * (platform/disk_load.h), or if a fast disk gets small frames. The journal leaves an unfilled file
 * as soon as it can afford a filled one, because each write to it is several times slower.
 *
 * To erase a forgotten group, the journal removes the files that may have its payloads. It leaves
 * the current file early if that is one of them, and expedites checkpoints until all are released.
 * By default, this begins 5 s after a deletion, and runs at most every 30 s. If the broker stops
 * first, the next start erases the files, provided that the disk has room. */
#include "journal/journal_private.h"

#include "base/assert.h"
#include "base/memory.h"
#include "base/min_max.h"
#include "base/mutation.h"
#include "base/time_units.h"
#include "platform/disk_load.h"
#include "platform/disk_scheduler.h"

#include <stdlib.h>

/* The size of the first file that is prepared after a start. An idle broker needs no other. */
#define FIRST_FILE_BYTES (8u << 20)
#define PACE_STEPS 16 /* The fill rate is measured over steps of 1/16 of a file. */
/* On a full disk, one truncation of the current file frees 1/16 of a file. */
#define CUT_STEPS 16
/* The next file is prepared at the latest when the current one will be full in this time: 1 s. */
#define LEAD_NS 1e9
#define FILL_LEFT_NS_MAX 1e15
#define FILE_LIFE_NS 4e9 /* A new file is large enough for 4 s at the present rate. */
/* A light load's files double until they have this fraction of held_bytes_max. A round of
 * checkpoints would release more smaller files than can be kept as spares. */
#define SETTLED_FILES 8
#define FILL_PAUSE_NS_MAX 20e6
/* Writing this many zeros takes a fast disk less time than they save a frame. */
#define SMALL_FRAME_BYTES (16u << 10)
#define LIGHT_STEP_NS_MIN ESK_NS_PER_S /* A light load takes at least this long for a step. */

struct eski_file *eski_file_create(struct esk_journal *journal, uint64_t number) {
    struct eski_file *file = esk_alloc_zeroed(1, sizeof(*file));
    file->journal = journal;
    file->number = number;
    file->position = ESKI_BLOCK_BYTES;
    esk_list_init(&file->link);
    esk_list_init(&file->states);
    return file;
}

void eski_file_close(struct eski_file *file) {
    for (unsigned i = 0; i < ESKI_WRITES_MAX; i++) {
        esk_file_close(file->direct[i]);
        esk_file_close(file->buffered[i]);
        file->direct[i] = file->buffered[i] = nullptr;
    }
}

void eski_file_destroy(struct eski_file *file) {
    eski_file_close(file);
    free(file);
}

void eski_files_destroy(struct esk_link *files) {
    while (!esk_list_empty(files)) {
        struct esk_link *link = esk_list_first(files);
        esk_list_remove(link);
        eski_file_destroy(ESK_CONTAINER(link, struct eski_file, link));
    }
}

uint64_t eski_oldest_file(const struct esk_journal *journal) {
    return ESK_CONTAINER(journal->rotation.files.next, struct eski_file, link)->number;
}

/* Group states are relocated from old files in passes. A roll to a new file during a pass does not
 * restart the pass, so the pass ends even if all states together are larger than a file. */
struct eski_file *eski_relocation_file(const struct esk_journal *journal) {
    for (struct esk_link *link = journal->rotation.files.next;
         link != &journal->rotation.current->link; link = link->next) {
        struct eski_file *file = ESK_CONTAINER(link, struct eski_file, link);
        if (file->number >= journal->rotation.relocate_below) {
            return nullptr;
        }
        if (!esk_list_empty(&file->states)) {
            return file;
        }
    }
    return nullptr;
}

/* One frame's excess is not counted. A single batch that waits for its majority could otherwise
 * fill the journal, and stop the shard's other groups. */
void eski_files_account(struct esk_journal *journal) {
    uint32_t excess_bytes = 0;
    uint64_t bytes = 0;
    bool held = false;
    for (struct esk_link *link = journal->rotation.files.next; link != &journal->rotation.files;
         link = link->next) {
        const struct eski_file *file = ESK_CONTAINER(link, struct eski_file, link);
        held = held || file->held > 0;
        bytes += held ? eski_file_counted_bytes(file) : 0;
        excess_bytes = held ? ESK_MAX(file->excess_bytes, excess_bytes) : 0;
    }
    journal->held_bytes = bytes - excess_bytes;
}

/* --- Preparing the next file and rolling to it --- */

static void begin_step(struct esk_journal *journal) {
    journal->rotation.pace_position = eski_file_counted_bytes(journal->rotation.current);
    journal->rotation.pace_sequence = journal->commit.sequence_next;
    journal->rotation.pace_since_ns = esk_loop_now_ns(journal->options.loop);
}

/* Measures the load whenever another 1/PACE_STEPS of the current file has been written. */
static void record_pace(struct esk_journal *journal, uint64_t now) {
    struct eski_journal_rotation *rotation = &journal->rotation;
    const uint64_t position = eski_file_counted_bytes(rotation->current);
    if (position >= rotation->pace_position + journal->options.file_bytes / PACE_STEPS) {
        const uint64_t frames = journal->commit.sequence_next - rotation->pace_sequence;
        rotation->has_small_frames =
            position - rotation->pace_position <= frames * SMALL_FRAME_BYTES;
        rotation->pace_ns = now - rotation->pace_since_ns;
        begin_step(journal);
    }
}

/* Returns the time that the present load takes to write `bytes`. */
static double time_to_write_ns(const struct esk_journal *journal, uint64_t bytes) {
    uint64_t since_ns = esk_loop_now_ns(journal->options.loop) - journal->rotation.pace_since_ns;
    double steps = (double)bytes * PACE_STEPS / (double)journal->options.file_bytes;
    return steps * (double)ESK_MAX(journal->rotation.pace_ns, since_ns);
}

static double time_until_full_ns(const struct esk_journal *journal) {
    const struct eski_file *current = journal->rotation.current;
    uint64_t end = current->prepared_bytes ? current->prepared_bytes : journal->options.file_bytes;
    return time_to_write_ns(journal, end - ESK_MIN(end, eski_file_counted_bytes(current)));
}

bool eski_journal_favours_latency(const struct esk_journal *journal) {
    return journal->mode != ESKI_MODE_RELAXED &&
           esk_disk_load_favours_latency(esk_disk_load_of(journal->options.scheduler),
                                         esk_loop_now_ns(journal->options.loop));
}

/* Returns whether zeros are worth their bandwidth at any pace. They cost in proportion to the
 * bytes, and an unfilled file in proportion to the writes. One record at a time has a high pace on
 * a fast disk, because each frame takes a whole block. */
static bool needs_zeros(const struct esk_journal *journal) {
    return eski_journal_favours_latency(journal) ||
           (journal->rotation.has_small_frames && journal->mode != ESKI_MODE_RELAXED &&
            esk_disk_load_is_fast_and_light(esk_disk_load_of(journal->options.scheduler),
                                            esk_loop_now_ns(journal->options.loop)));
}

/* Returns whether frames go to unfilled blocks, although the disk has bandwidth to spare, or the
 * load is so light that each file could be filled while half of the previous one is written. */
static bool wants_filled_file(const struct esk_journal *journal) {
    const struct eski_journal_rotation *rotation = &journal->rotation;
    const struct eski_file *current = rotation->current;
    if (current->position < current->filled_bytes || current->position >= current->prepared_bytes ||
        rotation->is_short_of_space || rotation->is_fill_too_slow) {
        return false;
    }
    uint64_t slices = journal->options.file_bytes / PACE_STEPS / ESKI_FILL_SLICE_BYTES;
    uint64_t step_ns = 2 * slices * ESKI_FILL_SHARE * rotation->fastest_slice_ns;
    return needs_zeros(journal) ||
           esk_loop_now_ns(journal->options.loop) - rotation->pace_since_ns >=
               ESK_MAX(step_ns, LIGHT_STEP_NS_MIN);
}

/* Returns the size for the next file. A light load's new files are first filled with zeros, so
 * it gets smaller ones. */
static uint64_t next_file_bytes(const struct esk_journal *journal) {
    const struct esk_journal_options *options = &journal->options;
    uint64_t grown = ESK_MIN(2 * journal->rotation.current->prepared_bytes,
                             options->held_bytes_max / SETTLED_FILES);
    uint64_t bytes = FIRST_FILE_BYTES;
    grown = wants_filled_file(journal) ? 0 : grown; /* A small file is ready sooner. */
    while (bytes < options->file_bytes &&
           (bytes < grown ||
            (time_to_write_ns(journal, bytes) < FILE_LIFE_NS && !needs_zeros(journal)))) {
        bytes *= 2;
    }
    return ESK_MIN(bytes, options->file_bytes);
}

/* Returns the pause after each slice of zeros, such that the next file is ready well before it is
 * needed in left_ns. */
static uint64_t fill_pause_ns(const struct esk_journal *journal, double left_ns) {
    const struct eski_journal_rotation *rotation = &journal->rotation;
    bool is_awaited = rotation->current->prepared_bytes == 0 || rotation->current->stale ||
                      wants_filled_file(journal) || journal->helper_jobs > 1;
    double slices = (double)next_file_bytes(journal) / ESKI_FILL_SLICE_BYTES;
    double pause_ns = is_awaited ? 0 : ESK_MIN(left_ns / 2 / slices, FILL_PAUSE_NS_MAX);
    return (uint64_t)ESK_MAX(pause_ns, (double)ESKI_FILL_PAUSE_NS_MIN);
}

static void drop_next(struct eski_file *file);
static void withdraw_next(struct esk_journal *journal);

static void prepared(struct esk_mail *mail) {
    struct eski_prepare *prepare = ESK_CONTAINER(mail, struct eski_prepare, mail);
    struct esk_journal *journal = prepare->journal;
    journal->helper_jobs--;
    journal->rotation.preparing = false;
    if (prepare->result != ESK_OK) {
        eski_file_destroy(prepare->file);
    }
    if (prepare->result == ESK_OK && prepare->file->stale && prepare->file->previous_number != 0) {
        journal->rotation.number_next++;
        drop_next(prepare->file);
    } else if (prepare->result == ESK_OK) {
        prepare->file->stale = false;
        journal->rotation.next = prepare->file;
        journal->rotation.prepare_no_space = false;
        journal->rotation.is_short_of_space = prepare->file->prepared_bytes < prepare->fill_bytes;
        journal->rotation.is_fill_too_slow =
            prepare->is_for_light_load &&
            prepare->file->filled_bytes < prepare->file->prepared_bytes;
        journal->rotation.number_next++;
    } else if (eski_is_resource_shortage(prepare->result)) {
        ESK_REACHED(JOURNAL_NO_SPACE);
        if (!journal->rotation.prepare_no_space) {
            ESK_LOG(journal->options.log, ESK_LOG_WARN, "journal_no_space", prepare->error.text,
                    esk_field_u64("shard", journal->options.shard));
        }
        journal->rotation.prepare_no_space = true;
        journal->no_room_count++;
    } else if (prepare->result != ESK_ERR_AGAIN) {
        eski_journal_fail(journal, &prepare->error);
    }
    eski_journal_advance(journal);
}

static void prepare_in_helper(struct esk_mail *mail) {
    struct eski_prepare *prepare = ESK_CONTAINER(mail, struct eski_prepare, mail);
    struct esk_journal *journal = prepare->journal;
    /* After a failed release, a leftover unused file could lie between the new file and its
     * previous_file. */
    prepare->result =
        journal->rotation.release_failed
            ? esk_fail(&prepare->error, ESK_ERR_IO,
                       "an earlier file was not released by the journal; check the disk")
            : eski_prepare_run(journal, prepare, &prepare->error);
    mail->run = prepared;
    esk_post(&journal->options.loop->executor, mail);
}

void eski_files_prepare(struct esk_journal *journal) {
    struct eski_file *current = journal->rotation.current;
    record_pace(journal, esk_loop_now_ns(journal->options.loop));
    double left_ns = ESK_MIN(time_until_full_ns(journal), FILL_LEFT_NS_MAX);
    bool wanted =
        current->stale || wants_filled_file(journal) ||
        (current->prepared_bytes == 0
             ? journal->commit.durable_position > 0
             : left_ns < LEAD_NS || eski_file_counted_bytes(current) > current->prepared_bytes / 2);
    atomic_store_explicit(&journal->rotation.fill_pause_ns, fill_pause_ns(journal, left_ns),
                          memory_order_relaxed);
    atomic_store_explicit(&journal->rotation.fill_left_ns, (uint64_t)left_ns, memory_order_relaxed);
    atomic_store_explicit(&journal->rotation.always_fills,
                          needs_zeros(journal) && !journal->rotation.is_short_of_space,
                          memory_order_relaxed);
    if (!wanted || journal->rotation.next || journal->rotation.preparing ||
        journal->state != ESKI_JOURNAL_RUNNING || journal->commit.stalled > 0 ||
        (journal->rotation.prepare_no_space && journal->retry_at_ns != 0)) {
        return;
    }
    struct eski_prepare *prepare = &journal->rotation.prepare;
    memset(prepare, 0, sizeof(*prepare));
    prepare->journal = journal;
    prepare->header = journal->rotation.header;
    prepare->header.file = journal->rotation.number_next;
    prepare->header.previous_file = current->number;
    prepare->file = eski_file_create(journal, journal->rotation.number_next);
    prepare->file->generation = journal->rotation.header.generation;
    prepare->fill_bytes = next_file_bytes(journal);
    prepare->is_for_light_load = wants_filled_file(journal);
    prepare->spare.frames_number = ESKI_ANY_FILE; /* An interrupted preparation may leave a file. */
    if (journal->rotation.spare_count > 0) {
        prepare->spare = journal->rotation.spares[0];
        journal->rotation.spare_count--;
        memmove(journal->rotation.spares, journal->rotation.spares + 1,
                journal->rotation.spare_count * sizeof(journal->rotation.spares[0]));
    }
    prepare->mail.run = prepare_in_helper;
    journal->rotation.preparing = true;
    journal->helper_jobs++;
    esk_post(journal->helper, &prepare->mail);
}

/* Returns true if the previous file still has unsynced frames. The journal must not roll then,
 * because a sync covers at most two files. */
static bool older_undurable(const struct esk_journal *journal) {
    const struct esk_link *link = journal->rotation.current->link.previous;
    return link != &journal->rotation.files &&
           ESK_CONTAINER(link, struct eski_file, link)->last_sequence >
               journal->commit.durable_sequence;
}

/* The helper's job of truncating a file that the journal has left. */
struct truncation {
    struct esk_mail mail;
    struct esk_journal *journal;
    uint64_t number, bytes;
};

static void truncated(struct esk_mail *mail) {
    struct truncation *job = ESK_CONTAINER(mail, struct truncation, mail);
    struct esk_journal *journal = job->journal;
    free(job);
    journal->helper_jobs--;
    eski_journal_advance(journal);
}

static void truncate_in_helper(struct esk_mail *mail) {
    struct truncation *job = ESK_CONTAINER(mail, struct truncation, mail);
    (void)eski_cut_run(job->journal, job->number, job->bytes, nullptr); /* A failure costs space. */
    mail->run = truncated;
    esk_post(&job->journal->options.loop->executor, mail);
}

/* Frees the unfilled end of a file that gets no more frames, because a spare counts as filled. The
 * evidence may still name the old size, so one unused block stays: it shows recovery that no frame
 * was cut off. */
static void truncate_unfilled(struct eski_file *file) {
    const uint64_t bytes = ESK_MAX(file->position + ESKI_BLOCK_BYTES, file->filled_bytes);
    if (bytes >= file->prepared_bytes) {
        return;
    }
    struct truncation *job = esk_alloc(sizeof(*job));
    ESK_REACHED(JOURNAL_UNFILLED_LEFT);
    file->prepared_bytes = bytes;
    *job = (struct truncation){.mail = {.run = truncate_in_helper},
                               .journal = file->journal,
                               .number = file->number,
                               .bytes = file->prepared_bytes};
    file->journal->helper_jobs++;
    esk_post(file->journal->helper, &job->mail);
}

bool eski_files_roll(struct esk_journal *journal, size_t frame_bytes) {
    struct eski_file *current = journal->rotation.current;
    bool full = current->prepared_bytes == 0 ||
                eski_file_counted_bytes(current) + frame_bytes > current->prepared_bytes;
    if (!full && !eski_files_should_leave(journal)) {
        return false;
    }
    if (!journal->rotation.next || older_undurable(journal)) {
        ESK_REACHED(JOURNAL_UNPREPARED);
        return false;
    }
    ESK_REACHED(JOURNAL_ROLL);
    if (wants_filled_file(journal)) {
        truncate_unfilled(current);
        /* The heavy load's pace would make the following file an unfilled one too. */
        journal->rotation.pace_ns =
            esk_loop_now_ns(journal->options.loop) - journal->rotation.pace_since_ns;
    } else if (current->saved_bytes > 0) {
        truncate_unfilled(current);
    }
    if (!eski_relocation_file(journal) || current->stale) {
        journal->rotation.relocate_below = journal->rotation.next->number;
    }
    journal->rotation.is_fill_too_slow = false;
    journal->rotation.current = journal->rotation.next;
    journal->rotation.next = nullptr;
    begin_step(journal);
    esk_list_append(&journal->rotation.files, &journal->rotation.current->link);
    return true;
}

/* --- Releasing files that no group needs --- */

static void discarded(struct esk_mail *mail) {
    struct eski_file *file = ESK_CONTAINER(mail, struct eski_file, mail);
    struct esk_journal *journal = file->journal;
    journal->helper_jobs--;
    esk_list_remove(&file->link);
    eski_file_destroy(file);
    eski_journal_advance(journal);
}

static void discard_in_helper(struct esk_mail *mail) {
    struct eski_file *file = ESK_CONTAINER(mail, struct eski_file, mail);
    eski_discard_run(file->journal, file->number);
    mail->run = discarded;
    esk_post(&file->journal->options.loop->executor, mail);
}

static void post_helper(struct eski_file *file, void (*run)(struct esk_mail *mail)) {
    struct esk_journal *journal = file->journal;
    esk_list_remove(&file->link);
    esk_list_append(&journal->rotation.releasing, &file->link);
    file->mail.run = run;
    journal->helper_jobs++;
    esk_post(journal->helper, &file->mail);
}

void eski_files_spare(struct eski_file *file) {
    struct esk_journal *journal = file->journal;
    if (journal->rotation.spare_count == ESKI_SPARES_MAX || file->stale) {
        post_helper(file, discard_in_helper);
        return;
    }
    journal->rotation.spares[journal->rotation.spare_count++] =
        (struct eski_spare){file->number, file->has_old_frames ? ESKI_ANY_FILE : file->number};
    esk_list_remove(&file->link);
    eski_file_destroy(file);
}

static void discard_spare(struct esk_journal *journal, uint64_t number) {
    struct eski_file *spare = eski_file_create(journal, number);
    spare->stale = true; /* An erasure waits for it. */
    post_helper(spare, discard_in_helper);
}

static void discard_last_spare(struct esk_journal *journal) {
    if (journal->rotation.spare_count > 0) {
        discard_spare(journal, journal->rotation.spares[--journal->rotation.spare_count].number);
    }
}

static void released(struct esk_mail *mail) {
    struct eski_file *file = ESK_CONTAINER(mail, struct eski_file, mail);
    struct esk_journal *journal = file->journal;
    journal->helper_jobs--;
    if (file->result != ESK_OK) {
        eski_journal_fail(journal, &file->error);
    }
    if (journal->state != ESKI_JOURNAL_RUNNING || file->gone) {
        /* Disk space may be free again, so any stalled write is retried at once. */
        journal->retry_at_ns = journal->retry_at_ns ? 1 : 0;
        esk_list_remove(&file->link);
        eski_file_destroy(file);
    } else {
        ESK_REACHED(JOURNAL_RECYCLE);
        /* Disk space may be free again, so any stalled write is retried at once. */
        journal->retry_at_ns = journal->retry_at_ns ? 1 : 0;
        eski_files_spare(file);
    }
    eski_journal_advance(journal);
}

static void release_in_helper(struct esk_mail *mail) {
    struct eski_file *file = ESK_CONTAINER(mail, struct eski_file, mail);
    struct esk_journal *journal = file->journal;
    eski_file_close(file);
    journal->rotation.release_failed |= !eski_evidence_await(journal);
    /* Files are released in order and never after a failure, so live files have no gap. */
    file->result = journal->rotation.release_failed
                       ? esk_fail(&file->error, ESK_ERR_IO,
                                  "an earlier file was not released by the journal; check the disk")
                       : eski_release_run(file);
    journal->rotation.release_failed = file->result != ESK_OK;
    mail->run = released;
    esk_post(&journal->options.loop->executor, mail);
}

void eski_files_release(struct esk_journal *journal) {
    for (;;) {
        struct eski_file *file =
            ESK_CONTAINER(journal->rotation.files.next, struct eski_file, link);
        if (file == journal->rotation.current ||
            file->last_sequence > journal->commit.durable_sequence ||
            !esk_list_empty(&file->states) || file->held > 0) {
            break;
        }
        esk_list_remove(&file->link);
        esk_list_append(&journal->rotation.retiring, &file->link);
        file->release_sequence =
            journal->commit.sequence_next; /* The next frame records the release. */
    }
    struct esk_link *next;
    for (struct esk_link *link = journal->rotation.retiring.next;
         link != &journal->rotation.retiring; link = next) {
        struct eski_file *file = ESK_CONTAINER(link, struct eski_file, link);
        next = link->next;
        if (file->release_sequence > journal->commit.durable_sequence ||
            eski_journal_has_failed(journal)) {
            continue;
        }
        /* Wait for one more frame, which records that the releasing frame is durable. If recovery
         * cut the releasing frame off as torn, the file would be needed again. */
        if (!file->is_release_durable) {
            file->is_release_durable = true;
            file->release_sequence = journal->commit.sequence_next;
            continue;
        }
        /* The file will be overwritten, so no group may need an entry or a state in it. */
        ESK_ASSERT(file->held == 0);
        ESK_ASSERT(esk_list_empty(&file->states));
        post_helper(file, release_in_helper);
    }
    eski_files_account(journal);
}

/* --- Freeing the journal's unused disk space when the disk is full --- */

static void cut_done(struct esk_mail *mail) {
    struct esk_journal *journal = ESK_CONTAINER(mail, struct esk_journal, cut.mail);
    journal->helper_jobs--;
    journal->cut.is_running = false;
    if (journal->cut.result == ESK_OK) {
        ESK_REACHED(JOURNAL_END_GIVEN);
        journal->rotation.current->prepared_bytes = journal->cut.bytes;
        /* Retry any stalled write at once, before other writers take the freed space. */
        journal->retry_at_ns = journal->retry_at_ns ? 1 : 0;
    }
    eski_journal_advance(journal);
}

static void cut_in_helper(struct esk_mail *mail) {
    struct esk_journal *journal = ESK_CONTAINER(mail, struct esk_journal, cut.mail);
    journal->cut.result =
        eski_evidence_await(journal)
            ? eski_cut_run(journal, journal->rotation.current->number, journal->cut.bytes, nullptr)
            : ESK_ERR_IO;
    mail->run = cut_done;
    esk_post(&journal->options.loop->executor, mail);
}

void eski_files_make_room(struct esk_journal *journal) {
    const struct eski_file *current = journal->rotation.current;
    if (journal->cut.is_running) {
        return;
    }
    if (current->position >= current->prepared_bytes) {
        /* A stalled frame cannot move to the next file, so that file must give its space back. */
        if (journal->rotation.spare_count == 0 && journal->rotation.next != nullptr) {
            withdraw_next(journal);
        }
        discard_last_spare(journal);
        return;
    }
    uint64_t left = current->prepared_bytes - current->position;
    uint64_t step = journal->options.file_bytes / CUT_STEPS;
    journal->cut.bytes = current->prepared_bytes - ESK_MIN(left, step);
    journal->cut.is_running = true;
    eski_evidence_withdraw(journal);
    journal->helper_jobs++;
    journal->cut.mail.run = cut_in_helper;
    esk_post(journal->helper, &journal->cut.mail);
}

/* --- Erasing the data of deleted Raft groups from the journal's files --- */

/* Removes a prepared file to which no frame was written. */
static void drop_next(struct eski_file *file) {
    file->stale = true;
    post_helper(file, release_in_helper);
}

static bool is_erased(struct eski_file_set set, uint64_t number) {
    return number != 0 && (number == ESKI_ANY_FILE || eski_file_set_has(set, number));
}

static void mark_stale(struct esk_link *files, struct eski_file_set set) {
    for (struct esk_link *link = files->next; link != files; link = link->next) {
        struct eski_file *file = ESK_CONTAINER(link, struct eski_file, link);
        file->stale |= is_erased(set, file->number) || is_erased(set, file->previous_number);
    }
}

static void withdraw_next(struct esk_journal *journal) {
    struct eski_file *next = journal->rotation.next;
    journal->rotation.next = nullptr;
    eski_evidence_withdraw(journal);
    drop_next(next);
}

void eski_files_erase(struct esk_journal *journal, struct eski_file_set set) {
    struct eski_journal_rotation *rotation = &journal->rotation;
    ESK_REACHED(JOURNAL_ERASE);
    mark_stale(&rotation->files, set);
    mark_stale(&rotation->retiring, set);
    mark_stale(&rotation->releasing, set);
    rotation->relocate_below = rotation->current->number; /* No state may keep those files. */
    size_t kept_count = 0;
    for (size_t i = 0; i < rotation->spare_count; i++) {
        if (is_erased(set, rotation->spares[i].frames_number)) {
            discard_spare(journal, rotation->spares[i].number);
        } else {
            rotation->spares[kept_count++] = rotation->spares[i];
        }
    }
    rotation->spare_count = kept_count;
    if (rotation->preparing && is_erased(set, rotation->prepare.spare.frames_number)) {
        rotation->prepare.file->stale = true; /* This has no effect if the file is a new one. */
    }
    if (rotation->next && is_erased(set, rotation->next->previous_number)) {
        withdraw_next(journal);
    }
}

void eski_files_replace(struct esk_journal *journal) {
    if (journal->rotation.next) {
        withdraw_next(journal);
    }
    eski_files_erase(journal, (struct eski_file_set){journal->rotation.number_next, UINT64_MAX});
}

bool eski_files_should_leave(const struct esk_journal *journal) {
    return journal->rotation.next && !older_undurable(journal) &&
           (journal->rotation.current->stale || wants_filled_file(journal));
}
