/* SPDX-License-Identifier: Apache-2.0 */
/* Implements `esk silence list`, `set` and `delete`. */
#include "esk/commands/commands.h"
#include "esk/output/listing.h"
#include "esk/output/terminal.h"

#include <stdcountof.h>
#include <stdlib.h>

int esk_silence_list(struct esk_session *session) {
    static const struct esk_column columns[] = {
        {.head = "NAME", .field = "name"},     {.head = "GROUP", .field = "group"},
        {.head = "TOPIC", .field = "topic"},   {.head = "CLIENT ID", .field = "client_id"},
        {.head = "USER", .field = "user"},     {.head = "ADDRESS", .field = "address"},
        {.head = "REASON", .field = "reason"}, {0},
    };
    return esk_listing_get(session, "/admin/silences", "silences", columns);
}

int esk_silence_set(struct esk_session *session) {
    static const struct {
        const char *option, *name;
    } members[] = {{"group", "group"}, {"topic", "topic"},     {"client-id", "client_id"},
                   {"user", "user"},   {"address", "address"}, {"reason", "reason"}};
    const struct esk_arguments *arguments = session->arguments;
    struct esk_buffer body = {0};
    struct esk_json_writer writer = esk_json_writer(&body);
    esk_json_open_object(&writer);
    for (size_t i = 0; i < countof(members); i++) {
        if (esk_arguments_given(arguments, members[i].option)) {
            esk_json_write_key(&writer, members[i].name);
            esk_json_write_text(&writer, esk_arguments_text(arguments, members[i].option));
        }
    }
    esk_json_close_object(&writer);
    char *path = esk_path("/admin/silences/", arguments->arguments[0], "");
    int code = esk_listing_do(session, "PUT", path, esk_buffer_slice(&body), "silence set");
    free(path);
    esk_buffer_fini(&body);
    return code;
}

int esk_silence_delete(struct esk_session *session) {
    const int code = esk_confirm_names(session, "Delete the silence", "");
    return code ? code : esk_listing_delete_each(session, "/admin/silences/", "deleted");
}
