/* SPDX-License-Identifier: Apache-2.0 */
/* Parses the host and port in Host and Origin headers so that equivalent spellings compare equal.
 * Letter case, an explicit default port and a trailing dot make no difference. Does no I/O. */
#pragma once

#include "base/bytes.h"

struct esk_http_authority {
    struct esk_slice name; /* Has no trailing dot. An IPv6 address keeps its brackets. */
    uint32_t port;         /* 0 if no port was given. */
};

/* Parses "host", "host:port" or "[address]:port", and returns false for any other form. Does not
 * validate the characters of the name. */
bool esk_http_authority_read(struct esk_slice text, struct esk_http_authority *authority);

struct esk_http_origin {
    bool is_https;
    struct esk_http_authority at; /* The port is always set; it defaults to the scheme's port. */
};

/* Parses "http://host" or "https://host" with an optional port. Returns false for any other origin,
 * such as "null". */
bool esk_http_origin_read(struct esk_slice text, struct esk_http_origin *origin);
bool esk_http_origin_equal(const struct esk_http_origin *a, const struct esk_http_origin *b);

bool esk_http_name_equal(struct esk_slice a, struct esk_slice b);
/* Returns whether the name resolves without DNS: an IP address, "localhost", or a subdomain of
 * "localhost" (RFC 6761, 6.3). Also returns true for an empty name. */
bool esk_http_name_is_fixed(struct esk_slice name);
