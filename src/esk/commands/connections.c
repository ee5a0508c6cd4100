/* SPDX-License-Identifier: Apache-2.0 */
/* Implements `esk connections`. */
#include "esk/cli/nodes.h"
#include "esk/commands/commands.h"
#include "esk/output/listing.h"

#include <inttypes.h>
#include <stdcountof.h>
#include <stdlib.h>

/* Returns the request's path with its query. The caller frees it. */
static char *path_of(const struct esk_arguments *arguments) {
    static const struct {
        const char *option, *parameter;
    } filters[] = {{"user", "user"},
                   {"client", "client_id"},
                   {"address", "address"},
                   {"listener", "listener"}};
    char *path = esk_text_format("/admin/connections?limit=%" PRIu64,
                                 esk_arguments_number(arguments, "limit"));
    for (size_t i = 0; i < countof(filters); i++) {
        if (esk_arguments_given(arguments, filters[i].option)) {
            char *before = esk_text_format("%s&%s=", path, filters[i].parameter);
            free(path);
            path = esk_path(before, esk_arguments_text(arguments, filters[i].option), "");
            free(before);
        }
    }
    return path;
}

/* Says on standard error what the table lacks. */
static void print_omissions(struct esk_session *session, const struct esk_json_value *root,
                            uint64_t limit) {
    uint64_t total = esk_json_field_number(root, "total");
    if (total > limit) {
        (void)esk_print_error(ESK_EXIT_DONE,
                              "these are the busiest %" PRIu64 " of %" PRIu64
                              " connections; --limit shows more",
                              limit, total);
    }
    esk_session_note_missed_nodes(session, root, "connections");
}

int esk_connections(struct esk_session *session) {
    static const struct esk_column columns[] = {
        {">NODE", "node", false},
        {"LISTENER", "listener", false},
        {"ADDRESS", "address", false},
        {">PORT", "port", false},
        {"USER", "user", false},
        {"CLIENT ID", "client_id", false},
        {"SOFTWARE", "software", false},
        {">REQUESTS/S", "requests_per_sec", false},
        {">IN/S", "bytes_received_per_sec", false},
        {">OUT/S", "bytes_sent_per_sec", false},
        {0},
    };
    struct esk_json_value root;
    char *path = path_of(session->arguments);
    int code = esk_session_get(session, path, &root);
    free(path);
    if (code != ESK_EXIT_DONE) {
        return code;
    }
    if (session->is_json) {
        return esk_session_print_answer(session);
    }
    esk_listing_table(&session->out, &root, "connections", columns);
    code = esk_session_explain_nodes(session, esk_session_flush(session));
    print_omissions(session, &root, esk_arguments_number(session->arguments, "limit"));
    return code;
}
