/* SPDX-License-Identifier: Apache-2.0 */
/* Fuzzes the HTTP listener of a whole broker in this process, over loopback. An input is one
 * client's requests, separated by "\n--\n". A head that ends with "Content-Length: " gets the size
 * of its body, since mutated bodies would otherwise always be refused. The broker must stay up,
 * send whole responses whose JSON is valid, and close the connection. */
#include "fuzz.h"

#include "base/assert.h"
#include "base/min_max.h"
#include "support/broker/loopback.h"
#include "wire/json/validate.h"

#include <stdlib.h>

#define LENGTH "\r\nContent-Length: "

static void make_requests(struct esk_slice input, struct esk_buffer *out) {
    while (input.size > 0) {
        struct esk_slice request = loopback_take(&input, "\n--\n");
        if (loopback_contains(request, LENGTH "\r\n\r\n")) {
            const struct esk_slice head = loopback_take(&request, LENGTH "\r\n\r\n");
            esk_buffer_append(out, head.data, head.size);
            esk_buffer_format(out, LENGTH "%zu\r\n\r\n", request.size);
        }
        esk_buffer_append(out, request.data, request.size);
    }
}

static void move_bytes(struct esk_slice *rest, size_t size, struct esk_buffer *body) {
    ESK_ASSERT(size <= rest->size);
    esk_buffer_append(body, rest->data, size);
    *rest = esk_slice(rest->data + size, rest->size - size);
}

static void take_body(struct esk_slice head, struct esk_slice *rest, struct esk_buffer *body) {
    if (loopback_contains(head, LENGTH)) {
        (void)loopback_take(&head, LENGTH);
        move_bytes(rest, strtoul((const char *)head.data, nullptr, 10), body);
    } else if (loopback_contains(head, "\r\nTransfer-Encoding: chunked")) {
        for (size_t size = 1; size > 0 && rest->size > 0;) {
            size = strtoul((const char *)loopback_take(rest, "\r\n").data, nullptr, 16);
            move_bytes(rest, size, body);
            ESK_ASSERT(loopback_take(rest, "\r\n").size == 0);
        }
    } else if (loopback_contains(head, "\r\nConnection: close")) {
        move_bytes(rest, rest->size, body);
    }
}

static void check_responses(struct esk_slice rest) {
    while (rest.size > 0) {
        const struct esk_slice head = loopback_take(&rest, "\r\n\r\n");
        struct esk_buffer body = {0};
        struct esk_json_fault fault;
        ESK_ASSERT(head.size > 9 && memcmp(head.data, "HTTP/1.1 ", 9) == 0);
        take_body(head, &rest, &body);
        /* Checking the large, constant description of the API would take most of the time. */
        bool is_checked =
            body.size > 0 && body.size < 100000 &&
            (loopback_contains(head, "Type: application/json") || loopback_contains(head, "+json"));
        if (is_checked && !esk_json_validate(esk_buffer_slice(&body), &fault)) {
            esk_abort("%s at byte %zu of %.*s", fault.reason, fault.position, (int)body.size,
                      (const char *)body.data);
        }
        esk_buffer_fini(&body);
    }
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size) {
    struct esk_buffer bytes = {0};
    loopback_prepare(nullptr);
    make_requests(esk_slice(data, ESK_MIN(size, LOOPBACK_INPUT_BYTES_MAX)), &bytes);
    /* A response to HEAD lacks the body that it announces, and a schema's text need not be JSON. */
    bool is_checked = !loopback_contains(esk_buffer_slice(&bytes), "HEAD") &&
                      !loopback_contains(esk_buffer_slice(&bytes), "/schema ") &&
                      !loopback_contains(esk_buffer_slice(&bytes), "/schema/") &&
                      !loopback_contains(esk_buffer_slice(&bytes), "/schema#") &&
                      !loopback_contains(esk_buffer_slice(&bytes), "/schema?");
    loopback_exchange(LOOPBACK_HTTP, &bytes);
    if (is_checked) {
        check_responses(esk_buffer_slice(&bytes));
    }
    esk_buffer_fini(&bytes);
    return 0;
}
