/* SPDX-License-Identifier: Apache-2.0 */
/* Notices that a name has been deleted from DNS, even if it was then created again with another
 * address. Only a name server's answer counts, so a failure of DNS looks like no change. */
#pragma once

#include <stdint.h>
#include <sys/socket.h>

/* The caller zeroes the struct, and sets `host`. */
struct esk_name_watch {
    const char *host;              /* Borrowed. A full name; no search domain is appended. */
    struct sockaddr_storage first; /* The first address found. Its family is 0 until then. */
    uint64_t next_ms;
};

/* Returns whether the name does not exist (NXDOMAIN), or no longer has its first address. It looks
 * the name up at most once a second, and then blocks for as long as the resolver does. */
bool esk_name_watch_has_ended(struct esk_name_watch *watch);
