/* SPDX-License-Identifier: Apache-2.0 */
/* Turns rows into JSON objects. With a schema, each row is also encoded here, so that a row that
 * does not fit is skipped like any other bad row instead of failing its whole request.
 *
 * `esk consume --csv` writes the fields of all versions of a subject. A row of such a typed file
 * gets the newest version that has a field for each of its values, and adds none of its own. */
#include "esk/commands/produce/csv_table_private.h"

#include "base/text_file.h"
#include "esk/cli/json_path.h"
#include "esk/schemas/list.h"
#include "wire/json/validate.h"

#include <inttypes.h>
#include <stdlib.h>
#include <strings.h>

struct version {
    struct esk_tool_schema *schema; /* nullptr without --encode. */
    struct esk_schema_columns fields;
    struct esk_schema_column *columns; /* For each column. The name is nullptr if it is no field. */
};

struct eski_csv_table {
    struct eski_produce_state *producer;
    struct version *versions; /* The newest comes first. */
    size_t version_count;
    bool wants_history; /* The older versions may be used, and are not fetched yet. */
    struct esk_schema_list schemas;
    struct esk_slice message;
    struct esk_schema_workspace workspace;
    struct esk_buffer json, encoded;

    /* The current file: */
    struct esk_arena arena;
    size_t column_count;
    size_t bound_count; /* So many versions have `columns`. */
    bool is_typed, has_index;
};

/* --- The schemas --- */

static int fetch_schema(struct eski_csv_table *table, struct esk_tool_schema **schema) {
    struct eski_produce_state *producer = table->producer;
    struct esk_schema_frame frame = {.id = producer->request.schema_id};
    struct esk_json_value root, value;
    if (frame.id == 0) {
        char *path = esk_path("/topics/", producer->topic, "");
        int code = esk_retry_call(&producer->retry, "GET", path, esk_slice(nullptr, 0), &root);
        free(path);
        path = esk_path("/subjects/", producer->topic, "-value/versions/latest");
        code = code == ESK_EXIT_DONE ? esk_schema_list_call(&table->schemas, "GET", path,
                                                            esk_slice(nullptr, 0), &value)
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
    int code = esk_schema_list_fetch_named(&table->schemas, &frame, schema);
    return code == ESK_EXIT_DONE && *schema == nullptr ? esk_schema_list_refuse(&table->schemas)
                                                       : code;
}

static enum esk_err add_version(struct eski_csv_table *table, struct esk_tool_schema *schema,
                                struct esk_error *error) {
    struct esk_arena *arena = &table->schemas.arena;
    struct version version = {.schema = schema, .fields.is_open = true};
    enum esk_err err = schema == nullptr
                           ? ESK_OK
                           : esk_schema_columns(schema->type, esk_tool_schema_source(schema, arena),
                                                table->message, arena, &version.fields, error);
    if (err == ESK_OK) {
        table->versions = esk_realloc(table->versions, (table->version_count + 1) * sizeof version);
        table->versions[table->version_count++] = version;
    }
    return err;
}

static enum esk_err fetch_history(struct eski_csv_table *table, struct esk_error *error) {
    struct esk_tool_versions history;
    char *subject = esk_text_format("%s-value", table->producer->topic);
    int code = esk_schema_list_fetch_subject(&table->schemas, subject, true, &history);
    free(subject);
    table->wants_history = false;
    for (size_t i = history.count; i-- > 0;) {
        if (history.schemas[i]->id != table->versions[0].schema->id) {
            (void)add_version(table, history.schemas[i], error);
        }
    }
    return code == ESK_EXIT_DONE
               ? ESK_OK
               : esk_fail(error, ESK_ERR_IO, "the schema's older versions cannot be read");
}

int eski_csv_table_create(struct eski_produce_state *producer, struct eski_csv_table **result) {
    const struct esk_produce_request *request = &producer->request;
    struct eski_csv_table *table = *result = esk_alloc(sizeof *table);
    struct esk_tool_schema *schema = nullptr;
    struct esk_error error;
    *table = (struct eski_csv_table){
        .producer = producer,
        /* A conditional append is one request, which names one schema. */
        .wants_history = request->encodes && request->schema_id == 0 && !request->is_conditional,
        .schemas.retry = &producer->retry,
        .message = esk_slice_text(request->message != nullptr ? request->message : ""),
        .workspace.unions = eski_produce_unions(producer),
    };
    int code = request->encodes ? fetch_schema(table, &schema) : ESK_EXIT_DONE;
    return add_version(table, schema, &error) == ESK_OK
               ? code
               : esk_print_error(ESK_EXIT_FAILED, "the schema with the id %u cannot take rows: %s",
                                 request->schema_id, error.text);
}

void eski_csv_table_destroy(struct eski_csv_table *table) {
    esk_buffer_fini(&table->json);
    esk_buffer_fini(&table->encoded);
    esk_schema_workspace_fini(&table->workspace);
    esk_schema_list_fini(&table->schemas);
    esk_arena_fini(&table->arena);
    free(table->versions);
    free(table);
}

/* --- Headers --- */

const struct esk_schema_column *eski_csv_table_field(const struct eski_csv_table *table,
                                                     size_t column) {
    for (size_t i = 0; i < table->bound_count; i++) {
        if (table->versions[i].columns[column].name.data != nullptr) {
            return &table->versions[i].columns[column];
        }
    }
    return nullptr;
}

static struct esk_slice padded(struct esk_buffer *json) {
    memset(esk_buffer_grow(json, ESK_JSON_PADDING), 0, ESK_JSON_PADDING);
    return esk_buffer_slice(json);
}

/* A path into a nested value can be checked only in each row. */
static enum esk_err check_key_column(struct eski_csv_table *table, struct esk_error *error) {
    struct eski_produce_state *producer = table->producer;
    const char *path = esk_arguments_text(producer->session->arguments, "key-field");
    bool has_nested = false;
    table->json.size = 0;
    struct esk_json_writer writer = esk_json_writer(&table->json);
    esk_json_open_object(&writer);
    for (size_t i = 0; i < table->column_count; i++) {
        const struct esk_schema_column *field = eski_csv_table_field(table, i);
        if (field == nullptr) {
            continue;
        }
        has_nested |= (field->takes & ESK_COLUMN_NESTED) != 0;
        esk_json_write_key_bytes(&writer, field->name);
        esk_json_write_text(&writer, "");
    }
    esk_json_close_object(&writer);
    struct esk_slice json = padded(&table->json), key;
    struct esk_json_value root;
    return path == nullptr || has_nested ||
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
    const struct esk_schema_column *similar = nullptr;
    size_t similar_count = 0;
    for (size_t i = 0; i < fields->count; i++) {
        const struct esk_schema_column *field = &fields->columns[i];
        if (esk_slice_equal(field->name, name) || esk_slice_equal(field->json_name, name)) {
            return field;
        }
        if (!fields->is_open &&
            strcasecmp((const char *)name.data, (const char *)field->name.data) == 0) {
            similar = field;
            similar_count++;
        }
    }
    return similar_count == 1 ? similar : nullptr;
}

/* A name also matches without its surrounding blanks, and without the guard in '@type. */
static struct esk_schema_column bind_column(struct eski_csv_table *table,
                                            const struct version *version, struct esk_slice name) {
    const struct esk_schema_column *field = find_field(&version->fields, name);
    if (field == nullptr) {
        const char *word = esk_text_trim(esk_arena_text(&table->arena, name), ESK_BLANKS_INVISIBLE);
        field = find_field(&version->fields, esk_slice_text(word + (*word == '\'')));
    }
    struct esk_schema_column column = field != nullptr ? *field : (struct esk_schema_column){0};
    column.name = esk_slice_equal(column.json_name, name) ? column.json_name : column.name;
    column.takes |=
        table->is_typed && table->workspace.unions == ESK_UNIONS_NAMED ? ESK_COLUMN_NESTED : 0;
    return column;
}

/* Handles a column that no version declares. */
static enum esk_err bind_other(struct eski_csv_table *table, size_t column, struct esk_slice name,
                               struct esk_error *error) {
    const struct version *newest = table->versions;
    if (!newest->fields.is_open) {
        return esk_fail(error, ESK_ERR_INVALID,
                        "the column '%.*s' is no field of version %u of %s; rename or remove it",
                        (int)name.size, (const char *)name.data, newest->schema->version,
                        newest->schema->subject);
    }
    for (size_t i = 0; i < table->bound_count; i++) {
        table->versions[i].columns[column] =
            (struct esk_schema_column){.name = esk_arena_copy(&table->arena, name),
                                       .takes = ESK_COLUMN_TEXT | ESK_COLUMN_ANY,
                                       .prefers_absence = table->is_typed};
    }
    return ESK_OK;
}

enum esk_err eski_csv_table_bind(struct eski_csv_table *table, const struct esk_csv_row *header,
                                 struct esk_csv_dialect dialect, struct esk_error *error) {
    bool has_schema = table->versions[0].schema != nullptr;
    bool uses_history = dialect.is_typed && !dialect.has_index;
    enum esk_err err = uses_history && table->wants_history ? fetch_history(table, error) : ESK_OK;
    esk_arena_reset(&table->arena);
    table->is_typed = dialect.is_typed && has_schema;
    table->has_index = dialect.has_index;
    table->column_count = header->count;
    table->bound_count = uses_history ? table->version_count : 1;
    for (struct version *at = table->versions; at < table->versions + table->bound_count; at++) {
        at->columns = esk_arena_alloc_array(&table->arena, header->count, sizeof *at->columns);
        for (size_t i = 0; i < header->count; i++) {
            at->columns[i] = bind_column(table, at, header->cells[i]);
        }
    }
    for (size_t i = dialect.has_index && has_schema; err == ESK_OK && i < header->count; i++) {
        err =
            eski_csv_table_field(table, i) ? ESK_OK : bind_other(table, i, header->cells[i], error);
    }
    err = err == ESK_OK ? check_key_column(table, error) : err;
    if (err != ESK_OK) {
        esk_wrap(error, "line %" PRIu64, header->line);
    }
    return err;
}

/* --- Rows --- */

/* Programs that quote every cell write typed headers too, so the last way ignores the quotes. */
enum way { EXACT, WITH_DEFAULTS, UNTYPED };

/* Returns ESK_ERR_CONFLICT if the row fails only because a value fits several branches of a union.
 * No other reading of the row may be tried then, because it would store another value. */
static enum esk_err encode(struct eski_csv_table *table, const struct esk_schema_codec *codec,
                           struct esk_error *error) {
    struct esk_schema_workspace *workspace = &table->workspace;
    const struct esk_slice json = padded(&table->json);
    if (esk_schema_encode(codec, workspace, json, table->message, &table->encoded, error) ==
        ESK_OK) {
        return ESK_OK;
    }
    if (workspace->unions != ESK_UNIONS_STRICT) {
        return ESK_ERR_INVALID;
    }
    struct esk_error ignored;
    workspace->unions = ESK_UNIONS_PLAIN;
    const enum esk_err err =
        esk_schema_encode(codec, workspace, json, table->message, &table->encoded, &ignored);
    workspace->unions = ESK_UNIONS_STRICT;
    return err == ESK_OK ? ESK_ERR_CONFLICT : ESK_ERR_INVALID;
}

static enum esk_err convert(struct eski_csv_table *table, const struct version *version,
                            enum way way, const struct esk_csv_row *row, enum esk_csv_mark mark,
                            struct esk_error *error) {
    table->json.size = table->encoded.size = 0;
    struct esk_json_writer writer = esk_json_writer(&table->json);
    esk_json_open_object(&writer);
    for (size_t i = 0; i < row->count; i++) {
        const struct esk_schema_column *own = &version->columns[i],
                                       *any = eski_csv_table_field(table, i);
        const struct esk_csv_cell cell = {row->cells[i], way == UNTYPED      ? ESK_CSV_UNTYPED
                                                         : row->is_quoted[i] ? ESK_CSV_QUOTED
                                                                             : ESK_CSV_BARE};
        size_t size = table->json.size;
        if (own->name.data == nullptr) {
            if (any == nullptr || (cell.text.size == 0 && !(cell.quoting == ESK_CSV_QUOTED &&
                                                            esk_csv_takes_empty_text(any)))) {
                continue;
            }
            if (way != UNTYPED) {
                return ESK_ERR_NOT_FOUND;
            }
            own = any; /* The codec judges the unknown field. */
        }
        struct esk_schema_column field = *own;
        bool is_declared = field.json_name.data != nullptr;
        field.prefers_absence &= is_declared || way != UNTYPED;
        if (esk_csv_cell_to_json(&field, cell, mark, &writer, error) != ESK_OK) {
            esk_wrap(error, "%.*s", (int)own->name.size, (const char *)own->name.data);
            return ESK_ERR_INVALID;
        }
        if (way == EXACT && table->json.size == size &&
            (!own->prefers_absence || own->zero.data != nullptr)) {
            return ESK_ERR_NOT_FOUND;
        }
    }
    esk_json_close_object(&writer);
    const struct esk_schema_codec *codec =
        version->schema ? esk_tool_schema_codec(version->schema) : nullptr;
    return codec == nullptr ? ESK_OK : encode(table, codec, error);
}

static enum esk_err convert_any(struct eski_csv_table *table, enum way way,
                                const struct esk_csv_row *row, enum esk_csv_mark mark,
                                struct eski_csv_value *value, struct esk_error *error) {
    for (size_t i = 0; i < (way == UNTYPED ? 1 : table->bound_count); i++) {
        const struct esk_tool_schema *schema = table->versions[i].schema;
        const enum esk_err err = i == 0 || !schema->is_deleted
                                     ? convert(table, &table->versions[i], way, row, mark, error)
                                     : ESK_ERR_NOT_FOUND;
        if (err == ESK_OK) {
            *value = (struct eski_csv_value){padded(&table->json), schema ? schema->id : 0,
                                             i > 0 ? schema->version : 0};
        }
        if (err == ESK_OK || err == ESK_ERR_CONFLICT) {
            return err;
        }
    }
    return ESK_ERR_NOT_FOUND;
}

static bool takes_only_numbers(const struct eski_csv_table *table, size_t column) {
    struct esk_schema_column all = {0};
    for (size_t i = 0; i < table->bound_count; i++) {
        all.takes |= table->versions[i].columns[column].takes;
    }
    return (all.takes & ESK_COLUMN_INTEGER) != 0 && !esk_csv_takes_empty_text(&all);
}

/* Database tools quote their headers too, and then all cells or as few as possible. Their quotes
 * say nothing about types. esk leaves text bare only in a row that repeats the header. */
static bool is_quoted_by_type(const struct eski_csv_table *table, const struct esk_csv_row *row) {
    struct esk_json_fault fault;
    for (size_t i = 0; i < row->count; i++) {
        struct esk_slice cell = row->cells[i];
        if (row->is_quoted[i] ? takes_only_numbers(table, i) && esk_csv_is_number(cell)
                              : cell.size > 0 && !esk_json_validate(cell, &fault) &&
                                    !esk_slice_equal(cell, eski_csv_table_field(table, i)->name)) {
            return false;
        }
    }
    return true;
}

enum esk_err eski_csv_table_convert(struct eski_csv_table *table, const struct esk_csv_row *row,
                                    enum esk_csv_mark mark, struct eski_csv_value *value,
                                    struct esk_error *error) {
    bool is_typed = table->is_typed && (table->has_index || is_quoted_by_type(table, row));
    enum esk_err err = ESK_ERR_NOT_FOUND;
    for (enum way way = is_typed ? EXACT : UNTYPED; way <= UNTYPED && err == ESK_ERR_NOT_FOUND;
         way++) {
        err = convert_any(table, way, row, mark, value, error);
    }
    return err == ESK_OK ? ESK_OK : ESK_ERR_INVALID;
}

bool eski_csv_table_convert_blank(struct eski_csv_table *table, const struct esk_csv_row *row,
                                  struct eski_csv_value *value) {
    struct esk_error error;
    return table->is_typed && row->count == table->column_count && row->cells[0].size == 0 &&
           esk_csv_takes_empty_text(eski_csv_table_field(table, row->count - 1)) &&
           convert_any(table, EXACT, row, ESK_CSV_MARK_UNKNOWN, value, &error) == ESK_OK;
}
