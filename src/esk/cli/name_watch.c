/* SPDX-License-Identifier: Apache-2.0 */
/* Implements name_watch.h. */
#include "esk/cli/name_watch.h"

#include "base/memory.h"
#include "esk/cli/timestamp.h"

#include <netdb.h>
#include <resolv.h>
#include <stdlib.h>
#include <string.h>

#define PAUSE_MS 1000

/* getaddrinfo also reports an unknown name after some failures, so this asks a name server. */
static bool is_nxdomain(const char *name) {
    unsigned char response[NS_PACKETSZ];
    return res_query(name, ns_c_in, ns_t_a, response, sizeof response) < 0 &&
           h_errno == HOST_NOT_FOUND;
}

static bool has_first_address(struct esk_name_watch *watch, const struct addrinfo *found) {
    if (watch->first.ss_family == AF_UNSPEC) {
        memcpy(&watch->first, found->ai_addr, found->ai_addrlen);
    }
    while (found != nullptr && memcmp(&watch->first, found->ai_addr, found->ai_addrlen) != 0) {
        found = found->ai_next;
    }
    return found != nullptr;
}

bool esk_name_watch_has_ended(struct esk_name_watch *watch) {
    if (esk_steady_ms() < watch->next_ms) {
        return false;
    }
    /* A lookup of both families may lose the answer for one, which would look like a change. */
    const struct addrinfo hints = {.ai_family = watch->first.ss_family, .ai_socktype = SOCK_STREAM};
    const char *last_dot = strrchr(watch->host, '.');
    char *name = esk_text_format("%s%s", watch->host, last_dot && !last_dot[1] ? "" : ".");
    struct addrinfo *found = nullptr;
    int result = getaddrinfo(name, nullptr, &hints, &found);
    bool has_ended =
        result == 0 ? !has_first_address(watch, found) : result == EAI_NONAME && is_nxdomain(name);
    if (result == 0) {
        freeaddrinfo(found);
    }
    free(name);
    watch->next_ms = esk_steady_ms() + PAUSE_MS;
    return has_ended;
}
