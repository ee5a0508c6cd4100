/* SPDX-License-Identifier: Apache-2.0 */
/* The parts of `esk produce --csv` that give the cells of a file their meaning. Functions that
 * return int block, print their errors and return an enum esk_exit. */
#pragma once

#include "esk/commands/produce/produce_private.h"
#include "esk/csv/cells.h"
#include "esk/csv/reader.h"

/* --- Matching columns to the fields of schemas (csv_table.c) --- */

struct eski_csv_table;
/* With producer->request.encodes, fetches the schemas. Sets *table even if it fails. */
int eski_csv_table_create(struct eski_produce_state *producer, struct eski_csv_table **table);
void eski_csv_table_destroy(struct eski_csv_table *table);
/* Begins a file. Returns ESK_ERR_INVALID if the names fit neither the schema nor --key-field. */
enum esk_err eski_csv_table_bind(struct eski_csv_table *table, const struct esk_csv_row *header,
                                 struct esk_csv_dialect dialect, struct esk_error *error);
/* Returns the newest field for a column of the header, or nullptr if the column is left out. */
const struct esk_schema_column *eski_csv_table_field(const struct eski_csv_table *table,
                                                     size_t column);

struct eski_csv_value {
    struct esk_slice json;  /* Valid until the next call, and followed by ESK_JSON_PADDING bytes. */
    uint32_t schema_id;     /* 0 without a schema. */
    uint32_t older_version; /* The schema's version, or 0 if it is the newest. */
};
/* Returns an error if the row fits no schema. */
enum esk_err eski_csv_table_convert(struct eski_csv_table *table, const struct esk_csv_row *row,
                                    enum esk_csv_mark mark, struct eski_csv_value *value,
                                    struct esk_error *error);
/* Converts a blank row if it is what `esk consume` writes for a record without any value. */
bool eski_csv_table_convert_blank(struct eski_csv_table *table, const struct esk_csv_row *row,
                                  struct eski_csv_value *value);

/* --- Reading a file ahead of its conversion (csv_prescan.c) --- */

struct eski_csv_sample {
    uint64_t line; /* 0 if there is no such cell. */
    char text[48];
};

/* Set the first three members, and zero the others. The caller destroys the reader. */
struct eski_csv_prescan {
    struct esk_csv_reader *reader;
    struct eski_csv_table *table; /* The prescan binds it to the file's header. */
    enum esk_csv_mark mark;       /* As given, or as far as it is known. */
    /* Internal state: */
    struct eski_csv_sample proof; /* The cell that has decided the mark. */
    struct eski_csv_sample doubt; /* An ambiguous cell that came before any proof. */
    bool needs_proof;             /* The point cannot be assumed for that cell. */
    bool is_assumed;
};
/* Reads the next bytes. Returns ESK_ERR_INVALID for a fault of the whole file. */
enum esk_err eski_csv_prescan_feed(struct eski_csv_prescan *prescan, struct esk_slice bytes,
                                   bool is_last, struct esk_error *error);
/* Returns whether a cell so far needs the mark, which further rows may show. */
bool eski_csv_prescan_is_in_doubt(const struct eski_csv_prescan *prescan);
/* Ends such a doubt by assuming the point, or returns ESK_ERR_INVALID. */
enum esk_err eski_csv_prescan_settle(struct eski_csv_prescan *prescan, struct esk_error *error);
/* Feeds and settles the rest of a regular file, without moving its position. Blocks, and returns
 * early after Ctrl-C. May also return ESK_ERR_IO. */
enum esk_err eski_csv_prescan_file(struct eski_csv_prescan *prescan, int fd,
                                   struct esk_error *error);
