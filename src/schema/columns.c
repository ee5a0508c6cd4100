/* SPDX-License-Identifier: Apache-2.0 */
/* Reads the columns from a codec's compiled schema. The result only guides the conversion of cells,
 * and the codec still judges each value, so a JSON Schema is followed only so far. */
#include "schema/columns.h"

#include "schema/avro/codec_private.h"
#include "schema/json/codec_private.h"
#include "schema/protobuf/codec_private.h"

#include <stdcountof.h>
#include <stdlib.h>

#define JSON_DEPTH_MAX 16
#define JSON_STEPS_MAX 1000000
#define NUMBER (ESK_COLUMN_INTEGER | ESK_COLUMN_FRACTION)
#define ANY 63u

struct table {
    struct esk_arena *arena;
    struct esk_buffer columns;
    struct esk_map names, required;
    unsigned steps;
};

static struct esk_slice keep(struct table *table, struct esk_slice text) {
    return text.data == nullptr ? text : esk_slice(esk_arena_text(table->arena, text), text.size);
}

static void add(struct table *table, struct esk_schema_column column) {
    if (esk_map_put(&table->names, column.name, table) == nullptr) {
        column.json_name = keep(table, column.json_name.data ? column.json_name : column.name);
        column.name = keep(table, column.name);
        column.zero = keep(table, column.zero);
        esk_buffer_append(&table->columns, &column, sizeof column);
    }
}

/* --- Avro --- */

static unsigned avro_takes(const struct eski_avro *type) {
    static const unsigned by_kind[] = {[ESKI_AVRO_NULL] = ESK_COLUMN_NULL,
                                       [ESKI_AVRO_BOOLEAN] = ESK_COLUMN_BOOL,
                                       [ESKI_AVRO_INT] = ESK_COLUMN_INTEGER,
                                       [ESKI_AVRO_LONG] = ESK_COLUMN_INTEGER,
                                       [ESKI_AVRO_FLOAT] = NUMBER,
                                       [ESKI_AVRO_DOUBLE] = NUMBER,
                                       [ESKI_AVRO_STRING] = ESK_COLUMN_TEXT,
                                       [ESKI_AVRO_BYTES] = ESK_COLUMN_BYTES,
                                       [ESKI_AVRO_RECORD] = ESK_COLUMN_NESTED,
                                       [ESKI_AVRO_ARRAY] = ESK_COLUMN_NESTED,
                                       [ESKI_AVRO_MAP] = ESK_COLUMN_NESTED,
                                       [ESKI_AVRO_UNION] = 0};
    /* A spreadsheet counts days from 1900 and Avro from 1970, so a date takes no number. */
    static const struct {
        const char *name;
        unsigned takes;
    } by_logical[] = {{"decimal", NUMBER},
                      {"big-decimal", NUMBER},
                      {"date", 0},
                      {"uuid", 0},
                      {"duration", ESK_COLUMN_NESTED}};
    for (size_t i = 0; i < countof(by_logical); i++) {
        if (esk_slice_equal(type->logical, esk_slice_text(by_logical[i].name))) {
            return by_logical[i].takes;
        }
    }
    unsigned takes = by_kind[type->kind];
    for (size_t i = 0; type->kind == ESKI_AVRO_UNION && i < type->branch_count; i++) {
        takes |= avro_takes(type->branches[i]);
    }
    return takes;
}

static bool list_avro(struct table *table, const struct eski_avro_schema *schema) {
    const struct eski_avro *root = schema->root;
    for (size_t i = 0; root->kind == ESKI_AVRO_RECORD && i < root->field_count; i++) {
        add(table, (struct esk_schema_column){.name = root->fields[i].name,
                                              .takes = avro_takes(root->fields[i].type)});
    }
    return root->kind == ESKI_AVRO_RECORD;
}

/* --- Protobuf --- */

static unsigned proto_takes(const struct eski_proto_member *field) {
    if (field->is_repeated || field->kind == ESKI_PROTO_MAP) {
        return ESK_COLUMN_NESTED;
    }
    switch (field->kind) {
    case ESKI_PROTO_STRING:
        return ESK_COLUMN_TEXT;
    case ESKI_PROTO_BYTES:
        return ESK_COLUMN_BYTES;
    case ESKI_PROTO_BOOL:
        return ESK_COLUMN_BOOL;
    case ESKI_PROTO_FLOAT:
    case ESKI_PROTO_DOUBLE:
        return NUMBER;
    case ESKI_PROTO_NAMED:
        return 0;
    case ESKI_PROTO_MESSAGE:
    case ESKI_PROTO_GROUP: {
        const struct eski_proto_table *type = field->type;
        bool is_wrapper = type->form == ESKI_FORM_UNWRAPPED && type->count == 1 &&
                          type->members[0].kind != ESKI_PROTO_MESSAGE;
        return is_wrapper                      ? proto_takes(&type->members[0])
               : type->form == ESKI_FORM_VALUE ? ESK_COLUMN_NESTED | ESK_COLUMN_ANY
                                               : ESK_COLUMN_NESTED;
    }
    default:
        return ESK_COLUMN_INTEGER;
    }
}

static struct esk_slice proto_zero(const struct eski_proto_member *field, unsigned takes) {
    if (!field->is_implicit || (takes & ESK_COLUMN_NESTED) != 0) {
        return esk_slice(nullptr, 0);
    }
    const struct eski_proto_member *first =
        field->kind == ESKI_PROTO_ENUM ? eski_proto_member_of(field->type, 0) : nullptr;
    return first != nullptr ? first->name
                            : esk_slice_text(takes == ESK_COLUMN_BOOL ? "false"
                                             : takes & (ESK_COLUMN_TEXT | ESK_COLUMN_BYTES) ? ""
                                                                                            : "0");
}

static bool list_proto(struct table *table, const struct eski_proto_tables *tables,
                       struct esk_slice name) {
    const struct eski_proto_file *file = eski_proto_indexed_file(&tables->own);
    const struct eski_proto_message *message = file->top.messages;
    if (name.size > 0) {
        message = eski_proto_message_of(&tables->own, file->package, name);
        message = message ? message : eski_proto_message_of(&tables->own, esk_slice("", 0), name);
    }
    const struct eski_proto_table *type =
        message != nullptr ? esk_map_get(&tables->by_name, message->full_name) : nullptr;
    if (type == nullptr || type->form != ESKI_FORM_PLAIN) {
        return false;
    }
    for (const struct eski_proto_field *at = message->fields; at != nullptr; at = at->next) {
        const struct eski_proto_member *field = eski_proto_member_of(type, at->number);
        if (field != nullptr) {
            unsigned takes = proto_takes(field);
            add(table, (struct esk_schema_column){field->name, field->json_name, takes,
                                                  !field->is_required, proto_zero(field, takes)});
        }
    }
    return true;
}

/* --- JSON Schema --- */

static unsigned takes_of_types(uint64_t mask) {
    static const unsigned by_type[] = {
        [ESK_JSON_NULL] = ESK_COLUMN_NULL,     [ESK_JSON_BOOL] = ESK_COLUMN_BOOL,
        [ESK_JSON_INT64] = ESK_COLUMN_INTEGER, [ESK_JSON_UINT64] = ESK_COLUMN_INTEGER,
        [ESK_JSON_REAL] = ESK_COLUMN_FRACTION, [ESK_JSON_STRING] = ESK_COLUMN_TEXT,
        [ESK_JSON_ARRAY] = ESK_COLUMN_NESTED,  [ESK_JSON_OBJECT] = ESK_COLUMN_NESTED};
    unsigned takes = 0;
    for (unsigned type = 0; type <= ESK_JSON_OBJECT; type++) {
        takes |= mask >> type & 1 ? by_type[type] : 0;
    }
    return takes;
}

static bool may_enter(struct table *table, const struct eski_json_node *node, unsigned depth) {
    return node != nullptr && depth < JSON_DEPTH_MAX && table->steps++ < JSON_STEPS_MAX;
}

static bool has_branches(const struct eski_json_rule *rule) {
    return rule->keyword == ESKI_KEY_ANY_OF || rule->keyword == ESKI_KEY_ONE_OF;
}

static bool has_parts(const struct eski_json_rule *rule) {
    return rule->keyword == ESKI_KEY_REF || rule->keyword == ESKI_KEY_ALL_OF;
}

static unsigned json_takes(struct table *table, const struct eski_json_node *node, unsigned depth) {
    unsigned takes = ANY;
    if (!may_enter(table, node, depth)) {
        return takes;
    }
    for (const struct eski_json_rule *rule = node->rules; rule != nullptr; rule = rule->next) {
        unsigned some = 0;
        struct esk_json_iterator each = esk_json_each(&rule->value);
        for (struct esk_json_value value;
             rule->keyword == ESKI_KEY_ENUM && esk_json_next_element(&each, &value);) {
            some |= takes_of_types(1u << value.type);
        }
        for (size_t i = 0; (has_branches(rule) || has_parts(rule)) && i < rule->child_count; i++) {
            unsigned child = json_takes(table, rule->children[i].node, depth + 1);
            some |= child;
            takes &= has_parts(rule) ? child : ANY;
        }
        takes &= rule->keyword == ESKI_KEY_TYPE    ? takes_of_types(rule->low)
                 : rule->keyword == ESKI_KEY_CONST ? takes_of_types(1u << rule->value.type)
                 : rule->keyword == ESKI_KEY_ENUM || has_branches(rule) ? some
                                                                        : ANY;
    }
    return takes;
}

static void collect_json(struct table *table, const struct eski_json_node *node, unsigned depth) {
    if (!may_enter(table, node, depth)) {
        return;
    }
    for (const struct eski_json_rule *rule = node->rules; rule != nullptr; rule = rule->next) {
        struct esk_json_iterator each = esk_json_each(&rule->value);
        for (struct esk_json_value name;
             rule->keyword == ESKI_KEY_REQUIRED && esk_json_next_element(&each, &name);) {
            if (name.type == ESK_JSON_STRING) {
                esk_map_put(&table->required, name.string, table);
            }
        }
        for (size_t i = 0; i < rule->child_count; i++) {
            const struct eski_json_child *child = &rule->children[i];
            if (rule->keyword == ESKI_KEY_PROPERTIES) {
                unsigned takes = json_takes(table, child->node, 0);
                add(table, (struct esk_schema_column){
                               .name = child->name,
                               .takes = takes == ANY ? ESK_COLUMN_TEXT | ESK_COLUMN_ANY : takes});
            } else if (has_branches(rule) || has_parts(rule)) {
                collect_json(table, child->node, depth + 1);
            }
        }
    }
}

static bool list_json(struct table *table, const struct eski_json_graph *graph) {
    collect_json(table, graph->root, 0);
    struct esk_schema_column *columns = (void *)table->columns.data;
    for (size_t i = 0; i < table->columns.size / sizeof *columns; i++) {
        columns[i].prefers_absence = esk_map_get(&table->required, columns[i].name) == nullptr;
    }
    return (json_takes(table, graph->root, 0) & ESK_COLUMN_NESTED) != 0;
}

enum esk_err esk_schema_columns(enum esk_schema_type type, struct esk_schema_source source,
                                struct esk_slice message, struct esk_arena *arena,
                                struct esk_schema_columns *columns, struct esk_error *error) {
    const struct eski_codec_kind *kind = type == ESK_SCHEMA_AVRO       ? &eski_avro_codec
                                         : type == ESK_SCHEMA_PROTOBUF ? &eski_proto_codec
                                                                       : &eski_json_codec;
    struct table table = {.arena = arena};
    void *state;
    enum esk_err err = kind->create(&source, &state, error);
    if (err == ESK_OK && !(type == ESK_SCHEMA_AVRO       ? list_avro(&table, state)
                           : type == ESK_SCHEMA_PROTOBUF ? list_proto(&table, state, message)
                                                         : list_json(&table, state))) {
        err = esk_fail(error, ESK_ERR_NOT_FOUND, "%s",
                       message.size > 0 ? "it has no such message"
                                        : "it describes no record with fields");
    }
    *columns = (struct esk_schema_columns){.count = table.columns.size / sizeof *columns->columns,
                                           .is_open = type == ESK_SCHEMA_JSON};
    if (columns->count > 0) {
        columns->columns = memcpy(esk_arena_alloc(arena, table.columns.size), table.columns.data,
                                  table.columns.size);
    }
    kind->destroy(state);
    esk_buffer_fini(&table.columns);
    esk_map_fini(&table.names);
    esk_map_fini(&table.required);
    return err;
}
