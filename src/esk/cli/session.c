/* SPDX-License-Identifier: Apache-2.0 */
/* Sends HTTP requests with readable error reporting, and writes a command's output. */
#include "esk/cli/interrupt.h"
#include "esk/cli/nodes.h"
#include "esk/commands/commands.h"
#include "esk/output/progress.h"
#include "esk/output/sanitize.h"
#include "esk/output/terminal.h"

#include <errno.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

int esk_print_error(int code, const char *format, ...) {
    struct esk_buffer line;
    char *text = nullptr;
    va_list arguments;
    va_start(arguments, format);
    int size = vasprintf(&text, format, arguments);
    va_end(arguments);
    esk_buffer_init(&line);
    esk_progress_clear();
    esk_buffer_append_text(&line, !esk_terminal_has_colours(STDERR_FILENO) ? "esk: "
                                  : code == ESK_EXIT_DONE                  ? ESK_COLOUR_WARNING
                                      "esk: " ESK_COLOUR_END
                                                          : ESK_COLOUR_BAD "esk: " ESK_COLOUR_END);
    if (size > 0 && isatty(STDERR_FILENO)) {
        esk_sanitize_append(&line, esk_slice(text, (size_t)size), ESK_SANITIZE_LINE);
    } else if (size > 0) {
        esk_buffer_append(&line, text, (size_t)size);
    }
    esk_buffer_append_text(&line, "\n");
    fwrite(line.data, 1, line.size, stderr);
    esk_buffer_fini(&line);
    free(text);
    return code;
}

const char *esk_key_hint(const struct esk_client_identity *identity) {
    if (identity->login) {
        return ""; /* The broker's message says what is wrong with the session. */
    }
    if (identity->is_key_withheld) {
        return "; the configured key or login is for another server, so it was not sent; name this "
               "server in ESK_SERVER or the profile, or give --key or --login";
    }
    return identity->key
               ? "; the key comes from --key, ESK_KEY or the profile"
               : "; give a key in ESK_KEY, --key or the profile, or log in with --login USER";
}

bool esk_json_field_bool(const struct esk_json_value *object, const char *key) {
    struct esk_json_value value;
    return esk_json_find(object, key, &value) && value.type == ESK_JSON_BOOL && value.boolean;
}

uint64_t esk_json_field_number(const struct esk_json_value *object, const char *key) {
    struct esk_json_value value;
    uint64_t number;
    return esk_json_find(object, key, &value) && esk_json_uint64(&value, &number) ? number : 0;
}

struct esk_slice esk_json_field_text(const struct esk_json_value *object, const char *key) {
    struct esk_json_value value;
    if (esk_json_find(object, key, &value) && value.type == ESK_JSON_STRING) {
        return value.string;
    }
    return esk_slice(nullptr, 0);
}

struct esk_json_iterator esk_json_field_elements(const struct esk_json_value *object,
                                                 const char *key) {
    struct esk_json_value value;
    if (!esk_json_find(object, key, &value) || value.type != ESK_JSON_ARRAY) {
        value = (struct esk_json_value){.type = ESK_JSON_NULL};
    }
    return esk_json_each(&value);
}

char *esk_path(const char *before, const char *name, const char *after) {
    struct esk_buffer path;
    esk_buffer_init(&path);
    esk_buffer_append_text(&path, before);
    esk_http_append_encoded(&path, name);
    esk_buffer_append_text(&path, after);
    esk_buffer_u8(&path, '\0');
    return (char *)path.data;
}

void esk_session_print_warning(struct esk_session *session, const struct esk_http_answer *answer) {
    if (answer->warning[0] != '\0' && strcmp(answer->warning, session->warning) != 0) {
        memcpy(session->warning, answer->warning, sizeof(session->warning));
        esk_print_error(ESK_EXIT_DONE, "warning: %s", answer->warning);
    }
}

int esk_session_read(struct esk_session *session, const struct esk_http_answer *answer,
                     struct esk_json_value *root) {
    struct esk_error error;
    enum esk_err err =
        esk_json_document_parse(session->document, esk_buffer_slice(&answer->body), root, &error);
    bool is_object = err == ESK_OK && root->type == ESK_JSON_OBJECT;
    session->is_unreachable = answer->status == 503 || answer->status == 504;
    esk_session_print_warning(session, answer);
    if (answer->is_unconfirmed && !session->is_unconfirmed && !session->is_unreachable) {
        session->is_unconfirmed = true;
        esk_print_error(ESK_EXIT_DONE,
                        "this result is unconfirmed: no leader with a majority could be reached, "
                        "so records and changes may be missing; esk status shows why");
    }
    if (answer->status / 100 != 2) {
        struct esk_slice text = esk_slice(nullptr, 0);
        if (is_object) {
            text = esk_json_field_text(root, "error");
        }
        const char *hint =
            answer->is_unconfirmed && session->is_unreachable ? "; esk status shows why"
            : answer->status == 500 && text.size > 0 ? "; its log has the cause under that id"
            : answer->status == 403 && session->settings.identity.login
                ? "; a user gets rights from ACLs, which an admin adds with esk acl add"
                : "";
        return esk_print_error(
            ESK_EXIT_FAILED, "the broker answered %d%s%.*s%s", answer->status,
            text.size ? ": " : "", (int)text.size, text.data ? (const char *)text.data : "",
            answer->status == 401 ? esk_key_hint(&session->settings.identity) : hint);
    }
    if (!is_object) {
        return esk_print_error(
            ESK_EXIT_FAILED,
            "the broker's answer is invalid: %s; check that --server names an Esker broker",
            err == ESK_OK ? "not a JSON object" : error.text);
    }
    struct esk_json_iterator missing = esk_json_field_elements(root, "missing_nodes");
    for (struct esk_json_value node; esk_json_next_element(&missing, &node);) {
        esk_print_error(
            ESK_EXIT_DONE, "%s has not confirmed this change, and will apply it when it reconnects",
            esk_session_node_label(session, node.type == ESK_JSON_INT64 ? (uint64_t)node.int64 : 0)
                .text);
    }
    return ESK_EXIT_DONE;
}

enum esk_err esk_session_try(struct esk_session *session, const char *method, const char *path,
                             struct esk_slice body, bool *was_sent, struct esk_error *error) {
    enum esk_err err = esk_http_client_send(&session->client, method, path, body, error);
    *was_sent = err == ESK_OK;
    if (err == ESK_OK) {
        err = esk_http_client_receive(&session->client, 0, error);
    }
    session->is_unreachable = err != ESK_OK;
    session->was_reached |= err == ESK_OK;
    return err;
}

bool esk_session_try_get(struct esk_session *session, const char *path,
                         struct esk_json_value *root) {
    const struct esk_http_answer *answer = &session->client.answer;
    struct esk_error error;
    bool was_sent;
    return esk_session_try(session, "GET", path, esk_slice(nullptr, 0), &was_sent, &error) ==
               ESK_OK &&
           answer->status == 200 &&
           esk_json_document_parse(session->document, esk_buffer_slice(&answer->body), root,
                                   &error) == ESK_OK;
}

bool esk_session_is_admin(struct esk_session *session) {
    struct esk_json_value root;
    return esk_session_try_get(session, "/whoami", &root) && esk_json_field_bool(&root, "admin");
}

int esk_session_print_error(const struct esk_session *session, enum esk_err err,
                            const struct esk_error *error) {
    bool is_new = err == ESK_ERR_UNAVAILABLE && !session->was_reached;
    return esk_print_error(ESK_EXIT_FAILED, "%s%s", error->text,
                           is_new ? "; start a broker there (esker), or name another with --server "
                                    "or ESK_SERVER"
                                  : "");
}

int esk_session_exchange(struct esk_session *session, const char *method, const char *path,
                         struct esk_slice body) {
    struct esk_error error;
    bool was_sent;
    enum esk_err err = esk_session_try(session, method, path, body, &was_sent, &error);
    return err == ESK_OK ? ESK_EXIT_DONE : esk_session_print_error(session, err, &error);
}

int esk_session_call(struct esk_session *session, const char *method, const char *path,
                     struct esk_slice body, struct esk_json_value *root) {
    int code = esk_session_exchange(session, method, path, body);
    return code == ESK_EXIT_DONE ? esk_session_read(session, &session->client.answer, root) : code;
}

int esk_session_stdout_closed(struct esk_session *session) {
    session->has_no_reader = true;
    return ESK_EXIT_FAILED;
}

int esk_session_pause(struct esk_session *session, int pause_ms) {
    struct pollfd poller = {.fd = STDOUT_FILENO};
    int ready = esk_interrupt_poll(&poller, 1, pause_ms);
    return ready > 0           ? esk_session_stdout_closed(session)
           : esk_interrupted() ? ESK_EXIT_FAILED
                               : ESK_EXIT_DONE;
}

static int write_all(struct esk_session *session, struct esk_slice bytes) {
    while (bytes.size) {
        ssize_t count = write(STDOUT_FILENO, bytes.data, bytes.size);
        if (count < 0 && errno == EINTR) {
            continue;
        }
        if (count < 0) {
            /* A reader that exits early, such as head, is not an error to report. */
            return errno == EPIPE ? esk_session_stdout_closed(session)
                                  : esk_print_error(ESK_EXIT_FAILED, "write to standard output: %s",
                                                    strerror(errno));
        }
        bytes = esk_slice(bytes.data + count, bytes.size - (size_t)count);
    }
    return ESK_EXIT_DONE;
}

static void sanitize_output(struct esk_session *session) {
    esk_sanitize_append(&session->shown, esk_buffer_slice(&session->out), ESK_SANITIZE_LINES);
    session->out.size = 0;
}

void esk_session_colour(struct esk_session *session, const char *colour) {
    if (session->has_colours) {
        sanitize_output(session);
        esk_buffer_append_text(&session->shown, colour);
    }
}

int esk_session_flush(struct esk_session *session) {
    struct esk_buffer *ready = &session->out;
    if (isatty(STDOUT_FILENO)) {
        sanitize_output(session);
        ready = &session->shown;
    }
    int code = write_all(session, esk_buffer_slice(ready));
    ready->size = 0;
    return code;
}

void esk_session_append_answer(struct esk_session *session, const struct esk_json_value *) {
    const struct esk_buffer *body = &session->client.answer.body;
    esk_buffer_append(&session->out, body->data, body->size);
    if (body->size == 0 || body->data[body->size - 1] != '\n') {
        esk_buffer_append_text(&session->out, "\n");
    }
}

int esk_session_print_answer(struct esk_session *session) {
    esk_session_append_answer(session, nullptr);
    return esk_session_flush(session);
}

const char *esk_separator(const struct esk_arguments *arguments) {
    const char *text = esk_arguments_text(arguments, "key-separator");
    return text && strcmp(text, "\\t") == 0 ? "\t" : text;
}

const char *esk_isolation_query(const struct esk_session *session) {
    bool is_default =
        strcmp(esk_arguments_text(session->arguments, "isolation"), "read_committed") == 0;
    return is_default ? "" : "&isolation=read_uncommitted";
}

/* Returns whether the text has the form that --bootstrap-key-file accepts. A token passes too. */
static bool may_be_chosen_secret(const char *text) {
    static const char base64[] =
        "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789+/=-_.";
    size_t size = strspn(text, base64);
    bool is_uuid = size == 36 && text[8] == '-' && text[13] == '-' && text[18] == '-';
    return size >= 32 && text[size] == '\0' && !is_uuid;
}

static bool ignores_secrets(struct esk_session *session) {
    struct esk_json_value root;
    return esk_session_try_get(session, "/whoami", &root) &&
           esk_slice_equal(esk_json_field_text(&root, "auth"), esk_slice_text("off"));
}

/* The value is not printed, because it may be a proxy's secret. */
int esk_check_key_option(struct esk_session *session, const char *purpose) {
    static const char prefix[] = "esk_";
    const char *key = esk_arguments_text(session->arguments, "key");
    if (key == nullptr || *key == '\0' || strncmp(key, prefix, strlen(prefix)) == 0 ||
        (may_be_chosen_secret(key) && !ignores_secrets(session))) {
        return ESK_EXIT_DONE;
    }
    return esk_print_error(ESK_EXIT_USAGE,
                           "--key is the secret of an API key (esk_...), and does not %s. If it is "
                           "a secret, put it into ESK_KEY",
                           purpose);
}
