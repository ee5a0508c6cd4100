/* SPDX-License-Identifier: Apache-2.0 */
/* Each file has its own dialect and header. With a schema, each row is also encoded here, so that a
 * row that does not fit is skipped like any other bad row instead of failing its whole request. */
#include "esk/commands/produce/csv_private.h"

#include "esk/cli/json_path.h"
#include "esk/csv/cells.h"
#include "esk/csv/reader.h"
#include "esk/schemas/list.h"

#include <inttypes.h>
#include <stdlib.h>
#include <strings.h>

struct eski_csv_input {
    struct eski_produce_state *producer;
    eski_csv_take_row *take_row;
    struct esk_csv_options options;
    struct esk_csv_reader *reader; /* NULL between files. */
    const char *name;
    uint64_t position;                 /* The input bytes that have been taken. */
    struct esk_schema_column *columns; /* One for each name of the header. */
    size_t column_count;
    uint64_t total_line; /* The line of the last row if that looks like a sum; otherwise 0. */
    enum esk_csv_mark mark;
    struct esk_buffer json, encoded;

    struct esk_schema_list schemas;
    struct esk_tool_schema *schema; /* NULL without --encode. */
    struct esk_schema_columns fields;
    struct esk_slice message;
    struct esk_schema_workspace workspace;
};

/* --- Options and the schema --- */

static char delimiter_of(const char *text) {
    if (text != NULL && (strcmp(text, "\\t") == 0 || strcmp(text, "tab") == 0)) {
        return '\t';
    }
    bool is_valid =
        text != NULL && strlen(text) == 1 && (uint8_t)*text < 0x80 && !strchr("\"\r\n", *text);
    return (char)(is_valid ? *text : '\0');
}

int eski_csv_check_options(const struct esk_arguments *arguments, bool encodes) {
    static const char *const own[] = {"delimiter", "header-line", "charset", "decimal-mark"};
    static const char *const others[] = {"records", "key-separator", "raw", "keep-partitions"};
    bool is_csv = esk_arguments_given(arguments, "csv");
    const char *delimiter = esk_arguments_text(arguments, "delimiter");
    for (size_t i = 0; i < 4; i++) {
        if (!is_csv && esk_arguments_given(arguments, own[i])) {
            return esk_print_error(ESK_EXIT_USAGE, "--%s needs --csv", own[i]);
        }
        if (is_csv && esk_arguments_given(arguments, others[i])) {
            return esk_print_error(ESK_EXIT_USAGE, "--csv cannot be used with --%s", others[i]);
        }
    }
    if (!encodes && esk_arguments_given(arguments, "decimal-mark")) {
        return esk_print_error(ESK_EXIT_USAGE,
                               "--decimal-mark needs --encode; without a schema, cells stay text");
    }
    return delimiter == NULL || delimiter_of(delimiter) != '\0'
               ? ESK_EXIT_DONE
               : esk_print_error(ESK_EXIT_USAGE,
                                 "--delimiter: expected one ASCII character other than a quote");
}

static int fetch_schema(struct eski_csv_input *input) {
    struct eski_produce_state *producer = input->producer;
    struct esk_schema_frame frame = {.id = producer->request.schema_id};
    struct esk_json_value root, value;
    if (frame.id == 0) {
        char *path = esk_path("/topics/", producer->topic, "");
        int code = esk_retry_call(&producer->retry, "GET", path, esk_slice(NULL, 0), &root);
        free(path);
        path = esk_path("/subjects/", producer->topic, "-value/versions/latest");
        code = code == ESK_EXIT_DONE
                   ? esk_schema_list_call(&input->schemas, "GET", path, esk_slice(NULL, 0), &value)
                   : code;
        free(path);
        if (code != ESK_EXIT_DONE) {
            return code;
        }
        frame.id = (uint32_t)esk_json_field_number(&value, "id");
    }
    if (frame.id == 0) {
        return esk_print_error(ESK_EXIT_FAILED,
                               "this key can read no schema of the subject %s-value; register one "
                               "with esk schema register, or leave out --encode",
                               producer->topic);
    }
    producer->request.schema_id = frame.id;
    int code = esk_schema_list_fetch_named(&input->schemas, &frame, &input->schema);
    return code == ESK_EXIT_DONE && input->schema == NULL ? esk_schema_list_refuse(&input->schemas)
                                                          : code;
}

int eski_csv_input_create(struct eski_produce_state *producer, eski_csv_take_row *take_row,
                          struct eski_csv_input **result) {
    static const enum esk_schema_unions unions[] = {ESK_UNIONS_STRICT, ESK_UNIONS_PLAIN,
                                                    ESK_UNIONS_NAMED};
    const struct esk_arguments *arguments = producer->session->arguments;
    const char *message = producer->request.message;
    struct eski_csv_input *input = *result = esk_alloc(sizeof *input);
    struct esk_error error;
    *input = (struct eski_csv_input){
        .producer = producer,
        .take_row = take_row,
        .options = {delimiter_of(esk_arguments_text(arguments, "delimiter")),
                    esk_arguments_number(arguments, "header-line"),
                    esk_arguments_text(arguments, "charset")},
        .schemas.retry = &producer->retry,
        .fields.is_open = true,
        .message = esk_slice_text(message != NULL ? message : ""),
        .workspace.unions = unions[esk_arguments_number(arguments, "unions")],
    };
    int code = producer->request.encodes ? fetch_schema(input) : ESK_EXIT_DONE;
    const struct esk_tool_schema *schema = input->schema;
    struct esk_arena *arena = &input->schemas.arena;
    if (schema != NULL &&
        esk_schema_columns(schema->type, esk_tool_schema_source(schema, arena), input->message,
                           arena, &input->fields, &error) != ESK_OK) {
        return esk_print_error(ESK_EXIT_FAILED, "the schema with the id %u cannot take rows: %s",
                               schema->id, error.text);
    }
    return code;
}

void eski_csv_input_destroy(struct eski_csv_input *input) {
    if (input != NULL) {
        esk_csv_reader_destroy(input->reader);
        esk_buffer_fini(&input->json);
        esk_buffer_fini(&input->encoded);
        esk_schema_workspace_fini(&input->workspace);
        esk_schema_list_fini(&input->schemas);
        free(input->columns);
        free(input);
    }
}

/* --- Headers --- */

static bool is_word(struct esk_slice text, const char *word) {
    return text.size == strlen(word) && strncasecmp((const char *)text.data, word, text.size) == 0;
}

static struct esk_slice padded(struct esk_buffer *json) {
    memset(esk_buffer_grow(json, ESK_JSON_PADDING), 0, ESK_JSON_PADDING);
    return esk_buffer_slice(json);
}

/* A path into a nested value can be checked only in each row. */
static enum esk_err check_key_column(struct eski_csv_input *input, struct esk_error *error) {
    struct eski_produce_state *producer = input->producer;
    const char *path = esk_arguments_text(producer->session->arguments, "key-field");
    bool has_nested = false;
    input->json.size = 0;
    struct esk_json_writer writer = esk_json_writer(&input->json);
    esk_json_open_object(&writer);
    for (size_t i = 0; i < input->column_count; i++) {
        has_nested |= (input->columns[i].takes & ESK_COLUMN_NESTED) != 0;
        esk_json_write_key_bytes(&writer, input->columns[i].name);
        esk_json_write_text(&writer, "");
    }
    esk_json_close_object(&writer);
    struct esk_slice json = padded(&input->json), key;
    struct esk_json_value root;
    return path == NULL || has_nested ||
                   (esk_json_document_parse(producer->document, json, &root, error) == ESK_OK &&
                    esk_json_path_text(path, json, &root, &producer->arena, &key, error) == ESK_OK)
               ? ESK_OK
               : esk_fail(error, ESK_ERR_INVALID,
                          "the header has no column for --key-field %s; letter case counts, and a "
                          "name with a dot needs quotes, as in .\"a.b\"",
                          path);
}

/* Another letter case matches only if the schema would refuse the name, and one field has it. */
static const struct esk_schema_column *find_field(const struct esk_schema_columns *fields,
                                                  struct esk_slice name) {
    const struct esk_schema_column *similar = NULL;
    size_t similar_count = 0;
    for (size_t i = 0; i < fields->count; i++) {
        const struct esk_schema_column *field = &fields->columns[i];
        if (esk_slice_equal(field->name, name) || esk_slice_equal(field->json_name, name)) {
            return field;
        }
        if (!fields->is_open && is_word(name, (const char *)field->name.data)) {
            similar = field;
            similar_count++;
        }
    }
    return similar_count == 1 ? similar : NULL;
}

static enum esk_err take_header(struct eski_csv_input *input, const struct esk_csv_row *row,
                                struct esk_error *error) {
    uint64_t mark = esk_arguments_number(input->producer->session->arguments, "decimal-mark");
    bool is_doubtful =
        mark == ESK_CSV_MARK_DETECT && esk_csv_reader_delimiter(input->reader) == ';';
    input->mark = is_doubtful ? ESK_CSV_MARK_DOUBT : (enum esk_csv_mark)mark;
    input->column_count = row->count;
    input->columns = esk_realloc(input->columns, row->count * sizeof *input->columns);
    for (size_t i = 0; i < row->count; i++) {
        struct esk_slice name = row->cells[i];
        const struct esk_schema_column *field = find_field(&input->fields, name);
        if (field == NULL && !input->fields.is_open) {
            return esk_fail(
                error, ESK_ERR_INVALID,
                "the column '%.*s' is no field of version %u of %s; rename or remove it",
                (int)name.size, (const char *)name.data, input->schema->version,
                input->schema->subject);
        }
        input->columns[i] =
            field != NULL ? *field
                          : (struct esk_schema_column){.name = name, .takes = ESK_COLUMN_TEXT};
        if (field != NULL && esk_slice_equal(field->json_name, name)) {
            input->columns[i].name = name;
        }
    }
    return check_key_column(input, error);
}

/* --- Rows --- */

static enum esk_err convert_row(struct eski_csv_input *input, const struct esk_csv_row *row,
                                struct esk_error *error) {
    input->json.size = input->encoded.size = 0;
    struct esk_json_writer writer = esk_json_writer(&input->json);
    esk_json_open_object(&writer);
    for (size_t i = 0; i < row->count; i++) {
        struct esk_slice name = input->columns[i].name;
        if (esk_csv_cell_to_json(&input->columns[i], row->cells[i], input->mark, &writer, error) !=
            ESK_OK) {
            esk_wrap(error, "%.*s", (int)name.size, (const char *)name.data);
            return ESK_ERR_INVALID;
        }
    }
    esk_json_close_object(&writer);
    const struct esk_schema_codec *codec =
        input->schema ? esk_tool_schema_codec(input->schema) : NULL;
    return codec == NULL ? ESK_OK
                         : esk_schema_encode(codec, &input->workspace, padded(&input->json),
                                             input->message, &input->encoded, error);
}

/* The pending rows are not sent, so that a short file can be corrected and sent again. */
static int fail(const struct eski_csv_input *input, const struct esk_error *error) {
    (void)esk_print_error(0, "%s%s %s", input->name, strncmp(error->text, "line ", 5) ? ":" : ",",
                          error->text);
    eski_produce_print_progress(input->producer, "stopped");
    return ESK_EXIT_FAILED;
}

static int take_event(struct eski_csv_input *input, enum esk_csv_event event,
                      const struct esk_csv_row *row, struct esk_error *error) {
    struct eski_produce_state *producer = input->producer;
    const struct esk_slice none = esk_slice("", 0);
    producer->origin = (struct eski_input_line){input->name, row->line};
    esk_arena_reset(&producer->arena);
    if (event == ESK_CSV_ROW && convert_row(input, row, error) == ESK_OK) {
        bool is_sum = is_word(row->cells[0], "total") || is_word(row->cells[0], "grand total") ||
                      is_word(row->cells[0], "sum");
        input->total_line = is_sum ? row->line : 0;
        return input->take_row(producer, padded(&input->json), NULL);
    }
    switch (event) {
    case ESK_CSV_HEADER:
        if (take_header(input, row, error) == ESK_OK) {
            return ESK_EXIT_DONE;
        }
        esk_wrap(error, "line %" PRIu64, row->line);
        return fail(input, error);
    case ESK_CSV_BLANK:
        return input->take_row(producer, none, NULL);
    case ESK_CSV_NOTE:
        return esk_print_error(ESK_EXIT_DONE, "%s: %s", input->name, error->text);
    case ESK_CSV_FAILED:
        return fail(input, error);
    default:
        if (row->last_line > row->line) {
            esk_wrap(error, "in the row that ends on line %" PRIu64, row->last_line);
        }
        return input->take_row(producer, none, error->text);
    }
}

static int take_events(struct eski_csv_input *input) {
    struct esk_csv_row row;
    struct esk_error error;
    int code = ESK_EXIT_DONE;
    for (enum esk_csv_event event;
         code == ESK_EXIT_DONE &&
         (event = esk_csv_reader_next(input->reader, &row, &error)) != ESK_CSV_WAIT;) {
        code = take_event(input, event, &row, &error);
    }
    return code;
}

int eski_csv_input_end(struct eski_csv_input *input) {
    if (input->reader == NULL) {
        return ESK_EXIT_DONE;
    }
    esk_csv_reader_feed(input->reader, esk_slice(NULL, 0), true);
    int code = take_events(input);
    if (code == ESK_EXIT_DONE && input->total_line != 0) {
        (void)esk_print_error(0,
                              "%s, line %" PRIu64 " looks like a sum, but it becomes a record too",
                              input->name, input->total_line);
    }
    esk_csv_reader_destroy(input->reader);
    input->reader = NULL;
    input->total_line = 0;
    return code;
}

int eski_csv_input_take(struct eski_csv_input *input, struct esk_slice line) {
    const struct esk_lines *lines = &input->producer->lines;
    if (lines->number == 1) {
        int code = eski_csv_input_end(input);
        if (code != ESK_EXIT_DONE) {
            return code;
        }
        input->reader = esk_csv_reader_create(input->options);
        input->name = esk_lines_name(lines);
        if (line.size >= 2 && memcmp(line.data, "{\"", 2) == 0) {
            (void)esk_print_error(0, "%s looks like JSON Lines, which needs no --csv", input->name);
        }
    }
    bool has_feed = lines->position > input->position + line.size;
    input->position = lines->position;
    esk_csv_reader_feed(input->reader, line, false);
    esk_csv_reader_feed(input->reader, esk_slice("\n", has_feed), false);
    return take_events(input);
}
