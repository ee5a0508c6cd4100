/* SPDX-License-Identifier: Apache-2.0 */
/* Resolves host names without ever blocking its caller. Any thread may use it. */
#pragma once

#include "base/error.h"

#include <netinet/in.h>

#define ESK_HOST_ADDRESSES_MAX 8 /* Per name; further addresses are ignored. */

struct esk_host_addresses {
    size_t count;
    struct esk_host_address {
        union {
            struct sockaddr any;
            struct sockaddr_in6 largest;
        };
        socklen_t size;
    } items[ESK_HOST_ADDRESSES_MAX];
};

struct addrinfo;
/* A lookup function like esk_endpoint_look_up. It may block. */
typedef enum esk_err esk_look_up_function(const char *address, struct addrinfo **found,
                                          struct esk_error *error);

struct esk_resolver;
struct esk_resolver *esk_resolver_create(esk_look_up_function *look_up);
/* Releases the resolver without waiting for running lookups; the last of them frees it. */
void esk_resolver_release(struct esk_resolver *resolver);

/* Returns true when *found is final for this caller; it is empty if the name has never resolved.
 * *lookup_id must be 0 at a caller's first call, which starts a lookup unless one is running for
 * that address. With takes_stale, an earlier lookup's addresses are returned meanwhile. A numeric
 * address is returned at once. */
bool esk_resolver_poll(struct esk_resolver *resolver, const char *address, uint64_t *lookup_id,
                       bool takes_stale, struct esk_host_addresses *found);
