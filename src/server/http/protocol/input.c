/* SPDX-License-Identifier: Apache-2.0 */
/* Implements input.h. Unknown names are refused first. The fields are then read in the order of
 * their table, so the first fault in that order is reported. */
#include "server/http/protocol/input.h"

#include "model/names.h"
#include "server/http/protocol/fields.h"
#include "server/http/protocol/strict_private.h"
#include "wire/http/target.h"

#include <stdio.h>

/* The members of a JSON object, each at the index of its field. */
struct members {
    uint32_t given; /* One bit for each field. */
    struct esk_json_value values[ESK_INPUT_FIELDS_MAX];
};

/* Every generated array has this layout. */
struct array {
    uint8_t *items;
    uint32_t count;
};

static enum esk_err read_object(struct esk_request *request, const struct esk_input_shape *shape,
                                const struct esk_json_value *object, uint8_t *to,
                                struct esk_error *error);

/* --- Single values --- */

static enum esk_err store_choice(const struct esk_input_field *field, struct esk_slice text,
                                 uint8_t *choice, struct esk_error *error) {
    const char *const *words = field->choices;
    for (*choice = 0; words[*choice] != nullptr; ++*choice) {
        if (esk_slice_equal(text, esk_slice_text(words[*choice]))) {
            return ESK_OK;
        }
    }
    ESK_CLEANUP(esk_buffer_fini) struct esk_buffer all = {0};
    for (size_t i = 0; words[i] != nullptr; i++) {
        esk_buffer_format(&all, "%s%s", i == 0 ? "" : words[i + 1] ? ", " : " or ", words[i]);
    }
    return esk_fail(error, ESK_ERR_INVALID, "%s must be %.*s", field->name, (int)all.size,
                    (const char *)all.data);
}

/* Stores a text or a number, as the field's kind demands. A number is already in its range. */
static enum esk_err store(const struct esk_input_field *field, struct esk_slice text,
                          int64_t number, void *to, struct esk_error *error) {
    switch (field->kind) {
    case ESK_INPUT_FLAG:
        *(bool *)to = number != 0;
        return ESK_OK;
    case ESK_INPUT_UINT32:
        *(uint32_t *)to = (uint32_t)number;
        return ESK_OK;
    case ESK_INPUT_UINT64:
        *(uint64_t *)to = (uint64_t)number;
        return ESK_OK;
    case ESK_INPUT_CHOICE:
        return store_choice(field, text, to, error);
    default:
        *(struct esk_slice *)to = text;
        return field->kind == ESK_INPUT_TOPIC   ? esk_topic_name_check(text, error)
               : field->kind == ESK_INPUT_GROUP ? esk_id_check(text, "group", error)
                                                : ESK_OK;
    }
}

/* `name` stands for the value in messages. */
static enum esk_err read_value(struct esk_request *request, const struct esk_input_field *field,
                               const char *name, const struct esk_json_value *value, void *to,
                               struct esk_error *error) {
    struct esk_slice text = {0};
    int64_t number = 0;
    enum esk_err err = ESK_OK;
    switch (field->kind) {
    case ESK_INPUT_FLAG:
        if (value->type != ESK_JSON_BOOL) {
            return esk_fail(error, ESK_ERR_INVALID, "%s must be true or false", name);
        }
        number = value->boolean;
        break;
    case ESK_INPUT_UINT32:
    case ESK_INPUT_UINT64:
        err = esk_body_integer(name, value, field->low, field->high, &number, error);
        break;
    case ESK_INPUT_CHOICE:
        text = value->type == ESK_JSON_STRING ? value->string : text;
        break;
    case ESK_INPUT_OBJECT:
    case ESK_INPUT_JSON:
        if (value->type != ESK_JSON_OBJECT) {
            return esk_fail(error, ESK_ERR_INVALID, "%s must be an object, not %s", name,
                            esk_json_type_name(value->type));
        }
        if (field->kind == ESK_INPUT_JSON) {
            *(struct esk_json_value *)to = *value;
        } else if ((err = read_object(request, field->shape, value, to, error)) != ESK_OK) {
            esk_wrap(error, "%s", name);
        }
        return err;
    default:
        err = esk_body_text(name, value, &text, error);
        err = err ? err : esk_request_keep(request, &text, error);
    }
    return err ? err : store(field, text, number, to, error);
}

/* --- Arrays and objects --- */

static enum esk_err refuse_array(const struct esk_input_field *field, bool is_array,
                                 struct esk_error *error) {
    const char *elements = field->kind == ESK_INPUT_OBJECT  ? "objects"
                           : field->kind == ESK_INPUT_TOPIC ? "names"
                           : field->kind == ESK_INPUT_TEXT  ? "strings"
                                                            : "numbers";
    if (field->count_min > 0) {
        return esk_fail(error, ESK_ERR_INVALID, "%s must be an array of %u to %u %s", field->name,
                        field->count_min, field->count_max, elements);
    }
    return is_array ? esk_fail(error, ESK_ERR_INVALID, "%s must be an array of at most %u %s",
                               field->name, field->count_max, elements)
                    : esk_fail(error, ESK_ERR_INVALID, "%s must be an array of %s", field->name,
                               elements);
}

static enum esk_err read_array(struct esk_request *request, const struct esk_input_field *field,
                               const struct esk_json_value *value, struct array *to,
                               struct esk_error *error) {
    const size_t count = esk_json_count(value);
    if (value->type != ESK_JSON_ARRAY || count < field->count_min || count > field->count_max) {
        return refuse_array(field, value->type == ESK_JSON_ARRAY, error);
    }
    to->items = esk_arena_alloc_array(&request->arena, count, field->element_bytes);
    if (to->items == nullptr) {
        return esk_request_out_of_memory(error);
    }
    struct esk_json_iterator each = esk_json_each(value);
    for (struct esk_json_value element; esk_json_next_element(&each, &element); to->count++) {
        uint8_t *item = to->items + (size_t)to->count * field->element_bytes;
        /* Formatting a name costs more than reading a value, so only a faulty element gets one. */
        if (read_value(request, field, "", &element, item, error) != ESK_OK) {
            char name[64];
            (void)snprintf(name, sizeof name, "%s[%u]", field->name, to->count);
            memset(item, 0, field->element_bytes);
            return read_value(request, field, name, &element, item, error);
        }
    }
    return ESK_OK;
}

static enum esk_err find_members(const struct esk_request *request,
                                 const struct esk_input_shape *shape,
                                 const struct esk_json_value *object, struct members *members,
                                 struct esk_error *error) {
    const struct esk_input_field *fields = shape->fields + shape->path_count + shape->query_count;
    struct esk_json_iterator each = esk_json_each(object);
    struct esk_slice name;
    enum esk_err err = ESK_OK;
    for (struct esk_json_value value; err == ESK_OK && esk_json_next_field(&each, &name, &value);) {
        size_t i = 0;
        while (i < shape->body_count && (name.size != fields[i].name_bytes ||
                                         memcmp(name.data, fields[i].name, name.size) != 0)) {
            i++;
        }
        if (i < shape->body_count) {
            members->given |= UINT32_C(1) << i;
            members->values[i] = value;
        } else if (shape == request->route->input) {
            err = eski_request_check_field(request, name, &value, error);
        } else if (value.type != ESK_JSON_NULL) {
            err = esk_name_refuse("field", "", name, shape->names, error);
        }
    }
    return err;
}

static void set_flag(uint8_t *to, uint16_t offset) {
    if (offset != 0) {
        *(bool *)(to + offset) = true;
    }
}

static enum esk_err read_members(struct esk_request *request, const struct esk_input_shape *shape,
                                 const struct members *members, uint8_t *to,
                                 struct esk_error *error) {
    const struct esk_input_field *field = shape->fields + shape->path_count + shape->query_count;
    enum esk_err err = ESK_OK;
    for (size_t i = 0; err == ESK_OK && i < shape->body_count; i++, field++) {
        const struct esk_json_value *value = &members->values[i];
        if ((members->given >> i & 1) == 0) {
            err = field->is_required ? esk_body_missing(field->name, error) : ESK_OK;
        } else if (value->type == ESK_JSON_NULL && field->is_nullable) {
            set_flag(to, field->nulls_offset);
        } else {
            set_flag(to, field->has_offset);
            err = field->element_bytes > 0
                      ? read_array(request, field, value, (void *)(to + field->offset), error)
                      : read_value(request, field, field->name, value, to + field->offset, error);
        }
    }
    return err;
}

static enum esk_err read_object(struct esk_request *request, const struct esk_input_shape *shape,
                                const struct esk_json_value *object, uint8_t *to,
                                struct esk_error *error) {
    struct members members;
    members.given = 0;
    enum esk_err err = find_members(request, shape, object, &members, error);
    return err ? err : read_members(request, shape, &members, to, error);
}

/* --- The path and the query --- */

static struct esk_query_parameter parameter_of(const struct esk_input_field *field) {
    return (struct esk_query_parameter){.name = field->name,
                                        .is_text = field->kind >= ESK_INPUT_TEXT,
                                        .is_flag = field->kind == ESK_INPUT_FLAG,
                                        .low = field->low,
                                        .high = field->high};
}

static enum esk_err read_path(struct esk_request *request, const struct esk_input_shape *shape,
                              uint8_t *to, struct esk_error *error) {
    enum esk_err err = ESK_OK;
    for (size_t i = 0; err == ESK_OK && i < shape->path_count; i++) {
        const struct esk_input_field *field = &shape->fields[i];
        struct esk_query_parameter number = parameter_of(field);
        struct esk_slice *text = &request->parameters[i];
        err = esk_request_decode(request, text, error);
        err = err || number.is_text ? err : esk_parameter_read(&number, *text, error);
        err = err ? err : store(field, *text, number.number, to + field->offset, error);
    }
    return err;
}

static enum esk_err read_query(struct esk_request *request, const struct esk_input_shape *shape,
                               uint8_t *to, struct esk_error *error) {
    const struct esk_input_field *fields = shape->fields + shape->path_count;
    struct esk_query_parameter given[ESK_INPUT_FIELDS_MAX];
    for (size_t i = 0; i < shape->query_count; i++) {
        given[i] = parameter_of(&fields[i]);
    }
    enum esk_err err = esk_query_read(request, given, shape->query_count, error);
    for (size_t i = 0; err == ESK_OK && i < shape->query_count; i++) {
        if (given[i].is_given) {
            set_flag(to, fields[i].has_offset);
            err = store(&fields[i], given[i].text, given[i].number, to + fields[i].offset, error);
        } else if (fields[i].is_required) {
            err = esk_body_missing(fields[i].name, error);
        }
    }
    return err;
}

enum esk_err esk_input_read(struct esk_request *request, const struct esk_json_value *body,
                            struct esk_error *error) {
    const struct esk_input_shape *shape = request->route->input;
    uint8_t *to = request->input = esk_arena_alloc(&request->arena, shape->size);
    ESK_ASSERT(to != nullptr); /* The arena holds only the path and query so far. */
    struct members members;
    enum esk_err err = ESK_OK;
    members.given = 0;
    if (body != nullptr && request->route->fields == nullptr) {
        members.given = 1; /* The only field stands for the whole body. */
        members.values[0] = *body;
    } else if (body != nullptr) {
        err = find_members(request, shape, body, &members, error);
    }
    err = err ? err : read_path(request, shape, to, error);
    err = err || shape->query_count == 0 ? err : read_query(request, shape, to, error);
    err = err ? err : read_members(request, shape, &members, to, error);
    /* The handler must find room for its state. */
    return err || request->arena.bytes <= request->arena.limit_bytes / 2
               ? err
               : esk_request_out_of_memory(error);
}
