/* SPDX-License-Identifier: Apache-2.0 */
/* Converts between the cells of CSV and JSON values. Does no I/O. */
#pragma once

#include "schema/columns.h"
#include "wire/json/writer.h"

/* A decimal mark, in the order of --decimal-mark's choices. */
enum esk_csv_mark { ESK_CSV_MARK_UNKNOWN, ESK_CSV_MARK_POINT, ESK_CSV_MARK_COMMA };

struct esk_csv_cell {
    struct esk_slice text;
    /* Whether the cell had quotes matters only in a typed file; see struct esk_csv_dialect. */
    enum esk_csv_quoting { ESK_CSV_UNTYPED, ESK_CSV_BARE, ESK_CSV_QUOTED } quoting;
};

/* Returns the only mark with which the cell is a number for the column, as for 12,50. If there is
 * no such mark, *is_ambiguous says whether the cell's value depends on the mark, as for 2.000. */
enum esk_csv_mark esk_csv_cell_mark(const struct esk_schema_column *column, struct esk_slice cell,
                                    bool *is_ambiguous);
/* Writes a cell as a field of the open object, with a type that the column takes. A cell that has
 * no such type becomes a string, for the schema to judge. An empty cell becomes null or an empty
 * string, or is left out. An unknown mark counts as the point. Returns ESK_ERR_INVALID for a number
 * that has lost digits or has the wrong mark. */
enum esk_err esk_csv_cell_to_json(const struct esk_schema_column *column, struct esk_csv_cell cell,
                                  enum esk_csv_mark mark, struct esk_json_writer *writer,
                                  struct esk_error *error);
/* Returns whether "" in a typed file is a value of the column, and not a missing one. */
static inline bool esk_csv_takes_empty_text(const struct esk_schema_column *column) {
    return (column->takes & (ESK_COLUMN_TEXT | ESK_COLUMN_BYTES | ESK_COLUMN_ANY)) != 0;
}
/* Returns whether a quoted cell with this text is read as JSON. A string with such a text must be
 * written in its JSON form. */
bool esk_csv_reads_as_json(const struct esk_schema_column *column, struct esk_slice text);

/* Appends text as a quoted cell. With `guards`, an apostrophe precedes whatever a spreadsheet could
 * take for a formula, by the rule of console/download.js. */
void esk_csv_append_text(struct esk_buffer *out, struct esk_slice text, bool guards);
/* Returns whether the text is a JSON number, which needs neither quotes nor an apostrophe. */
bool esk_csv_is_number(struct esk_slice text);
