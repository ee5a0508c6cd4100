/* SPDX-License-Identifier: Apache-2.0 */
/* Scans a damaged journal for all its intact frames. A frame names its file, generation and
 * position, and files are never renumbered, so the old frames of a recycled file cannot pass for
 * current ones. The frames after the end that a later generation has recorded stay void. Blocks. */
#include "journal/recovery_private.h"

#include "base/min_max.h"

/* Takes the generation from the file's header or, if that is damaged, from its first frame. Leaves
 * it 0 if the file has neither. */
static enum esk_err identify(const struct esk_journal_recovery *recovery,
                             struct eski_scan_file *file, struct esk_error *error) {
    const uint64_t number = file->header.file;
    struct eski_read_window window;
    enum esk_err err = eski_read_window_open(&window, recovery->platform, recovery->folder, number,
                                             ESKI_BLOCK_BYTES, error);
    if (err != ESK_OK) {
        return err;
    }
    err = esk_file_sync(window.file, error);
    for (uint64_t at = 0; err == ESK_OK && at < window.file_bytes && file->header.generation == 0;
         at += ESKI_BLOCK_BYTES) {
        struct eski_file_header header;
        struct eski_frame_header frame;
        const uint8_t *block;
        err = eski_read_window_get(&window, at, ESKI_BLOCK_BYTES, &block, error);
        if (err != ESK_OK) {
            err = err == ESK_ERR_CORRUPT ? ESK_OK : err;
        } else if (at == 0 && eski_file_header_decode(block, &header, nullptr) == ESK_OK &&
                   header.file == number) {
            file->header = header;
        } else if (eski_frame_header_decode(block, &frame) && frame.file == number) {
            err = eski_read_window_frame(&window, at, frame.generation, number, &frame, &block,
                                         error);
            file->header.generation = err == ESK_OK && block != nullptr ? frame.generation : 0;
            err = err == ESK_ERR_CORRUPT ? ESK_OK : err;
        }
    }
    eski_read_window_close(&window);
    return err;
}

/* Returns the position from which the frames of file `index` are void. */
static uint64_t find_end(const struct eski_journal_scan *scan, size_t index) {
    const struct eski_file_header *own = &scan->files[index].header;
    uint64_t end = own->generation > 0 ? UINT64_MAX : 0;
    for (size_t i = index + 1; i < scan->count; i++) {
        const struct eski_file_header *later = &scan->files[i].header;
        if (later->generation > own->generation && later->cut_file != 0 &&
            later->cut_file <= own->file) {
            end = ESK_MIN(end, later->cut_file == own->file ? later->cut_position : 0);
        }
    }
    return end;
}

enum esk_err eski_read_window_next_frame(struct eski_read_window *window,
                                         const struct eski_file *file, uint64_t end,
                                         struct eski_frame_header *header, const uint8_t **frame,
                                         uint64_t *position, struct esk_error *error) {
    *frame = nullptr;
    for (; *position < ESK_MIN(end, window->file_bytes); *position += ESKI_BLOCK_BYTES) {
        enum esk_err err = eski_read_window_frame(window, *position, file->generation, file->number,
                                                  header, frame, error);
        if (*frame != nullptr || (err != ESK_OK && err != ESK_ERR_CORRUPT)) {
            return err;
        }
    }
    return ESK_OK;
}

static enum esk_err take_frames(struct esk_journal_recovery *recovery, struct eski_file *file,
                                uint64_t end, struct esk_error *error) {
    struct eski_read_window window;
    enum esk_err err = eski_read_window_open(&window, recovery->platform, recovery->folder,
                                             file->number, ESKI_CHUNK_BYTES, error);
    if (err != ESK_OK) {
        return err;
    }
    file->position = ESKI_BLOCK_BYTES;
    for (uint64_t position = file->position; err == ESK_OK; file->position = position) {
        struct eski_frame_header header;
        const uint8_t *frame;
        err = eski_read_window_next_frame(&window, file, end, &header, &frame, &position, error);
        if (frame == nullptr) {
            break;
        }
        err = eski_recovery_take_frame(recovery, file, &header, frame, error);
        eski_file_count_frame(file, header.size, header.used);
        file->last_sequence = recovery->sequence = header.sequence;
        position += header.size;
    }
    eski_read_window_close(&window);
    return err;
}

enum esk_err eski_scan_past_damage(struct eski_journal_scan *scan, struct esk_error *error) {
    struct esk_journal_recovery *recovery = scan->recovery;
    enum esk_err err = ESK_OK;
    recovery->keepable_bytes = 0; /* The kept frames must have no gap. */
    for (size_t i = 0; i < scan->count && err == ESK_OK; i++) {
        err = identify(recovery, &scan->files[i], error);
        recovery->generation = ESK_MAX(recovery->generation, scan->files[i].header.generation);
    }
    for (size_t i = 0; i < scan->count && err == ESK_OK; i++) {
        const uint64_t end = find_end(scan, i);
        struct eski_file *file =
            end > 0 ? eski_recovery_file(recovery, &scan->files[i].header) : nullptr;
        err = file != nullptr ? take_frames(recovery, file, end, error) : ESK_OK;
        if (file != nullptr && file->last_sequence == 0) {
            eski_file_destroy(recovery->files[--recovery->file_count]);
            file = nullptr;
        }
        if (file == nullptr) {
            eski_numbers_add(&recovery->discarded_files, &recovery->discarded_count,
                             scan->files[i].header.file);
        }
    }
    return err;
}
