/* SPDX-License-Identifier: Apache-2.0 */
/* Implements Avro's schema resolution: checks that a reader with the newer schema can read every
 * value written with the older schema.
 *
 * - Fields match by name or by an alias of the reader's field. A new field needs a default, and a
 *   removed field is skipped.
 * - int can be read as long, float or double, long as float or double, and float as double. string
 *   and bytes are interchangeable.
 * - Named types match by name, ignoring namespaces, or by an alias. An enum must keep the old
 *   symbols or have a default. A fixed must keep its size.
 * - Each branch of the writer's union needs a reader branch: the branch with the same type and
 *   name, or else the first branch that matches.
 * - A logical type may be added or removed but not changed. A decimal must keep its scale, because
 *   12.34 could otherwise be read as 0.1234. Its precision may grow, which changes no value.
 *
 * A pair of named types that has been seen before counts as readable, which terminates cycles. This
 * is safe because the first mismatch ends the whole comparison. */
#include "schema/avro/avro_private.h"

#include <inttypes.h>
#include <stdio.h>

#define PAIRS_MAX 1000000
/* The most union branches and aliases that one comparison examines, which takes about a second. */
#define STEPS_MAX 100000000
#define DEPTH_MAX 5000 /* The deepest nesting of distinct types; needs 2 MB of stack. */

struct comparison {
    struct esk_map seen; /* The pairs of named types already visited. */
    struct esk_buffer path;
    unsigned depth;
    size_t pairs;
    uint64_t steps;
    bool is_over; /* A work limit was exceeded. */
    struct esk_error *error;
};

static bool readable(struct comparison *comparison, const struct eski_avro *reader,
                     const struct eski_avro *writer);

/* --- error messages --- */

static void describe(const struct eski_avro *type, char text[256]) {
    if (type->logical.size > 0 && type->precision > 0) {
        (void)snprintf(text, 256, "decimal(%" PRIu64 ",%" PRIu64 ")", type->precision, type->scale);
    } else if (type->logical.size > 0) {
        (void)snprintf(text, 256, "%.*s", type->logical.size > 200 ? 200 : (int)type->logical.size,
                       (const char *)type->logical.data);
    } else if (type->full_name.size > 0) {
        (void)snprintf(text, 256, "%s %.*s", eski_avro_kind_names[type->kind],
                       type->full_name.size > 200 ? 200 : (int)type->full_name.size,
                       (const char *)type->full_name.data);
    } else {
        (void)snprintf(text, 256, "%s", eski_avro_kind_names[type->kind]);
    }
}

/* Formats the current location as a quoted path, or as "the schema" at the root. */
static void place(const struct comparison *comparison, char text[256]) {
    const struct esk_buffer *path = &comparison->path;
    if (path->size == 0) {
        (void)snprintf(text, 256, "the schema");
        return;
    }
    (void)snprintf(text, 256, "'%.*s'", path->size > 250 ? 250 : (int)path->size,
                   (const char *)path->data);
}

[[gnu::noinline]]
static bool changed(struct comparison *comparison, const struct eski_avro *reader,
                    const struct eski_avro *writer) {
    char where[256];
    char from[256];
    char to[256];
    describe(writer, from);
    describe(reader, to);
    place(comparison, where);
    (void)eski_incompatible(comparison->error, "type of %s changes from %s to %s", where, from, to);
    return false;
}

[[gnu::noinline]]
static bool about(struct comparison *comparison, const char *format, struct esk_slice name) {
    char text[300];
    (void)snprintf(text, sizeof text, format, name.size > 200 ? 200 : (int)name.size,
                   (const char *)name.data);
    (void)eski_incompatible(comparison->error, "%s", text);
    return false;
}

[[gnu::noinline]]
static bool not_taken(struct comparison *comparison, const struct eski_avro *writer) {
    char where[256];
    char text[256];
    place(comparison, where);
    describe(writer, text);
    (void)eski_incompatible(comparison->error, "%s no longer takes %s", where, text);
    return false;
}

/* --- Avro's rules for schema resolution --- */

static bool readable_below(struct comparison *comparison, struct esk_slice step,
                           const struct eski_avro *reader, const struct eski_avro *writer) {
    size_t size = comparison->path.size;
    if (size > 0 && step.size > 0 && step.data[0] != '[') {
        esk_buffer_u8(&comparison->path, '.');
    }
    eski_append(&comparison->path, step);
    bool result = readable(comparison, reader, writer);
    comparison->path.size = size;
    return result;
}

static bool promotes(enum eski_avro_kind writer, enum eski_avro_kind reader) {
    switch (writer) {
    case ESKI_AVRO_INT:
        return reader == ESKI_AVRO_LONG || reader == ESKI_AVRO_FLOAT || reader == ESKI_AVRO_DOUBLE;
    case ESKI_AVRO_LONG:
        return reader == ESKI_AVRO_FLOAT || reader == ESKI_AVRO_DOUBLE;
    case ESKI_AVRO_FLOAT:
        return reader == ESKI_AVRO_DOUBLE;
    case ESKI_AVRO_STRING:
        return reader == ESKI_AVRO_BYTES;
    case ESKI_AVRO_BYTES:
        return reader == ESKI_AVRO_STRING;
    default:
        return false;
    }
}

/* Returns whether the names are equal without their namespaces, or a reader's alias equals the
 * writer's full name. */
static bool names_match(const struct eski_avro *reader, const struct eski_avro *writer) {
    if (esk_slice_equal(reader->name, writer->name)) {
        return true;
    }
    for (size_t i = 0; i < reader->aliases.count; i++) {
        if (esk_slice_equal(reader->aliases.names[i], writer->full_name)) {
            return true;
        }
    }
    return false;
}

static const struct eski_avro_field *find_field(const struct esk_map *names,
                                                const struct eski_avro_field *field) {
    const struct eski_avro_field *found = esk_map_get(names, field->name);
    for (size_t i = 0; found == nullptr && i < field->aliases.count; i++) {
        found = esk_map_get(names, field->aliases.names[i]);
    }
    return found;
}

static bool readable_record(struct comparison *comparison, const struct eski_avro *reader,
                            const struct eski_avro *writer) {
    struct esk_map names;
    bool result = true;
    esk_map_init(&names);
    for (size_t i = 0; i < writer->field_count; i++) {
        esk_map_put(&names, writer->fields[i].name, &writer->fields[i]);
    }
    for (size_t i = 0; result && i < reader->field_count; i++) {
        const struct eski_avro_field *field = &reader->fields[i];
        const struct eski_avro_field *written = find_field(&names, field);
        if (written != nullptr) {
            result = readable_below(comparison, field->name, field->type, written->type);
        } else if (!field->has_default) {
            struct esk_slice name = field->name;
            size_t size = comparison->path.size;
            if (size > 0) {
                esk_buffer_u8(&comparison->path, '.');
            }
            eski_append(&comparison->path, name);
            result = about(comparison, "new schema adds field '%.*s' without a default",
                           esk_buffer_slice(&comparison->path));
            comparison->path.size = size;
        }
    }
    esk_map_fini(&names);
    return result;
}

static bool readable_enum(struct comparison *comparison, const struct eski_avro *reader,
                          const struct eski_avro *writer) {
    if (reader->default_symbol.size > 0) {
        return true;
    }
    struct esk_map symbols;
    bool result = true;
    esk_map_init(&symbols);
    for (size_t i = 0; i < reader->symbols.count; i++) {
        esk_map_put(&symbols, reader->symbols.names[i], &symbols);
    }
    for (size_t i = 0; result && i < writer->symbols.count; i++) {
        if (esk_map_get(&symbols, writer->symbols.names[i]) == nullptr) {
            result = about(comparison, "new schema removes the enum symbol '%.*s'",
                           writer->symbols.names[i]);
        }
    }
    esk_map_fini(&symbols);
    return result;
}

static bool readable_named(struct comparison *comparison, const struct eski_avro *reader,
                           const struct eski_avro *writer) {
    const void *const pair[2] = {reader, writer};
    if (!names_match(reader, writer)) {
        return changed(comparison, reader, writer);
    }
    if (esk_map_put(&comparison->seen, esk_slice(pair, sizeof pair), comparison) != nullptr) {
        return true;
    }
    if (reader->kind == ESKI_AVRO_RECORD) {
        return readable_record(comparison, reader, writer);
    }
    if (reader->kind == ESKI_AVRO_ENUM) {
        return readable_enum(comparison, reader, writer);
    }
    return reader->size_bytes == writer->size_bytes ||
           about(comparison, "fixed '%.*s' changes its size", writer->full_name);
}

/* Returns the branch of the reader's union that matches the writer's type, or nullptr. */
static const struct eski_avro *find_branch(struct comparison *comparison,
                                           const struct eski_avro *reader,
                                           const struct eski_avro *writer) {
    comparison->steps += reader->branch_count;
    for (size_t i = 0; i < reader->branch_count; i++) {
        const struct eski_avro *branch = reader->branches[i];
        if (branch->kind == writer->kind && esk_slice_equal(branch->full_name, writer->full_name)) {
            return branch;
        }
    }
    for (size_t i = 0; i < reader->branch_count; i++) {
        const struct eski_avro *branch = reader->branches[i];
        comparison->steps += 1 + branch->aliases.count;
        if (comparison->steps > STEPS_MAX) {
            return nullptr; /* The next call of readable() reports the exceeded limit. */
        }
        if (branch->kind == writer->kind ? names_match(branch, writer)
                                         : promotes(writer->kind, branch->kind)) {
            return branch;
        }
    }
    return nullptr;
}

static bool readable_union(struct comparison *comparison, const struct eski_avro *reader,
                           const struct eski_avro *writer) {
    if (writer->kind == ESKI_AVRO_UNION) {
        for (size_t i = 0; i < writer->branch_count; i++) {
            if (!readable(comparison, reader, writer->branches[i])) {
                return false;
            }
        }
        return true;
    }
    const struct eski_avro *branch = find_branch(comparison, reader, writer);
    if (branch == nullptr && comparison->steps <= STEPS_MAX) {
        return not_taken(comparison, writer);
    }
    return readable(comparison, branch, writer);
}

/* Returns whether the logical types give a value the same meaning for reader and writer. */
static bool meanings_match(const struct eski_avro *reader, const struct eski_avro *writer) {
    if (reader->logical.size == 0 || writer->logical.size == 0) {
        return reader->kind == writer->kind || (reader->precision == 0 && writer->precision == 0);
    }
    return esk_slice_equal(reader->logical, writer->logical) &&
           reader->precision >= writer->precision && reader->scale == writer->scale;
}

static bool compare(struct comparison *comparison, const struct eski_avro *reader,
                    const struct eski_avro *writer) {
    if (reader->kind == ESKI_AVRO_UNION || writer->kind == ESKI_AVRO_UNION) {
        return readable_union(comparison, reader, writer);
    }
    if (!meanings_match(reader, writer)) {
        return changed(comparison, reader, writer);
    }
    if (reader->kind != writer->kind) {
        return promotes(writer->kind, reader->kind) || changed(comparison, reader, writer);
    }
    switch (reader->kind) {
    case ESKI_AVRO_RECORD:
    case ESKI_AVRO_ENUM:
    case ESKI_AVRO_FIXED:
        return readable_named(comparison, reader, writer);
    case ESKI_AVRO_ARRAY:
    case ESKI_AVRO_MAP:
        return readable_below(comparison, esk_slice_text("[]"), reader->element, writer->element);
    default:
        return true;
    }
}

static bool readable(struct comparison *comparison, const struct eski_avro *reader,
                     const struct eski_avro *writer) {
    if (comparison->is_over || ++comparison->pairs > PAIRS_MAX || comparison->steps > STEPS_MAX ||
        comparison->depth == DEPTH_MAX) {
        comparison->is_over = true;
        return false;
    }
    comparison->depth++;
    bool result = compare(comparison, reader, writer);
    comparison->depth--;
    return result;
}

enum esk_err eski_avro_backward(const struct esk_schema_source *newer,
                                const struct esk_schema_source *older, struct esk_error *error) {
    struct eski_avro_schema reader;
    struct eski_avro_schema writer;
    struct comparison comparison = {.error = error};
    enum esk_err err = eski_avro_init(&reader, newer, true, error);
    enum esk_err older_err = eski_avro_init(&writer, older, true, err ? nullptr : error);
    err = err ? err : older_err;
    esk_map_init(&comparison.seen);
    esk_buffer_init(&comparison.path);
    if (err == ESK_OK && !readable(&comparison, reader.root, writer.root)) {
        err = comparison.is_over
                  ? esk_fail(error, ESK_ERR_INVALID,
                             "schema: its types are too complex to compare; simplify it, or set "
                             "the subject's compatibility to NONE")
                  : ESK_ERR_CONFLICT;
    }
    esk_buffer_fini(&comparison.path);
    esk_map_fini(&comparison.seen);
    eski_avro_fini(&reader);
    eski_avro_fini(&writer);
    return err;
}
