/* SPDX-License-Identifier: Apache-2.0 */
/* The HTTP server, which serves JSON over HTTP/1.1 on the connection layer.
 * docs/reference/http-api.md specifies the API. This module joins protocol/, which implements HTTP,
 * with calls/, which implements the routes.
 *
 * The main thread creates the server, passes esk_http_server_of to esk_server_listen, and destroys
 * the server after esk_server_stop. */
#pragma once

#include "server/http/protocol/server.h"

struct esk_http *esk_http_create(const struct esk_http_options *options);
