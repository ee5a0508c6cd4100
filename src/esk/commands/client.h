/* SPDX-License-Identifier: Apache-2.0 */
/* What other commands show of the accounts of clients. */
#pragma once

#include "esk/cli/session.h"

/* Prints the worst clients that were refused for the "topic" or "group" (`kind`) with this name.
 * Prints nothing if the caller may not see clients. Sends a request, and so replaces the session's
 * last response. Returns an enum esk_exit. */
int esk_print_refused_clients(struct esk_session *session, const char *kind, const char *name);
/* Appends the `remarks` of a description after an empty line, if it has any. */
void esk_append_remark_lines(struct esk_buffer *out, const struct esk_json_value *object);
