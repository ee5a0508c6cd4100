/* SPDX-License-Identifier: Apache-2.0 */
/* Strict handling, which a client asks for with "Prefer: handling=strict" (RFC 7240, 4.4). */
#ifndef ESK_SERVER_HTTP_PROTOCOL_STRICT_PRIVATE_H
#define ESK_SERVER_HTTP_PROTOCOL_STRICT_PRIVATE_H

#include "server/http/protocol/request.h"
#include "wire/http/head.h"

bool eski_prefers_strict(const struct esk_http_head *head);
/* Runs the route's `read`, and fails with ESK_ERR_INVALID if strict handling refuses the request.
 * `body` is NULL if the route has none. Like `read`, it touches only the request. */
enum esk_err eski_request_read(struct esk_request *request, const struct esk_json_value *body,
                               struct esk_error *error);

#endif
