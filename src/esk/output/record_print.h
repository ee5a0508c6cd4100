/* SPDX-License-Identifier: Apache-2.0 */
/* Prints records according to --json, --format, --encoding and --key-separator. */
#pragma once

#include "esk/cli/session.h"
#include "esk/output/record.h"

enum esk_print_form { /* in the order of --encoding's choices */
                      ESK_PRINT_TEXT,
                      ESK_PRINT_BASE64,
                      ESK_PRINT_RAW,
};

struct esk_printer {
    struct esk_session *session;
    enum esk_print_form form;
    const char *encoding;  /* The encoding to request, with any further query parameter. */
    const char *format;    /* The --format pattern; nullptr for plain lines. */
    const char *separator; /* nullptr if plain lines omit the key. */
    const char *null_text; /* From --null; nullptr if null is printed as empty. */
    bool decodes;          /* The broker decodes the records with their schemas. */
    bool shows_position;   /* Plain lines begin with the time, partition and offset. */
    enum esk_key_format key_format;
    bool prints_key, prints_value, prints_headers;
    bool has_warned_of_message, has_warned_of_null;
    struct esk_arena arena;
};

/* Validates the output options and returns an enum esk_exit. Call esk_printer_fini even after a
 * failure. */
int esk_printer_init(struct esk_printer *printer, struct esk_session *session);
/* Applies --decode, --key-format and --null, if the command has them. Returns an enum esk_exit. */
int esk_printer_set_decoding(struct esk_printer *printer);
void esk_printer_fini(struct esk_printer *printer);

/* Returns why a part of the record that would be printed cannot be, with the remedy, or nullptr.
 * The text continues the words "the next record". */
const char *esk_printer_find_fault(const struct esk_printer *printer,
                                   const struct esk_tool_record *record);
/* Appends a record to the session's output. */
void esk_printer_put(const struct esk_printer *printer, const struct esk_tool_record *record);
/* Parses one record of a broker's response and returns an enum esk_exit. The record is valid until
 * the next call. `source` is the object's JSON text, which is needed only with --decode.
 * is_base64 says that the request asked for base64 instead of the printer's encoding. */
int esk_printer_read(struct esk_printer *printer, const struct esk_json_value *object,
                     struct esk_slice source, bool is_base64, struct esk_tool_record *record);
