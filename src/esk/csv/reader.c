/* SPDX-License-Identifier: Apache-2.0 */
/* Converts the bytes to UTF-8, holds them back until the dialect is known, and then checks each row
 * against the header. A fault of the whole file, such as its character set, ends the reading. */
#include "esk/csv/syntax_private.h"

#include "base/compression_magic.h"
#include "base/map.h"
#include "base/min_max.h"
#include "base/text_file.h"
#include "esk/cli/text.h"
#include "model/names.h"

#include <errno.h>
#include <iconv.h>
#include <inttypes.h>
#include <stdlib.h>

#define MAGIC_BYTES 4
#define SAMPLE_BYTES_MAX (1024 * 1024) /* The dialect is chosen from so much text. */
/* Beyond this size, the dialect is tried again only after the text has doubled. */
#define EAGER_BYTES_MAX 16384

struct esk_csv_reader {
    struct esk_csv_options options;
    enum { AT_CHARSET, AT_DIALECT, AT_HEADER, AT_FIRST_ROW, AT_ROWS } place;
    bool is_whole;
    bool has_given_header, has_bom;
    bool doubts_header; /* The header looks like data, and no note has said so yet. */
    bool may_be_own;    /* esk may have written the file, so each row is a record. */
    struct eski_csv_layout layout;
    struct esk_csv_dialect dialect;
    uint64_t utf8_line;          /* The first line with valid UTF-8 beyond ASCII, or 0. */
    struct esk_buffer raw, text; /* The input before and after its conversion. */
    iconv_t converter;
    bool converts;
    bool is_invalid;   /* The bytes after `text` cannot be converted. */
    size_t tried_size; /* The size of the text when the dialect was last tried. */
    struct eski_csv_scanner scanner;
    struct esk_arena arena;
    struct esk_slice *header;        /* The names by position; empty for a column without a name. */
    size_t width;                    /* The positions up to the last name. */
    struct esk_slice *names, *cells; /* Only those of the named columns. */
    bool *is_quoted;                 /* For each of `cells`. */
    size_t name_count;
    struct eski_csv_sums sums;
};

struct esk_csv_reader *esk_csv_reader_create(struct esk_csv_options options) {
    struct esk_csv_reader *reader = esk_alloc_zeroed(1, sizeof *reader);
    reader->options = options;
    reader->has_given_header = options.header_line != 0;
    return reader;
}

void esk_csv_reader_destroy(struct esk_csv_reader *reader) {
    if (reader == nullptr) {
        return;
    }
    if (reader->converts) {
        (void)iconv_close(reader->converter);
    }
    esk_buffer_fini(&reader->raw);
    esk_buffer_fini(&reader->text);
    eski_csv_scanner_fini(&reader->scanner);
    esk_arena_fini(&reader->arena);
    free(reader);
}

struct esk_csv_dialect esk_csv_reader_dialect(const struct esk_csv_reader *reader) {
    return reader->dialect;
}

static void drop(struct esk_buffer *buffer, size_t size) {
    if (size > 0) {
        buffer->size -= size;
        memmove(buffer->data, buffer->data + size, buffer->size);
    }
}

void esk_csv_reader_feed(struct esk_csv_reader *reader, struct esk_slice bytes, bool is_last) {
    drop(&reader->text, reader->scanner.position);
    reader->scanner.position = 0;
    reader->is_whole = is_last;
    if (bytes.size > 0) {
        esk_buffer_append(&reader->raw, bytes.data, bytes.size);
    }
}

/* --- The character set --- */

static bool begins_with(struct esk_slice text, const char *start, size_t size) {
    return text.size >= size && memcmp(text.data, start, size) == 0;
}

static enum esk_err choose_charset(struct esk_csv_reader *reader, struct esk_error *error) {
    struct esk_slice raw = esk_buffer_slice(&reader->raw);
    const char *packer = esk_compression_detect(raw);
    const char *charset = esk_text_bom_size(raw) > 0 ? nullptr : reader->options.charset;
    if (packer != nullptr) {
        return esk_fail(error, ESK_ERR_INVALID, "it is compressed; unpack it with %s -dc", packer);
    }
    if (begins_with(raw, "PK\3\4", 4) || begins_with(raw, "\xd0\xcf\x11\xe0", 4)) {
        return esk_fail(error, ESK_ERR_INVALID, "it is a workbook or an archive; save it as CSV");
    }
    const char *wide = esk_text_wide_charset(raw, true);
    charset =
        charset == nullptr || (wide != nullptr && strcmp(wide, "UTF-32") == 0) ? wide : charset;
    if (charset != nullptr) {
        reader->converter = iconv_open("UTF-8", charset);
        reader->converts = (intptr_t)reader->converter != -1;
    }
    reader->options.charset = charset;
    return charset == nullptr || reader->converts
               ? ESK_OK
               : esk_fail(error, ESK_ERR_INVALID,
                          "this system cannot read the character set %s; " ESK_TEXT_SAVE_AS,
                          charset);
}

static void convert(struct esk_csv_reader *reader) {
    struct esk_buffer *raw = &reader->raw, *text = &reader->text;
    if (raw->size > 0 && !reader->converts) {
        esk_buffer_append(text, raw->data, raw->size);
        raw->size = 0;
    }
    for (bool is_full = true; raw->size > 0 && is_full && !reader->is_invalid;) {
        size_t in_left = raw->size, out_left = 2 * raw->size + 16;
        char *in = (char *)raw->data, *out = (char *)esk_buffer_grow(text, out_left);
        int cause =
            iconv(reader->converter, &in, &in_left, &out, &out_left) == SIZE_MAX ? errno : 0;
        is_full = cause == E2BIG;
        reader->is_invalid = cause == EILSEQ || (cause == EINVAL && reader->is_whole);
        text->size = (size_t)((uint8_t *)out - text->data);
        drop(raw, raw->size - in_left);
    }
}

/* --- The dialect and the header --- */

static enum esk_err choose_dialect(struct esk_csv_reader *reader, struct esk_error *error) {
    struct esk_slice text = esk_buffer_slice(&reader->text);
    struct esk_csv_options options = reader->options;
    bool is_whole = reader->is_whole || reader->is_invalid || text.size >= SAMPLE_BYTES_MAX;
    text.size = ESK_MIN(text.size, SAMPLE_BYTES_MAX);
    if (!is_whole && text.size > EAGER_BYTES_MAX && text.size < 2 * reader->tried_size) {
        return ESK_ERR_AGAIN;
    }
    reader->tried_size = text.size;
    size_t start = esk_text_bom_size(text);
    reader->has_bom = start > 0;
    reader->utf8_line = reader->has_bom;
    text = start > 0 ? esk_slice(text.data + start, text.size - start) : text;
    /* Excel takes the delimiter from a first line such as "sep=;". */
    bool is_declared = begins_with(text, "sep=", 4) && text.size > 5 && text.data[4] < 0x80 &&
                       memchr("\r\n\"", text.data[4], 3) == nullptr &&
                       memchr("\r\n", text.data[5], 2) != nullptr;
    if (is_declared) {
        options.delimiter = options.delimiter != '\0' ? options.delimiter : (char)text.data[4];
        start += 5; /* The line remains as a blank one. */
        text = esk_slice(text.data + 5, text.size - 5);
    }
    enum esk_err err = eski_csv_detect(text, is_whole, &options, &reader->layout, error);
    if (err == ESK_OK && !reader->has_given_header) {
        err = eski_csv_check_header(text, is_whole, &options, reader->has_bom, error);
    }
    if (err == ESK_OK) {
        reader->options = options;
        reader->scanner = (struct eski_csv_scanner){
            .skips_space = true, .delimiter = options.delimiter, .position = start, .line = 1};
    }
    return err;
}

static bool is_all_quoted(const struct esk_csv_row *row) {
    return memchr(row->is_quoted, false, row->count) == nullptr;
}

/* pandas and R write the labels of the rows in a first column without a name. */
static void name_index(struct esk_csv_reader *reader, const struct esk_map *taken) {
    struct esk_buffer name = {0};
    esk_buffer_append_text(&name, "index");
    while (esk_map_get(taken, esk_buffer_slice(&name)) != nullptr) {
        esk_buffer_u8(&name, '_');
    }
    memmove(reader->names + 1, reader->names, reader->name_count++ * sizeof *reader->names);
    reader->names[0] = esk_slice_text(esk_arena_text(&reader->arena, esk_buffer_slice(&name)));
    reader->dialect.has_index = true;
    esk_buffer_fini(&name);
}

static enum esk_err take_header(struct esk_csv_reader *reader, struct esk_error *error) {
    struct eski_csv_scanner *scanner = &reader->scanner;
    const struct esk_csv_row *row = &scanner->row;
    struct esk_map seen = {0};
    enum esk_err err =
        scanner->fault ? esk_fail(error, ESK_ERR_INVALID, "%s", scanner->fault) : ESK_OK;
    const bool is_typed = eski_csv_is_typed(scanner);
    reader->sums.columns =
        esk_arena_alloc_array(&reader->arena, row->count, sizeof *reader->sums.columns);
    reader->dialect =
        (struct esk_csv_dialect){.delimiter = scanner->delimiter, .is_typed = is_typed};
    reader->is_quoted = esk_arena_alloc_array(&reader->arena, row->count, sizeof(bool));
    scanner->skips_space = scanner->space_count > 0 && scanner->space_count == row->count - 1;
    reader->header = esk_arena_alloc_array(&reader->arena, 3 * row->count, sizeof *reader->header);
    reader->names = reader->header + row->count;
    reader->cells = reader->names + row->count;
    for (size_t i = 0; err == ESK_OK && i < row->count; i++) {
        char *copy = esk_arena_text(&reader->arena, row->cells[i]);
        struct esk_slice name = reader->header[i] =
            esk_slice_text(is_typed ? copy : esk_text_trim(copy, ESK_BLANKS_INVISIBLE));
        if (name.size > 0 && esk_map_put(&seen, name, reader) != nullptr) {
            err = esk_fail(error, ESK_ERR_INVALID,
                           "two columns are named '%.*s'; rename one, or add a header if the file "
                           "has none",
                           (int)(name.size < 80 ? name.size : 80), (const char *)name.data);
        } else if (name.size > 0) {
            reader->doubts_header |= !reader->has_given_header && eski_csv_looks_like_data(name);
            reader->names[reader->name_count++] = name;
            reader->width = i + 1;
        }
    }
    if (reader->name_count > 0 && reader->header[0].size == 0 && reader->layout.has_first_cell) {
        name_index(reader, &seen);
    }
    esk_map_fini(&seen);
    /* esk may write a name such as "2025", but its files begin with a byte order mark. */
    reader->may_be_own = is_typed && (reader->has_bom || reader->options.is_piped);
    return err != ESK_OK ||
                   ((!reader->doubts_header || reader->may_be_own) && reader->name_count > 0)
               ? err
               : esk_fail(error, ESK_ERR_INVALID,
                          "it looks like data, and not like the names of columns; add a header, "
                          "or confirm this one with --header-line %" PRIu64,
                          row->line);
}

/* --- Rows --- */

/* Files that were joined repeat their header, each with its byte order mark. The scanner takes the
 * quotes after such a mark for text. */
static bool repeats_header(const struct esk_csv_reader *reader, const struct esk_csv_row *row) {
    bool is_equal = reader->name_count > 1 && row->count >= reader->width;
    for (size_t i = 0; is_equal && i < reader->width; i++) {
        struct esk_slice cell = esk_text_without_bom(row->cells[i]);
        bool has_mark = cell.size < row->cells[i].size;
        if (has_mark && cell.size >= 2 && cell.data[0] == '"') {
            cell = esk_slice(cell.data + 1, cell.size - 2);
        }
        is_equal = esk_slice_equal(cell, reader->header[i]) &&
                   (!reader->dialect.is_typed || has_mark != row->is_quoted[i]);
    }
    return is_equal;
}

static enum esk_csv_event take_row(struct esk_csv_reader *reader, struct esk_csv_row *row,
                                   struct esk_error *error) {
    bool is_first = reader->place == AT_FIRST_ROW;
    size_t count = 0;
    reader->place = AT_ROWS;
    if (reader->scanner.fault != nullptr) {
        esk_error_set(error, ESK_ERR_INVALID, "%s", reader->scanner.fault);
        return ESK_CSV_BAD_ROW;
    }
    if (repeats_header(reader, row)) {
        esk_error_set(error, ESK_ERR_INVALID, "line %" PRIu64 " repeats the header, and is skipped",
                      row->line);
        return ESK_CSV_NOTE;
    }
    for (size_t i = 0; i < row->count; i++) {
        if ((i < reader->width && reader->header[i].size > 0) ||
            (i == 0 && reader->dialect.has_index)) {
            reader->is_quoted[count] = row->is_quoted[i];
            reader->cells[count++] = row->cells[i];
        } else if (!esk_text_is_blank(row->cells[i])) {
            esk_error_set(error, ESK_ERR_INVALID,
                          "cell %zu has no name in the header on line %" PRIu64 "; %s", i + 1,
                          reader->options.header_line,
                          is_first ? "name the column, or choose the header with --header-line"
                                   : "put a cell in quotes if it contains the delimiter");
            return is_first ? ESK_CSV_FAILED : ESK_CSV_BAD_ROW;
        }
    }
    if (count < reader->name_count) {
        esk_error_set(error, ESK_ERR_INVALID, "it has %zu cell%s, but the header has %zu%s",
                      row->count, row->count == 1 ? "" : "s", reader->width,
                      is_first && row->line > reader->options.header_line + 1
                          ? "; if that is a title, choose the header with --header-line"
                          : "");
        return ESK_CSV_BAD_ROW;
    }
    row->cells = reader->cells;
    row->is_quoted = reader->is_quoted;
    row->count = count;
    if (!reader->may_be_own && eski_csv_sums_add(&reader->sums, row) &&
        (!row->is_quoted[0] || is_all_quoted(row))) {
        esk_error_set(error, ESK_ERR_INVALID,
                      "it has the sums of the rows above it; if it is a record, put only its first "
                      "cell in quotes");
        return ESK_CSV_BAD_ROW;
    }
    return ESK_CSV_ROW;
}

static bool is_ascii(struct esk_slice text) {
    uint8_t bits = 0;
    for (size_t i = 0; i < text.size; i++) {
        bits |= text.data[i];
    }
    return bits < 0x80;
}

/* No --charset is advised for a file that also has UTF-8, because it would garble that part. */
static enum esk_err check_charset(struct esk_csv_reader *reader, const struct esk_csv_row *row,
                                  struct esk_error *error) {
    for (size_t i = 0; i < row->count; i++) {
        if (is_ascii(row->cells[i])) {
            continue;
        }
        if (!esk_utf8_valid(row->cells[i])) {
            return reader->utf8_line != 0
                       ? esk_fail(error, ESK_ERR_INVALID,
                                  "it is not UTF-8, unlike line %" PRIu64
                                  "; give the whole file one character set",
                                  reader->utf8_line)
                       : esk_fail(error, ESK_ERR_INVALID,
                                  "it is not UTF-8; name the character set, as in --charset "
                                  "windows-1252, or " ESK_TEXT_SAVE_AS);
        }
        reader->utf8_line = reader->utf8_line != 0 ? reader->utf8_line : row->line;
    }
    return ESK_OK;
}

static enum esk_csv_event take_scanned(struct esk_csv_reader *reader, struct esk_csv_row *row,
                                       struct esk_error *error) {
    *row = reader->scanner.row;
    if (check_charset(reader, row, error) != ESK_OK) {
        return ESK_CSV_FAILED;
    }
    if (eski_csv_is_blank(&reader->scanner)) {
        return ESK_CSV_BLANK;
    }
    if (reader->place != AT_HEADER) {
        return take_row(reader, row, error);
    }
    reader->place = AT_FIRST_ROW;
    if (take_header(reader, error) != ESK_OK) {
        return ESK_CSV_FAILED;
    }
    row->cells = reader->names;
    row->count = reader->name_count;
    return ESK_CSV_HEADER;
}

static enum esk_csv_event next_row(struct esk_csv_reader *reader, struct esk_csv_row *row,
                                   struct esk_error *error) {
    struct eski_csv_scanner *scanner = &reader->scanner;
    bool is_whole = reader->is_whole && !reader->is_invalid;
    bool has_row;
    do {
        has_row = eski_csv_scan(scanner, esk_buffer_slice(&reader->text), is_whole);
    } while (has_row && scanner->row.line < reader->options.header_line);
    enum esk_csv_event event = ESK_CSV_FAILED;
    uint64_t line = scanner->row.line;
    if (scanner->bytes.size > ESK_CSV_ROW_BYTES_MAX) {
        esk_error_set(error, ESK_ERR_TOO_LARGE, "the row has over %d bytes; is a quote left open?",
                      ESK_CSV_ROW_BYTES_MAX);
    } else if (has_row) {
        event = take_scanned(reader, row, error);
    } else if (reader->is_invalid) {
        line = scanner->line;
        esk_error_set(error, ESK_ERR_INVALID,
                      "it is not %s; correct --charset, or " ESK_TEXT_SAVE_AS,
                      reader->options.charset);
    } else if (is_whole && reader->place == AT_HEADER && reader->has_given_header) {
        line = scanner->line;
        esk_error_set(error, ESK_ERR_INVALID, "the file ends before its --header-line");
    } else {
        event = ESK_CSV_WAIT;
    }
    if (event == ESK_CSV_FAILED) {
        esk_wrap(error, "line %" PRIu64, line);
    }
    return event;
}

enum esk_csv_event esk_csv_reader_next(struct esk_csv_reader *reader, struct esk_csv_row *row,
                                       struct esk_error *error) {
    *row = (struct esk_csv_row){0};
    if (reader->place == AT_CHARSET) {
        if (reader->raw.size < MAGIC_BYTES && !reader->is_whole) {
            return ESK_CSV_WAIT;
        }
        if (choose_charset(reader, error) != ESK_OK) {
            return ESK_CSV_FAILED;
        }
        reader->place = AT_DIALECT;
    }
    convert(reader);
    if (reader->place == AT_DIALECT) {
        enum esk_err err = choose_dialect(reader, error);
        if (err != ESK_OK) {
            return err == ESK_ERR_AGAIN ? ESK_CSV_WAIT : ESK_CSV_FAILED;
        }
        reader->place = AT_HEADER;
        if (reader->layout.title_count > 0) {
            esk_error_set(error, ESK_ERR_INVALID,
                          "the header is on line %" PRIu64 ", and the text above it is skipped; "
                          "--header-line chooses another line",
                          reader->options.header_line);
            return ESK_CSV_NOTE;
        }
    }
    if (reader->doubts_header) {
        reader->doubts_header = false;
        esk_error_set(
            error, ESK_ERR_INVALID,
            "line %" PRIu64
            " looks like data, but its quoted cells are taken as the names of the columns",
            reader->options.header_line);
        return ESK_CSV_NOTE;
    }
    return next_row(reader, row, error);
}
