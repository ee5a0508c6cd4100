/* SPDX-License-Identifier: Apache-2.0 */
/* The scanner visits each byte once, however the text arrives. As in spreadsheets, a quote inside
 * an unquoted cell is ordinary text.
 *
 * Neither mode of libcsv 3.0 reads such files. The strict one stops at the cell 12" pipe. The
 * lenient one takes "a"b for an open quote, and silently joins all rows up to the next quote. Both
 * either trim the spaces of unquoted cells, or misread a space after a closing quote. */
#include "esk/csv/syntax_private.h"

#include "esk/cli/text.h"

#define DOS_END "\x1a" /* Ctrl-Z, which `copy a+b` appends. */

enum { ROW_START, CELL_START, AFTER_DELIMITER, PLAIN, QUOTED, AFTER_QUOTE, CLOSED };

void eski_csv_scanner_fini(struct eski_csv_scanner *scanner) {
    esk_buffer_fini(&scanner->bytes);
    esk_buffer_fini(&scanner->cells);
    esk_buffer_fini(&scanner->quotes);
}

bool eski_csv_is_blank(const struct eski_csv_scanner *scanner) {
    const struct esk_csv_row *row = &scanner->row;
    return !scanner->has_quotes &&
           (scanner->filled_count == 0 ||
            (row->count == 1 && esk_slice_equal(row->cells[0], esk_slice_text(DOS_END))));
}

static void begin_row(struct eski_csv_scanner *scanner) {
    scanner->row = (struct esk_csv_row){.line = scanner->line};
    scanner->bytes.size = scanner->cells.size = scanner->filled_count = scanner->space_count = 0;
    scanner->quotes.size = 0;
    scanner->has_quotes = scanner->is_cell_quoted = false;
    scanner->fault = nullptr;
    scanner->state = CELL_START;
}

/* The bytes may still move, so a cell's size holds its end until the row is complete. */
static void end_cell(struct eski_csv_scanner *scanner) {
    const struct esk_slice cell = {.size = scanner->bytes.size};
    if (scanner->row.count == ESK_CSV_COLUMNS_MAX) {
        scanner->fault = "it has more than 16384 cells";
        return;
    }
    esk_buffer_append(&scanner->cells, &cell, sizeof cell);
    esk_buffer_append(&scanner->quotes, &scanner->is_cell_quoted, sizeof(bool));
    scanner->is_cell_quoted = false;
    scanner->row.count++;
}

static void end_row(struct eski_csv_scanner *scanner) {
    end_cell(scanner);
    (void)esk_buffer_grow(&scanner->bytes, 1);
    struct esk_slice *cells = (void *)scanner->cells.data;
    for (size_t i = 0, start = 0; i < scanner->row.count; i++) {
        size_t end = cells[i].size;
        cells[i] = esk_slice(scanner->bytes.data + start, end - start);
        scanner->filled_count += !esk_text_is_blank(cells[i]);
        start = end;
    }
    scanner->row.cells = cells;
    scanner->row.is_quoted = (const bool *)scanner->quotes.data;
    scanner->row.last_line = scanner->line;
    scanner->state = ROW_START;
}

/* Takes a byte outside of quotes that does not end the row. */
static void take_unquoted(struct eski_csv_scanner *scanner, uint8_t byte) {
    int state = scanner->state;
    bool is_closed = state == AFTER_QUOTE || state == CLOSED;
    if (byte == (uint8_t)scanner->delimiter) {
        end_cell(scanner);
        scanner->state = AFTER_DELIMITER;
    } else if (byte == '"' && state == AFTER_QUOTE) {
        esk_buffer_u8(&scanner->bytes, byte);
        scanner->state = QUOTED;
    } else if (byte == '"' && (state == CELL_START || state == AFTER_DELIMITER)) {
        scanner->has_quotes = scanner->is_cell_quoted = true;
        scanner->state = QUOTED;
    } else if (byte == ' ' && (is_closed || (state == AFTER_DELIMITER && scanner->skips_space))) {
        scanner->space_count += !is_closed;
        scanner->state = is_closed ? CLOSED : CELL_START;
    } else {
        if (is_closed) {
            scanner->fault = "text follows a closing quote, so double each quote inside a cell";
        }
        esk_buffer_u8(&scanner->bytes, byte);
        scanner->state = PLAIN;
    }
}

bool eski_csv_scan(struct eski_csv_scanner *scanner, struct esk_slice text, bool is_whole) {
    while (scanner->position < text.size) {
        uint8_t byte = text.data[scanner->position++];
        bool completes_end = byte == '\n' && scanner->is_after_cr;
        bool is_end = (byte == '\n' || byte == '\r') && !completes_end;
        scanner->is_after_cr = byte == '\r';
        if (completes_end && scanner->state != QUOTED) {
            continue;
        }
        if (scanner->state == ROW_START) {
            begin_row(scanner);
        }
        if (scanner->state == QUOTED && byte == '"') {
            scanner->state = AFTER_QUOTE;
        } else if (scanner->state == QUOTED) {
            esk_buffer_u8(&scanner->bytes, byte);
            scanner->line += is_end;
        } else if (is_end) {
            end_row(scanner);
            scanner->ends_in_cr = byte == '\r';
            scanner->line++;
            return true;
        } else {
            take_unquoted(scanner, byte);
        }
    }
    if (!is_whole || scanner->state == ROW_START) {
        return false;
    }
    if (scanner->state == QUOTED) {
        scanner->fault = "a quote is never closed, so the row takes the rest of the file";
        const struct esk_buffer *bytes = &scanner->bytes;
        scanner->line -=
            bytes->size > 0 && memchr("\r\n", bytes->data[bytes->size - 1], 2) != nullptr;
    }
    end_row(scanner);
    return true;
}

bool eski_csv_is_typed(const struct eski_csv_scanner *scanner) {
    return scanner->delimiter == ',' && !scanner->ends_in_cr && scanner->space_count == 0 &&
           memchr(scanner->row.is_quoted, false, scanner->row.count) == nullptr;
}
