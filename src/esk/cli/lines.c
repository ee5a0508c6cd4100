/* SPDX-License-Identifier: Apache-2.0 */
/* Lines are cut from a single buffer that read(2) fills. poll(2) detects whether a read would
 * block. */
#include "esk/cli/lines.h"

#include "base/assert.h"
#include "base/compression_magic.h"
#include "esk/cli/interrupt.h"
#include "esk/cli/text.h"
#include "wire/json/document.h"

#include <errno.h>
#include <fcntl.h>
#include <sys/stat.h>
#include <unistd.h>

#define READ_BYTES (256 * 1024)

void esk_lines_init(struct esk_lines *lines, const char *const *paths, uint32_t path_count) {
    static const char *const standard_input[] = {"-"};
    memset(lines, 0, sizeof(*lines));
    lines->paths = path_count ? paths : standard_input;
    lines->path_count = path_count ? path_count : 1;
    lines->fd = -1;
    esk_buffer_init(&lines->buffer);
}

static void close_file(struct esk_lines *lines) {
    if (lines->fd > STDIN_FILENO) {
        close(lines->fd);
    }
    lines->fd = -1;
}

void esk_lines_fini(struct esk_lines *lines) {
    close_file(lines);
    esk_buffer_fini(&lines->buffer);
}

void esk_lines_begin_again(struct esk_lines *lines, int copy_fd) {
    ESK_ASSERT(lines->path_count == 1);
    ESK_ASSERT(lines->fd < 0);
    lines->fd = copy_fd;
    lines->path_index = copy_fd >= 0;
    lines->position = lines->number = 0;
    lines->fd_ended = lines->is_text = false;
}

static enum esk_err open_next(struct esk_lines *lines, struct esk_error *error) {
    const char *path = lines->paths[lines->path_index];
    lines->fd = strcmp(path, "-") == 0 ? STDIN_FILENO : open(path, O_RDONLY | O_CLOEXEC);
    if (lines->fd < 0) {
        return esk_fail_errno(error, ESK_ERR_IO, errno, "%s", path);
    }
    lines->path_index++;
    lines->number = 0;
    lines->fd_ended = lines->is_text = false;
    return ESK_OK;
}

static bool would_wait(int fd) {
    struct pollfd poller = {.fd = fd, .events = POLLIN};
    return poll(&poller, 1, 0) == 0;
}

/* Moves the unconsumed bytes to the front of the buffer and appends the result of one read. */
static enum esk_err fill(struct esk_lines *lines, struct esk_error *error) {
    struct esk_buffer *buffer = &lines->buffer;
    if (lines->begin) {
        memmove(buffer->data, buffer->data + lines->begin, buffer->size - lines->begin);
        buffer->size -= lines->begin;
        lines->scanned -= lines->begin;
        lines->begin = 0;
    }
    if (buffer->size > ESK_LINE_BYTES_MAX) {
        return esk_fail(error, ESK_ERR_TOO_LARGE, "%s: a line is over %d bytes, which is the limit",
                        esk_lines_name(lines), ESK_LINE_BYTES_MAX);
    }
    uint8_t *room = esk_buffer_grow(buffer, READ_BYTES + ESK_JSON_PADDING);
    struct pollfd poller = {.fd = lines->fd, .events = POLLIN};
    ssize_t count;
    do {
        if (esk_interrupt_poll(&poller, 1, -1) < 0 && esk_interrupted()) {
            return ESK_ERR_AGAIN;
        }
        count = read(lines->fd, room, READ_BYTES);
    } while (count < 0 && errno == EINTR);
    if (count < 0) {
        return esk_fail_errno(error, ESK_ERR_IO, errno, "%s", esk_lines_name(lines));
    }
    buffer->size += (size_t)count;
    lines->fd_ended = count == 0;
    return ESK_OK;
}

/* --- Detecting text files and cleaning their lines --- */

static enum esk_err refuse_foreign(const char *path, struct esk_slice beginning, bool offers_raw,
                                   struct esk_error *error) {
    const char *or_raw = offers_raw ? ", or use --raw to send its bytes" : "";
    const char *packer = esk_compression_detect(beginning);
    if (packer) {
        return esk_fail(error, ESK_ERR_INVALID, "%s is compressed; unpack it with %s -dc%s", path,
                        packer, or_raw);
    }
    const char *foreign = esk_text_foreign_encoding(beginning);
    return foreign ? esk_fail(error, ESK_ERR_INVALID, "%s is %s; " ESK_TEXT_SAVE_AS "%s", path,
                              foreign, or_raw)
                   : ESK_OK;
}

/* Returns whether the text has several lines that end in a lone CR. */
static bool has_cr_line_ends(struct esk_slice text) {
    return text.size > 2 && text.data[text.size - 1] == '\r' &&
           memchr(text.data, '\r', text.size - 1) && !memchr(text.data, 0, text.size);
}

/* Decides from the first line whether the file is text, and rejects unsupported formats. */
static enum esk_err detect_format(struct esk_lines *lines, struct esk_slice line, bool has_end,
                                  struct esk_error *error) {
    const char *name = esk_lines_name(lines);
    const struct esk_buffer *buffer = &lines->buffer;
    struct esk_slice all = esk_slice(buffer->data + lines->begin, buffer->size - lines->begin);
    if (!has_end && has_cr_line_ends(line)) {
        return esk_fail(error, ESK_ERR_INVALID,
                        "%s: its lines end in CR alone; save it with LF or CR LF%s", name,
                        lines->offers_raw ? ", or use --raw to send it as one line" : "");
    }
    lines->is_text =
        esk_text_bom_size(line) > 0 || (has_end && line.size && line.data[line.size - 1] == '\r');
    return refuse_foreign(name, all, lines->offers_raw, error);
}

/* Removes a byte order mark and a trailing CR from the line. Returns false if the line is the
 * unterminated last line and has no content left. */
static bool clean_line(struct esk_slice *line, bool has_end) {
    size_t mark = esk_text_bom_size(*line);
    *line = esk_slice(line->data + mark, line->size - mark);
    if (line->size && line->data[line->size - 1] == '\r') {
        line->size--;
    }
    /* Ctrl-Z, which DOS `copy a+b` appends */
    bool is_old_end = line->size == 1 && line->data[0] == 0x1a;
    return has_end || (line->size && !is_old_end);
}

/* Takes the next line from the buffer. Returns ESK_LINES_WAIT if no complete line is buffered. */
static enum esk_lines_state hand_out_line(struct esk_lines *lines, struct esk_slice *line,
                                          struct esk_error *error) {
    struct esk_buffer *buffer = &lines->buffer;
    size_t left = buffer->size - lines->scanned;
    const uint8_t *end = left && !lines->gives_pieces && !lines->gives_files
                             ? memchr(buffer->data + lines->scanned, '\n', left)
                             : nullptr;
    if (!end && !((lines->fd_ended || lines->gives_pieces) && buffer->size > lines->begin)) {
        lines->scanned = buffer->size;
        return ESK_LINES_WAIT;
    }
    size_t stop = end ? (size_t)(end - buffer->data) : buffer->size;
    *line = esk_slice(buffer->data + lines->begin, stop - lines->begin);
    if (lines->number == 0 && !lines->keeps_bytes &&
        detect_format(lines, *line, end != nullptr, error) != ESK_OK) {
        return ESK_LINES_FAILED;
    }
    if (lines->number == 0 && lines->inspect_start != nullptr) {
        const struct esk_slice start = esk_slice(line->data, buffer->size - lines->begin);
        enum esk_err err =
            lines->inspect_start(esk_lines_name(lines), start, lines->fd_ended, error);
        if (err != ESK_OK) {
            return err == ESK_ERR_AGAIN ? ESK_LINES_WAIT : ESK_LINES_FAILED;
        }
    }
    lines->position += line->size + (end != nullptr);
    lines->begin = lines->scanned = stop + (end != nullptr);
    if (lines->is_text && !clean_line(line, end != nullptr)) {
        return ESK_LINES_WAIT;
    }
    lines->number++;
    return ESK_LINES_LINE;
}

enum esk_lines_state esk_lines_next(struct esk_lines *lines, bool blocks, struct esk_slice *line,
                                    struct esk_error *error) {
    for (;;) {
        if (lines->fd < 0) {
            if (lines->path_index == lines->path_count) {
                return ESK_LINES_END;
            }
            if (open_next(lines, error) != ESK_OK) {
                return ESK_LINES_FAILED;
            }
        }
        enum esk_lines_state state = hand_out_line(lines, line, error);
        if (state != ESK_LINES_WAIT) {
            return state;
        }
        if (lines->fd_ended) {
            close_file(lines);
            continue;
        }
        if (!blocks && would_wait(lines->fd)) {
            return ESK_LINES_WAIT;
        }
        enum esk_err err = fill(lines, error);
        if (err != ESK_OK) {
            return err == ESK_ERR_AGAIN ? ESK_LINES_WAIT : ESK_LINES_FAILED;
        }
    }
}

uint64_t esk_lines_size(const struct esk_lines *lines) {
    uint64_t size = 0;
    for (uint32_t i = 0; i < lines->path_count; i++) {
        const char *path = lines->paths[i];
        struct stat status;
        int result = strcmp(path, "-") == 0 ? fstat(STDIN_FILENO, &status) : stat(path, &status);
        if (result != 0 || !S_ISREG(status.st_mode)) {
            return 0;
        }
        size += (uint64_t)status.st_size;
    }
    return size;
}

const char *esk_lines_name(const struct esk_lines *lines) {
    const char *path = lines->path_index ? lines->paths[lines->path_index - 1] : "-";
    return strcmp(path, "-") == 0 ? "standard input" : path;
}

enum esk_err esk_lines_check(const char *const *paths, uint32_t path_count, bool keeps_bytes,
                             struct esk_error *error) {
    enum esk_err err = ESK_OK;
    for (uint32_t i = 0; i < path_count && err == ESK_OK; i++) {
        struct stat status;
        uint8_t beginning[4096];
        bool is_file = strcmp(paths[i], "-") != 0;
        if (is_file && (stat(paths[i], &status) != 0 || access(paths[i], R_OK) != 0)) {
            return esk_fail_errno(error, ESK_ERR_IO, errno, "%s", paths[i]);
        }
        if (!is_file || S_ISFIFO(status.st_mode) || S_ISCHR(status.st_mode)) {
            continue;
        }
        int fd = open(paths[i], O_RDONLY | O_CLOEXEC);
        ssize_t count = fd < 0 ? -1 : read(fd, beginning, sizeof(beginning));
        if (count < 0) {
            err = esk_fail_errno(error, ESK_ERR_IO, errno, "%s", paths[i]);
        } else if (!keeps_bytes) {
            err = refuse_foreign(paths[i], esk_slice(beginning, (size_t)count), true, error);
        }
        if (fd >= 0) {
            close(fd);
        }
    }
    return err;
}

enum esk_err esk_lines_read_all(const char *path, size_t bytes_max, struct esk_buffer *text,
                                struct esk_error *error) {
    struct esk_lines lines;
    struct esk_slice line;
    enum esk_err err = ESK_OK;
    esk_lines_init(&lines, &path, 1);
    for (enum esk_lines_state state = ESK_LINES_WAIT; err == ESK_OK && state != ESK_LINES_END;) {
        state = esk_lines_next(&lines, true, &line, error);
        if (state == ESK_LINES_FAILED) {
            err = ESK_ERR_IO;
        } else if (state == ESK_LINES_LINE && text->size + line.size > bytes_max) {
            err =
                esk_fail(error, ESK_ERR_TOO_LARGE, "%s has more than %zu bytes, which is the limit",
                         esk_lines_name(&lines), bytes_max);
        } else if (state == ESK_LINES_LINE) {
            esk_buffer_append(text, line.data, line.size);
            esk_buffer_u8(text, '\n');
        }
    }
    while (text->size > 0 && text->data[text->size - 1] == '\n') {
        text->size--;
    }
    esk_lines_fini(&lines);
    return err;
}
