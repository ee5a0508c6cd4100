/* SPDX-License-Identifier: Apache-2.0 */
/* Pure functions that the programs' command lines share: parsing numbers with units, suggesting
 * corrections for mistyped words, and formatting help text. */
#pragma once

#include "base/memory.h"

enum esk_quantity {
    ESK_QUANTITY_COUNT, /* A plain number without a unit. */
    /* The unit is optional and case-insensitive: B, kB to TB (powers of 1000), or KiB to TiB and K
     * to T (powers of 1024). */
    ESK_QUANTITY_BYTES,
    ESK_QUANTITY_MS, /* The units are ms, s, m, h and d. */
};

/* Parses digits, optionally followed by spaces and a unit. A size may have a fraction. *number is
 * in bytes for a size and in milliseconds for a duration. Returns false if the text is malformed or
 * the value does not fit 64 bits. */
bool esk_quantity_read(const char *text, enum esk_quantity quantity, uint64_t *number);

/* The largest edit distance at which a word is suggested as a correction. */
#define ESK_EDIT_DISTANCE_MAX 2
/* Returns the Levenshtein distance between `word` and `known`. Returns 1 if `word` has at least two
 * letters and is a proper prefix of `known`. Returns UINT32_MAX if `word` is empty or either string
 * is longer than 40 bytes. */
unsigned esk_edit_distance(struct esk_slice word, const char *known);

#define ESK_HELP_WIDTH 100 /* The width of help text in columns, unless less is requested. */
/* Appends `text`, wrapped into lines of at most `width` columns that are indented by `indent`.
 * *column is the current column of the output, and is updated. */
void esk_help_wrap(struct esk_buffer *out, const char *text, size_t indent, size_t width,
                   size_t *column);

/* The description of an option. Every member except `help` may be nullptr. */
struct esk_help_description {
    const char *help;
    const char *min_text;
    const char *max_text;
    const char *default_text;
    const char *note;
};
/* Appends an option's description, starting at column `indent`, and ends the line. `line` is the
 * position in `out` of the start of the current line, which already holds the option's name. */
void esk_help_description(struct esk_buffer *out, size_t line, size_t indent, size_t width,
                          const struct esk_help_description *meaning);
