/* SPDX-License-Identifier: Apache-2.0 */
/* Gives options the same names and values in a .proto text and in its descriptor. The options of a
 * definition are encoded, merged, and printed again. `(a).b = 1, (a).c = 2` thus becomes
 * `(a) = { b: 1 c: 2 }`. An option without a definition is left as it is. */
#include "schema/protobuf/options_private.h"

struct adder {
    struct eski_proto_set *set;
    struct eski_proto_option **list;
    const char *prefix;
    enum esk_err err;
};

static bool add_options(void *context, const struct eski_proto_field *field,
                        const struct esk_slice *values, size_t count) {
    struct adder *adder = context;
    struct esk_buffer name = {0};
    esk_buffer_append_text(&name, adder->prefix);
    eski_proto_print_field_name(&name, field, "()");
    for (size_t i = 0; adder->err == ESK_OK && i < count; i++) {
        /* Each option has its own copy of the name, so that the arena bounds the printed size. */
        const struct esk_slice own = eski_proto_copy(adder->set, esk_buffer_slice(&name));
        const struct esk_slice value = eski_proto_copy(adder->set, values[i]);
        adder->err = own.data != nullptr && value.data != nullptr
                         ? eski_proto_add_option(adder->set, adder->list, own, value)
                         : ESK_ERR_TOO_LARGE;
    }
    esk_buffer_fini(&name);
    return adder->err == ESK_OK;
}

/* Also reserves the room that add_options needs for the further values of a packed option. */
static bool is_option(void *set, const struct eski_proto_field *field,
                      const struct esk_slice *values, size_t count) {
    const size_t scope_size = field->scope != nullptr ? field->scope->full_name.size : 0;
    uint64_t repeated = 0;
    for (size_t i = 1; i < count; i++) {
        repeated += scope_size + field->name.size + values[i].size + ESKI_PROTO_OPTION_BYTES;
    }
    return field->number != ESKI_UNINTERPRETED_OPTION && eski_proto_may_repeat(set, repeated);
}

/* Appends the encoded option to `encoded`, or its features to `features`, which are printed one by
 * one. Returns false if the option cannot be printed from its encoding. */
static bool collect(const struct eski_proto_message *scope, enum eski_proto_options of,
                    const struct eski_proto_option *option, struct esk_buffer *encoded,
                    struct esk_buffer *features) {
    struct eski_proto_set *set = scope->file->set;
    const struct eski_proto_message *type = eski_proto_options_type(set, of);
    const size_t start = encoded->size;
    if (!eski_proto_encode_option(scope, of, option, encoded)) {
        return false;
    }
    const struct esk_slice bytes = esk_slice(encoded->data + start, encoded->size - start);
    const bool is_known = eski_proto_visit_fields(set, type, bytes, is_option, set);
    const struct eski_proto_field *field =
        eski_proto_field_by_name(scope, type, esk_slice_text("features"), false);
    struct esk_reader reader = esk_reader(bytes);
    struct eski_proto_item item;
    const bool is_feature = is_known && field != nullptr && eski_proto_next_item(&reader, &item) &&
                            item.number == field->number;
    if (is_feature && item.bytes.size > 0) {
        eski_append(features, item.bytes);
    }
    encoded->size = is_known && !is_feature ? encoded->size : start;
    return is_known;
}

static enum esk_err normalize(const struct eski_proto_message *scope, enum eski_proto_options of,
                              struct eski_proto_option **list) {
    struct eski_proto_set *set = scope->file->set;
    struct esk_buffer all = eski_proto_options_in_order(*list), encoded = {0}, features = {0};
    const struct eski_proto_option *options = (const void *)all.data;
    struct eski_proto_option *normal = nullptr;
    struct adder adder = {.set = set, .list = &normal, .prefix = ""};
    for (size_t i = 0; adder.err == ESK_OK && i < all.size / sizeof *options; i++) {
        if (eski_proto_option_is_pseudo(of, &options[i]) ||
            !collect(scope, of, &options[i], &encoded, &features)) {
            adder.err = eski_proto_add_option(set, &normal, options[i].name, options[i].value);
            if (adder.err == ESK_OK) {
                normal->encoded = options[i].encoded;
            }
        }
    }
    bool is_whole = encoded.size == 0 ||
                    eski_proto_visit_fields(set, eski_proto_options_type(set, of),
                                            esk_buffer_slice(&encoded), add_options, &adder);
    adder.prefix = "features.";
    is_whole = is_whole &&
               (features.size == 0 ||
                eski_proto_visit_fields(set, eski_proto_options_type(set, ESKI_PROTO_OF_FEATURES),
                                        esk_buffer_slice(&features), add_options, &adder));
    *list = is_whole ? normal : *list; /* It is not whole after ESKI_PROTO_STEPS_MAX. */
    esk_buffer_fini(&all);
    esk_buffer_fini(&encoded);
    esk_buffer_fini(&features);
    return adder.err;
}

static enum esk_err normalize_enums(const struct eski_proto_message *scope,
                                    struct eski_proto_enum *type, bool is_service) {
    enum esk_err err = ESK_OK;
    for (; err == ESK_OK && type != nullptr; type = type->next) {
        err = normalize(scope, is_service ? ESKI_PROTO_OF_SERVICE : ESKI_PROTO_OF_ENUM,
                        &type->options);
        for (struct eski_proto_value *value = type->values; err == ESK_OK && value != nullptr;
             value = value->next) {
            err = normalize(scope, is_service ? ESKI_PROTO_OF_METHOD : ESKI_PROTO_OF_VALUE,
                            &value->options);
        }
    }
    return err;
}

static enum esk_err normalize_members(struct eski_proto_message *scope) {
    struct eski_proto_field *lists[2] = {scope->fields, scope->extensions};
    enum esk_err err =
        normalize(scope, scope->parent == nullptr ? ESKI_PROTO_OF_FILE : ESKI_PROTO_OF_MESSAGE,
                  &scope->options);
    for (size_t i = 0; i < 2; i++) {
        for (struct eski_proto_field *field = lists[i]; err == ESK_OK && field != nullptr;
             field = field->next) {
            err = normalize(scope, ESKI_PROTO_OF_FIELD, &field->options);
        }
    }
    for (struct eski_proto_oneof *oneof = scope->oneofs; err == ESK_OK && oneof != nullptr;
         oneof = oneof->next) {
        err = normalize(scope, ESKI_PROTO_OF_ONEOF, &oneof->options);
    }
    for (struct eski_proto_reserved *range = scope->reserved; err == ESK_OK && range != nullptr;
         range = range->next) {
        err = normalize(scope, ESKI_PROTO_OF_RANGE, &range->options);
    }
    err = err ? err : normalize_enums(scope, scope->enums, false);
    for (struct eski_proto_message *message = scope->messages; err == ESK_OK && message != nullptr;
         message = message->next) {
        err = normalize_members(message);
    }
    return err;
}

enum esk_err eski_proto_normalize_all(struct eski_proto_set *set) {
    enum esk_err err = ESK_OK;
    for (struct eski_proto_file *file = set->files; err == ESK_OK && file != nullptr;
         file = file->next) {
        err = normalize_members(&file->top);
        err = err ? err : normalize_enums(&file->top, file->services, true);
    }
    return err;
}
