/* SPDX-License-Identifier: Apache-2.0 */
/* Implements `esk user`. A password is never an argument, because other users of the machine can
 * read the arguments. */
#include "esk/cli/lines.h"
#include "esk/cli/password.h"
#include "esk/commands/commands.h"
#include "esk/output/listing.h"
#include "esk/output/terminal.h"
#include "model/names.h"

#include <ctype.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

static enum esk_err ask_twice(struct esk_buffer *password, struct esk_error *error) {
    struct esk_buffer again = {0};
    esk_password_ask(STDIN_FILENO, "New password: ", password);
    if (password->size > 0) {
        esk_password_ask(STDIN_FILENO, "Repeat the password: ", &again);
    }
    bool is_same = esk_slice_equal(esk_buffer_slice(password), esk_buffer_slice(&again));
    esk_buffer_fini(&again);
    return is_same ? ESK_OK
                   : esk_fail(error, ESK_ERR_INVALID,
                              "the two passwords differ; type the same password twice");
}

static int read_password(const char *path, struct esk_buffer *password) {
    struct esk_error error;
    enum esk_err err = path == nullptr && isatty(STDIN_FILENO)
                           ? ask_twice(password, &error)
                           : esk_lines_read_all(path != nullptr ? path : "-",
                                                ESK_PASSWORD_LINE_BYTES_MAX, password, &error);
    if (err != ESK_OK) {
        return esk_print_error(ESK_EXIT_FAILED, "%s", error.text);
    }
    if (password->size == 0) {
        return esk_print_error(ESK_EXIT_FAILED,
                               "the password is empty; it must be one line of UTF-8 text");
    }
    if (memchr(password->data, '\n', password->size) != nullptr ||
        !esk_utf8_valid(esk_buffer_slice(password))) {
        return esk_print_error(ESK_EXIT_FAILED, "the password must be one line of UTF-8 text");
    }
    if (isspace(password->data[0]) || isspace(password->data[password->size - 1])) {
        (void)esk_print_error(0, "the password begins or ends with white space, which a login must "
                                 "include; remove it if it is a mistake");
    }
    return ESK_EXIT_DONE;
}

static int send_password(struct esk_session *session, bool is_new_user) {
    const char *name = session->arguments->arguments[0];
    struct esk_buffer password = {0}, body = {0};
    int code = read_password(esk_arguments_text(session->arguments, "password-file"), &password);
    if (code == ESK_EXIT_DONE) {
        struct esk_json_writer writer = esk_json_writer(&body);
        esk_json_open_object(&writer);
        if (is_new_user) {
            esk_json_write_key(&writer, "name");
            esk_json_write_text(&writer, name);
            esk_write_if_not_exists(&writer, session->arguments);
        }
        esk_json_write_key(&writer, "password");
        esk_json_write_string(&writer, esk_buffer_slice(&password));
        esk_json_close_object(&writer);
        char *path = esk_path("/admin/users/", name, "/password");
        code = is_new_user ? esk_key_post(session, "/admin/users", esk_buffer_slice(&body))
                           : esk_listing_do(session, "PUT", path, esk_buffer_slice(&body),
                                            "%s has a new password", name);
        free(path);
    }
    esk_buffer_fini(&password);
    esk_buffer_fini(&body);
    return code;
}

int esk_user_create(struct esk_session *session) {
    return send_password(session, true);
}

int esk_user_password(struct esk_session *session) {
    return send_password(session, false);
}

int esk_user_list(struct esk_session *session) {
    static const struct esk_column columns[] = {
        {"USER", "name", false},
        {"KEY", "key_id", false},
        {"CREATED", "created_ms", true},
        {"LAST USED", "last_used_ms", true},
        {0},
    };
    return esk_listing_get(session, "/admin/keys", "keys", columns);
}

int esk_user_delete(struct esk_session *session) {
    const int code = esk_confirm_names(session, "Delete the user", "");
    return code == ESK_EXIT_DONE ? esk_listing_delete_each(session, "/admin/users/", "deleted")
                                 : code;
}
