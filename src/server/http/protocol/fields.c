/* SPDX-License-Identifier: Apache-2.0 */
/* Reads body fields and path and query parameters. The functions touch only the request, so any
 * thread may call them. */
#include "server/http/protocol/fields.h"

#include "base/command_line.h"
#include "base/min_max.h"
#include "model/names.h"
#include "wire/http/target.h"

#include <inttypes.h>
#include <stdarg.h>
#include <stdckdint.h>
#include <stdio.h>

#define NAME_BYTES_SHOWN 100

enum esk_err esk_request_out_of_memory(struct esk_error *error) {
    return esk_fail(error, ESK_ERR_UNAVAILABLE,
                    "the broker's memory for requests is in use; try again");
}

enum esk_err esk_body_object(const struct esk_json_value *body, struct esk_error *error) {
    return body->type == ESK_JSON_OBJECT
               ? ESK_OK
               : esk_fail(error, ESK_ERR_INVALID, "the body must be an object, not %s",
                          esk_json_type_name(body->type));
}

bool esk_body_find(const struct esk_json_value *object, const char *name,
                   struct esk_json_value *value) {
    return esk_json_find(object, name, value) && value->type != ESK_JSON_NULL;
}

enum esk_err esk_body_missing(const char *name, struct esk_error *error) {
    return esk_fail(error, ESK_ERR_INVALID, "%s is required", name);
}

enum esk_err esk_body_text(const char *name, const struct esk_json_value *value,
                           struct esk_slice *text, struct esk_error *error) {
    if (value->type != ESK_JSON_STRING) {
        return esk_fail(error, ESK_ERR_INVALID, "%s must be a string, not %s", name,
                        esk_json_type_name(value->type));
    }
    *text = value->string;
    return ESK_OK;
}

static enum esk_err out_of_range(const char *name, int64_t low, int64_t high,
                                 struct esk_error *error) {
    return esk_fail(error, ESK_ERR_INVALID, "%s must be an integer from %" PRId64 " to %" PRId64,
                    name, low, high);
}

enum esk_err esk_body_integer(const char *name, const struct esk_json_value *value, int64_t low,
                              int64_t high, int64_t *number, struct esk_error *error) {
    if (value->type != ESK_JSON_INT64 && value->type != ESK_JSON_UINT64 &&
        value->type != ESK_JSON_REAL) {
        return esk_fail(error, ESK_ERR_INVALID, "%s must be an integer, not %s", name,
                        esk_json_type_name(value->type));
    }
    if (!esk_json_int64(value, number) || *number < low || *number > high) {
        return out_of_range(name, low, high, error);
    }
    return ESK_OK;
}

/* --- Unknown names --- */

/* The search for the known name that is closest to a misspelt name. */
struct guess {
    struct esk_slice name;
    const char *nearest; /* nullptr if no name is close. */
    unsigned distance;
};

static struct guess guess_begin(struct esk_slice name) {
    name.size = ESK_MIN(name.size, NAME_BYTES_SHOWN);
    return (struct guess){name, nullptr, ESK_EDIT_DISTANCE_MAX + 1 + (unsigned)name.size / 8};
}

static void guess_try(struct guess *guess, const char *known) {
    unsigned distance = esk_edit_distance(guess->name, known);
    if (distance < guess->distance) {
        guess->distance = distance;
        guess->nearest = known;
    }
}

const char *esk_name_nearest(struct esk_slice name, const char *const *known) {
    struct guess guess = guess_begin(name);
    for (size_t i = 0; known[i]; i++) {
        guess_try(&guess, known[i]);
    }
    return guess.nearest;
}

bool esk_name_is_among(struct esk_slice name, const char *const *known) {
    while (*known && !esk_slice_equal(name, esk_slice_text(*known))) {
        known++;
    }
    return *known != nullptr;
}

enum esk_err esk_name_refuse(const char *kind, const char *where, struct esk_slice name,
                             const char *const *known, struct esk_error *error) {
    const char *nearest = esk_name_nearest(name, known);
    const int shown = (int)ESK_MIN(name.size, NAME_BYTES_SHOWN);
    const char *text = (const char *)name.data;
    if (nearest != nullptr) {
        return esk_fail(error, ESK_ERR_INVALID, "unknown %s %s%.*s, perhaps %s is meant", kind,
                        where, shown, text, nearest);
    }
    char all[ESK_ERROR_TEXT_BYTES] = "none";
    size_t size = 0;
    for (size_t i = 0; known[i] && size < sizeof all; i++) {
        size += (size_t)snprintf(all + size, sizeof all - size, "%s%s", i ? ", " : "", known[i]);
    }
    return esk_fail(error, ESK_ERR_INVALID, "unknown %s %s%.*s; known %ss: %s", kind, where, shown,
                    text, kind, all);
}

enum esk_err esk_body_check(const char *where, const struct esk_json_value *object,
                            const char *const *known, struct esk_error *error) {
    struct esk_json_iterator iterator = esk_json_each(object);
    struct esk_slice name;
    struct esk_json_value value;
    while (esk_json_next_field(&iterator, &name, &value)) {
        if (value.type != ESK_JSON_NULL && !esk_name_is_among(name, known)) {
            return esk_name_refuse("field", where, name, known, error);
        }
    }
    return ESK_OK;
}

bool esk_request_names_member(const struct esk_request *request, struct esk_slice name) {
    static const char *const names[] = {"member_id", "generation", nullptr};
    return strcmp(request->route->segments[0], "groups") == 0 && esk_name_is_among(name, names);
}

/* --- The X-Es-Warning header --- */

static bool is_warning_full(const struct esk_request *request) {
    const char *text = request->response.warning;
    return text != nullptr && strlen(text) == ESK_HTTP_WARNING_BYTES_MAX;
}

void esk_request_warn(struct esk_request *request, const char *format, ...) {
    const size_t room = ESK_HTTP_WARNING_BYTES_MAX + 1;
    char *text = (char *)(uintptr_t)request->response.warning;
    size_t size = 0;
    if (text != nullptr) {
        size = strlen(text);
        (void)snprintf(text + size, room - size, "; ");
        size = strlen(text);
    } else if ((text = esk_arena_alloc(&request->arena, room)) == nullptr) {
        return;
    }
    va_list arguments;
    va_start(arguments, format);
    (void)vsnprintf(text + size, room - size, format, arguments);
    va_end(arguments);
    for (char *at = text + size; *at != '\0'; at++) {
        if (*at < ' ' || *at > '~') {
            *at = '?';
        }
    }
    request->response.warning = text;
}

static void warn_of_parameter(struct esk_request *request, struct guess guess) {
    esk_request_warn(request, "unknown parameter %.*s was ignored%s%s%s", (int)guess.name.size,
                     (const char *)guess.name.data, guess.nearest ? ", perhaps " : "",
                     guess.nearest ? guess.nearest : "", guess.nearest ? " is meant" : "");
}

/* --- Parsing query parameters --- */

static bool read_number(struct esk_slice text, int64_t *number) {
    bool is_negative = text.size > 0 && *text.data == '-';
    size_t i = is_negative;
    uint64_t value = 0;
    if (i == text.size) {
        return false;
    }
    for (; i < text.size; i++) {
        if (text.data[i] < '0' || text.data[i] > '9' || ckd_mul(&value, value, 10) ||
            ckd_add(&value, value, (uint64_t)(text.data[i] - '0')) || value > INT64_MAX) {
            return false;
        }
    }
    *number = is_negative ? -(int64_t)value : (int64_t)value;
    return true;
}

enum esk_err esk_parameter_read(struct esk_query_parameter *parameter, struct esk_slice value,
                                struct esk_error *error) {
    if (parameter->is_given && !parameter->may_repeat) {
        return esk_fail(error, ESK_ERR_INVALID, "%s is given twice", parameter->name);
    }
    parameter->is_given = true;
    if (parameter->is_text) {
        parameter->text = value;
        return ESK_OK;
    }
    if (parameter->is_flag) {
        parameter->number = esk_name_is_among(value, (const char *[]){"true", "1", nullptr});
        return parameter->number ||
                       esk_name_is_among(value, (const char *[]){"false", "0", nullptr})
                   ? ESK_OK
                   : esk_fail(error, ESK_ERR_INVALID, "%s must be true or false", parameter->name);
    }
    if (!read_number(value, &parameter->number) || parameter->number < parameter->low ||
        parameter->number > parameter->high) {
        return out_of_range(parameter->name, parameter->low, parameter->high, error);
    }
    return ESK_OK;
}

bool esk_query_next_of(struct esk_request *request, struct esk_slice *query, const char *name,
                       struct esk_slice *value) {
    for (struct esk_slice found; esk_http_query_next(query, &found, value);) {
        if (esk_http_query_decode(found, &request->arena, &found) &&
            esk_slice_equal(found, esk_slice_text(name))) {
            return esk_http_query_decode(*value, &request->arena, value);
        }
    }
    return false;
}

enum esk_err esk_query_read(struct esk_request *request, struct esk_query_parameter *parameters,
                            size_t count, struct esk_error *error) {
    struct esk_slice query = request->query;
    struct esk_slice name;
    struct esk_slice value;
    while (esk_http_query_next(&query, &name, &value)) {
        if (!esk_http_query_decode(name, &request->arena, &name) ||
            !esk_http_query_decode(value, &request->arena, &value)) {
            return esk_fail(
                error, ESK_ERR_INVALID,
                "bad percent-encoding in the query; %% needs two hex digits, as in %%25");
        }
        size_t i = 0;
        while (i < count && !esk_slice_equal(name, esk_slice_text(parameters[i].name))) {
            i++;
        }
        enum esk_err err = i < count ? esk_parameter_read(&parameters[i], value, error) : ESK_OK;
        if (err) {
            return err;
        }
        if (i == count && name.size > 0 && !is_warning_full(request)) {
            struct guess guess = guess_begin(name);
            for (i = 0; i < count; i++) {
                guess_try(&guess, parameters[i].name);
            }
            warn_of_parameter(request, guess);
        }
    }
    return ESK_OK;
}

/* --- Parsing path parameters --- */

enum esk_err esk_request_decode(struct esk_request *request, struct esk_slice *parameter,
                                struct esk_error *error) {
    if (!esk_http_percent_decode(*parameter, &request->arena, parameter)) {
        return esk_fail(error, ESK_ERR_INVALID,
                        "bad percent-encoding in the path; %% needs two hex digits, as in %%25");
    }
    return ESK_OK;
}

enum esk_err esk_request_topic(struct esk_request *request, struct esk_error *error) {
    enum esk_err err = esk_request_decode(request, &request->parameters[0], error);
    return err ? err : esk_topic_name_check(request->parameters[0], error);
}

enum esk_err esk_request_group(struct esk_request *request, struct esk_error *error) {
    enum esk_err err = esk_request_decode(request, &request->parameters[0], error);
    return err ? err : esk_id_check(request->parameters[0], "group", error);
}

enum esk_err esk_request_keep(struct esk_request *request, struct esk_slice *text,
                              struct esk_error *error) {
    if (request->keeps_document || text->data == nullptr) {
        return ESK_OK;
    }
    uint8_t *copy = esk_arena_alloc(&request->arena, text->size);
    if (!copy) {
        return esk_request_out_of_memory(error);
    }
    memcpy(copy, text->data, text->size);
    *text = esk_slice(copy, text->size);
    return ESK_OK;
}

enum esk_err esk_isolation_read(const struct esk_query_parameter *given, bool *shows_uncommitted,
                                struct esk_error *error) {
    *shows_uncommitted =
        given->is_given && !esk_slice_equal(given->text, esk_slice_text("read_committed"));
    if (*shows_uncommitted && !esk_slice_equal(given->text, esk_slice_text("read_uncommitted"))) {
        return esk_fail(error, ESK_ERR_INVALID,
                        "isolation must be read_committed or read_uncommitted");
    }
    return ESK_OK;
}
