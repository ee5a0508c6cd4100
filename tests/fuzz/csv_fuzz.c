/* SPDX-License-Identifier: Apache-2.0 */
/* Fuzzes the CSV reader and the conversion of cells. The rows must be the same in one piece and
 * byte by byte, and each must become valid JSON. */
#include "base/assert.h"
#include "base/hash.h"
#include "base/min_max.h"
#include "esk/csv/cells.h"
#include "esk/csv/reader.h"
#include "fuzz.h"
#include "wire/json/validate.h"

#define INPUT_BYTES_MAX 4096

static void convert(struct esk_slice cell, unsigned choice) {
    const struct esk_schema_column column = {.name = esk_slice_text("a"), .takes = choice % 256};
    struct esk_buffer out = {0};
    struct esk_json_writer writer = esk_json_writer(&out);
    struct esk_json_fault fault;
    struct esk_error error;
    esk_json_open_object(&writer);
    bool is_ambiguous;
    const struct esk_csv_cell read = {cell, (enum esk_csv_quoting)(choice / 256 % 3)};
    (void)esk_csv_cell_mark(&column, cell, &is_ambiguous);
    (void)esk_csv_cell_to_json(&column, read, (enum esk_csv_mark)(choice / 1024 % 3), &writer,
                               &error);
    esk_json_close_object(&writer);
    /* A nested cell may be as deep as JSON allows, and then too deep as a field. */
    ESK_ASSERT((column.takes & (ESK_COLUMN_NESTED | ESK_COLUMN_ANY)) != 0 ||
               esk_json_validate(esk_buffer_slice(&out), &fault));
    esk_csv_append_text(&out, cell, true);
    ESK_ASSERT(out.size <= out.capacity);
    esk_buffer_fini(&out);
}

static uint64_t digest_of(struct esk_slice input, size_t piece) {
    struct esk_csv_reader *reader = esk_csv_reader_create((struct esk_csv_options){0});
    enum esk_csv_event event = ESK_CSV_WAIT;
    uint64_t digest = 0;
    for (size_t at = 0; at < input.size && event != ESK_CSV_FAILED; at += piece) {
        struct esk_csv_row row;
        struct esk_error error;
        esk_csv_reader_feed(reader, esk_slice(input.data + at, ESK_MIN(piece, input.size - at)),
                            at + piece >= input.size);
        do {
            event = esk_csv_reader_next(reader, &row, &error);
            for (size_t i = 0; event == ESK_CSV_ROW && i < row.count; i++) {
                digest = esk_hash128(row.cells[i].data, row.cells[i].size, digest + row.line).low;
                convert(row.cells[i], (unsigned)digest);
            }
        } while (event != ESK_CSV_WAIT && event != ESK_CSV_FAILED);
    }
    esk_csv_reader_destroy(reader);
    return digest;
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size) {
    const struct esk_slice input = esk_slice(data, ESK_MIN(size, INPUT_BYTES_MAX));
    ESK_ASSERT(digest_of(input, input.size) == digest_of(input, 1));
    return 0;
}
