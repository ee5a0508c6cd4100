/* SPDX-License-Identifier: Apache-2.0 */
/* Reads a journal file and verifies its frames, for recovery and for the check before a backup.
 * The caller opens a read window, which is a buffer with one piece of the file, and asks it for
 * bytes or a frame at a position. The window loads another piece when needed, so a returned pointer
 * is valid only until the next call. An unreadable block gives ESK_ERR_CORRUPT.
 *
 * The bytes must come from the disk. After a failed sync, the kernel's page cache can keep data
 * that the disk never stored, even across a restart of the broker. Recovery would take that data
 * for durable, and a power cut would then lose it. The file is therefore read with O_DIRECT. If the
 * file system lacks that, the file is synced and its cached pages are dropped before it is read.
 *
 * All calls block, and must run on a worker. */
#include "journal/files_private.h"

#include "base/align.h"
#include "base/assert.h"
#include "base/memory.h"
#include "base/mutation.h"
#include "platform/disk_scheduler.h"

#include <inttypes.h>
#include <stdlib.h>

uint8_t *eski_aligned_alloc(size_t size) {
    uint8_t *memory = aligned_alloc(ESKI_BLOCK_BYTES, ESK_ALIGN_UP(size, ESKI_BLOCK_BYTES));
    ESK_ASSERT(memory != nullptr);
    return memory;
}

static enum esk_err open_buffered(struct eski_read_window *window, struct esk_platform *platform,
                                  struct esk_error *error) {
    enum esk_err err = esk_file_open(platform, window->path, ESK_FILE_READ, &window->file, error);
    if (err != ESK_OK || ESK_MUTATED(RECOVER_FROM_CACHE)) {
        return err;
    }
    ESK_REACHED(JOURNAL_BUFFERED);
    err = esk_file_sync(window->file, error);
    if (err == ESK_OK) {
        err = esk_file_drop_cache(window->file, error);
    }
    return err;
}

static enum esk_err open_any(struct eski_read_window *window, struct esk_platform *platform,
                             struct esk_error *error) {
    if (ESK_MUTATED(RECOVER_FROM_CACHE)) {
        return open_buffered(window, platform, error);
    }
    enum esk_err err = esk_file_open(platform, window->path, ESK_FILE_READ | ESK_FILE_DIRECT,
                                     &window->file, error);
    if (err == ESK_OK) {
        size_t got = 0;
        err = esk_file_read(window->file, window->data, ESKI_BLOCK_BYTES, 0, 0, &got, error);
        if (err != ESK_ERR_UNSUPPORTED) {
            return err == ESK_ERR_IO ? ESK_OK : err; /* A read that needs the block reports it. */
        }
        esk_file_close(window->file);
        window->file = nullptr;
    }
    return err == ESK_ERR_UNSUPPORTED ? open_buffered(window, platform, error) : err;
}

enum esk_err eski_read_window_open(struct eski_read_window *window, struct esk_platform *platform,
                                   const char *folder, uint64_t number, size_t piece_bytes,
                                   struct esk_error *error) {
    memset(window, 0, sizeof(*window));
    window->path = eski_path(folder, number, "journal");
    window->capacity = piece_bytes;
    window->data = eski_aligned_alloc(window->capacity);
    uint64_t bytes = 0;
    enum esk_err err = open_any(window, platform, error);
    if (err == ESK_OK) {
        err = esk_file_size(window->file, &bytes, error);
    }
    if (err != ESK_OK) {
        eski_read_window_close(window);
        return err;
    }
    window->file_bytes = bytes / ESKI_BLOCK_BYTES * ESKI_BLOCK_BYTES;
    return ESK_OK;
}

void eski_read_window_close(struct eski_read_window *window) {
    esk_file_close(window->file);
    free(window->path);
    free(window->data);
    esk_buffer_fini(&window->decompressed);
    memset(window, 0, sizeof(*window));
}

/* Moves the window to `position`, with room for `size` bytes. It keeps what it already has from
 * there on, which is the beginning of a frame that the last read has cut. */
static void move_window(struct eski_read_window *window, uint64_t position, size_t size) {
    const uint64_t end = window->base + window->size;
    const size_t kept = position >= window->base && position < end ? (size_t)(end - position) : 0;
    uint8_t *old = window->data;
    if (size > window->capacity) {
        window->capacity = size;
        window->data = eski_aligned_alloc(size);
    }
    memmove(window->data, old + window->size - kept, kept);
    if (window->data != old) {
        free(old);
    }
    window->base = position;
    window->size = kept;
}

/* Fills the window up to `wanted` bytes. After an I/O error, reads only the `needed` bytes, because
 * the bad block may lie behind them. If these are unreadable too, the file is damaged. */
static enum esk_err fill_window(struct eski_read_window *window, size_t needed, size_t wanted,
                                struct esk_error *error) {
    const size_t kept = window->size;
    size_t got = 0;
    enum esk_err err = esk_disk_read(window->scheduler, window->file, window->data + kept,
                                     wanted - kept, window->base + kept, 0, &got, error);
    if (err == ESK_ERR_IO) {
        err = esk_file_read(window->file, window->data + kept, needed - kept, window->base + kept,
                            0, &got, error);
    }
    window->size += got;
    if (err != ESK_ERR_IO) {
        return err;
    }
    window->is_unreadable = true;
    if (error != nullptr) {
        error->code = ESK_ERR_CORRUPT;
    }
    return ESK_ERR_CORRUPT;
}

enum esk_err eski_read_window_get(struct eski_read_window *window, uint64_t position, size_t size,
                                  const uint8_t **bytes, struct esk_error *error) {
    *bytes = nullptr;
    if (position > window->file_bytes || size > window->file_bytes - position) {
        return ESK_OK;
    }
    uint64_t offset = position - window->base;
    if (position < window->base || offset > window->size || size > window->size - offset) {
        move_window(window, position, size);
        uint64_t left = window->file_bytes - position;
        size_t wanted = left < window->capacity ? (size_t)left : window->capacity;
        enum esk_err err = fill_window(window, size, wanted, error);
        if (err != ESK_OK) {
            window->size = 0;
            return err;
        }
        if (window->size < size) {
            return esk_fail(error, ESK_ERR_IO, "read %s at %" PRIu64 ": %zu of %zu bytes",
                            window->path, position, window->size, size);
        }
        offset = 0;
    }
    *bytes = window->data + offset;
    return ESK_OK;
}

enum esk_err eski_read_window_frame(struct eski_read_window *window, uint64_t position,
                                    uint64_t generation, uint64_t number,
                                    struct eski_frame_header *header, const uint8_t **frame,
                                    struct esk_error *error) {
    const uint8_t *bytes;
    *frame = nullptr;
    enum esk_err err = eski_read_window_get(window, position, ESKI_BLOCK_BYTES, &bytes, error);
    if (err != ESK_OK || !bytes || !eski_frame_header_decode(bytes, header) ||
        header->file != number || header->generation != generation ||
        header->position != position) {
        return err;
    }
    err = eski_read_window_get(window, position, header->size, &bytes, error);
    if (err != ESK_OK || !bytes || !eski_frame_intact(bytes, header)) {
        return err;
    }
    if (header->flags == ESKI_FRAME_COMPRESSED) {
        err = eski_frame_decompress(bytes, header, &window->decompressed, error);
        if (err != ESK_OK) {
            esk_wrap(error, "%s at %" PRIu64, window->path, position);
            return err;
        }
        bytes = window->decompressed.data;
    } else if (header->flags != 0) {
        return esk_fail(error, ESK_ERR_VERSION,
                        "%s at %" PRIu64 ": frame flags %" PRIx32
                        " are not known; a newer release may have written them",
                        window->path, position, header->flags);
    }
    *frame = bytes;
    return ESK_OK;
}
