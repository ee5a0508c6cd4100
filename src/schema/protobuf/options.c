/* SPDX-License-Identifier: Apache-2.0 */
/* Decodes the options in descriptors, using the field numbers of descriptor.proto, into the form
 * that they have in .proto text. Any other field is named by its number, until normalize.c finds
 * its definition. */
#include "schema/protobuf/options_private.h"

#include <inttypes.h>

enum form {
    TEXT,
    TRUTH,
    NUMBER,
    FEATURES,
    WORDS, /* This form and all later forms are enums. */
    SPEEDS = WORDS,
    STRINGS,
    SCRIPTS,
    RETENTIONS,
    TARGETS,
    EFFECTS,
    CARDINALITIES,
    ENUMS,
    REPEATS,
    CHECKS,
    ENCODINGS,
    JSONS,
    STYLES,
    VISIBILITIES,
};

/* The value names of each enum form, indexed by value. */
static const char *const words[][11] = {
    [SPEEDS] = {nullptr, "SPEED", "CODE_SIZE", "LITE_RUNTIME"},
    [STRINGS] = {"STRING", "CORD", "STRING_PIECE"},
    [SCRIPTS] = {"JS_NORMAL", "JS_STRING", "JS_NUMBER"},
    [RETENTIONS] = {"RETENTION_UNKNOWN", "RETENTION_RUNTIME", "RETENTION_SOURCE"},
    [TARGETS] = {"TARGET_TYPE_UNKNOWN", "TARGET_TYPE_FILE", "TARGET_TYPE_EXTENSION_RANGE",
                 "TARGET_TYPE_MESSAGE", "TARGET_TYPE_FIELD", "TARGET_TYPE_ONEOF",
                 "TARGET_TYPE_ENUM", "TARGET_TYPE_ENUM_ENTRY", "TARGET_TYPE_SERVICE",
                 "TARGET_TYPE_METHOD"},
    [EFFECTS] = {"IDEMPOTENCY_UNKNOWN", "NO_SIDE_EFFECTS", "IDEMPOTENT"},
    [CARDINALITIES] = {nullptr, "EXPLICIT", "IMPLICIT", "LEGACY_REQUIRED"},
    [ENUMS] = {nullptr, "OPEN", "CLOSED"},
    [REPEATS] = {nullptr, "PACKED", "EXPANDED"},
    [CHECKS] = {nullptr, nullptr, "VERIFY", "NONE"},
    [ENCODINGS] = {nullptr, "LENGTH_PREFIXED", "DELIMITED"},
    [JSONS] = {nullptr, "ALLOW", "LEGACY_BEST_EFFORT"},
    [STYLES] = {nullptr, "STYLE2024", "STYLE_LEGACY", "STYLE2026"},
    [VISIBILITIES] = {nullptr, "EXPORT_ALL", "EXPORT_TOP_LEVEL", "LOCAL_ALL", "STRICT"},
};

struct row {
    uint16_t number;
    uint8_t form;
    const char *name;
};

static const struct row of_file[] = {
    {1, TEXT, "java_package"},
    {8, TEXT, "java_outer_classname"},
    {9, SPEEDS, "optimize_for"},
    {10, TRUTH, "java_multiple_files"},
    {11, TEXT, "go_package"},
    {16, TRUTH, "cc_generic_services"},
    {17, TRUTH, "java_generic_services"},
    {18, TRUTH, "py_generic_services"},
    {20, TRUTH, "java_generate_equals_and_hash"},
    {23, TRUTH, "deprecated"},
    {27, TRUTH, "java_string_check_utf8"},
    {31, TRUTH, "cc_enable_arenas"},
    {36, TEXT, "objc_class_prefix"},
    {37, TEXT, "csharp_namespace"},
    {39, TEXT, "swift_prefix"},
    {40, TEXT, "php_class_prefix"},
    {41, TEXT, "php_namespace"},
    {42, TRUTH, "php_generic_services"},
    {44, TEXT, "php_metadata_namespace"},
    {45, TEXT, "ruby_package"},
    {50, FEATURES, "features"},
    {0, 0, nullptr},
};
static const struct row of_message[] = {
    {1, TRUTH, "message_set_wire_format"},
    {2, TRUTH, "no_standard_descriptor_accessor"},
    {3, TRUTH, "deprecated"},
    {7, TRUTH, "map_entry"},
    {11, TRUTH, "deprecated_legacy_json_field_conflicts"},
    {12, FEATURES, "features"},
    {0, 0, nullptr},
};
static const struct row of_field[] = {
    {1, STRINGS, "ctype"},          {2, TRUTH, "packed"},
    {3, TRUTH, "deprecated"},       {5, TRUTH, "lazy"},
    {6, SCRIPTS, "jstype"},         {10, TRUTH, "weak"},
    {15, TRUTH, "unverified_lazy"}, {16, TRUTH, "debug_redact"},
    {17, RETENTIONS, "retention"},  {19, TARGETS, "targets"},
    {21, FEATURES, "features"},     {0, 0, nullptr},
};
static const struct row of_oneof[] = {{1, FEATURES, "features"}, {0, 0, nullptr}};
static const struct row of_enum[] = {
    {2, TRUTH, "allow_alias"},
    {3, TRUTH, "deprecated"},
    {6, TRUTH, "deprecated_legacy_json_field_conflicts"},
    {7, FEATURES, "features"},
    {0, 0, nullptr},
};
static const struct row of_value[] = {{1, TRUTH, "deprecated"},
                                      {2, FEATURES, "features"},
                                      {3, TRUTH, "debug_redact"},
                                      {0, 0, nullptr}};
static const struct row of_service[] = {
    {33, TRUTH, "deprecated"}, {34, FEATURES, "features"}, {0, 0, nullptr}};
static const struct row of_method[] = {{33, TRUTH, "deprecated"},
                                       {34, EFFECTS, "idempotency_level"},
                                       {35, FEATURES, "features"},
                                       {0, 0, nullptr}};
static const struct row of_range[] = {{50, FEATURES, "features"}, {0, 0, nullptr}};
static const struct row features[] = {
    {1, CARDINALITIES, "features.field_presence"},
    {2, ENUMS, "features.enum_type"},
    {3, REPEATS, "features.repeated_field_encoding"},
    {4, CHECKS, "features.utf8_validation"},
    {5, ENCODINGS, "features.message_encoding"},
    {6, JSONS, "features.json_format"},
    {7, STYLES, "features.enforce_naming_style"},
    {8, VISIBILITIES, "features.default_symbol_visibility"},
    {0, 0, nullptr},
};
static const struct row *const tables[] = {
    [ESKI_PROTO_OF_FILE] = of_file,       [ESKI_PROTO_OF_MESSAGE] = of_message,
    [ESKI_PROTO_OF_FIELD] = of_field,     [ESKI_PROTO_OF_ONEOF] = of_oneof,
    [ESKI_PROTO_OF_ENUM] = of_enum,       [ESKI_PROTO_OF_VALUE] = of_value,
    [ESKI_PROTO_OF_SERVICE] = of_service, [ESKI_PROTO_OF_METHOD] = of_method,
    [ESKI_PROTO_OF_RANGE] = of_range,     [ESKI_PROTO_OF_FEATURES] = features,
};

bool eski_proto_is_feature(struct esk_slice name) {
    for (const struct row *row = features; row->name != nullptr; row++) {
        if (esk_slice_equal(name, esk_slice_text(row->name))) {
            return true;
        }
    }
    return false;
}

/* Writes an extension or an unknown enum value as "#VALUE:HEX". */
static void write_unknown(struct esk_buffer *value, const struct eski_proto_item *item) {
    esk_buffer_format(value, "#%" PRIu64 ":", item->value);
    for (size_t i = 0; i < item->bytes.size; i++) {
        esk_buffer_format(value, "%02x", item->bytes.data[i]);
    }
}

static void write_value(struct esk_buffer *value, enum form form,
                        const struct eski_proto_item *item) {
    const char *word = form >= WORDS && item->value < 11 ? words[form][item->value] : nullptr;
    if (form == TEXT) {
        eski_proto_quote(value, item->bytes);
    } else if (form == TRUTH) {
        esk_buffer_append_text(value, item->value != 0 ? "true" : "false");
    } else if (word != nullptr) {
        esk_buffer_append_text(value, word);
    } else {
        write_unknown(value, item);
    }
}

/* Adds the option of one field. `encoded` is that field as the options message has it. */
static enum esk_err add_option(struct eski_proto_set *set, const struct row *row, bool is_feature,
                               const struct eski_proto_item *item, struct esk_slice encoded,
                               struct eski_proto_option **list) {
    struct esk_buffer text = {0};
    if (row->name != nullptr) {
        esk_buffer_append_text(&text, row->name);
    } else {
        esk_buffer_format(&text, "%s#%" PRIu64, is_feature ? "features." : "", item->number);
    }
    size_t size = text.size;
    if (row->name != nullptr) {
        write_value(&text, row->form, item);
    } else {
        write_unknown(&text, item);
    }
    struct esk_slice copy = eski_proto_copy(set, esk_buffer_slice(&text));
    esk_buffer_fini(&text);
    enum esk_err err = copy.data != nullptr && encoded.data != nullptr
                           ? eski_proto_add_option(set, list, esk_slice(copy.data, size),
                                                   esk_slice(copy.data + size, copy.size - size))
                           : ESK_ERR_TOO_LARGE;
    if (err == ESK_OK) {
        (*list)->encoded = encoded;
    }
    return err;
}

/* `outer` is the field that holds these features, or nullptr if `bytes` is an options message. */
static enum esk_err read_rows(struct eski_proto_set *set, const struct row *rows,
                              const struct row *outer, struct esk_slice bytes,
                              struct eski_proto_option **list) {
    struct esk_reader reader = esk_reader(bytes);
    struct eski_proto_item item;
    struct esk_buffer wrapped = {0};
    enum esk_err err = ESK_OK;
    for (const uint8_t *start = reader.at; err == ESK_OK && eski_proto_next_item(&reader, &item);
         start = reader.at) {
        struct esk_slice encoded = esk_slice(start, (size_t)(reader.at - start));
        const struct row *row = rows;
        while (row->name != nullptr && row->number != item.number) {
            row++;
        }
        if (outer != nullptr) {
            wrapped.size = 0;
            eski_proto_put_bytes(&wrapped, outer->number, encoded);
            encoded = eski_proto_copy(set, esk_buffer_slice(&wrapped));
        }
        if (row->name != nullptr && row->form == FEATURES) {
            err = read_rows(set, features, row, item.bytes, list);
        } else if (outer != nullptr || item.number != ESKI_UNINTERPRETED_OPTION ||
                   !eski_proto_read_uninterpreted(set, item.bytes, list)) {
            err = add_option(set, row, outer != nullptr, &item, encoded, list);
        }
    }
    esk_buffer_fini(&wrapped);
    return err;
}

enum esk_err eski_proto_read_options(struct eski_proto_set *set, enum eski_proto_options of,
                                     struct esk_slice bytes, struct eski_proto_option **list) {
    return read_rows(set, tables[of], nullptr, bytes, list);
}
