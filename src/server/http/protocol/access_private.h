/* SPDX-License-Identifier: Apache-2.0 */
/* Authentication, authorization and CORS. */
#pragma once

#include "server/http/protocol/server_private.h"

/* Refuses the request with `err` and request->error. If the body is small, the response waits for
 * it, so that the connection stays usable. Otherwise the response is immediate and closes the
 * connection. */
void eski_refuse(struct esk_request *request, enum esk_err err);
/* Refuses any request but a health check if the listener expects a client certificate and the
 * client has none. On failure, calls eski_refuse and returns false. */
bool eski_access_check_certificate(struct esk_request *request, const struct esk_http_head *head);
/* Authenticates the caller. On failure, calls eski_refuse and returns false. Also returns false if
 * a token must be checked first; request->is_logging_in is then set. */
bool eski_access_authenticate(struct esk_request *request, const struct esk_http_head *head);
/* Checks that the caller may use the route. On failure, calls eski_refuse and returns false. */
bool eski_access_authorize(struct esk_request *request);
/* Allows the request's origin in the response if it is in cors_origins. Returns true if the request
 * is a preflight from such an origin. */
bool eski_cors_begin(struct esk_request *request, const struct esk_http_head *head);
void eski_cors_preflight(struct esk_request *request);
/* Sets the CORS header for an error that occurs before the head is parsed. It allows the origin
 * found in `input` if that is in cors_origins. It allows "*" if origins are configured and the head
 * is incomplete and has no Origin yet. */
void eski_cors_scan(struct esk_request *request, struct esk_slice input);
/* Responds to "OPTIONS *" with the methods that the server supports. */
void eski_options_answer(struct esk_request *request);

/* Checks the access again once the body is parsed, and decides about the group in the path
 * (authorize.c). */
enum esk_err eski_access_authorize_run(struct esk_request *request, struct esk_error *error);

/* Returns whether the request's route needs a login while any node requires authentication. */
bool eski_access_needs_login(const struct esk_request *request);
