/* SPDX-License-Identifier: Apache-2.0 */
/* The route that exchanges a password for a session token. The login has checked the password. */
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
    struct esk_json_writer writer = esk_respond_begin(request);
    esk_json_open_object(&writer);
    esk_json_write_key(&writer, "token");
    esk_json_write_string(&writer, esk_slice(token.text, sizeof token.text));
    esk_json_add_uint64(&writer, "expires_at_ms", (uint64_t)token.expires_ms);
    esk_json_close_object(&writer);
    request->response.no_store = true;
    esk_respond(request, 200);
}
