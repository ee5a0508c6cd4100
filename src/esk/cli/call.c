/* SPDX-License-Identifier: Apache-2.0 */
/* Puts each value of a request into its path, its query or its body. The generator has checked the
 * fields of the rows, so an unknown or missing field is a bug in a command's function. */
#include "esk/cli/call.h"

#include "base/assert.h"
#include "esk/cli/row.h"

#include <inttypes.h>
#include <stdlib.h>

static bool is_among(const char *name, const char *const *names) {
    while (names != nullptr && *names != nullptr && strcmp(*names, name) != 0) {
        names++;
    }
    return names != nullptr && *names != nullptr;
}

/* Returns the segment :field, or nullptr. A value in the path has its colons encoded. */
static char *find_parameter(char *path, const char *field) {
    for (char *at = path; (at = strchr(at, ':')) != nullptr; at++) {
        if (esk_slice_equal(esk_slice(at + 1, strcspn(at + 1, "/")), esk_slice_text(field))) {
            return at;
        }
    }
    return nullptr;
}

struct esk_json_writer *esk_call_open_field(struct esk_session *session, const char *field) {
    ESK_ASSERT(is_among(field, session->call.route->body));
    esk_json_write_key(&session->call.writer, field);
    return &session->call.writer;
}

/* Unless `is_string` is set, `text` is JSON. */
static void add(struct esk_session *session, const char *field, const char *text, bool is_string) {
    struct esk_call *call = &session->call;
    char *parameter = find_parameter(call->path, field);
    if (parameter != nullptr) {
        ESK_CLEANUP_FREE char *before = call->path;
        *parameter = '\0';
        call->path = esk_path(before, text, parameter + 1 + strlen(field));
    } else if (is_among(field, call->route->query)) {
        esk_buffer_format(&call->query, "%c%s=", call->query.size > 0 ? '&' : '?', field);
        esk_http_append_encoded(&call->query, text);
    } else if (is_string) {
        esk_json_write_text(esk_call_open_field(session, field), text);
    } else {
        esk_json_write_raw(esk_call_open_field(session, field), esk_slice_text(text));
    }
}

void esk_call_add_text(struct esk_session *session, const char *field, const char *text) {
    if (text != nullptr) {
        add(session, field, text, true);
    }
}

void esk_call_add_number(struct esk_session *session, const char *field, uint64_t number) {
    ESK_CLEANUP_FREE char *text = esk_text_format("%" PRIu64, number);
    add(session, field, text, false);
}

void esk_call_add_flag(struct esk_session *session, const char *field, bool truth) {
    add(session, field, truth ? "true" : "false", false);
}

/* --- Taking the values from the command line --- */

static bool is_textual(const struct esk_binding *binding) {
    return binding->type == ESK_TOOL_TEXT || binding->type == ESK_TOOL_CHOICE;
}

/* The number must have been validated. */
static uint64_t number_of(const struct esk_binding *binding, const char *text) {
    uint64_t number = 0;
    (void)esk_number_read(text, binding->type, &number);
    return number;
}

static struct esk_tool_value value_of(const struct esk_arguments *arguments,
                                      const struct esk_binding *binding) {
    if (binding->option != nullptr) {
        return *esk_arguments_value(arguments, binding->option);
    }
    if (binding->argument < 0 || (uint32_t)binding->argument >= arguments->count) {
        return (struct esk_tool_value){.count = binding->argument < 0};
    }
    const char **texts = arguments->arguments + binding->argument;
    return (struct esk_tool_value){.text = texts[0],
                                   .number = is_textual(binding) ? 0 : number_of(binding, texts[0]),
                                   .texts = texts,
                                   .count = arguments->count - (uint32_t)binding->argument};
}

static void write_array(struct esk_json_writer *writer, const struct esk_binding *binding,
                        const struct esk_tool_value *value) {
    esk_json_open_array(writer);
    for (uint32_t i = 0; i < value->count; i++) {
        if (!is_textual(binding)) {
            esk_json_write_uint64(writer, number_of(binding, value->texts[i]));
        } else if (!binding->clears || value->texts[i][0] != '\0') {
            esk_json_write_text(writer, value->texts[i]);
        }
    }
    esk_json_close_array(writer);
}

static void add_value(struct esk_session *session, const struct esk_binding *binding) {
    const struct esk_tool_value value = value_of(session->arguments, binding);
    const char *field = binding->field;
    if (value.count == 0 && !binding->always) {
        return;
    }
    if (binding->constant != nullptr) {
        add(session, field, binding->constant, is_textual(binding));
    } else if (binding->repeats) {
        write_array(esk_call_open_field(session, field), binding, &value);
    } else if (binding->clears && (is_textual(binding) ? *value.text == '\0' : value.number == 0)) {
        add(session, field, "null", false);
    } else if (is_textual(binding)) {
        esk_call_add_text(session, field, value.text);
    } else if (binding->type == ESK_TOOL_FLAG) {
        esk_call_add_flag(session, field, value.count > 0);
    } else {
        esk_call_add_number(session, field, value.number);
    }
}

void esk_call_clear_body(struct esk_session *session) {
    session->call.body.size = 0;
    session->call.writer = esk_json_writer(&session->call.body);
    esk_json_open_object(&session->call.writer);
}

void esk_call_begin(struct esk_session *session, const struct esk_tool_route *route) {
    struct esk_call *call = &session->call;
    esk_call_fini(session);
    *call = (struct esk_call){.route = route, .path = esk_text_copy(route->path)};
    esk_call_clear_body(session);
    for (auto each = session->row->bindings; each != nullptr && each->field != nullptr; each++) {
        if (find_parameter(call->path, each->field) != nullptr ||
            is_among(each->field, route->query) || is_among(each->field, route->body)) {
            add_value(session, each);
        }
    }
}

/* --- Sending --- */

bool esk_call_has_empty_body(const struct esk_session *session) {
    return session->call.body.size == strlen("{");
}

struct esk_slice esk_call_end(struct esk_session *session) {
    struct esk_call *call = &session->call;
    ESK_CLEANUP_FREE char *path = call->path;
    ESK_ASSERT(strchr(path, ':') == nullptr);
    esk_buffer_u8(&call->query, '\0');
    call->path = esk_text_format("%s%s", path, (const char *)call->query.data);
    esk_json_close_object(&call->writer);
    return call->route->body != nullptr ? esk_buffer_slice(&call->body) : esk_slice(nullptr, 0);
}

int esk_call_exchange(struct esk_session *session) {
    const struct esk_slice body = esk_call_end(session);
    return esk_session_exchange(session, session->call.route->method, session->call.path, body);
}

int esk_call_send(struct esk_session *session, struct esk_json_value *root) {
    const int code = esk_call_exchange(session);
    return code ? code : esk_session_read(session, &session->client.answer, root);
}

int esk_call(struct esk_session *session, const struct esk_tool_route *route,
             struct esk_json_value *root) {
    esk_call_begin(session, route);
    return esk_call_send(session, root);
}

void esk_call_fini(struct esk_session *session) {
    free(session->call.path);
    esk_buffer_fini(&session->call.query);
    esk_buffer_fini(&session->call.body);
}
