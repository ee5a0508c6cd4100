/* SPDX-License-Identifier: Apache-2.0 */
/* Splits a network address into its host and its port. Does no I/O, and any thread may call it. */
#pragma once

#include "base/bytes.h"

#define ESK_ADDRESS_NO_PORT (-1)

struct esk_address {
    struct esk_slice host;    /* Without brackets. It may be empty. */
    struct esk_slice written; /* The host as it is written, with its brackets. */
    int32_t port;             /* From 0 to 65535, or ESK_ADDRESS_NO_PORT. */
    /* False for a wrong port, a missing bracket, or an IPv6 address without brackets. The last is
     * still split at its last colon. The characters of the host are not checked. */
    bool is_valid;
};

/* Reads HOST, HOST:PORT, [HOST] or [HOST]:PORT. An empty port counts as absent (RFC 3986, 3.2.3).
 * The result borrows the text. */
struct esk_address esk_address_split(struct esk_slice text);

static inline struct esk_address esk_address_of(const char *text) {
    return esk_address_split(esk_slice_text(text));
}

/* Returns the end of an address that has a port, such as ":9092". */
static inline const char *esk_address_without_host(const char *text) {
    return text + esk_address_of(text).written.size;
}
