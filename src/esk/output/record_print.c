/* SPDX-License-Identifier: Apache-2.0 */
/* Prints records in the chosen output format. A --format pattern is validated by printing an empty
 * record with it. */
#include "esk/output/record_print.h"

#include "base/hex.h"
#include "esk/cli/timestamp.h"
#include "esk/commands/commands.h"
#include "esk/output/terminal.h"
#include "model/names.h"
#include "wire/json/base64.h"

#include <ctype.h>
#include <inttypes.h>
#include <stdlib.h>
#include <unistd.h>

static void put_bytes(const struct esk_printer *printer, struct esk_slice bytes) {
    struct esk_buffer *out = &printer->session->out;
    if (bytes.size && printer->form == ESK_PRINT_BASE64) {
        size_t size = esk_base64_encoded_size(bytes.size);
        esk_base64_encode(bytes, esk_buffer_grow(out, size));
        out->size += size;
    } else if (bytes.size) {
        esk_buffer_append(out, bytes.data, bytes.size);
    }
}

static void put_key(const struct esk_printer *printer, const struct esk_tool_record *record) {
    if (record->key_format == ESK_KEY_TEXT) {
        put_bytes(printer, record->key);
    } else {
        esk_key_format_append(record->key_format, record->key, &printer->session->out);
    }
}

static void put_headers(const struct esk_printer *printer, const struct esk_tool_record *record) {
    struct esk_buffer *out = &printer->session->out;
    for (size_t i = 0; i < record->header_count; i++) {
        const struct esk_record_header *header = &record->headers[i];
        esk_buffer_append_text(out, i ? "," : "");
        esk_buffer_append(out, header->name.data, header->name.size);
        esk_buffer_append_text(out, header->value.data ? "=" : "=NULL");
        put_bytes(printer, header->value);
    }
}

static int64_t size_of(struct esk_slice bytes) {
    return bytes.data ? (int64_t)bytes.size : -1;
}

/* Prints the field for the letter after a %. Returns false for an unknown letter. */
static bool put_field(const struct esk_printer *printer, const struct esk_tool_record *record,
                      char letter) {
    struct esk_buffer *out = &printer->session->out;
    switch (letter) {
    case 'k':
        put_key(printer, record);
        return true;
    case 's':
        put_bytes(printer, record->value);
        return true;
    case 'K':
    case 'S':
        esk_buffer_format(out, "%" PRId64, size_of(letter == 'K' ? record->key : record->value));
        return true;
    case 'R':
        esk_buffer_u32(out, (uint32_t)size_of(record->value));
        return true;
    case 'p':
    case 'o':
        esk_buffer_format(out, "%" PRId64, letter == 'p' ? record->partition : record->offset);
        return true;
    case 'T':
        esk_buffer_format(out, "%" PRId64, record->timestamp_ms);
        return true;
    case 't':
        esk_buffer_append_text(out, printer->session->arguments->arguments[0]);
        return true;
    case 'h':
        put_headers(printer, record);
        return true;
    case '%':
        esk_buffer_u8(out, '%');
        return true;
    default:
        return false;
    }
}

/* Prints the escape that follows a backslash. Returns the escape's length, or 0 if it is
 * invalid. */
static size_t put_escape(const char *at, struct esk_buffer *out) {
    static const char letters[] = "nrt0\\";
    static const uint8_t bytes[] = "\n\r\t\0\\";
    const char *letter = *at ? strchr(letters, *at) : nullptr;
    if (letter) {
        esk_buffer_u8(out, bytes[letter - letters]);
        return 1;
    }
    if (*at != 'x' || esk_hex_number(at + 1, 2) < 0) {
        return 0;
    }
    esk_buffer_u8(out, (uint8_t)esk_hex_number(at + 1, 2));
    return 3;
}

/* Prints a record with the --format pattern. Returns the position of an invalid directive, or
 * nullptr. */
static const char *put_formatted(const struct esk_printer *printer,
                                 const struct esk_tool_record *record) {
    struct esk_buffer *out = &printer->session->out;
    for (const char *at = printer->format; *at; at++) {
        if (*at != '%' && *at != '\\') {
            esk_buffer_u8(out, (uint8_t)*at);
            continue;
        }
        size_t size = *at == '%' ? put_field(printer, record, at[1]) : put_escape(at + 1, out);
        if (size == 0) {
            return at;
        }
        at += size;
    }
    return nullptr;
}

static void put_plain(const struct esk_printer *printer, const struct esk_tool_record *record) {
    struct esk_session *session = printer->session;
    if (printer->shows_position) {
        char time[ESK_TIMESTAMP_TEXT_BYTES];
        esk_session_colour(session, ESK_COLOUR_FAINT);
        esk_buffer_format(&session->out, "%s %" PRId64 "/%" PRId64 "  ",
                          esk_timestamp_text(record->timestamp_ms, time), record->partition,
                          record->offset);
        esk_session_colour(session, ESK_COLOUR_END);
    }
    const char *null_text = printer->null_text != nullptr ? printer->null_text : "";
    if (printer->separator) {
        put_key(printer, record);
        esk_buffer_append_text(&session->out, record->key.data == nullptr ? null_text : "");
        esk_buffer_append_text(&session->out, printer->separator);
    }
    put_bytes(printer, record->value);
    esk_buffer_append_text(&session->out, record->value.data == nullptr ? null_text : "");
    esk_buffer_u8(&session->out, '\n');
}

/* Prints the record's line, reads it as `esk produce --null` would, and removes it again. */
static const char *find_ambiguity(const struct esk_printer *printer,
                                  const struct esk_tool_record *record) {
    struct esk_buffer *out = &printer->session->out;
    const struct esk_slice null_text = esk_slice_text(printer->null_text);
    const size_t start = out->size;
    put_key(printer, record);
    esk_buffer_append_text(out, record->key.data == nullptr ? printer->null_text : "");
    const size_t key_size = out->size - start;
    esk_buffer_append_text(out, printer->separator);
    const size_t value_start = out->size;
    put_bytes(printer, record->value);
    const struct esk_slice line = esk_slice(out->data + start, out->size - start);
    const struct esk_slice value = esk_slice(out->data + value_start, out->size - value_start);
    out->size = start;
    if (memmem(line.data, line.size, printer->separator, strlen(printer->separator)) !=
        line.data + key_size) {
        return "has the separator in its key; choose another --key-separator, or use --json";
    }
    if (memchr(line.data, '\n', line.size) != nullptr) {
        return "has a line feed, and would be read as several; use --json";
    }
    return (record->key.data && esk_slice_equal(esk_slice(line.data, key_size), null_text)) ||
                   (record->value.data && esk_slice_equal(value, null_text))
               ? "has a key or value that would be read as null; choose another --null, or use "
                 "--json"
               : nullptr;
}

const char *esk_printer_find_fault(const struct esk_printer *printer,
                                   const struct esk_tool_record *record) {
    const bool needs_text = printer->form == ESK_PRINT_TEXT && !printer->decodes;
    const bool needs_text_names = printer->session->is_json && !printer->decodes;
    if (needs_text && printer->prints_value && !esk_utf8_valid(record->value)) {
        return "is not UTF-8; use --encoding raw or --encoding base64 to print it, or --decode if "
               "it has a schema";
    }
    if (printer->prints_key && !esk_key_format_fits(record->key_format, record->key)) {
        if (record->key_format != ESK_KEY_TEXT) {
            return "has a key of another size than --key-format needs; int32 takes 4 bytes, int64 "
                   "takes 8, and hex takes any number";
        }
        if (needs_text) {
            return "has a key that is not UTF-8; use --key-format int64 for Java's Long, "
                   "--encoding "
                   "base64 for any bytes, or --decode if it has a schema";
        }
    }
    for (size_t i = 0; printer->prints_headers && i < record->header_count; i++) {
        if (needs_text_names && !esk_utf8_valid(record->headers[i].name)) {
            return "has a header whose name is not UTF-8; --format %h prints it";
        }
        if (needs_text && !esk_utf8_valid(record->headers[i].value)) {
            return "has a header that is not UTF-8; use --encoding raw or --encoding base64 to "
                   "print it";
        }
    }
    return printer->null_text != nullptr ? find_ambiguity(printer, record) : nullptr;
}

void esk_printer_put(const struct esk_printer *printer, const struct esk_tool_record *record) {
    if (printer->session->is_json && printer->decodes) {
        esk_buffer_append(&printer->session->out, record->source.data, record->source.size);
        esk_buffer_u8(&printer->session->out, '\n');
    } else if (printer->session->is_json) {
        esk_tool_record_line(record, printer->form != ESK_PRINT_TEXT, &printer->session->out);
    } else if (printer->format) {
        (void)put_formatted(printer, record);
    } else {
        put_plain(printer, record);
    }
}

/* Reports why the broker could not decode a key or a value. */
static void warn_of_undecoded(const struct esk_printer *printer,
                              const struct esk_json_value *object,
                              const struct esk_tool_record *record) {
    static const char *const parts[][2] = {{"key", "key_error"}, {"value", "value_error"}};
    const bool is_base64[] = {printer->prints_key && printer->key_format == ESK_KEY_TEXT,
                              printer->prints_value};
    for (size_t i = 0; i < 2; i++) {
        struct esk_json_value reason;
        if (is_base64[i] && esk_json_find(object, parts[i][1], &reason) &&
            reason.type == ESK_JSON_STRING) {
            (void)esk_print_error(
                0, "partition %" PRId64 ", offset %" PRId64 ": the %s is printed in base64: %.*s",
                record->partition, record->offset, parts[i][0], (int)reason.string.size,
                (const char *)reason.string.data);
        }
    }
}

/* Warns once of each kind of value whose line lacks what `esk produce --encode` needs to know. */
static void warn_of_loss(struct esk_printer *printer, const struct esk_json_value *object,
                         const struct esk_tool_record *record) {
    struct esk_slice message = esk_json_field_text(object, "value_schema_message");
    struct esk_json_value id;
    if (message.size > 0 && !printer->has_warned_of_message) {
        printer->has_warned_of_message = true;
        (void)esk_print_error(0,
                              "partition %" PRId64 ", offset %" PRId64
                              ": the value is not the schema's first message; writing it back "
                              "needs --schema-message %.*s",
                              record->partition, record->offset, (int)message.size,
                              (const char *)message.data);
    }
    if (!printer->has_warned_of_null && esk_slice_equal(record->value, esk_slice_text("null")) &&
        esk_json_find(object, "value_schema_id", &id)) {
        printer->has_warned_of_null = true;
        (void)esk_print_error(
            0,
            "partition %" PRId64 ", offset %" PRId64
            ": the value is an encoded null, which can only be written back as a tombstone",
            record->partition, record->offset);
    }
}

/* Gives --key-format the bytes of a key that the broker has not decoded. */
static void format_undecoded_key(struct esk_printer *printer, const struct esk_json_value *object,
                                 struct esk_tool_record *record) {
    const struct esk_slice encoding = esk_json_field_text(object, "key_encoding");
    if (printer->key_format == ESK_KEY_TEXT || printer->session->is_json ||
        esk_slice_equal(encoding, esk_slice_text("schema"))) {
        return;
    }
    if (record->key.size > 0 && esk_slice_equal(encoding, esk_slice_text("base64"))) {
        (void)esk_key_format_parse(ESK_KEY_BASE64, record->key, &printer->arena, &record->key);
    }
    record->key_format = printer->key_format;
}

int esk_printer_read(struct esk_printer *printer, const struct esk_json_value *object,
                     struct esk_slice source, bool is_base64, struct esk_tool_record *record) {
    struct esk_error error;
    esk_arena_reset(&printer->arena);
    enum esk_err err;
    if (printer->decodes) {
        err = esk_tool_record_read_decoded(object, source, &printer->arena, record, &error);
        format_undecoded_key(printer, object, record);
    } else {
        err = esk_tool_record_read(object, is_base64 || printer->form != ESK_PRINT_TEXT,
                                   &printer->arena, record, &error);
        record->key_format = printer->key_format;
    }
    if (err == ESK_OK && printer->decodes && !printer->session->is_json) {
        warn_of_undecoded(printer, object, record);
        warn_of_loss(printer, object, record);
    }
    if (err != ESK_OK) {
        return esk_print_error(ESK_EXIT_FAILED, "the broker's answer has an invalid record: %s",
                               error.text);
    }
    return ESK_EXIT_DONE;
}

static bool has_placeholder(const char *format, char letter) {
    for (const char *at = format; (at = strchr(at, '%')) != nullptr && at[1] != '\0'; at += 2) {
        if (at[1] == letter) {
            return true;
        }
    }
    return false;
}

int esk_printer_init(struct esk_printer *printer, struct esk_session *session) {
    enum esk_print_form form =
        (enum esk_print_form)esk_arguments_number(session->arguments, "encoding");
    *printer = (struct esk_printer){
        .session = session,
        .form = form,
        .encoding = form == ESK_PRINT_TEXT ? "utf8" : "base64",
        .format = esk_arguments_text(session->arguments, "format"),
        .separator = esk_separator(session->arguments),
        .shows_position = isatty(STDOUT_FILENO) != 0,
    };
    esk_arena_init(&printer->arena, 0);
    if (!printer->format) {
        printer->prints_key = session->is_json || printer->separator != nullptr;
        printer->prints_value = true;
        printer->prints_headers = session->is_json;
        return ESK_EXIT_DONE;
    }
    printer->prints_key = has_placeholder(printer->format, 'k');
    printer->prints_value = has_placeholder(printer->format, 's');
    printer->prints_headers = has_placeholder(printer->format, 'h');
    if (strcmp(printer->format, "json") == 0) {
        return esk_print_error(ESK_EXIT_USAGE, "--format takes a pattern; --json writes JSON");
    }
    if (session->is_json || printer->separator) {
        return esk_print_error(ESK_EXIT_USAGE, "--format and --%s cannot be used together",
                               session->is_json ? "json" : "key-separator");
    }
    const char *wrong = put_formatted(printer, &ESK_TOOL_RECORD_EMPTY);
    session->out.size = 0;
    if (wrong != nullptr) {
        return esk_print_error(ESK_EXIT_USAGE,
                               "--format: '%.2s' is not a placeholder; use one of %s", wrong,
                               "%t %p %o %T %k %K %s %S %R %h %% and \\n \\r \\t \\0 \\\\ \\xNN");
    }
    return ESK_EXIT_DONE;
}

int esk_printer_set_decoding(struct esk_printer *printer) {
    const struct esk_arguments *arguments = printer->session->arguments;
    printer->key_format = (enum esk_key_format)esk_arguments_number(arguments, "key-format");
    printer->null_text = esk_arguments_text(arguments, "null");
    if (printer->null_text != nullptr && *printer->separator == '\0') {
        return esk_print_error(ESK_EXIT_USAGE, "with --null, --key-separator must not be empty");
    }
    printer->decodes = esk_arguments_number(arguments, "decode") != 0;
    if (printer->decodes) {
        printer->encoding =
            esk_arguments_number(arguments, "unions") ? "schema&unions=named" : "schema";
    } else if (esk_arguments_given(arguments, "unions")) {
        return esk_print_error(ESK_EXIT_USAGE, "--unions needs --decode");
    }
    if (printer->decodes && printer->form != ESK_PRINT_TEXT) {
        return esk_print_error(ESK_EXIT_USAGE, "--decode and --encoding cannot be used together");
    }
    return ESK_EXIT_DONE;
}

void esk_printer_fini(struct esk_printer *printer) {
    esk_arena_fini(&printer->arena);
}
