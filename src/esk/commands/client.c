/* SPDX-License-Identifier: Apache-2.0 */
/* Implements `esk client list`, `esk client describe` and `esk connections`, and names the clients
 * with errors below the descriptions of topics and groups. */
#include "esk/cli/nodes.h"
#include "esk/commands/commands.h"
#include "esk/output/sanitize.h"

#include <inttypes.h>
#include <stdcountof.h>

#define NAMED_CLIENTS_MAX 5

/* Says on standard error what the output lacks. */
static void note_omissions(struct esk_session *session, const struct esk_json_value *root,
                           const char *advice) {
    if (esk_json_field_bool(root, "truncated")) {
        (void)esk_print_error(ESK_EXIT_DONE, "there are more clients; %s", advice);
    }
    esk_session_note_missed_nodes(session, root, "clients");
}

static void append_line(struct esk_buffer *out, const char *label, struct esk_slice text) {
    esk_buffer_format(out, "%-11s", label);
    esk_sanitize_append(out, text, ESK_SANITIZE_LINE);
    esk_buffer_u8(out, '\n');
}

void esk_append_remark_lines(struct esk_buffer *out, const struct esk_json_value *object) {
    struct esk_json_iterator each = esk_json_field_elements(object, "remarks");
    const char *before = "\n";
    for (struct esk_json_value remark; esk_json_next_element(&each, &remark); before = "") {
        if (remark.type == ESK_JSON_STRING) {
            esk_buffer_append_text(out, before);
            append_line(out, "remark", remark.string);
        }
    }
}

/* Appends the explanation and the remedy of each error that is not transient. `before` precedes the
 * first of them. Returns whether there was one. */
static bool append_refusals(struct esk_buffer *out, const struct esk_json_value *client,
                            const char *before) {
    struct esk_json_iterator each = esk_json_field_elements(client, "errors");
    bool has_any = false;
    for (struct esk_json_value error; esk_json_next_element(&each, &error);) {
        if (!esk_json_field_bool(&error, "transient")) {
            esk_buffer_append_text(out, has_any ? "" : before);
            append_line(out, "refused", esk_json_field_text(&error, "explanation"));
            if (esk_json_field_text(&error, "remedy").size > 0) {
                append_line(out, "  remedy", esk_json_field_text(&error, "remedy"));
            }
            has_any = true;
        }
    }
    return has_any;
}

static bool has_elements(const struct esk_json_value *object, const char *name) {
    struct esk_json_iterator each = esk_json_field_elements(object, name);
    struct esk_json_value first;
    return esk_json_next_element(&each, &first);
}

int esk_client_list_conclude(struct esk_session *session, const struct esk_json_value *root,
                             int code) {
    struct esk_json_iterator each = esk_json_field_elements(root, "clients");
    size_t count = 0;
    if (session->is_json) {
        return code;
    }
    for (struct esk_json_value client; esk_json_next_element(&each, &client);) {
        count += has_elements(&client, "remarks");
    }
    if (count > 0) {
        (void)esk_print_error(ESK_EXIT_DONE,
                              "esk client describe has remarks on %zu of these clients", count);
    }
    if (code == ESK_EXIT_DONE) {
        note_omissions(session, root, "--limit shows more");
    }
    return code;
}

static void append_summary(struct esk_buffer *out, const struct esk_json_value *client) {
    static const char *const fields[][2] = {
        {"client id", "client_id"},
        {"user", "user"},
        {"address", "address"},
        {"protocol", "protocol"},
        {"software", "software"},
        {"requests/s", "requests_per_sec"},
        {"in/s", "bytes_received_per_sec"},
        {"out/s", "bytes_sent_per_sec"},
    };
    struct esk_buffer text = {0};
    for (size_t i = 0; i < countof(fields); i++) {
        const struct esk_json_value value = esk_listing_find(client, fields[i][1]);
        text.size = 0;
        esk_listing_field(&text, esk_slice_text(fields[i][1]), &value);
        append_line(out, fields[i][0], esk_buffer_slice(&text));
    }
    const struct esk_json_value idle = esk_listing_find(client, "idle_ms");
    text.size = 0;
    esk_listing_duration(&text, &idle);
    append_line(out, "idle", esk_buffer_slice(&text));
    esk_buffer_fini(&text);
    if (esk_json_field_text(client, "throttling").size > 0) {
        append_line(out, "throttled", esk_json_field_text(client, "throttling"));
    }
}

void esk_client_describe_print(struct esk_session *session, const struct esk_json_value *root) {
    struct esk_buffer *out = &session->out;
    struct esk_json_iterator each = esk_json_field_elements(root, "clients");
    const char *before = "";
    for (struct esk_json_value client; esk_json_next_element(&each, &client); before = "\n") {
        esk_buffer_append_text(out, before);
        append_summary(out, &client);
        esk_listing_print_further(out, &client, &esk_listing_client_describe_topics);
        esk_listing_print_further(out, &client, &esk_listing_client_describe_errors);
        (void)append_refusals(out, &client, "\n");
        esk_append_remark_lines(out, &client);
    }
}

int esk_client_describe_conclude(struct esk_session *session, const struct esk_json_value *root,
                                 int code) {
    if (session->is_json) {
        return code;
    }
    if (!has_elements(root, "clients")) {
        code = esk_print_error(ESK_EXIT_FAILED, "no such client was active in the last 15 minutes; "
                                                "esk client list shows those that were");
    }
    note_omissions(session, root, "select them with ID, --user or --address");
    return code;
}

int esk_connections_conclude(struct esk_session *session, const struct esk_json_value *root,
                             int code) {
    const uint64_t total = esk_json_field_number(root, "total");
    const uint64_t limit = esk_arguments_number(session->arguments, "limit");
    if (session->is_json) {
        return code;
    }
    (void)esk_session_explain_nodes(session, root, code);
    if (total > limit) {
        (void)esk_print_error(ESK_EXIT_DONE,
                              "these are the busiest %" PRIu64 " of %" PRIu64
                              " connections; --limit shows more",
                              limit, total);
    }
    esk_session_note_missed_nodes(session, root, "connections");
    return code;
}

/* Prints the worst clients that were refused for the topic or the group in the row's `fields`, if
 * the caller may see clients. It sends a request, and so replaces the session's last response. */
int esk_print_refused_clients(struct esk_session *session, const struct esk_json_value *,
                              int code) {
    struct esk_json_value root, client;
    bool has_any = false;
    esk_call_begin(session, &esk_route_client_list);
    esk_call_add_number(session, "limit", NAMED_CLIENTS_MAX);
    (void)esk_call_end(session); /* The route has no body. */
    if (code != ESK_EXIT_DONE || session->is_json || !esk_session_is_admin(session) ||
        !esk_session_try_get(session, session->call.path, &root)) {
        return code;
    }
    struct esk_json_iterator each = esk_json_field_elements(&root, "clients");
    while (esk_json_next_element(&each, &client)) {
        has_any |= append_refusals(&session->out, &client, has_any ? "" : "\n");
    }
    return esk_session_flush(session);
}
