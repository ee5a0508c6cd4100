/* SPDX-License-Identifier: Apache-2.0 */
/* Validates a prefix by trying to complete it to an address; see address_prefix.h. */
#include "security/address_prefix.h"

#include <arpa/inet.h>
#include <stdcountof.h>
#include <stdio.h>

static bool is_written_with(const char *text, struct esk_slice prefix) {
    const int family = strchr(text, ':') != nullptr ? AF_INET6 : AF_INET;
    struct in6_addr address;
    char written[INET6_ADDRSTRLEN];
    return inet_pton(family, text, &address) == 1 &&
           !(family == AF_INET6 && IN6_IS_ADDR_V4MAPPED(&address)) &&
           inet_ntop(family, &address, written, sizeof written) != nullptr &&
           strncmp(written, (const char *)prefix.data, prefix.size) == 0;
}

/* Appends `next`, and then any number of the filler's parts, which have two characters each. */
static bool can_complete(struct esk_slice prefix, const char *next, const char *filler) {
    for (int size = 0; size <= (int)strlen(filler); size += 2) {
        char text[2 * INET6_ADDRSTRLEN];
        (void)snprintf(text, sizeof text, "%.*s%s%.*s", (int)prefix.size, (const char *)prefix.data,
                       next, size, filler);
        if (is_written_with(text, prefix)) {
            return true;
        }
    }
    return false;
}

bool esk_address_prefix_valid(struct esk_slice prefix) {
    /* IPv6 omits the longest run of zeros, so some prefixes need zeros after them. */
    static const char *const fillers[] = {".1.1.1", ":1:1:1:1:1:1:1", ":0:0:0:0:0:0:0"};
    if (prefix.size >= INET6_ADDRSTRLEN) {
        return false;
    }
    for (size_t i = 0; i < countof(fillers); i++) {
        if (can_complete(prefix, "", fillers[i]) || can_complete(prefix, "1", fillers[i]) ||
            can_complete(prefix, ":1", fillers[i])) {
            return true;
        }
    }
    return false;
}
