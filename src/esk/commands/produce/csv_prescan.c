/* SPDX-License-Identifier: Apache-2.0 */
/* Finds what is wrong with a whole file, and its decimal mark. Any cell of a numeric column that
 * is a number with only one of the marks proves the mark for all columns. The prescan keeps no
 * rows.
 */
#include "esk/commands/produce/csv_table_private.h"

#include "base/min_max.h"
#include "esk/cli/interrupt.h"

#include <errno.h>
#include <inttypes.h>
#include <unistd.h>

#define PIECE_BYTES 65536
#define CHOOSE "choose with --decimal-mark point or comma"

static struct eski_csv_sample sample_of(struct esk_slice cell, uint64_t line) {
    struct eski_csv_sample sample = {.line = line};
    memcpy(sample.text, cell.data, ESK_MIN(cell.size, sizeof sample.text - 1));
    return sample;
}

static enum esk_err refuse_mixture(const struct eski_csv_prescan *prescan,
                                   struct eski_csv_sample cell, struct esk_error *error) {
    bool has_point = prescan->mark == ESK_CSV_MARK_POINT;
    return esk_fail(error, ESK_ERR_INVALID,
                    "line %" PRIu64 ": %s needs a decimal %s, but %s on line %" PRIu64
                    " %s a %s; " CHOOSE,
                    cell.line, cell.text, has_point ? "comma" : "point", prescan->proof.text,
                    prescan->proof.line,
                    prescan->is_assumed ? "was already read, perhaps wrongly, with" : "needs",
                    has_point ? "point" : "comma");
}

static enum esk_err take_cell(struct eski_csv_prescan *prescan,
                              const struct esk_schema_column *field, struct esk_slice cell,
                              uint64_t line, struct esk_error *error) {
    bool is_ambiguous;
    enum esk_csv_mark mark = esk_csv_cell_mark(field, cell, &is_ambiguous);
    if (mark != ESK_CSV_MARK_UNKNOWN && prescan->mark != ESK_CSV_MARK_UNKNOWN &&
        mark != prescan->mark) {
        return refuse_mixture(prescan, sample_of(cell, line), error);
    }
    if (prescan->mark != ESK_CSV_MARK_UNKNOWN && !prescan->is_assumed) {
        return ESK_OK;
    }
    if (mark != ESK_CSV_MARK_UNKNOWN) {
        prescan->mark = mark;
        prescan->proof = sample_of(cell, line);
        prescan->is_assumed = prescan->needs_proof = false;
    } else if (is_ambiguous && !prescan->needs_proof) {
        /* Spreadsheets write semicolons where the comma is the decimal mark. */
        prescan->needs_proof = memchr(cell.data, ',', cell.size) != nullptr ||
                               (field->takes & ESK_COLUMN_FRACTION) == 0 ||
                               esk_csv_reader_dialect(prescan->reader).delimiter == ';';
        if (prescan->needs_proof || prescan->doubt.line == 0) {
            prescan->doubt = sample_of(cell, line);
        }
    }
    return ESK_OK;
}

enum esk_err eski_csv_prescan_feed(struct eski_csv_prescan *prescan, struct esk_slice bytes,
                                   bool is_last, struct esk_error *error) {
    bool is_given = prescan->mark != ESK_CSV_MARK_UNKNOWN && prescan->proof.line == 0;
    struct esk_csv_row row;
    esk_csv_reader_feed(prescan->reader, bytes, is_last);
    for (;;) {
        enum esk_csv_event event = esk_csv_reader_next(prescan->reader, &row, error);
        if (event == ESK_CSV_WAIT || event == ESK_CSV_FAILED) {
            return event == ESK_CSV_WAIT ? ESK_OK : ESK_ERR_INVALID;
        }
        if (event == ESK_CSV_HEADER &&
            eski_csv_table_bind(prescan->table, &row, esk_csv_reader_dialect(prescan->reader),
                                error) != ESK_OK) {
            return ESK_ERR_INVALID;
        }
        for (size_t i = 0; event == ESK_CSV_ROW && !is_given && i < row.count; i++) {
            const struct esk_schema_column *field = eski_csv_table_field(prescan->table, i);
            if (field != nullptr &&
                take_cell(prescan, field, row.cells[i], row.line, error) != ESK_OK) {
                return ESK_ERR_INVALID;
            }
        }
    }
}

bool eski_csv_prescan_is_in_doubt(const struct eski_csv_prescan *prescan) {
    return prescan->needs_proof ||
           (prescan->mark == ESK_CSV_MARK_UNKNOWN && prescan->doubt.line != 0);
}

enum esk_err eski_csv_prescan_settle(struct eski_csv_prescan *prescan, struct esk_error *error) {
    if (prescan->needs_proof) {
        return esk_fail(error, ESK_ERR_INVALID,
                        "line %" PRIu64 ": %s could have a fraction or thousands; " CHOOSE,
                        prescan->doubt.line, prescan->doubt.text);
    }
    if (eski_csv_prescan_is_in_doubt(prescan)) {
        prescan->mark = ESK_CSV_MARK_POINT;
        prescan->proof = prescan->doubt;
        prescan->is_assumed = true;
    }
    return ESK_OK;
}

enum esk_err eski_csv_prescan_file(struct eski_csv_prescan *prescan, int fd,
                                   struct esk_error *error) {
    uint8_t piece[PIECE_BYTES];
    for (off_t position = lseek(fd, 0, SEEK_CUR); !esk_interrupted();) {
        ssize_t size = pread(fd, piece, sizeof piece, position);
        if (size < 0) {
            return esk_fail_errno(error, ESK_ERR_IO, errno, "cannot read it");
        }
        enum esk_err err =
            eski_csv_prescan_feed(prescan, esk_slice(piece, (size_t)size), size == 0, error);
        if (err != ESK_OK || size == 0) {
            return err != ESK_OK ? err : eski_csv_prescan_settle(prescan, error);
        }
        position += size;
    }
    return ESK_OK;
}
