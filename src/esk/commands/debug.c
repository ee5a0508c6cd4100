/* SPDX-License-Identifier: Apache-2.0 */
/* Implements `esk debug bundle` and `esk debug log-level`. A bundle is needed most when the cluster
 * is unhealthy, so a failed request only leaves out its own part. */
#include "esk/cli/nodes.h"
#include "esk/commands/commands.h"
#include "esk/output/file.h"
#include "esk/output/listing.h"
#include "wire/json/members.h"

#include <inttypes.h>
#include <stdcountof.h>
#include <stdlib.h>

struct bundle {
    struct esk_session *session;
    struct esk_json_writer writer;
    unsigned failures;
};

/* Writes the response to GET `path` as the member `name`. A failure becomes an object with the
 * member "error", and makes the function return false. */
static bool add_part(struct bundle *bundle, const char *name, const char *path,
                     struct esk_json_value *root) {
    struct esk_session *session = bundle->session;
    const struct esk_http_answer *answer = &session->client.answer;
    struct esk_error error;
    bool was_sent;
    esk_json_write_key_bytes(&bundle->writer, esk_slice_text(name));
    enum esk_err err =
        esk_session_try(session, "GET", path, esk_slice(nullptr, 0), &was_sent, &error);
    if (err == ESK_OK) {
        err = esk_json_document_parse(session->document, esk_buffer_slice(&answer->body), root,
                                      &error);
    }
    if (err == ESK_OK && answer->status != 200) {
        struct esk_slice text = esk_json_field_text(root, "error");
        err = esk_fail(&error, ESK_ERR_UNAVAILABLE, "the broker answered %d: %.*s", answer->status,
                       (int)text.size, text.data != nullptr ? (const char *)text.data : "");
    }
    if (err == ESK_OK) {
        esk_json_write_raw(&bundle->writer, esk_buffer_slice(&answer->body));
        return true;
    }
    esk_json_open_object(&bundle->writer);
    esk_json_add_text(&bundle->writer, "error", error.text);
    esk_json_close_object(&bundle->writer);
    (void)esk_print_error(ESK_EXIT_DONE, "the bundle lacks %s: %s", path, error.text);
    bundle->failures++;
    return false;
}

/* A response with a list, and a further request for each element of that list. */
struct listing {
    const char *name, *path;
    const char *array, *key; /* The list in the response, and the field that names an element. */
    const char *parts_name, *before_key, *after_key;
};

static void add_listing(struct bundle *bundle, const struct listing *listing) {
    struct esk_json_value root;
    struct esk_buffer keys = {0}; /* Copied, because the next response replaces `root`. */
    if (add_part(bundle, listing->name, listing->path, &root)) {
        struct esk_json_iterator each = esk_json_field_elements(&root, listing->array);
        for (struct esk_json_value element, key; esk_json_next_element(&each, &element);) {
            if (esk_json_find(&element, listing->key, &key)) {
                esk_listing_value(&keys, &key);
                esk_buffer_u8(&keys, '\0');
            }
        }
    }
    esk_json_write_key(&bundle->writer, listing->parts_name);
    esk_json_open_object(&bundle->writer);
    for (size_t at = 0; at < keys.size;) {
        const char *key = (const char *)keys.data + at;
        char *path = esk_path(listing->before_key, key, listing->after_key);
        add_part(bundle, key, path, &root);
        free(path);
        at += strlen(key) + 1;
    }
    esk_json_close_object(&bundle->writer);
    esk_buffer_fini(&keys);
}

/* No route here may return records, schemas or secrets. */
static void collect(struct bundle *bundle) {
    static const char *const parts[][2] = {
        {"status", "/status"}, {"history", "/history"}, {"topic_defaults", "/cluster/defaults"}};
    static const struct listing listings[] = {
        {"cluster", "/cluster", "nodes", "node", "nodes", "/admin/diagnostics?node=", ""},
        {"topics", "/topics", "topics", "name", "topic_settings", "/topics/", "/config"}};
    esk_json_open_object(&bundle->writer);
    esk_json_add_text(&bundle->writer, "esk", ESK_VERSION);
    for (size_t i = 0; i < countof(parts); i++) {
        struct esk_json_value root;
        add_part(bundle, parts[i][0], parts[i][1], &root);
    }
    for (size_t i = 0; i < countof(listings); i++) {
        add_listing(bundle, &listings[i]);
    }
    esk_json_close_object(&bundle->writer);
}

int esk_debug_bundle(struct esk_session *session) {
    const char *path =
        session->arguments->count > 0 ? session->arguments->arguments[0] : "esker-debug.json";
    struct esk_json_value root;
    int code = esk_session_get(session, "/history", &root); /* Checks the address and the key. */
    if (code != ESK_EXIT_DONE) {
        return code;
    }
    struct esk_buffer json = {0};
    struct bundle bundle = {.session = session, .writer = esk_json_writer(&json)};
    collect(&bundle);
    esk_buffer_append_text(&json, "\n");
    struct esk_output_file file;
    code = esk_output_file_open(&file, path, 0600);
    code = code == ESK_EXIT_DONE ? esk_output_file_keep(&file, 0) : code;
    code = code == ESK_EXIT_DONE ? esk_output_file_write(&file, esk_buffer_slice(&json)) : code;
    code = code == ESK_EXIT_DONE ? esk_output_file_finish(&file) : code;
    if (code == ESK_EXIT_DONE) {
        if (session->is_json) {
            esk_buffer_format(&session->out, "{\"bytes\":%zu,\"missing_parts\":%u}\n", json.size,
                              bundle.failures);
        } else {
            esk_buffer_format(&session->out, "wrote %zu bytes to %s\n", json.size, path);
        }
        code = esk_output_file_report(&file, session);
    }
    esk_output_file_close(&file, false);
    esk_buffer_fini(&json);
    return code;
}

int esk_debug_log_level_conclude(struct esk_session *session, const struct esk_json_value *root,
                                 int code) {
    code = esk_session_explain_nodes(session, root, code);
    struct esk_json_iterator each = esk_json_field_elements(root, "nodes_missed");
    uint64_t id;
    for (struct esk_json_value node;
         esk_json_next_element(&each, &node) && esk_json_uint64(&node, &id);) {
        code = esk_print_error(ESK_EXIT_FAILED,
                               "%s is unreachable; "
                               "name that node with --server and --node",
                               esk_session_node_label(session, id).text);
    }
    return code;
}

static bool is_level(const char *name) {
    static const char *const names[] = {"error", "warn", "info", "debug"};
    for (size_t i = 0; i < countof(names); i++) {
        if (strcmp(name, names[i]) == 0) {
            return true;
        }
    }
    return false;
}

int esk_debug_log_level(struct esk_session *session) {
    const struct esk_arguments *arguments = session->arguments;
    const char *name = esk_arguments_text(arguments, "node");
    uint64_t node = 0;
    const int code = name != nullptr ? esk_session_find_node(session, name, &node) : ESK_EXIT_DONE;
    if (code != ESK_EXIT_DONE) {
        return code;
    }
    if (arguments->count > 0 && !is_level(arguments->arguments[0])) {
        return esk_print_error(ESK_EXIT_USAGE,
                               "'%s' is not a log level; use error, warn, info or debug",
                               arguments->arguments[0]);
    }
    esk_call_begin(session,
                   arguments->count > 0 ? &esk_route_log_level_put : &esk_route_log_level_get);
    if (node != 0) {
        esk_call_add_number(session, "node", node);
    }
    return esk_row_send(session);
}
