/* SPDX-License-Identifier: Apache-2.0 */
/* Splits CSV (RFC 4180) into rows and cells, and finds a file's delimiter and header. Lines may end
 * in LF, CR LF or CR. Does no I/O. */
#pragma once

#include "esk/csv/reader.h"

/* Scans a text that grows. Set the members up to `line`, and zero the others. */
struct eski_csv_scanner {
    char delimiter;
    bool skips_space; /* A space after a delimiter belongs to the delimiter. */
    size_t position;  /* The next byte of the text. */
    uint64_t line;    /* The line of that byte, from 1. */

    /* The last row, which is valid until the next scan: */
    struct esk_csv_row row;
    size_t filled_count; /* The cells that are not blank. */
    size_t space_count;  /* The spaces that skips_space has skipped. */
    bool has_quotes;
    bool ends_in_cr;
    const char *fault; /* Why the row is malformed, or nullptr. */

    /* Internal state: */
    int state;
    bool is_after_cr;
    bool is_cell_quoted;
    struct esk_buffer bytes, cells, quotes;
};
/* Scans to the end of a row, and returns false if the text has no further complete row. is_whole
 * means that the text will not grow. */
bool eski_csv_scan(struct eski_csv_scanner *scanner, struct esk_slice text, bool is_whole);
void eski_csv_scanner_fini(struct eski_csv_scanner *scanner);
/* Returns whether the last row has nothing but delimiters and spaces. */
bool eski_csv_is_blank(const struct eski_csv_scanner *scanner);

/* Returns whether the last row is a header as esk and R write it; see struct esk_csv_dialect. */
bool eski_csv_is_typed(const struct eski_csv_scanner *scanner);

/* Returns whether the cell is a number, a date, a time, a mail address, a URL or a UUID, which no
 * column is expected to be named. */
bool eski_csv_looks_like_data(struct esk_slice cell);

struct eski_csv_layout {
    unsigned title_count; /* The rows above the header that are to be skipped. */
    bool has_first_cell;  /* The first row of data begins with a cell that is not blank. */
};
/* Fills in the options' missing delimiter and header line from the beginning of a file. Returns
 * ESK_ERR_AGAIN if it needs more text, and ESK_ERR_INVALID if the file is ambiguous. */
enum esk_err eski_csv_detect(struct esk_slice text, bool is_whole, struct esk_csv_options *options,
                             struct eski_csv_layout *layout, struct esk_error *error);
/* Returns ESK_ERR_INVALID if the rows below a detected header put it in doubt, and ESK_ERR_AGAIN if
 * it needs more text. */
enum esk_err eski_csv_check_header(struct esk_slice text, bool is_whole,
                                   const struct esk_csv_options *options, bool has_bom,
                                   struct esk_error *error);

/* Each array has the sum with the point as the decimal mark, and that with the comma. */
struct eski_csv_column_sums {
    double whole[2];
    double section[2]; /* Since the last row of sums. */
};
struct eski_csv_sums {
    struct eski_csv_column_sums *columns; /* One for each cell of a row; zeroed at first. */
    uint64_t row_count;
};
/* Adds a row to the sums, or else returns true because it has the sums of the rows above it. */
bool eski_csv_sums_add(struct eski_csv_sums *sums, const struct esk_csv_row *row);
