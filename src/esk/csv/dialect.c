/* SPDX-License-Identifier: Apache-2.0 */
/* Finds the delimiter and the header. Each delimiter is tried: its header is the first row with two
 * filled cells, and it fits if a following row has as many cells. The delimiter that fits first
 * wins, so the result does not depend on how much of the file has arrived, and a slow input is held
 * back only until its first row of data.
 *
 * A row with one cell above the header is a title, or else the header of a single column. It counts
 * as a title only if it looks like one: it is padded with delimiters, begins with '#', or is set
 * off by a blank row.
 *
 * A title such as "Sales report, March 2026" has several cells, and so passes for the header. A row
 * of names below it is a rival if it is set off by a blank row, or lacks the title's spaces after
 * the delimiters. With both signs, the rival is the header. With one, the file is ambiguous if the
 * title or the row below the rival has a number. A rival holds the input back for another row.
 */
#include "esk/csv/syntax_private.h"

#include "esk/cli/text.h"

#include <ctype.h>
#include <inttypes.h>

#define ROWS_MAX 20 /* A delimiter is tried on so many rows. */

struct trial {
    char delimiter;
    uint64_t first_line;  /* The first row that is not blank; 0 if there is none. */
    uint64_t header_line; /* 0 if no row has two filled cells. */
    size_t width;
    uint64_t fit_line; /* The end of the first row that has the header's width; 0 if none. */
    unsigned title_count;
    bool has_doubtful_title;
    bool has_first_cell;
    bool needs_more;

    bool is_header_spaced, has_header_number;
    bool follows_blank;      /* The last row was blank. */
    bool has_checked_header; /* No further row can be a rival, or confirm one. */
    uint64_t rival_line;     /* 0 if the header has no rival. */
    bool is_rival_set_off, is_rival_unspaced, is_rival_confirmed;
};

static bool is_address(struct esk_slice cell) {
    if (cell.size < 5 || memchr(cell.data, ' ', cell.size) != nullptr) {
        return false;
    }
    const uint8_t *at = memchr(cell.data, '@', cell.size);
    /* OData and JSON-LD have names such as "owner@odata.bind" and "@id". */
    return (at != nullptr && at > cell.data &&
            memchr(at, '.', cell.size - (size_t)(at - cell.data)) != nullptr &&
            memmem(cell.data, cell.size, "@odata.", 7) == nullptr) ||
           memmem(cell.data, cell.size, "://", 3) != nullptr;
}

static bool is_uuid(struct esk_slice cell) {
    bool fits = cell.size == 36;
    for (size_t i = 0; fits && i < cell.size; i++) {
        const bool is_hyphen = i == 8 || i == 13 || i == 18 || i == 23;
        fits = is_hyphen ? cell.data[i] == '-' : isxdigit(cell.data[i]) != 0;
    }
    return fits;
}

bool eski_csv_looks_like_data(struct esk_slice cell) {
    bool has_digit = false;
    for (size_t i = 0; i < cell.size; i++) {
        if (!isdigit(cell.data[i]) && memchr("+-.,:/ ", cell.data[i], 7) == nullptr) {
            return is_address(cell) || is_uuid(cell);
        }
        has_digit |= isdigit(cell.data[i]) != 0;
    }
    return has_digit;
}

static bool has_data_cell(const struct esk_csv_row *row) {
    bool has_data = false;
    for (size_t i = 0; i < row->count; i++) {
        has_data |= eski_csv_looks_like_data(row->cells[i]);
    }
    return has_data;
}

/* Returns whether a word of the row begins with a digit, as the dates in titles do. */
static bool has_number_word(const struct esk_csv_row *row) {
    bool has_number = false;
    for (size_t i = 0; i < row->count; i++) {
        const uint8_t *text = row->cells[i].data;
        for (size_t at = 0; at < row->cells[i].size; at++) {
            has_number |= isdigit(text[at]) && (at == 0 || text[at - 1] == ' ');
        }
    }
    return has_number;
}

/* Takes a row below the header that is not blank. */
static void look_for_rival(struct trial *trial, const struct eski_csv_scanner *scanner) {
    const struct esk_csv_row *row = &scanner->row;
    const bool is_spaced = scanner->space_count > 0;
    if (trial->rival_line != 0) {
        trial->is_rival_set_off &= !trial->follows_blank; /* Some files set off every row. */
        trial->is_rival_confirmed = trial->has_header_number || has_data_cell(row);
        trial->has_checked_header = true;
    } else if (scanner->filled_count == row->count && row->count > 1 && !has_data_cell(row) &&
               (trial->follows_blank || (trial->is_header_spaced && !is_spaced))) {
        trial->rival_line = row->line;
        trial->is_rival_set_off = trial->follows_blank;
        trial->is_rival_unspaced = trial->is_header_spaced && !is_spaced;
    } else { /* A title may go on in another line. */
        trial->has_checked_header = !(trial->is_header_spaced && trial->has_header_number &&
                                      (is_spaced || row->count == 1));
    }
}

static void take_row(struct trial *trial, const struct eski_csv_scanner *scanner, bool is_given) {
    const struct esk_csv_row *row = &scanner->row;
    if (eski_csv_is_blank(scanner)) {
        trial->has_doubtful_title &= trial->header_line != 0;
        trial->follows_blank = true;
        return;
    }
    bool is_first = trial->first_line == 0;
    trial->first_line = is_first ? row->line : trial->first_line;
    /* pandas writes a table with one column under a header such as ",price". */
    bool is_indexed = is_first && row->count == 2 && row->cells[0].size == 0;
    if (trial->header_line != 0) {
        if (trial->fit_line == 0) {
            trial->has_first_cell = !esk_text_is_blank(row->cells[0]);
            trial->fit_line = row->count == trial->width && !scanner->fault ? row->last_line : 0;
        }
        if (!trial->has_checked_header) {
            look_for_rival(trial, scanner);
        }
    } else if (scanner->filled_count + is_indexed >= 2 && !scanner->fault &&
               (is_first || !is_given)) {
        trial->header_line = row->line;
        trial->width = row->count;
        trial->is_header_spaced = scanner->space_count > 0;
        trial->has_header_number = has_number_word(row);
        trial->has_checked_header = is_given;
    } else {
        bool is_comment = row->cells[0].size > 0 && row->cells[0].data[0] == '#';
        trial->title_count++;
        trial->has_doubtful_title |= row->count < 3 && !is_comment;
    }
    trial->follows_blank = false;
}

static struct trial try_delimiter(struct esk_slice text, bool is_whole, char delimiter,
                                  uint64_t header_line) {
    struct trial trial = {.delimiter = delimiter};
    struct eski_csv_scanner scanner = {.delimiter = delimiter, .skips_space = true, .line = 1};
    for (unsigned count = 0;
         count < ROWS_MAX && (trial.fit_line == 0 || !trial.has_checked_header);) {
        if (!eski_csv_scan(&scanner, text, is_whole)) {
            trial.needs_more = !is_whole;
            break;
        }
        if (scanner.row.line >= header_line) {
            count += !eski_csv_is_blank(&scanner);
            take_row(&trial, &scanner, header_line != 0);
        }
    }
    eski_csv_scanner_fini(&scanner);
    return trial;
}

static const char *name_of(char delimiter) {
    return delimiter == ','    ? "commas"
           : delimiter == ';'  ? "semicolons"
           : delimiter == '\t' ? "tabs"
                               : "'|'";
}

/* Lower is better. Without a fit, a delimiter counts only if it splits the very first row. */
static uint64_t rank_of(const struct trial *trial) {
    return trial->fit_line != 0                                    ? trial->fit_line
           : trial->header_line != 0 && !trial->has_doubtful_title ? UINT64_MAX - 1
                                                                   : UINT64_MAX;
}

enum esk_err eski_csv_detect(struct esk_slice text, bool is_whole, struct esk_csv_options *options,
                             struct eski_csv_layout *layout, struct esk_error *error) {
    const char given[] = {options->delimiter, '\0'};
    struct trial best = {0};
    char other = '\0';
    bool needs_more = false;
    for (const char *at = *given != '\0' ? given : ",;\t|"; *at != '\0'; at++) {
        struct trial trial = try_delimiter(text, is_whole, *at, options->header_line);
        needs_more |= trial.needs_more;
        if (best.delimiter == '\0' || rank_of(&trial) < rank_of(&best)) {
            best = trial;
            other = '\0';
        } else if (rank_of(&trial) == rank_of(&best) && rank_of(&best) != UINT64_MAX) {
            other = *at;
        }
    }
    if (best.needs_more || (best.fit_line == 0 && needs_more)) {
        return ESK_ERR_AGAIN;
    }
    if (other != '\0') {
        return esk_fail(error, ESK_ERR_INVALID,
                        "line %" PRIu64 ": its cells could be separated by %s or by %s; choose "
                        "with --delimiter",
                        best.header_line, name_of(best.delimiter), name_of(other));
    }
    if (best.fit_line != 0 && best.has_doubtful_title) {
        return esk_fail(error, ESK_ERR_INVALID,
                        "line %" PRIu64 " has one cell, but line %" PRIu64 " has %zu; if the "
                        "former is a title, use --header-line %" PRIu64 "; if it names the only "
                        "column, give a --delimiter that the file lacks",
                        best.first_line, best.header_line, best.width, best.header_line);
    }
    if (best.is_rival_set_off && best.is_rival_unspaced) {
        best = try_delimiter(text, is_whole, best.delimiter, best.rival_line);
        best.title_count = 1;
        if (best.needs_more) {
            return ESK_ERR_AGAIN;
        }
    } else if (best.is_rival_confirmed && (best.is_rival_set_off || best.is_rival_unspaced)) {
        return esk_fail(error, ESK_ERR_INVALID,
                        "line %" PRIu64
                        " could be a title, or the header; use --header-line %" PRIu64
                        " to skip it, or --header-line %" PRIu64 " to take its names",
                        best.header_line, best.rival_line, best.header_line);
    }
    bool is_single_column = rank_of(&best) == UINT64_MAX;
    options->delimiter = best.delimiter;
    if (best.first_line != 0) { /* Otherwise the reader reports a given line that is missing. */
        options->header_line = is_single_column ? best.first_line : best.header_line;
    }
    layout->has_first_cell = best.has_first_cell;
    layout->title_count = is_single_column ? 0 : best.title_count;
    return ESK_OK;
}
