/* SPDX-License-Identifier: Apache-2.0 */
/* Fixture for fuzz targets: a whole broker in this process, with a listener for each protocol on
 * loopback. It has no dialer, object store, credentials folder or peers, so no request can make it
 * use an address or a path of the request's choosing. The process aborts if the broker fails, or
 * writes a log line that is not valid JSON. */
#pragma once

#include "base/memory.h"

/* Targets cut their inputs to this size. It fits the socket buffer, so all is sent before any read.
 */
#define LOOPBACK_INPUT_BYTES_MAX 8192

enum loopback_protocol { LOOPBACK_HTTP, LOOPBACK_ES01, LOOPBACK_KAFKA, LOOPBACK_PROTOCOLS };

struct loopback_credentials {
    const char *admin_secret;
    const char *user, *password; /* A user of the listeners' file. */
    const char *key_set;         /* Verifies the tokens of the issuer "i" for the audience "a". */
};

/* Call this before each input. It starts the broker, and now and then replaces the broker and its
 * data. Authentication is off if `credentials` is nullptr. Returns whether the broker is new. */
bool loopback_prepare(const struct loopback_credentials *credentials);
/* Sends the bytes on a new connection, and replaces them with all that the broker sends until it
 * closes the connection. */
void loopback_exchange(enum loopback_protocol protocol, struct esk_buffer *bytes);

/* Returns the bytes before the first `separator`, or all if there is none, and removes them and the
 * separator from *rest. */
struct esk_slice loopback_take(struct esk_slice *rest, const char *separator);
bool loopback_contains(struct esk_slice bytes, const char *text);
