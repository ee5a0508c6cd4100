/* SPDX-License-Identifier: Apache-2.0 */
/* Formats text tables. Columns are as wide as their longest cell and two spaces apart, and numbers
 * are right-aligned. */
#pragma once

#include "base/memory.h"

#define ESK_TABLE_COLUMNS_MAX 13

struct esk_table {
    uint32_t columns;
    bool is_number[ESK_TABLE_COLUMNS_MAX];
    struct esk_buffer text; /* The text of all cells, concatenated. */
    size_t *ends;           /* where each cell ends in text; owned */
    size_t count;
    size_t capacity;
};

/* Initializes a table from a nullptr-terminated list of headings. A leading '>' marks a numeric
 * column. */
void esk_table_init(struct esk_table *table, const char *const *heads);
void esk_table_fini(struct esk_table *table);

/* Adds the next cell, in row order. Control characters are escaped (sanitize.h). */
void esk_table_text(struct esk_table *table, struct esk_slice text);
void esk_table_number(struct esk_table *table, uint64_t number);

void esk_table_print(const struct esk_table *table, struct esk_buffer *out);
