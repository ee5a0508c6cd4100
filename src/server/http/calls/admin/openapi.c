/* SPDX-License-Identifier: Apache-2.0 */
/* Serves the OpenAPI description, which the build generates from the tables in definitions/. */
#include "server/http/calls/calls_private.h"

#include "base/min_max.h"

/* The last byte is a newline, which is not served. */
static const uint8_t description[] = {
#include "server/http/calls/openapi.inc"
};

static bool fill_description(struct esk_request *request, struct esk_buffer *out) {
    size_t left = sizeof description - 1 - request->position;
    size_t room = out->size < ESK_FILL_BYTES ? ESK_FILL_BYTES - out->size : 0;
    size_t size = ESK_MIN(left, room);
    esk_buffer_append(out, description + request->position, size);
    request->position += size;
    return size == left;
}

void eski_openapi_run(struct esk_request *request) {
    esk_respond_fill(request, fill_description);
}
