/* SPDX-License-Identifier: Apache-2.0 */
/* Implements `esk consume --csv`. The header must precede the rows, so the columns come from
 * --columns, or else from the schemas and the first record. A later record with another field stops
 * the command instead of losing that field. Lines end in LF, so that a CR in a cell survives `esk
 * produce --csv`. */
#include "esk/commands/consume/consume_private.h"

#include "base/text_file.h"
#include "esk/csv/cells.h"
#include "esk/schemas/list.h"
#include "wire/json/source.h"

#include <ctype.h>
#include <inttypes.h>
#include <stdcountof.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

static const char letters[] = "kspoT";
static const char *const letter_names[] = {"key", "value", "partition", "offset", "timestamp_ms"};

struct column {
    struct esk_schema_column field;
    /* The field as the current record's own schema declares it, or nullptr. */
    const struct esk_schema_column *own;
    char letter; /* One of `letters`, or NUL for a field. */
    bool is_present;
    bool was_present;            /* Some record had the field. */
    struct esk_json_value value; /* These two hold the field in the current record. */
    struct esk_slice source;
};

struct eski_csv_output {
    struct esk_session *session;
    struct esk_schema_list schemas;
    struct esk_arena arena;
    struct column **columns;
    size_t count, letter_count;
    struct esk_map by_name;
    struct esk_map versions; /* Maps a schema id and a message to its struct esk_schema_columns. */
    const struct esk_schema_columns *version; /* That of the current record. */
    bool guards, names_unions;
    bool is_chosen; /* --columns is given. */
    bool has_header, has_warned;
    bool suggests_decode; /* --decode is neither given nor suggested yet. */
    struct esk_json_document *document;
    struct esk_buffer text, nested, version_key;
};

/* --- Choosing the columns --- */

static struct column *add_column(struct eski_csv_output *csv, struct esk_slice name, char letter) {
    struct column *column = esk_arena_alloc(&csv->arena, sizeof *column);
    *column = (struct column){.field.name = esk_slice(esk_arena_text(&csv->arena, name), name.size),
                              .letter = letter};
    csv->columns = esk_realloc(csv->columns, (csv->count + 1) * sizeof(void *));
    csv->columns[csv->count++] = column;
    csv->letter_count += letter != '\0';
    if (letter == '\0') {
        esk_map_put(&csv->by_name, name, column);
    }
    return column;
}

static int take_chosen(struct eski_csv_output *csv, const char *list) {
    for (const char *at = list;; at++) {
        struct esk_slice name = esk_slice(at, strcspn(at, ","));
        const char *letter = name.size == 2 && at[0] == '%' ? strchr(letters, at[1]) : nullptr;
        if (name.size == 0 || (name.size == 2 && at[0] == '%' && letter == nullptr) ||
            esk_map_get(&csv->by_name, name) != nullptr) {
            return esk_print_error(
                ESK_EXIT_USAGE, "--columns: expected different names or %%k %%s %%p %%o %%T, with "
                                "commas between them");
        }
        if (letter != nullptr) {
            (void)add_column(csv, esk_slice_text(letter_names[letter - letters]), *letter);
        } else {
            (void)add_column(csv, name, '\0');
        }
        at += name.size;
        if (*at == '\0') {
            return ESK_EXIT_DONE;
        }
    }
}

/* A schema names the fields that a record may leave out, and says which strings are numbers. */
static void take_schema(struct eski_csv_output *csv, const struct esk_tool_schema *schema,
                        struct esk_slice message) {
    struct esk_schema_columns fields;
    struct esk_error error;
    if (esk_schema_columns(schema->type, esk_tool_schema_source(schema, &csv->arena), message,
                           &csv->arena, &fields, &error) != ESK_OK) {
        return;
    }
    for (size_t i = 0; i < fields.count; i++) {
        const struct esk_schema_column *field = &fields.columns[i];
        struct column *column = esk_map_get(&csv->by_name, field->name);
        column = column != nullptr ? column : esk_map_get(&csv->by_name, field->json_name);
        column = column != nullptr || csv->is_chosen ? column : add_column(csv, field->name, '\0');
        if (column != nullptr && column->field.json_name.data == nullptr) {
            struct esk_slice name = column->field.name;
            column->field = *field;
            column->field.name = name;
        }
        if (column != nullptr && esk_map_get(&csv->by_name, field->json_name) == nullptr) {
            esk_map_put(&csv->by_name, field->json_name, column);
        }
    }
}

/* The first record names the Protobuf message. Newer versions come first. */
static void take_schemas(struct eski_csv_output *csv, struct esk_slice message) {
    for (size_t i = csv->schemas.count; i-- > 0;) {
        if (csv->schemas.schemas[i]->is_of_values) {
            take_schema(csv, csv->schemas.schemas[i], message);
        }
    }
}

static const struct esk_schema_columns *find_version(struct eski_csv_output *csv, uint32_t id,
                                                     struct esk_slice message) {
    struct esk_buffer *key = &csv->version_key;
    struct esk_error error;
    key->size = 0;
    esk_buffer_u32(key, id);
    if (message.size > 0) {
        esk_buffer_append(key, message.data, message.size);
    }
    struct esk_schema_columns *fields = esk_map_get(&csv->versions, esk_buffer_slice(key));
    if (fields != nullptr) {
        return fields;
    }
    fields = esk_arena_alloc(&csv->arena, sizeof *fields);
    *fields = (struct esk_schema_columns){0};
    esk_map_put(&csv->versions, esk_buffer_slice(key), fields);
    for (size_t i = 0; i < csv->schemas.count; i++) {
        const struct esk_tool_schema *schema = csv->schemas.schemas[i];
        if (schema->id == id) {
            (void)esk_schema_columns(schema->type, esk_tool_schema_source(schema, &csv->arena),
                                     message, &csv->arena, fields, &error);
        }
    }
    return fields;
}

/* Protobuf's JSON leaves out a zero, but a record has that zero only if its version has the field.
 */
static void take_version(struct eski_csv_output *csv, const struct esk_json_value *record) {
    struct esk_slice message = esk_json_field_text(record, "value_schema_message");
    const struct esk_schema_columns *fields =
        find_version(csv, (uint32_t)esk_json_field_number(record, "value_schema_id"), message);
    if (!csv->has_header) {
        take_schemas(csv, message);
    }
    if (fields == csv->version) {
        return;
    }
    csv->version = fields;
    for (size_t i = 0; i < csv->count; i++) {
        csv->columns[i]->own = nullptr;
    }
    for (size_t i = 0; i < fields->count; i++) {
        struct column *column = esk_map_get(&csv->by_name, fields->columns[i].json_name);
        if (column != nullptr) {
            column->own = &fields->columns[i];
        }
    }
}

static int fetch_schemas(struct eski_consume_state *consumer) {
    struct esk_retry never = {.session = consumer->session};
    struct esk_schema_list *schemas = &consumer->csv->schemas;
    struct esk_tool_versions versions;
    char *subject = esk_text_format("%s-value", consumer->topic);
    schemas->retry = &never;
    int code = esk_schema_list_fetch_subject(schemas, subject, true, &versions);
    schemas->retry = nullptr;
    for (size_t i = 0; i < versions.count; i++) {
        versions.schemas[i]->is_of_values = true;
    }
    free(subject);
    return code;
}

int eski_csv_output_check(const struct esk_arguments *arguments) {
    static const char *const others[] = {"json", "format", "key-separator", "encoding"};
    bool is_csv = esk_arguments_given(arguments, "csv");
    for (size_t i = 0; is_csv && i < countof(others); i++) {
        if (esk_arguments_given(arguments, others[i])) {
            return esk_print_error(ESK_EXIT_USAGE, "--csv cannot be used with --%s", others[i]);
        }
    }
    if (!is_csv && esk_arguments_given(arguments, "no-formula-guard")) {
        return esk_print_error(ESK_EXIT_USAGE, "--no-formula-guard needs --csv");
    }
    return !is_csv && esk_arguments_given(arguments, "columns")
               ? esk_print_error(ESK_EXIT_USAGE, "--columns needs --csv")
               : ESK_EXIT_DONE;
}

int eski_csv_output_begin(struct eski_consume_state *consumer) {
    const struct esk_arguments *arguments = consumer->session->arguments;
    const char *chosen = esk_arguments_text(arguments, "columns");
    if (!esk_arguments_given(arguments, "csv")) {
        return ESK_EXIT_DONE;
    }
    struct eski_csv_output *csv = consumer->csv = esk_alloc_zeroed(1, sizeof *csv);
    csv->session = consumer->session;
    csv->document = esk_json_document_create();
    csv->guards = !esk_arguments_number(arguments, "no-formula-guard");
    csv->names_unions = esk_arguments_number(arguments, "unions") != 0;
    csv->is_chosen = chosen != nullptr;
    csv->suggests_decode = !consumer->printer.decodes;
    int code = ESK_EXIT_DONE;
    if (chosen != nullptr) {
        code = take_chosen(csv, chosen);
    }
    consumer->printer.prints_value = !csv->is_chosen;
    for (size_t i = 0; i < csv->count; i++) {
        const char letter = csv->columns[i]->letter;
        consumer->printer.prints_key |= letter == 'k';
        consumer->printer.prints_value |= letter == 's' || letter == '\0';
    }
    if (code == ESK_EXIT_DONE && consumer->printer.decodes) {
        return fetch_schemas(consumer);
    }
    return code;
}

/* --- Printing --- */

/* Excel reads a file as UTF-8 only with a byte order mark, which programs in a pipe do not want. */
static void put_header(struct eski_csv_output *csv) {
    struct esk_buffer *out = &csv->session->out;
    struct stat status;
    if (fstat(STDOUT_FILENO, &status) == 0 && S_ISREG(status.st_mode) && status.st_size == 0) {
        esk_buffer_append_text(out, ESK_TEXT_BOM);
    }
    for (size_t i = 0; i < csv->count; i++) {
        esk_csv_append_text(out, csv->columns[i]->field.name, csv->guards);
        esk_buffer_u8(out, i + 1 < csv->count ? ',' : '\n');
    }
    csv->has_header = true;
}

static void put_text(struct eski_csv_output *csv, struct esk_slice text) {
    if (text.data != nullptr) {
        esk_csv_append_text(&csv->session->out, text, csv->guards);
    }
}

static void put_formatted_key(struct eski_csv_output *csv, const struct esk_tool_record *record) {
    if (record->key_format != ESK_KEY_BASE64) { /* Only base64 can look like a formula. */
        esk_key_format_append(record->key_format, record->key, &csv->session->out);
        return;
    }
    struct esk_buffer text = {0};
    esk_key_format_append(record->key_format, record->key, &text);
    put_text(csv, esk_buffer_slice(&text));
    esk_buffer_fini(&text);
}

/* Returns the field as `esk produce --encode` will see it. Without a schema, it takes nothing. */
static struct esk_schema_column field_of(const struct eski_csv_output *csv,
                                         const struct column *column) {
    struct esk_schema_column field = column->own != nullptr ? *column->own : column->field;
    if (column->own == nullptr) {
        field.zero = esk_slice(nullptr, 0);
    }
    if (field.json_name.data == nullptr && csv->version != nullptr && csv->version->is_open) {
        field.takes = ESK_COLUMN_TEXT | ESK_COLUMN_ANY;
    }
    field.takes |= csv->names_unions ? ESK_COLUMN_NESTED : 0;
    return field;
}

static bool takes_empty_text(const struct eski_csv_output *csv, const struct column *column) {
    const struct esk_schema_column field = field_of(csv, column);
    return column->letter == '\0' && esk_csv_takes_empty_text(&field);
}

static void put_field(struct eski_csv_output *csv, const struct column *column) {
    struct esk_buffer *out = &csv->session->out;
    const struct esk_schema_column field = field_of(csv, column);
    enum esk_json_type type = column->is_present ? column->value.type : ESK_JSON_STRING;
    if (type == ESK_JSON_STRING) {
        struct esk_slice text = column->is_present ? column->value.string : field.zero;
        /* Protobuf's large integers and Avro's decimals are strings in JSON. */
        bool is_number = (field.takes & ESK_COLUMN_INTEGER) != 0 &&
                         !esk_csv_takes_empty_text(&field) && esk_csv_is_number(text);
        if (is_number ||
            (!column->is_present && text.size > 0 && (field.takes & ESK_COLUMN_BOOL))) {
            esk_buffer_append(out, text.data, text.size);
        } else {
            put_text(csv, column->is_present && esk_csv_reads_as_json(&field, text) ? column->source
                                                                                    : text);
        }
    } else if (type == ESK_JSON_ARRAY || type == ESK_JSON_OBJECT) {
        uint8_t *room = esk_buffer_grow(&csv->nested, column->source.size);
        put_text(csv, esk_slice(room, esk_json_source_compact(column->source, room)));
    } else if (type != ESK_JSON_NULL ||
               (!csv->guards && (field.prefers_absence || (field.takes & ESK_COLUMN_ANY)))) {
        /* A program gets the word null where an empty cell would mean a missing field. */
        esk_buffer_append(out, column->source.data, column->source.size);
    }
}

/* `esk produce` skips a row that repeats the header with all its quotes. Returns the column whose
 * cell must therefore go without quotes, or nullptr. */
static const struct column *find_bare_column(const struct eski_csv_output *csv) {
    const struct column *bare = nullptr;
    for (size_t i = 0; i < csv->count; i++) {
        const struct column *column = csv->columns[i];
        const char *name = (const char *)column->field.name.data;
        if (!column->is_present || column->value.type != ESK_JSON_STRING ||
            !esk_slice_equal(column->value.string, column->field.name)) {
            return nullptr;
        }
        bare = isalnum((uint8_t)*name) && strpbrk(name, "\",;|\t\r\n") == nullptr ? column : bare;
    }
    return bare;
}

static void put_row(struct eski_csv_output *csv, const struct esk_tool_record *record,
                    bool has_fields) {
    struct esk_buffer *out = &csv->session->out;
    const struct column *bare = has_fields ? find_bare_column(csv) : nullptr;
    size_t start = out->size;
    for (size_t i = 0; i < csv->count; i++) {
        const struct column *column = csv->columns[i];
        char letter = column->letter;
        if (letter == 'k' && record->key_format != ESK_KEY_TEXT) {
            put_formatted_key(csv, record);
        } else if (letter == 'k' || letter == 's') {
            put_text(csv, letter == 'k' ? record->key : record->value);
        } else if (letter == 'p' || letter == 'o') {
            esk_buffer_format(out, "%" PRId64, letter == 'p' ? record->partition : record->offset);
        } else if (letter != '\0') {
            esk_buffer_format(out, "%" PRId64, record->timestamp_ms);
        } else if (column == bare) {
            esk_buffer_append_text(out, (const char *)column->field.name.data);
        } else if (has_fields) {
            put_field(csv, column);
        }
        /* Readers skip a row that has nothing but delimiters, so it gets "" unless that is a value.
         */
        bool needs_filler =
            i + 1 == csv->count && out->size == start + i && !takes_empty_text(csv, column);
        if (needs_filler) {
            esk_buffer_append_text(out, "\"\"");
        }
        esk_buffer_append_text(out, i + 1 < csv->count ? "," : "\n");
    }
}

static bool parse_object(struct eski_csv_output *csv, struct esk_slice text,
                         struct esk_json_value *root) {
    csv->text.size = 0;
    if (text.size == 0) {
        return false;
    }
    text = esk_text_without_bom(text);
    esk_buffer_append(&csv->text, text.data, text.size);
    memset(esk_buffer_grow(&csv->text, ESK_JSON_PADDING), 0, ESK_JSON_PADDING);
    return esk_json_document_parse(csv->document, esk_buffer_slice(&csv->text), root, nullptr) ==
               ESK_OK &&
           root->type == ESK_JSON_OBJECT;
}

static int refuse(const struct esk_tool_record *record, struct esk_slice name) {
    return esk_print_error(
        ESK_EXIT_FAILED,
        "partition %" PRId64 ", offset %" PRId64 ": %s%.*s%s; choose the columns "
        "with --columns, where %%s is the whole value",
        record->partition, record->offset,
        name.data ? "the header lacks the field '" : "the value is no JSON object", (int)name.size,
        name.data ? (const char *)name.data : "", name.data ? "'" : "");
}

/* Points the columns to the object's fields. */
static int take_fields(struct eski_csv_output *csv, const struct esk_tool_record *record,
                       const struct esk_json_value *root) {
    struct esk_json_iterator each = esk_json_each(root);
    struct esk_slice rest = esk_json_source_open(esk_buffer_slice(&csv->text)), name;
    for (size_t i = 0; i < csv->count; i++) {
        csv->columns[i]->is_present = false;
    }
    for (struct esk_json_value value; esk_json_next_field(&each, &name, &value);) {
        struct esk_slice source = esk_json_source_next(&rest);
        struct column *column = esk_map_get(&csv->by_name, name);
        if (column == nullptr && !csv->is_chosen && csv->has_header) {
            return refuse(record, name);
        }
        column = column != nullptr || csv->is_chosen ? column : add_column(csv, name, '\0');
        if (column != nullptr) {
            column->is_present = column->was_present = true;
            column->value = value;
            column->source = source;
        }
    }
    return ESK_EXIT_DONE;
}

static bool prints_whole_value(const struct eski_csv_output *csv) {
    for (size_t i = 0; i < csv->count; i++) {
        if (csv->columns[i]->letter == 's') {
            return true;
        }
    }
    return false;
}

int eski_csv_output_put(struct eski_csv_output *csv, const struct esk_tool_record *record) {
    struct esk_json_value root;
    if (record->value.data == nullptr && (!csv->is_chosen || csv->letter_count == 0)) {
        if (!csv->has_warned) {
            (void)esk_print_error(0,
                                  "tombstones are left out; --columns %%k,... prints their keys");
        }
        csv->has_warned = true;
        return ESK_EXIT_DONE;
    }
    if (csv->suggests_decode && record->value.size > 4 && record->value.data[0] == 0) {
        csv->suggests_decode = false;
        (void)esk_print_error(
            0,
            "partition %" PRId64 ", offset %" PRId64
            ": the value seems to begin with a schema id; add --decode to get its fields",
            record->partition, record->offset);
    }
    if (csv->schemas.count > 0 && parse_object(csv, record->source, &root)) {
        take_version(csv, &root);
    }
    bool wants_fields = csv->count > csv->letter_count || csv->count == 0;
    bool has_fields = wants_fields && parse_object(csv, record->value, &root);
    int code = has_fields ? take_fields(csv, record, &root) : ESK_EXIT_DONE;
    if (csv->count == 0) {
        (void)add_column(csv, esk_slice_text("value"), 's');
    }
    if (!has_fields && wants_fields && record->value.data != nullptr && !prints_whole_value(csv)) {
        code = refuse(record, esk_slice(nullptr, 0));
    }
    if (code == ESK_EXIT_DONE && !csv->has_header) {
        put_header(csv);
    }
    if (code == ESK_EXIT_DONE) {
        put_row(csv, record, has_fields);
    }
    return code;
}

static void warn_of_absent_columns(const struct eski_csv_output *csv) {
    for (size_t i = 0; i < csv->count; i++) {
        const struct column *column = csv->columns[i];
        if (column->letter == '\0' && !column->was_present &&
            column->field.json_name.data == nullptr) {
            (void)esk_print_error(0,
                                  "--columns: no record has the field '%s', so that column is "
                                  "empty; check its spelling",
                                  (const char *)column->field.name.data);
        }
    }
}

int eski_csv_output_end(struct eski_csv_output *csv, int code) {
    if (csv == nullptr) {
        return code;
    }
    if (code == ESK_EXIT_DONE && csv->has_header && csv->is_chosen) {
        warn_of_absent_columns(csv);
    }
    if (code == ESK_EXIT_DONE && !csv->has_header) {
        take_schemas(csv, esk_slice(nullptr, 0));
        if (csv->count > 0) {
            put_header(csv);
            code = esk_session_flush(csv->session);
        }
    }
    esk_schema_list_fini(&csv->schemas);
    esk_arena_fini(&csv->arena);
    esk_map_fini(&csv->by_name);
    esk_map_fini(&csv->versions);
    esk_buffer_fini(&csv->version_key);
    esk_json_document_destroy(csv->document);
    esk_buffer_fini(&csv->text);
    esk_buffer_fini(&csv->nested);
    free(csv->columns);
    free(csv);
    return code;
}
