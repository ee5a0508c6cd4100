/* SPDX-License-Identifier: Apache-2.0 */
/* Implements `esk user`. A password is never an argument, because other users of the machine can
 * read the arguments. */
#include "esk/cli/lines.h"
#include "esk/cli/password.h"
#include "esk/commands/commands.h"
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

int esk_user_add_password(struct esk_session *session) {
    ESK_CLEANUP(esk_buffer_fini) struct esk_buffer password = {0};
    int code = read_password(esk_arguments_text(session->arguments, "password-file"), &password);
    if (code == ESK_EXIT_DONE) {
        esk_json_write_string(esk_call_open_field(session, "password"),
                              esk_buffer_slice(&password));
    }
    return code;
}

int esk_user_create(struct esk_session *session) {
    struct esk_json_value root;
    esk_call_begin(session, &esk_route_user_create);
    int code = esk_user_add_password(session);
    code = code ? code : esk_call_send(session, &root);
    if (code != ESK_EXIT_DONE) {
        return code;
    }
    const struct esk_json_value matches = esk_listing_find(&root, "password_matches");
    if (matches.type == ESK_JSON_BOOL && !matches.boolean) {
        return esk_print_error(ESK_EXIT_FAILED,
                               "%s exists already, and was not changed; it does not have this "
                               "password, which esk user password sets",
                               session->arguments->arguments[0]);
    }
    return esk_row_print(session, &root);
}
