/* SPDX-License-Identifier: Apache-2.0 */
/* The steps of a command with a row, of which the first that fails ends the command:
 *
 *     begin the request from the arguments and options, and let `prepare` check and complete it
 *     ask the `question`
 *     send the request
 *     print the response, and let `conclude` remark on it */
#include "esk/cli/row.h"

#include "esk/output/terminal.h"

#include <ctype.h>
#include <stdarg.h>
#include <stdio.h>

static void append_sentence(struct esk_buffer *out, const struct esk_session *session,
                            const char *text, const struct esk_json_value *root) {
    const struct esk_arguments *arguments = session->arguments;
    for (const char *open; (open = strchr(text, '{')) != nullptr; text = strchr(open, '}') + 1) {
        ESK_CLEANUP_FREE char *name =
            esk_text_format("%.*s", (int)strcspn(open + 1, "}"), open + 1);
        esk_buffer_append(out, text, (size_t)(open - text));
        if (isdigit((uint8_t)*name) && session->row->done != nullptr) {
            for (uint32_t i = 0; i < arguments->count; i++) {
                esk_buffer_format(out, "%s%s", i > 0 ? ", " : "", arguments->arguments[i]);
            }
        } else if (isdigit((uint8_t)*name)) {
            esk_buffer_append_text(out, arguments->arguments[*name - '0']);
        } else if (strcmp(name, "s") == 0) {
            esk_buffer_append_text(out, arguments->count > 1 ? "s" : "");
        } else {
            const struct esk_json_value value = esk_listing_find(root, name);
            esk_listing_value(out, &value);
        }
    }
    esk_buffer_append_text(out, text);
}

int esk_row_confirm(const struct esk_session *session) {
    if (session->row->question == nullptr) {
        return ESK_EXIT_DONE;
    }
    ESK_CLEANUP(esk_buffer_fini) struct esk_buffer question = {0};
    append_sentence(&question, session, session->row->question, nullptr);
    esk_buffer_u8(&question, '\0');
    return esk_confirm(session, (const char *)question.data);
}

int esk_row_print(struct esk_session *session, const struct esk_json_value *root) {
    const struct esk_row *row = session->row;
    if (session->is_json) {
        esk_session_append_answer(session, root);
    } else if (row->print != nullptr) {
        row->print(session, root);
    } else if (row->says != nullptr) {
        append_sentence(&session->out, session, row->says, root);
        esk_buffer_u8(&session->out, '\n');
    } else if (row->listing != nullptr) {
        esk_listing_print(&session->out, root, row->listing);
    } else {
        esk_listing_print_fields(&session->out, root);
    }
    const int code = esk_session_flush(session);
    return row->conclude != nullptr ? row->conclude(session, root, code) : code;
}

int esk_row_send(struct esk_session *session) {
    struct esk_json_value root;
    const int code = esk_call_send(session, &root);
    return code ? code : esk_row_print(session, &root);
}

int esk_row_send_and_say(struct esk_session *session, const char *format, ...) {
    struct esk_json_value root;
    const int code = esk_call_send(session, &root);
    if (code != ESK_EXIT_DONE || session->is_json) {
        return code ? code : esk_session_print_answer(session);
    }
    char text[1024];
    va_list arguments;
    va_start(arguments, format);
    vsnprintf(text, sizeof(text), format, arguments);
    va_end(arguments);
    esk_buffer_format(&session->out, "%s\n", text);
    return esk_session_flush(session);
}

/* Sends one request for each argument. After a refusal it goes on with the next argument. */
static int send_each(struct esk_session *session, const struct esk_tool_route *route) {
    const struct esk_arguments *arguments = session->arguments;
    const char *done = session->row->done;
    int worst = ESK_EXIT_DONE;
    for (uint32_t i = 0; i < arguments->count; i++) {
        const char *name = arguments->arguments[i];
        session->warning[0] = '\0'; /* The same words are about another name. */
        esk_call_begin(session, route);
        esk_call_add_text(session, strchr(route->path, ':') + 1, name);
        const int code = esk_row_send_and_say(session, "%s %s", name, done);
        if (session->has_no_reader) {
            return code;
        }
        if (code != ESK_EXIT_DONE && session->is_unreachable) {
            return i + 1 == arguments->count
                       ? code
                       : esk_print_error(code, "%s and those after it were not %s", name, done);
        }
        if (code != ESK_EXIT_DONE) {
            worst =
                arguments->count == 1 ? code : esk_print_error(code, "%s was not %s", name, done);
        }
    }
    return worst;
}

static int begin(struct esk_session *session, const struct esk_tool_route *route) {
    esk_call_begin(session, route);
    return session->row->prepare != nullptr ? session->row->prepare(session) : ESK_EXIT_DONE;
}

int esk_row_run(struct esk_session *session, const struct esk_tool_route *route) {
    const struct esk_row *row = session->row;
    int code = begin(session, route);
    if (code == ESK_EXIT_DONE && row->reads != nullptr && esk_call_has_empty_body(session)) {
        code = begin(session, row->reads);
    }
    code = code ? code : esk_row_confirm(session);
    return code ? code : row->done != nullptr ? send_each(session, route) : esk_row_send(session);
}

int esk_row_start(struct esk_session *session) {
    const struct esk_arguments *arguments = session->arguments;
    const struct esk_row *row = session->row;
    for (auto each = row->bindings; each != nullptr && each->field != nullptr; each++) {
        uint64_t number;
        if (each->type == ESK_TOOL_INTEGER && (uint32_t)each->argument < arguments->count &&
            !esk_number_read(arguments->arguments[each->argument], ESK_TOOL_INTEGER, &number)) {
            return esk_print_error(ESK_EXIT_USAGE, "%s '%s' is not a whole number", each->field,
                                   arguments->arguments[each->argument]);
        }
    }
    return row->function != nullptr ? row->function(session) : esk_row_run(session, row->route);
}
