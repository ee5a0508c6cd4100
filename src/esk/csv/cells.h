/* SPDX-License-Identifier: Apache-2.0 */
/* Converts between the cells of CSV and JSON values. Does no I/O. */
#ifndef ESK_ESK_CSV_CELLS_H
#define ESK_ESK_CSV_CELLS_H

#include "schema/columns.h"
#include "wire/json/writer.h"

/* How numbers are written. The first three are in the order of --decimal-mark's choices. */
enum esk_csv_mark {
    ESK_CSV_MARK_DETECT, /* 1.234 has a fraction, and 1,234 is ambiguous. */
    ESK_CSV_MARK_POINT,
    ESK_CSV_MARK_COMMA,
    ESK_CSV_MARK_DOUBT, /* Both are ambiguous, as in a file with semicolons between its cells. */
};

/* Writes a cell as a field of the open object, with a type that the column takes. A cell
 * that has no such type becomes a string, for the schema to judge. An empty cell becomes null or an
 * empty string, or is left out. Returns ESK_ERR_INVALID for a number that is ambiguous or has lost
 * digits. */
enum esk_err esk_csv_cell_to_json(const struct esk_schema_column *column, struct esk_slice cell,
                                  enum esk_csv_mark mark, struct esk_json_writer *writer,
                                  struct esk_error *error);

/* Appends text as a quoted cell. By the rule of console/download.js, an apostrophe precedes
 * whatever a spreadsheet could take for a formula. */
void esk_csv_append_text(struct esk_buffer *out, struct esk_slice text);
/* Returns whether the text is a JSON number, which needs neither quotes nor an apostrophe. */
bool esk_csv_is_number(struct esk_slice text);

#endif
