/* SPDX-License-Identifier: Apache-2.0 */
/* The route that exchanges a password for a session token. The login has checked the password. */
#include "server/http/calls/api_admin.h"
#include "server/http/calls/calls_private.h"

#include "server/login/session.h"

void eski_session_create_run(struct esk_request *request) {
    const struct esk_logins *logins = esk_request_options(request)->logins;
    /* A session that could open the next session would never end. */
    if (logins == nullptr ||
        (request->caller.key == nullptr && request->caller.source != ESK_PRINCIPAL_FILE) ||
        request->caller.expiry != nullptr) {
        esk_respond_error_text(request, ESK_ERR_INVALID,
                               "a session needs --auth required, and a password or a key's secret");
        return;
    }
    const struct esk_session_token token =
        esk_logins_open_session(logins, request->connection, &request->caller);
    request->response.no_store = true;
    ESK_RESPOND(
        request, 200, session_create_response,
        {.token = esk_slice(token.text, sizeof token.text), .expires_at_ms = token.expires_ms});
}
