/* SPDX-License-Identifier: Apache-2.0 */
/* Builds a request from the command's row in definitions/esk.toml, and sends it. The session has
 * one such request at a time: esk_call_begin replaces the previous one.
 *
 *     esk_call_begin(session, &esk_route_redrive);
 *     esk_call_add_text(session, "cursor", cursor);
 *     int code = esk_call_send(session, &root);
 *
 * The route decides whether a field goes into the path, the query or the body. */
#pragma once

#include "esk/cli/session.h"

struct esk_tool_route {
    const char *method;
    const char *path;         /* A segment such as :topic is a parameter. */
    const char *const *query; /* The names of the query's parameters, up to a nullptr. */
    const char *const *body;  /* Likewise for the body; nullptr if the route has no body. */
};

/* Where a field gets its value. The head of esk.toml explains the flags. */
struct esk_binding {
    const char *field;
    const char *option;   /* nullptr for an argument, and for a constant that is always sent. */
    int argument;         /* The position of the argument, or -1. */
    const char *constant; /* If not nullptr, it is the value. */
    enum esk_tool_type type;
    bool repeats, always, clears;
};

/* Begins a request with those of the command's arguments and options that the route takes. */
void esk_call_begin(struct esk_session *session, const struct esk_tool_route *route);

/* These add a field that the route must have, and that the request does not have yet. A `text` that
 * is nullptr adds nothing. */
void esk_call_add_text(struct esk_session *session, const char *field, const char *text);
void esk_call_add_number(struct esk_session *session, const char *field, uint64_t number);
void esk_call_add_flag(struct esk_session *session, const char *field, bool truth);
/* Begins a field of the body, and returns the writer for its value. */
struct esk_json_writer *esk_call_open_field(struct esk_session *session, const char *field);
/* Removes all fields from the body, for a request that the options do not apply to. */
void esk_call_clear_body(struct esk_session *session);
bool esk_call_has_empty_body(const struct esk_session *session);

/* Completes the request, and returns its body. session->call.path then includes the query. */
struct esk_slice esk_call_end(struct esk_session *session);
/* These complete the request, and then work like esk_session_exchange and esk_session_call. */
int esk_call_exchange(struct esk_session *session);
int esk_call_send(struct esk_session *session, struct esk_json_value *root);
/* Begins and sends a request that needs no further field. */
int esk_call(struct esk_session *session, const struct esk_tool_route *route,
             struct esk_json_value *root);

void esk_call_fini(struct esk_session *session);
