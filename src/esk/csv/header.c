/* SPDX-License-Identifier: Apache-2.0 */
/* Compares a detected header with the rows below it, to notice a file without a header, a title
 * that has as many cells as the table, and a row of units. A first row without any number holds the
 * input back for up to three more rows. */
#include "esk/csv/syntax_private.h"

#include "esk/cli/text.h"

#include <ctype.h>
#include <inttypes.h>
#include <stdcountof.h>
#include <stdlib.h>
#include <strings.h>

#define LATER_ROWS_MIN 2
#define LATER_ROWS_MAX 3
#define SEARCHED_ROWS_MAX 100

static const char *const missing_values[] = {"na",   "n/a", "n.a.", "#n/a", "\\n",     "null",
                                             "none", "nil", "nan",  "inf",  "unknown", "missing",
                                             "tbd",  "-",   "--",   "?",    ".",       nullptr};
static const char *const usual_names[] = {
    "id",     "name",        "first name", "last name", "first_name", "last_name", "email",
    "e-mail", "mail",        "phone",      "address",   "street",     "city",      "country",
    "date",   "time",        "timestamp",  "amount",    "price",      "quantity",  "status",
    "type",   "description", "column",     "field",     "key",        "value",     nullptr};

/* These name columns too, but are values often enough that the user is still shown the header. */
static const char *const likely_names[] = {
    "login",     "username", "user name", "user_id", "account", "setting",  "option",
    "parameter", "hostname", "sku",       "role",    "region",  "category", nullptr};
static const char *const units[] = {
    "s",   "ms",  "us",   "ns",  "sec",     "min",   "h",      "d",       "days",   "years",
    "m",   "mm",  "cm",   "km",  "ft",      "in",    "mi",     "g",       "mg",     "kg",
    "t",   "lb",  "l",    "ml",  "c",       "f",     "k",      "deg",     "degc",   "degf",
    "pa",  "hpa", "kpa",  "bar", "v",       "a",     "w",      "kw",      "kwh",    "hz",
    "rpm", "ppm", "mph",  "kb",  "mb",      "gb",    "bytes",  "pcs",     "eur",    "usd",
    "gbp", "$",   "unit", "int", "integer", "float", "double", "decimal", "number", nullptr};

/* A column that is named by one of these words does not have the others of its kind below it. */
static const char *const *const kinds_of_values[] = {
    (const char *const[]){"true", "false", "yes", "no", "on", "off", nullptr},
    (const char *const[]){"male", "female", nullptr},
    (const char *const[]){"active", "inactive", "enabled", "disabled", "open", "closed", "new",
                          "pending", "paid", "unpaid", "shipped", "cancelled", "done", "failed",
                          "ok", nullptr},
    (const char *const[]){"debug", "info", "warn", "warning", "error", "fatal", nullptr},
    (const char *const[]){"low", "medium", "high", "small", "large", nullptr},
    (const char *const[]){"north", "south", "east", "west", nullptr},
    (const char *const[]){"red", "green", "blue", "yellow", "black", "white", nullptr},
    (const char *const[]){"monday", "tuesday", "wednesday", "thursday", "friday", "saturday",
                          "sunday", "mon", "tue", "wed", "thu", "fri", "sat", "sun", nullptr},
    (const char *const[]){"january", "february", "march",     "april",   "may",      "june",
                          "july",    "august",   "september", "october", "november", "december",
                          "jan",     "feb",      "mar",       "apr",     "jun",      "jul",
                          "aug",     "sep",      "oct",       "nov",     "dec",      nullptr},
};

static bool is_one_of(struct esk_slice cell, const char *const *words) {
    for (; *words != nullptr; words++) {
        if (cell.size == strlen(*words) &&
            strncasecmp((const char *)cell.data, *words, cell.size) == 0) {
            return true;
        }
    }
    return false;
}

static size_t count_among(const struct esk_csv_row *row, const char *const *words) {
    size_t count = 0;
    for (size_t i = 0; i < row->count; i++) {
        count += is_one_of(row->cells[i], words);
    }
    return count;
}

static size_t count_usual_names(const struct esk_csv_row *row) {
    return count_among(row, usual_names);
}

static bool has_known_name(const struct esk_csv_row *row) {
    return count_usual_names(row) + count_among(row, likely_names) > 0;
}

/* A title has a capital, a space or another script, and no name of a column. */
static bool may_be_title(const struct esk_csv_row *row) {
    bool is_prose = false;
    for (size_t i = 0; i < row->count; i++) {
        for (size_t at = 0; at < row->cells[i].size; at++) {
            const uint8_t byte = row->cells[i].data[at];
            is_prose |= isupper(byte) || byte == ' ' || byte >= 0x80;
        }
    }
    return is_prose && !has_known_name(row);
}

/* Most units that are not listed have a sign, as in km/h, [N] or a degree. */
static bool is_unit(struct esk_slice cell) {
    bool has_sign = false;
    for (size_t i = 0; i < cell.size; i++) {
        has_sign |= strchr("/%[(^\xc2", cell.data[i]) != nullptr;
    }
    return has_sign || is_one_of(cell, units);
}

/* Returns whether two cells differ only in their numbers, as ORD-998 and ORD-1002 do. */
static bool are_alike(struct esk_slice one, struct esk_slice other) {
    size_t a = 0, b = 0;
    while (a < one.size && b < other.size) {
        if (isdigit(one.data[a]) && isdigit(other.data[b])) {
            while (a < one.size && isdigit(one.data[a])) {
                a++;
            }
            while (b < other.size && isdigit(other.data[b])) {
                b++;
            }
        } else if (one.data[a++] != other.data[b++]) {
            return false;
        }
    }
    return a == one.size && b == other.size;
}

/* Returns whether two cells are words of one kind, as Monday and Tuesday are. */
static bool are_of_one_kind(struct esk_slice one, struct esk_slice other) {
    bool are_related = false;
    for (size_t i = 0; i < countof(kinds_of_values); i++) {
        are_related |= is_one_of(one, kinds_of_values[i]) && is_one_of(other, kinds_of_values[i]);
    }
    return are_related;
}

/* A row that is wholly like the header is a repeated header, or has a number. Next to a known name,
 * a word may both name a column and be one of its values. */
static bool resembles(const struct esk_csv_row *header, const struct esk_csv_row *row) {
    const bool is_named = has_known_name(header);
    bool has_alike = false, is_repeated = true;
    for (size_t i = 0; i < row->count; i++) {
        const struct esk_slice name = header->cells[i];
        has_alike |= !esk_text_is_blank(name) && !is_one_of(name, usual_names) &&
                     are_alike(name, row->cells[i]) &&
                     !(is_named && esk_slice_equal(name, row->cells[i]));
        has_alike |= !is_named && are_of_one_kind(name, row->cells[i]);
        is_repeated &= esk_slice_equal(name, esk_text_without_bom(row->cells[i]));
    }
    return has_alike && !is_repeated;
}

/* Scans to the next row that is not blank. */
static bool scan_row(struct eski_csv_scanner *scanner, struct esk_slice text, bool is_whole,
                     uint64_t first_line) {
    while (eski_csv_scan(scanner, text, is_whole)) {
        if (scanner->row.line >= first_line && !eski_csv_is_blank(scanner)) {
            return true;
        }
    }
    return false;
}

/* Sets *has_labels if the scanner's row has only words, and may be a row of units or the header
 * below a title. It may if all its words stand above numbers. If it is followed by two rows, one
 * such word suffices that is a unit or stands below a possible title. Returns ESK_ERR_AGAIN if it
 * needs more text. */
static enum esk_err find_labels(struct eski_csv_scanner *scanner, struct esk_slice text,
                                bool is_whole, bool follows_title, bool *has_labels) {
    const struct esk_csv_row *row = &scanner->row;
    const size_t width = row->count;
    struct {
        bool is_label, is_unit;
    } *cells = esk_alloc_zeroed(width, sizeof *cells);
    size_t word_count = 0;
    bool has_data = false, has_unit = false, has_row = true;
    for (size_t i = 0; i < width; i++) {
        cells[i].is_label =
            !esk_text_is_blank(row->cells[i]) && !is_one_of(row->cells[i], missing_values);
        cells[i].is_unit = is_unit(row->cells[i]);
        word_count += cells[i].is_label;
        has_data |= eski_csv_looks_like_data(row->cells[i]);
    }
    size_t label_count = has_data ? 0 : word_count;
    unsigned count = 0;
    for (; label_count > 0 && count < LATER_ROWS_MAX; count++) {
        has_row = scan_row(scanner, text, is_whole, 0);
        if (!has_row) {
            break;
        }
        label_count = 0;
        has_unit = false;
        for (size_t i = 0; i < width; i++) {
            cells[i].is_label &= i < row->count && eski_csv_looks_like_data(row->cells[i]);
            label_count += cells[i].is_label;
            has_unit |= cells[i].is_label && cells[i].is_unit;
        }
    }
    free(cells);
    const bool has_only_labels = label_count == word_count;
    *has_labels = count >= LATER_ROWS_MIN
                      ? label_count > 0 && (has_only_labels || has_unit || follows_title)
                      : count > 0 && has_only_labels && (has_unit || label_count > 1);
    return has_row || is_whole ? ESK_OK : ESK_ERR_AGAIN;
}

/* Returns whether a cell of the header recurs in its column, among the rows that have arrived. If
 * the header has likely names, only those count. Sets *is_open if further rows may change that. */
static bool recurs(const struct esk_csv_row *header, struct esk_slice text, bool is_whole,
                   char delimiter, bool *is_open) {
    struct eski_csv_scanner scanner = {.delimiter = delimiter, .skips_space = true, .line = 1};
    const struct esk_csv_row *row = &scanner.row;
    const bool is_named = has_known_name(header);
    bool has_recurred = false;
    unsigned count = 0;
    for (; !has_recurred && count < SEARCHED_ROWS_MAX &&
           scan_row(&scanner, text, is_whole, header->last_line + 1);
         count++) {
        size_t same_count = 0;
        bool has_name = false;
        for (size_t i = 0; row->count == header->count && i < row->count; i++) {
            const struct esk_slice name = header->cells[i];
            const bool is_same = esk_slice_equal(name, esk_text_without_bom(row->cells[i]));
            same_count += is_same;
            has_name |=
                is_same && (is_named ? is_one_of(name, likely_names) : !esk_text_is_blank(name));
        }
        has_recurred = has_name && same_count < header->count;
    }
    eski_csv_scanner_fini(&scanner);
    *is_open = !has_recurred && !is_whole && count < SEARCHED_ROWS_MAX;
    return has_recurred;
}

bool esk_csv_has_usual_names(const struct esk_csv_row *header) {
    return 2 * count_usual_names(header) >= header->count;
}

static enum esk_err compare(const struct esk_csv_row *header, struct eski_csv_scanner *below,
                            struct esk_slice text, bool is_whole, bool is_piped,
                            struct esk_error *error) {
    if (!scan_row(below, text, is_whole, header->last_line + 1)) {
        return is_whole ? ESK_OK : ESK_ERR_AGAIN;
    }
    const struct esk_csv_row *row = &below->row;
    const uint64_t line = row->line, next_line = row->last_line + 1;
    if (row->count != header->count || below->fault != nullptr) {
        return ESK_OK;
    }
    bool is_open = false;
    if (resembles(header, row) || (count_usual_names(header) == 0 &&
                                   recurs(header, text, is_whole, below->delimiter, &is_open))) {
        return esk_fail(error, ESK_ERR_INVALID,
                        "line %" PRIu64
                        ": it looks like data, as the next row does; add a header, or "
                        "confirm this one with --header-line %" PRIu64,
                        header->line, header->line);
    }
    if (is_open && !is_piped) { /* A pipe's next row may be hours away. */
        return ESK_ERR_AGAIN;
    }
    bool has_labels = count_usual_names(row) >= 2 && count_usual_names(header) == 0;
    const enum esk_err err =
        has_labels ? ESK_OK : find_labels(below, text, is_whole, may_be_title(header), &has_labels);
    if (err != ESK_OK || !has_labels) {
        return err;
    }
    return esk_fail(error, ESK_ERR_INVALID,
                    "line %" PRIu64 ": it has words unlike the rows below it; use --header-line "
                    "%" PRIu64 " if they name the columns, or else --header-line %" PRIu64
                    ", with --from-line %" PRIu64 " if they are units",
                    line, line, header->line, next_line);
}

enum esk_err eski_csv_check_header(struct esk_slice text, bool is_whole,
                                   const struct esk_csv_options *options, bool has_bom,
                                   struct esk_error *error) {
    struct eski_csv_scanner header = {
        .delimiter = options->delimiter, .skips_space = true, .line = 1};
    struct eski_csv_scanner below = header;
    enum esk_err err = is_whole ? ESK_OK : ESK_ERR_AGAIN;
    if (scan_row(&header, text, is_whole, options->header_line)) {
        const bool may_be_own = eski_csv_is_typed(&header) && (has_bom || options->is_piped);
        err = may_be_own ? ESK_OK
                         : compare(&header.row, &below, text, is_whole, options->is_piped, error);
    }
    eski_csv_scanner_fini(&header);
    eski_csv_scanner_fini(&below);
    return err;
}
