/* SPDX-License-Identifier: Apache-2.0 */
/* Scans the frames of the live files during recovery to find the journal's end. Blocks, and runs on
 * a worker. A bad frame counts as damage if it is known to have been durable, that is, if it lies
 * - before the end that the next generation recorded,
 * - at or below a later frame's durable_upto, or
 * - at the start of a generation or of the oldest file.
 * Any other bad frame is a torn tail. An unreadable block may hold an acknowledged frame, so it is
 * damage unless the next file continues the sequence. */
#include "journal/recovery_private.h"

#include "base/memory.h"
#include "base/mutation.h"

#include <inttypes.h>
#include <stdlib.h>

/* The scan's cursor: a file's index in the scan, a byte position, and the sequence expected
 * there. */
struct place {
    size_t index;
    uint64_t position;
    uint64_t sequence; /* 0 accepts any sequence. */
};

static enum esk_err damage(const struct eski_journal_scan *scan, const struct place *place,
                           const char *why, struct esk_error *error) {
    char *path =
        eski_path(scan->recovery->folder, scan->files[place->index].header.file, "journal");
    ESK_REACHED(JOURNAL_DAMAGE);
    esk_error_set(error, ESK_ERR_CORRUPT, "%s at %" PRIu64 ": damaged frame that was durable: %s",
                  path, place->position, why);
    free(path);
    return ESK_ERR_CORRUPT;
}

/* Accepts consecutive intact frames of one file from *place on, and advances *place past them. */
static enum esk_err accept_frames(struct eski_journal_scan *scan, struct eski_read_window *window,
                                  struct place *place, struct eski_file *file,
                                  struct esk_error *error) {
    const struct eski_scan_file *at = &scan->files[place->index];
    struct esk_journal_recovery *recovery = scan->recovery;
    for (;;) {
        struct eski_frame_header header;
        const uint8_t *frame;
        if (at->end != 0 && place->position >= at->end) {
            return ESK_OK;
        }
        enum esk_err err = eski_read_window_frame(window, place->position, at->header.generation,
                                                  at->header.file, &header, &frame, error);
        if (err != ESK_OK) {
            return err;
        }
        if (!frame || (place->sequence != 0 && header.sequence != place->sequence)) {
            return ESK_OK;
        }
        err = eski_recovery_take_frame(recovery, file, &header, frame, error);
        if (err != ESK_OK) {
            esk_wrap(error, "%s at %" PRIu64, window->path, place->position);
            return err;
        }
        eski_file_count_frame(file, header.size, header.used);
        recovery->sequence = header.sequence;
        recovery->oldest_file = header.oldest_file;
        place->sequence = header.sequence + 1;
        place->position += header.size;
    }
}

/* Sets *yes if the first frame of file `index` is intact and has the given sequence. */
static enum esk_err continues(struct eski_journal_scan *scan, size_t index, uint64_t sequence,
                              bool *yes, struct esk_error *error) {
    struct esk_journal_recovery *recovery = scan->recovery;
    const struct eski_file_header *file = &scan->files[index].header;
    struct eski_read_window window;
    struct eski_frame_header header;
    const uint8_t *frame = nullptr;
    enum esk_err err = eski_read_window_open(&window, recovery->platform, recovery->folder,
                                             file->file, ESKI_BLOCK_BYTES, error);
    if (err != ESK_OK) {
        return err;
    }
    err = eski_read_window_frame(&window, ESKI_BLOCK_BYTES, file->generation, file->file, &header,
                                 &frame, error);
    *yes = frame && header.sequence == sequence;
    eski_read_window_close(&window);
    return err;
}

/* Searches the rest of the generation, from `place` on, for intact frames. Sets *vouched if any of
 * them records the frame expected at `place` as durable. Sets *later to the first frame found, or
 * later->index to SIZE_MAX if there is none. */
static enum esk_err scan_later_frames(struct eski_journal_scan *scan, const struct place *place,
                                      bool *vouched, struct place *later, struct esk_error *error) {
    struct esk_journal_recovery *recovery = scan->recovery;
    *vouched = false;
    later->index = SIZE_MAX;
    uint64_t generation = scan->files[place->index].header.generation;
    for (size_t i = place->index; i < scan->count; i++) {
        const struct eski_file_header *file = &scan->files[i].header;
        struct eski_read_window window;
        if (file->generation != generation) {
            break;
        }
        enum esk_err err = eski_read_window_open(&window, recovery->platform, recovery->folder,
                                                 file->file, ESKI_CHUNK_BYTES, error);
        if (err != ESK_OK) {
            return err;
        }
        uint64_t position = i == place->index ? place->position : ESKI_BLOCK_BYTES;
        while (err == ESK_OK && position < window.file_bytes) {
            struct eski_frame_header header;
            const uint8_t *frame;
            err = eski_read_window_frame(&window, position, file->generation, file->file, &header,
                                         &frame, error);
            if (err == ESK_OK && frame) {
                *vouched = *vouched || header.durable_upto >= place->sequence;
                if (later->index == SIZE_MAX) {
                    *later = (struct place){i, position, header.sequence};
                }
            }
            position += err == ESK_OK && frame ? header.size : ESKI_BLOCK_BYTES;
        }
        eski_read_window_close(&window);
        if (err != ESK_OK) {
            return err;
        }
    }
    return ESK_OK;
}

/* Returns the location to report for the missing frame: the start of the next file if the frames
 * that follow it are in a later file, otherwise `place`. */
static struct place missing_place(const struct eski_journal_scan *scan, const struct place *place,
                                  const struct place *later) {
    size_t next = place->index + 1;
    bool in_next = later->index != SIZE_MAX
                       ? later->index > place->index && later->position > ESKI_BLOCK_BYTES
                       : next < scan->count && scan->files[next].end > ESKI_BLOCK_BYTES;
    return in_next ? (struct place){next, ESKI_BLOCK_BYTES, place->sequence} : *place;
}

/* Decides whether the missing frame at `place` is a torn tail (sets *done) or damage (returns
 * ESK_ERR_CORRUPT). Only the newest generation can have a torn tail. */
static enum esk_err check_tail(struct eski_journal_scan *scan, struct place *place, bool *done,
                               struct esk_error *error) {
    bool newest = scan->files[place->index].header.generation == scan->recovery->generation;
    bool vouched;
    struct place later;
    enum esk_err err = scan_later_frames(scan, place, &vouched, &later, error);
    if (err != ESK_OK) {
        return err;
    }
    if (!newest || (vouched && !ESK_MUTATED(DAMAGE_AS_TORN_TAIL))) {
        const struct place missing = missing_place(scan, place, &later);
        return damage(scan, &missing,
                      newest ? "a later frame records it as durable"
                             : "the next generation begins after it",
                      error);
    }
    if (later.index != SIZE_MAX) {
        ESK_REACHED(JOURNAL_CUT);
        if (ESK_MUTATED(TORN_TAIL_NOT_CUT)) {
            *place = later;
            return ESK_OK;
        }
    }
    *done = true;
    return ESK_OK;
}

/* Handles a position without an intact frame. Sets *done if the journal ends there, moves *place to
 * the next file if the journal continues, or reports damage. */
static enum esk_err check_end(struct eski_journal_scan *scan, struct place *place, bool *done,
                              struct esk_error *error) {
    const struct eski_scan_file *at = &scan->files[place->index];
    const struct place next = {place->index + 1, ESKI_BLOCK_BYTES, place->sequence};
    bool goes_on = false;
    *done = false;
    if (at->end != 0) {
        if (place->position != at->end || place->sequence != at->end_sequence + 1) {
            return damage(scan, place, "the next generation begins after it", error);
        }
        goes_on = true;
    } else if (place->position == ESKI_BLOCK_BYTES &&
               (place->index == 0 || at->header.previous_file == at->header.cut_file)) {
        return damage(scan, place, "it is the first one", error);
    } else if (next.index < scan->count) {
        enum esk_err err = continues(scan, next.index, place->sequence, &goes_on, error);
        if (err != ESK_OK) {
            return err;
        }
    }
    if (goes_on) {
        *place = next;
        return ESK_OK;
    }
    return check_tail(scan, place, done, error);
}

struct eski_file *eski_recovery_file(struct esk_journal_recovery *recovery,
                                     const struct eski_file_header *header) {
    if (recovery->file_count > 0 &&
        recovery->files[recovery->file_count - 1]->number == header->file) {
        return recovery->files[recovery->file_count - 1];
    }
    struct eski_file *file = eski_file_create(nullptr, header->file);
    file->generation = header->generation;
    recovery->files =
        esk_realloc(recovery->files, (recovery->file_count + 1) * sizeof(*recovery->files));
    recovery->files[recovery->file_count++] = file;
    return file;
}

enum esk_err eski_scan_frames(struct eski_journal_scan *scan, struct esk_error *error) {
    struct esk_journal_recovery *recovery = scan->recovery;
    struct place place = {0, ESKI_BLOCK_BYTES, 0};
    bool done = scan->count == 0;
    while (!done) {
        if (place.index == scan->count) {
            return ESK_OK;
        }
        const struct eski_file_header *header = &scan->files[place.index].header;
        struct eski_file *file = eski_recovery_file(recovery, header);
        struct eski_read_window window;
        enum esk_err err = eski_read_window_open(&window, recovery->platform, recovery->folder,
                                                 header->file, ESKI_CHUNK_BYTES, error);
        if (err != ESK_OK) {
            return err;
        }
        err = accept_frames(scan, &window, &place, file, error);
        file->position = place.position;
        file->last_sequence = recovery->sequence;
        if (err == ESK_OK || window.is_unreadable) {
            err = check_end(scan, &place, &done, error);
            if (err == ESK_OK && done && window.is_unreadable) {
                err = ESK_ERR_CORRUPT; /* `error` still describes the failed read. */
            }
            if (err == ESK_ERR_CORRUPT && recovery->is_salvaged &&
                place.position > ESKI_BLOCK_BYTES) {
                err = ESK_OK;
                done = true;
            }
        }
        eski_read_window_close(&window);
        if (err != ESK_OK) {
            return err;
        }
    }
    for (size_t i = place.index + 1; i < scan->count; i++) {
        eski_numbers_add(&recovery->discarded_files, &recovery->discarded_count,
                         scan->files[i].header.file);
    }
    return ESK_OK;
}
