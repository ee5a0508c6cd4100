/* SPDX-License-Identifier: Apache-2.0 */
/* Command-line parsing and help formatting. The edit distance keeps only one row of its table. */
#include "base/command_line.h"

#include "base/min_max.h"

#include <ctype.h>
#include <stdckdint.h>
#include <stdio.h>
#include <string.h>
#include <strings.h>

/* The largest denominator of a size's decimal fraction. It allows six decimal places, so that the
 * fraction times any unit fits 64 bits. */
#define SCALE_MAX 1000000
#define WORD_BYTES 40

/* --- Parsing numbers with units --- */

struct unit {
    const char *name;
    uint64_t factor;
};

static const struct unit no_units[] = {{"", 1}, {nullptr, 0}};
static const struct unit size_units[] = {
    {"", 1},
    {"B", 1},
    {"kB", 1000},
    {"MB", 1000000},
    {"GB", 1000000000},
    {"TB", 1000000000000},
    {"KiB", 1u << 10},
    {"MiB", 1u << 20},
    {"GiB", 1u << 30},
    {"TiB", 1ull << 40},
    {"K", 1u << 10},
    {"M", 1u << 20},
    {"G", 1u << 30},
    {"T", 1ull << 40},
    {nullptr, 0},
};
static const struct unit duration_units[] = {
    {"ms", 1}, {"s", 1000}, {"m", 60000}, {"h", 3600000}, {"d", 86400000}, {nullptr, 0},
};
static const struct unit *const units_of[] = {no_units, size_units, duration_units};

bool esk_quantity_read(const char *text, enum esk_quantity quantity, uint64_t *number) {
    const char *at = text;
    uint64_t value = 0;
    for (; *at >= '0' && *at <= '9'; at++) {
        if (ckd_mul(&value, value, 10) || ckd_add(&value, value, (uint64_t)(*at - '0'))) {
            return false;
        }
    }
    if (at == text) {
        return false;
    }
    bool is_size = quantity == ESK_QUANTITY_BYTES;
    uint64_t fraction = 0;
    uint64_t scale = 1;
    if (is_size && at[0] == '.' && isdigit((uint8_t)at[1])) {
        for (at++; isdigit((uint8_t)*at) && scale < SCALE_MAX; at++, scale *= 10) {
            fraction = fraction * 10 + (uint64_t)(*at - '0');
        }
    }
    at += strspn(at, " ");
    for (const struct unit *unit = units_of[quantity]; unit->name; unit++) {
        if ((is_size ? strcasecmp(at, unit->name) : strcmp(at, unit->name)) == 0) {
            return (scale == 1 || unit->factor > 1) && !ckd_mul(number, value, unit->factor) &&
                   !ckd_add(number, *number, fraction * unit->factor / scale);
        }
    }
    if (*at != '\0' || value != 0) {
        return false;
    }
    *number = 0; /* A duration of 0 needs no unit. */
    return true;
}

/* --- Edit distance, for correcting mistyped words --- */

static unsigned least(unsigned a, unsigned b, unsigned c) {
    unsigned smaller = ESK_MIN(a, b);
    return ESK_MIN(smaller, c);
}

unsigned esk_edit_distance(struct esk_slice word, const char *known) {
    size_t size = strlen(known);
    if (word.size == 0 || word.size > WORD_BYTES || size > WORD_BYTES) {
        return UINT32_MAX;
    }
    if (word.size > 1 && size > word.size && memcmp(known, word.data, word.size) == 0) {
        return 1;
    }
    unsigned row[WORD_BYTES + 1];
    for (unsigned k = 0; k <= size; k++) {
        row[k] = k;
    }
    for (unsigned i = 0; i < word.size; i++) {
        unsigned diagonal = row[0];
        row[0] = i + 1;
        for (size_t k = 0; k < size; k++) {
            unsigned changed = diagonal + (word.data[i] != (uint8_t)known[k]);
            diagonal = row[k + 1];
            row[k + 1] = least(row[k] + 1, diagonal + 1, changed);
        }
    }
    return row[size];
}

/* --- Formatting help text --- */

void esk_help_wrap(struct esk_buffer *out, const char *text, size_t indent, size_t width,
                   size_t *column) {
    while (*text) {
        size_t size = strcspn(text, " ");
        if (*column + 1 + size > width && *column > indent) {
            esk_buffer_format(out, "\n%*s", (int)indent, "");
            *column = indent;
        } else if (*column > indent) {
            esk_buffer_append_text(out, " ");
            *column += 1;
        }
        esk_buffer_append(out, text, size);
        *column += size;
        text += size + strspn(text + size, " ");
    }
}

void esk_help_description(struct esk_buffer *out, size_t line, size_t indent, size_t width,
                          const struct esk_help_description *meaning) {
    size_t column = out->size - line;
    if (column + 2 > indent) {
        esk_buffer_append_text(out, "\n");
        column = 0;
    }
    esk_buffer_format(out, "%*s", (int)(indent - column), "");
    column = indent;
    esk_help_wrap(out, meaning->help, indent, width, &column);
    char range[160] = "";
    if (meaning->min_text) {
        snprintf(range, sizeof(range), "(%s to %s; default: %s)", meaning->min_text,
                 meaning->max_text, meaning->default_text);
    } else if (meaning->default_text) {
        snprintf(range, sizeof(range), "(default: %s)", meaning->default_text);
    }
    esk_help_wrap(out, range, indent, width, &column);
    esk_help_wrap(out, meaning->note ? meaning->note : "", indent, width, &column);
    esk_buffer_append_text(out, "\n");
}
