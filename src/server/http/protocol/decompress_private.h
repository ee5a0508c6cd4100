/* SPDX-License-Identifier: Apache-2.0 */
/* Decompression of request bodies. */
#pragma once

#include "server/http/protocol/server_private.h"

/* Reads the Content-Encoding. If it is unsupported, refuses the request and returns false. */
bool eski_decompress_begin(struct esk_request *request, const struct esk_http_head *head);
/* Decompresses a complete body, in the loop or on the helper thread, and passes the result to
 * `decompressed` in the loop. On failure, responds with an error instead. */
void eski_decompress(struct esk_request *request, struct esk_slice body,
                     void (*decompressed)(struct esk_request *request, struct esk_slice body));
