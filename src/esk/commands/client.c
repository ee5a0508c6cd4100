/* SPDX-License-Identifier: Apache-2.0 */
/* Implements `esk client list` and `esk client describe`, and names the clients with errors below
 * the descriptions of topics and groups. */
#include "esk/commands/client.h"

#include "esk/cli/nodes.h"
#include "esk/commands/commands.h"
#include "esk/output/listing.h"
#include "esk/output/sanitize.h"

#include <inttypes.h>
#include <stdcountof.h>
#include <stdlib.h>

#define NAMED_CLIENTS_MAX 5
#define DESCRIBED_CLIENTS_MAX 20

/* Frees `path`, and returns it with one more query parameter. */
static char *with_parameter(char *path, const char *name, const char *value) {
    char *before = esk_text_format("%s&%s=", path, name);
    free(path);
    path = esk_path(before, value, "");
    free(before);
    return path;
}

/* Gets the clients that the command's options select. Frees `path`. */
static int get_clients(struct esk_session *session, char *path, struct esk_json_value *root) {
    static const char *const filters[] = {"user", "address"};
    for (size_t i = 0; i < countof(filters); i++) {
        if (esk_arguments_given(session->arguments, filters[i])) {
            path = with_parameter(path, filters[i],
                                  esk_arguments_text(session->arguments, filters[i]));
        }
    }
    int code = esk_session_get(session, path, root);
    free(path);
    return code;
}

/* Prints the output, and says on standard error what it lacks. */
static int finish(struct esk_session *session, const struct esk_json_value *root,
                  const char *advice) {
    int code = esk_session_flush(session);
    struct esk_json_value is_truncated = esk_listing_find(root, "truncated");
    if (is_truncated.type == ESK_JSON_BOOL && is_truncated.boolean) {
        (void)esk_print_error(ESK_EXIT_DONE, "there are more clients; %s", advice);
    }
    esk_session_note_missed_nodes(session, root, "clients");
    return code;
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

static bool is_transient(const struct esk_json_value *error) {
    struct esk_json_value flag = esk_listing_find(error, "transient");
    return flag.type == ESK_JSON_BOOL && flag.boolean;
}

/* Appends the explanation and the remedy of each error that is not transient. `before` precedes the
 * first of them. Returns whether there was one. */
static bool append_refusals(struct esk_buffer *out, const struct esk_json_value *client,
                            const char *before) {
    struct esk_json_iterator each = esk_json_field_elements(client, "errors");
    bool has_any = false;
    for (struct esk_json_value error; esk_json_next_element(&each, &error);) {
        if (!is_transient(&error)) {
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

static void mention_remarks(const struct esk_json_value *root) {
    struct esk_json_iterator each = esk_json_field_elements(root, "clients");
    size_t count = 0;
    for (struct esk_json_value client; esk_json_next_element(&each, &client);) {
        count += has_elements(&client, "remarks");
    }
    if (count > 0) {
        (void)esk_print_error(ESK_EXIT_DONE,
                              "esk client describe has remarks on %zu of these clients", count);
    }
}

int esk_client_list_command(struct esk_session *session) {
    static const struct esk_column columns[] = {
        {"CLIENT ID", "client_id", false},
        {"USER", "user", false},
        {"ADDRESS", "address", false},
        {"PROTOCOL", "protocol", false},
        {"SOFTWARE", "software", false},
        {">REQUESTS/S", "requests_per_sec", false},
        {">IN/S", "bytes_received_per_sec", false},
        {">OUT/S", "bytes_sent_per_sec", false},
        {">THROTTLED", "throttled_ms", true},
        {">REFUSALS", "refusals", false},
        {0},
    };
    struct esk_json_value root;
    char *path = esk_text_format("/admin/clients?limit=%" PRIu64,
                                 esk_arguments_number(session->arguments, "limit"));
    int code = get_clients(session, path, &root);
    if (code != ESK_EXIT_DONE || session->is_json) {
        return code == ESK_EXIT_DONE ? esk_session_print_answer(session) : code;
    }
    esk_listing_table(&session->out, &root, "clients", columns);
    code = esk_session_flush(session);
    mention_remarks(&root);
    return code != ESK_EXIT_DONE ? code : finish(session, &root, "--limit shows more");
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

static void append_client(struct esk_buffer *out, const struct esk_json_value *client) {
    static const struct esk_column topic_columns[] = {
        {"TOPIC", "topic", false},
        {">PRODUCED/S", "bytes_produced_per_sec", false},
        {">CONSUMED/S", "bytes_consumed_per_sec", false},
        {">PRODUCED", "bytes_produced", false},
        {">CONSUMED", "bytes_consumed", false},
        {0},
    };
    static const struct esk_column error_columns[] = {
        {"ERROR", "kind", false},
        {"OPERATION", "operation", false},
        {"TOPIC", "topic", false},
        {"GROUP", "group", false},
        {">COUNT", "count", false},
        {">AGO", "last_ms", true},
        {0},
    };
    append_summary(out, client);
    if (has_elements(client, "topics")) {
        esk_buffer_u8(out, '\n');
        esk_listing_table(out, client, "topics", topic_columns);
    }
    if (has_elements(client, "errors")) {
        esk_buffer_u8(out, '\n');
        esk_listing_table(out, client, "errors", error_columns);
    }
    (void)append_refusals(out, client, "\n");
    esk_append_remark_lines(out, client);
}

int esk_client_describe_command(struct esk_session *session) {
    const struct esk_arguments *arguments = session->arguments;
    char *path = esk_text_format("/admin/clients?details=1&limit=%d", DESCRIBED_CLIENTS_MAX);
    struct esk_json_value root, client;
    if (arguments->count > 0) {
        path = with_parameter(path, "client_id", arguments->arguments[0]);
    }
    int code = get_clients(session, path, &root);
    if (code != ESK_EXIT_DONE || session->is_json) {
        return code == ESK_EXIT_DONE ? esk_session_print_answer(session) : code;
    }
    struct esk_json_iterator each = esk_json_field_elements(&root, "clients");
    size_t count = 0;
    while (esk_json_next_element(&each, &client)) {
        esk_buffer_append_text(&session->out, count++ > 0 ? "\n" : "");
        append_client(&session->out, &client);
    }
    if (count == 0) {
        code = esk_print_error(ESK_EXIT_FAILED, "no such client was active in the last 15 minutes; "
                                                "esk client list shows those that were");
    }
    int flushed = finish(session, &root, "select them with ID, --user or --address");
    return code != ESK_EXIT_DONE ? code : flushed;
}

int esk_print_refused_clients(struct esk_session *session, const char *kind, const char *name) {
    char *path =
        with_parameter(esk_text_format("/admin/clients?limit=%d", NAMED_CLIENTS_MAX), kind, name);
    struct esk_json_value root, client;
    bool has_any = false;
    bool is_listed = esk_session_is_admin(session) && esk_session_try_get(session, path, &root);
    free(path);
    if (!is_listed) {
        return ESK_EXIT_DONE;
    }
    struct esk_json_iterator each = esk_json_field_elements(&root, "clients");
    while (esk_json_next_element(&each, &client)) {
        has_any |= append_refusals(&session->out, &client, has_any ? "" : "\n");
    }
    return esk_session_flush(session);
}
