/* SPDX-License-Identifier: Apache-2.0 */
/* Reads one CSV file as spreadsheets save it, from pieces of any size: in UTF-8 or UTF-16, with any
 * usual delimiter and line ending, and with titles, blank rows and empty columns. Does no I/O, and
 * has a single owner. docs/reference/file-formats.md has the rules. */
#pragma once

#include "base/error.h"
#include "base/memory.h"

#define ESK_CSV_COLUMNS_MAX 16384                /* As in Excel and LibreOffice. */
#define ESK_CSV_ROW_BYTES_MAX (64 * 1024 * 1024) /* The size of the largest record. */

/* A member that is zero is detected. */
struct esk_csv_options {
    char delimiter;
    uint64_t header_line;
    const char *charset; /* A name for iconv. */
    bool is_piped;
};

struct esk_csv_row {
    const struct esk_slice *cells; /* In UTF-8, without quotes. */
    const bool *is_quoted;         /* For each cell. */
    size_t count;
    uint64_t line, last_line;
};

/* What the header tells about a file. */
struct esk_csv_dialect {
    char delimiter;
    /* The header has commas, LF and only quoted names, as esk and R write it. In such a file,
     * quotes tell text from numbers and from missing values. */
    bool is_typed;
    bool has_index; /* The first column had no name, and the reader has given it one. */
};

enum esk_csv_event {
    ESK_CSV_WAIT,    /* More input is needed, or the file has ended. */
    ESK_CSV_HEADER,  /* The row has the names, which stay valid until the reader is destroyed. */
    ESK_CSV_ROW,     /* The row has one cell for each name. */
    ESK_CSV_BLANK,   /* The row has any number of blank cells. */
    ESK_CSV_NOTE,    /* `error` says what else was skipped. */
    ESK_CSV_BAD_ROW, /* `error` says why. Reading can go on. */
    ESK_CSV_FAILED,  /* `error` says why and where. Reading cannot go on. */
};

struct esk_csv_reader;
struct esk_csv_reader *esk_csv_reader_create(struct esk_csv_options options);
void esk_csv_reader_destroy(struct esk_csv_reader *reader); /* Accepts nullptr. */
/* Copies the next bytes of the file. is_last means that no more follow. */
void esk_csv_reader_feed(struct esk_csv_reader *reader, struct esk_slice bytes, bool is_last);
/* Returns the next event. The row is valid until the next call. */
enum esk_csv_event esk_csv_reader_next(struct esk_csv_reader *reader, struct esk_csv_row *row,
                                       struct esk_error *error);
/* The dialect is known after ESK_CSV_HEADER. */
struct esk_csv_dialect esk_csv_reader_dialect(const struct esk_csv_reader *reader);
/* Returns whether at least half of the cells are common names of columns, such as id or date. */
bool esk_csv_has_usual_names(const struct esk_csv_row *header);
