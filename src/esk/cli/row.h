/* SPDX-License-Identifier: Apache-2.0 */
/* Runs a command as its row in definitions/esk.toml describes it. The head of that file explains
 * the members. Functions that return int return an enum esk_exit. */
#pragma once

#include "esk/cli/call.h"
#include "esk/output/listing.h"

/* Appends the response as text to session->out. */
typedef void esk_print_function(struct esk_session *session, const struct esk_json_value *root);
/* Adds remarks on stderr, and returns the exit code. `code` is the result of writing the output. */
typedef int esk_conclude_function(struct esk_session *session, const struct esk_json_value *root,
                                  int code);

/* Any member may be nullptr. In the sentences, {0} stands for the first argument. */
struct esk_row {
    esk_command_function *function, *prepare;
    esk_print_function *print;
    esk_conclude_function *conclude;
    const struct esk_tool_route *route, *reads;
    const struct esk_binding *bindings; /* The last one has no field. */
    const struct esk_listing *listing;
    const char *question, *says, *done;
};

/* Checks the arguments that must be numbers, and runs the row's function or else esk_row_run. */
int esk_row_start(struct esk_session *session);
/* Builds the request for `route`, asks the row's question, sends it and prints the response. */
int esk_row_run(struct esk_session *session, const struct esk_tool_route *route);
/* Asks the row's question, if it has one, as esk_confirm does. */
int esk_row_confirm(const struct esk_session *session);
/* Writes the last response to stdout, unchanged with --json and otherwise as the row says. */
int esk_row_print(struct esk_session *session, const struct esk_json_value *root);
/* Sends the request that has been begun, and prints its response. */
int esk_row_send(struct esk_session *session);
/* Likewise, but without --json it prints the formatted line instead of what the row says. */
[[gnu::format(printf, 2, 3)]]
int esk_row_send_and_say(struct esk_session *session, const char *format, ...);
