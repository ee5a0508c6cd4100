/* SPDX-License-Identifier: Apache-2.0 */
/* Authentication, authorization and CORS, all decided from the head before the body is collected. A
 * refusal waits for a small body, so that the connection stays usable. With a larger body it closes
 * the connection. */
#include "server/http/protocol/access_private.h"

#include "base/time_units.h"
#include "base/utf8.h"
#include "model/names.h"
#include "security/cluster_key/rescue.h"
#include "server/connection/account.h"
#include "server/connection/client_certificate.h"
#include "server/http/protocol/browser_guard_private.h"
#include "server/login/login.h"
#include "wire/http/target.h"
#include "wire/http/token.h"
#include "wire/json/base64.h"

#include <strings.h>

/* If a refused request's body is at most this large, the error response waits until the body has
 * arrived. */
#define BODY_BYTES_AWAITED (64 * 1024)

void eski_refuse(struct esk_request *request, enum esk_err err) {
    bool is_small = !request->expects_continue && !request->is_chunked &&
                    request->content_length <= BODY_BYTES_AWAITED;
    request->refusal = err;
    if (!is_small) {
        request->keep_alive = false;
        esk_respond_error(request, err, &request->error);
    }
}

/* --- Authenticating and authorizing --- */

/* Returns Basic credentials as UTF-8. Some clients, such as Python's requests, send ISO-8859-1. */
static struct esk_slice as_utf8(struct esk_slice text, struct esk_arena *arena) {
    uint8_t *out = esk_utf8_valid(text) ? nullptr : esk_arena_alloc(arena, 2 * text.size);
    return out != nullptr ? esk_slice(out, esk_utf8_from_latin1(text, out)) : text;
}

/* Reads Basic authentication (RFC 7617), which most schema registry clients use, into the login.
 * The password may also be a key's secret or a token, with any user name. An empty name with an
 * empty password counts as no credentials. */
static enum esk_err read_basic(struct esk_request *request, const struct esk_http_head *head,
                               struct esk_login *login) {
    static const char scheme[] = "Basic ";
    const struct esk_slice value = esk_http_header_find(head, "authorization");
    size_t start = sizeof scheme - 1, size = 0;
    if (value.size <= start || strncasecmp((const char *)value.data, scheme, start) != 0) {
        return ESK_OK;
    }
    while (start < value.size && value.data[start] == ' ') {
        start++;
    }
    uint8_t *bytes = esk_arena_alloc(&request->arena, value.size);
    bool is_decoded =
        bytes != nullptr &&
        esk_base64_decode(esk_slice(value.data + start, value.size - start), bytes, &size);
    const struct esk_slice text =
        is_decoded ? as_utf8(esk_slice(bytes, size), &request->arena) : esk_slice("", 0);
    const uint8_t *colon = memchr(text.data, ':', text.size);
    if (colon != nullptr && text.size == 1) {
        return ESK_OK;
    }
    if (colon == nullptr || colon + 1 == text.data + text.size) {
        return esk_fail(&request->error, ESK_ERR_UNAUTHENTICATED,
                        "Authorization: Basic must have USER:PASSWORD in base64, with a password");
    }
    login->mechanism = "Basic";
    login->user = esk_slice(text.data, (size_t)(colon - text.data));
    login->secret = esk_slice(colon + 1, text.size - login->user.size - 1);
    login->has_user = !esk_logins_is_token(login->logins, login->secret);
    return ESK_OK;
}

static bool is_probe(const struct esk_route *route) {
    return route->operation == ESK_OPERATION_HEALTHZ || route->operation == ESK_OPERATION_READYZ ||
           route->operation == ESK_OPERATION_CLUSTER_READY ||
           route->operation == ESK_OPERATION_MAY_STOP;
}

/* The chart's hooks have the cluster key, but no certificate. The token is verified here, because
 * no login follows if authentication is off. */
static bool is_hook(const struct esk_request *request, const struct esk_http_head *head) {
    const struct esk_route *route = request->route;
    const struct esk_rescue *rescue = request->shard->http->options.rescue;
    const uint64_t now_s = esk_monotonic_ns(request->shard->http->options.platform) / ESK_NS_PER_S;
    struct esk_slice token = esk_slice(nullptr, 0);
    struct esk_error ignored;
    return route->operation == ESK_OPERATION_RESCUE_CHALLENGE ||
           ((route->operation == ESK_OPERATION_STOP_RESERVE ||
             route->operation == ESK_OPERATION_STOP_OVERRIDE ||
             route->operation == ESK_OPERATION_CLUSTER) &&
            esk_http_token_find(head, &token, &ignored) == ESK_OK && rescue != nullptr &&
            esk_cluster_token_is_valid(rescue, token, now_s));
}

bool eski_access_check_certificate(struct esk_request *request, const struct esk_http_head *head) {
    const struct esk_client_certificate *certificate =
        esk_connection_certificate(request->connection);
    const struct esk_route *route = request->route;
    if (certificate == nullptr || certificate->subject != nullptr ||
        (route && (is_probe(route) || is_hook(request, head)))) {
        return true;
    }
    eski_refuse(
        request,
        esk_fail(
            &request->error, ESK_ERR_UNAUTHENTICATED,
            "a client certificate is required; only probes such as /readyz answer without one"));
    return false;
}

static void on_logged_in(void *context, enum esk_err err, const struct esk_error *error) {
    struct esk_request *request = context;
    struct esk_connection *connection = request->connection;
    request->is_logging_in = false;
    if (!esk_connection_is_open(connection)) {
        esk_respond_error_text(request, ESK_ERR_UNAVAILABLE, "the client has disconnected");
        return;
    }
    request->state = ESK_REQUEST_BODY;
    if (err) {
        request->error = *error;
        request->response.retry_after_s = err == ESK_ERR_THROTTLED ? 1 : 0;
        eski_refuse(request, err);
    } else {
        eski_request_route_after_login(request);
    }
    esk_connection_wake(connection);
}

static bool accepts_basic(const struct esk_request *request) {
    return eski_path_is_registry(request->path) ||
           (request->route != nullptr && request->route->operation == ESK_OPERATION_SESSION_CREATE);
}

static enum esk_err log_in(struct esk_request *request, const struct esk_http_head *head,
                           struct esk_slice secret) {
    struct esk_login login = {.logins = request->shard->http->options.logins,
                              .rescue = request->shard->http->options.rescue,
                              .shard = request->broker,
                              .connection = request->connection,
                              .secret = secret,
                              .mechanism = secret.size > 0 ? "Bearer" : nullptr,
                              .caller = &request->caller,
                              .error = &request->error,
                              .done = on_logged_in,
                              .context = request};
    enum esk_err err = ESK_OK;
    request->response.is_token_invalid = secret.size > 0;
    /* A password is never ignored in favour of a certificate or of User:ANONYMOUS. */
    if (secret.size == 0 && esk_broker_auth_required(request->broker) &&
        (accepts_basic(request) || esk_login_needs_no_secret(request->connection))) {
        /* The console sends this header, so that the browser does not ask for a password. */
        request->response.offers_basic =
            accepts_basic(request) &&
            esk_http_header_find(head, "x-requested-with").data == nullptr;
        err = read_basic(request, head, &login);
    }
    /* A browser that has been given a password sends it for the pages of other sites too. */
    if (err == ESK_OK && secret.size == 0 && login.secret.size > 0) {
        err = eski_guard_check_origin(request, head);
    }
    if (err != ESK_OK) {
        return err;
    }
    err = esk_login_start(&login);
    if (err && login.secret.size == 0 && !esk_login_has_certificate(request->connection)) {
        request->is_challenged = request->response.offers_basic || request->is_from_console;
        return esk_fail(&request->error, err,
                        "a key is required: Authorization: Bearer KEY, or X-Es-Key: KEY");
    }
    return err;
}

bool eski_access_authenticate(struct esk_request *request, const struct esk_http_head *head) {
    struct esk_slice token = esk_slice(nullptr, 0);
    enum esk_err err = ESK_OK;
    if (esk_connection_claimed_user(request->connection) != nullptr) {
        /* The failed login was that of an earlier request, which a proxy may have sent for another
         * user. */
        esk_connection_claim_user(request->connection, esk_slice("", 0));
    }
    if (esk_broker_auth_required(request->broker)) {
        err = esk_http_token_find(head, &token, &request->error);
    } else if (request->route && (request->route->is_audited || eski_access_needs_login(request))) {
        /* A key counts as a login, and names the caller in the audit trail. */
        (void)esk_http_token_find(head, &token, &request->error);
    }
    if (err == ESK_OK) {
        err = log_in(request, head, token);
    }
    if (err == ESK_OK && request->caller.source == ESK_PRINCIPAL_CERTIFICATE) {
        err = eski_guard_check_origin(request, head);
    }
    if (err == ESK_ERR_AGAIN) {
        request->state = ESK_REQUEST_READING;
        request->is_logging_in = true;
    } else if (err) {
        eski_refuse(request, err);
    }
    return err == ESK_OK;
}

static void on_revoked(struct esk_key_watch *watch) {
    esk_connection_wake(ESK_CONTAINER(watch, struct esk_request, watch)->connection);
}

void esk_request_watch_key(struct esk_request *request) {
    request->watch.revoked = on_revoked;
    esk_caller_watch(&request->caller, &request->watch);
}

/* --- CORS --- */

static bool is_listed(const struct esk_http *http, struct esk_slice text) {
    struct esk_http_origin origin;
    if (text.size > ESK_HTTP_ORIGIN_BYTES_MAX || !esk_http_origin_read(text, &origin)) {
        return false;
    }
    for (size_t i = 0; i < http->options.cors_origin_count; i++) {
        if (esk_http_origin_equal(&origin, &http->cors_origins[i])) {
            return true;
        }
    }
    return false;
}

static void name_origin(struct esk_request *request, struct esk_slice origin) {
    const struct esk_http *http = request->shard->http;
    if (origin.size && is_listed(http, origin)) {
        /* Echo the browser's own spelling, because it compares the strings exactly. */
        request->response.cors_origin = esk_arena_text(&request->arena, origin);
    }
}

void eski_cors_scan(struct esk_request *request, struct esk_slice input) {
    bool is_whole;
    struct esk_slice origin = esk_http_header_scan(input, "origin", &is_whole);
    name_origin(request, origin);
    if (!origin.data && !is_whole && request->shard->http->options.cors_origin_count) {
        /* The origin is unknown, and the error reveals nothing. */
        request->response.cors_origin = "*";
    }
}

bool eski_cors_begin(struct esk_request *request, const struct esk_http_head *head) {
    name_origin(request, head->origin);
    return request->response.cors_origin && head->method == ESK_HTTP_OPTIONS &&
           esk_http_header_find(head, "access-control-request-method").data;
}

static void answer_without_body(struct esk_request *request) {
    if (request->content_length || request->is_chunked) {
        request->keep_alive = false; /* The unexpected body is not read. */
    }
    (void)esk_respond_begin(request);
    esk_respond(request, 204);
}

void eski_cors_preflight(struct esk_request *request) {
    request->response.is_preflight = true;
    answer_without_body(request);
}

void eski_options_answer(struct esk_request *request) {
    request->response.allow = "GET, HEAD, POST, PUT, DELETE, OPTIONS";
    answer_without_body(request);
}
