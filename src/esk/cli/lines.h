/* SPDX-License-Identifier: Apache-2.0 */
/* Reads lines from a list of files or from standard input, without delaying lines from a slow
 * input.
 *
 * A file that begins with a byte order mark, or whose first line ends in CR LF, is treated as text:
 * the mark and the CRs are removed. UTF-16 and lines that end in a lone CR are errors, since the
 * whole file would become one record. keeps_bytes disables all of this. The reader has a single
 * owner. */
#pragma once

#include "base/error.h"
#include "base/memory.h"

/* The longest input line, which exceeds the base64 form of any record that a broker accepts. */
#define ESK_LINE_BYTES_MAX (96 * 1024 * 1024)

struct esk_lines {
    const char *const *paths; /* borrowed */
    uint32_t path_count;
    uint32_t path_index; /* The index of the next file to open. */
    int fd;              /* -1 if no file is open */
    bool keeps_bytes;    /* Disables text handling. Set it before the first read. */
    /* With keeps_bytes, each "line" is the result of one read, with any line feeds. */
    bool gives_pieces;
    bool gives_files; /* With keeps_bytes, each "line" is a whole file. */
    /* Sees the beginning of each file before its first line is returned, and may be nullptr.
     * Returns ESK_ERR_AGAIN to see more, unless is_whole is set. Another error ends the reading. */
    enum esk_err (*inspect_start)(const char *name, struct esk_slice start, bool is_whole,
                                  struct esk_error *error);
    bool offers_raw; /* Error messages may suggest --raw. Set it before the first read. */
    /* The file of the last line is treated as text, so its byte order mark and CRs are removed. */
    bool is_text;
    bool fd_ended;
    struct esk_buffer buffer;
    size_t begin;      /* The offset of the next line in `buffer`. */
    size_t scanned;    /* No line ending occurs between `begin` and this offset. */
    uint64_t position; /* The total bytes of all lines read so far. */
    uint64_t number;   /* The number of the last line within its file, from 1. */
};

enum esk_lines_state {
    ESK_LINES_LINE,
    ESK_LINES_WAIT, /* A read would block, or a signal arrived. */
    ESK_LINES_END,
    ESK_LINES_FAILED,
};

/* Checks that every file is readable, as far as possible without consuming input from a pipe. On
 * ESK_ERR_IO or ESK_ERR_INVALID the message names the file. */
enum esk_err esk_lines_check(const char *const *paths, uint32_t path_count, bool keeps_bytes,
                             struct esk_error *error);

/* Initializes the reader. An empty list or the path "-" means standard input. */
void esk_lines_init(struct esk_lines *lines, const char *const *paths, uint32_t path_count);
void esk_lines_fini(struct esk_lines *lines);
/* Restarts the only file after its end was reached. Unless copy_fd is -1, takes ownership of
 * copy_fd and reads it instead, under the file's name. */
void esk_lines_begin_again(struct esk_lines *lines, int copy_fd);

/* Reads the next line, without its line feed. The line is valid until the next call and is followed
 * by ESK_JSON_PADDING readable bytes. With `blocks`, returns ESK_LINES_WAIT only after a signal. A
 * final line without a line feed is returned too. */
enum esk_lines_state esk_lines_next(struct esk_lines *lines, bool blocks, struct esk_slice *line,
                                    struct esk_error *error);

/* Reads a small text file, or "-", into the empty buffer `text`. Line feeds separate the lines, and
 * those at the end are removed. An error's message names the file. */
enum esk_err esk_lines_read_all(const char *path, size_t bytes_max, struct esk_buffer *text,
                                struct esk_error *error);

/* Returns the total size of the files in bytes, or 0 if any is not a regular file. */
uint64_t esk_lines_size(const struct esk_lines *lines);

/* Returns the display name of the last line's file. */
const char *esk_lines_name(const struct esk_lines *lines);
