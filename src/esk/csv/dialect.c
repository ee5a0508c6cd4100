/* SPDX-License-Identifier: Apache-2.0 */
/* Finds the delimiter and the header. Each delimiter is tried: its header is the first row with two
 * filled cells, and it fits if a following row has as many cells. The delimiter that fits first
 * wins, so the result does not depend on how much of the file has arrived, and a slow input is held
 * back only until its first row of data.
 *
 * A row with one cell above the header is a title, or else the header of a single column. It counts
 * as a title only if it looks like one: it is padded with delimiters, begins with '#', or is set
 * off by a blank row. */
#include "esk/csv/syntax_private.h"

#include "esk/cli/text.h"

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
};

static void take_row(struct trial *trial, const struct eski_csv_scanner *scanner, bool is_given) {
    const struct esk_csv_row *row = &scanner->row;
    if (eski_csv_is_blank(scanner)) {
        trial->has_doubtful_title &= trial->header_line != 0;
        return;
    }
    bool is_first = trial->first_line == 0;
    trial->first_line = is_first ? row->line : trial->first_line;
    /* pandas writes a table with one column under a header such as ",price". */
    bool is_indexed = is_first && row->count == 2 && row->cells[0].size == 0;
    if (trial->header_line != 0) {
        trial->has_first_cell = !esk_text_is_blank(row->cells[0]);
        trial->fit_line = row->count == trial->width && !scanner->fault ? row->last_line : 0;
    } else if (scanner->filled_count + is_indexed >= 2 && !scanner->fault &&
               (is_first || !is_given)) {
        trial->header_line = row->line;
        trial->width = row->count;
    } else {
        bool is_comment = row->cells[0].size > 0 && row->cells[0].data[0] == '#';
        trial->title_count++;
        trial->has_doubtful_title |= row->count < 3 && !is_comment;
    }
}

static struct trial try_delimiter(struct esk_slice text, bool is_whole, char delimiter,
                                  uint64_t header_line) {
    struct trial trial = {.delimiter = delimiter};
    struct eski_csv_scanner scanner = {.delimiter = delimiter, .skips_space = true, .line = 1};
    for (unsigned count = 0; count < ROWS_MAX && trial.fit_line == 0;) {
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
    char rival = '\0';
    bool needs_more = false;
    for (const char *at = *given != '\0' ? given : ",;\t|"; *at != '\0'; at++) {
        struct trial trial = try_delimiter(text, is_whole, *at, options->header_line);
        needs_more |= trial.needs_more;
        if (best.delimiter == '\0' || rank_of(&trial) < rank_of(&best)) {
            best = trial;
            rival = '\0';
        } else if (rank_of(&trial) == rank_of(&best) && rank_of(&best) != UINT64_MAX) {
            rival = *at;
        }
    }
    if (best.fit_line == 0 && needs_more) {
        return ESK_ERR_AGAIN;
    }
    if (rival != '\0') {
        return esk_fail(error, ESK_ERR_INVALID,
                        "line %" PRIu64 ": its cells could be separated by %s or by %s; choose "
                        "with --delimiter",
                        best.header_line, name_of(best.delimiter), name_of(rival));
    }
    if (best.fit_line != 0 && best.has_doubtful_title) {
        return esk_fail(error, ESK_ERR_INVALID,
                        "line %" PRIu64 " has one cell, but line %" PRIu64 " has %zu; if the "
                        "former is a title, use --header-line %" PRIu64 "; if it names the only "
                        "column, give a --delimiter that the file lacks",
                        best.first_line, best.header_line, best.width, best.header_line);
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
