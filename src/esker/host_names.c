/* SPDX-License-Identifier: Apache-2.0 */
/* Resolves the listeners' names; see host_names.h. A name that does not resolve is left to the
 * listener, which reports it. */
#include "esker/host_names.h"

#include "esker/node.h"
#include "server/connection/endpoint.h"

#include <fnmatch.h>
#include <netdb.h>
#include <stdlib.h>
#include <string.h>

enum reach { UNKNOWN, LOOPBACK, NETWORK };

/* Writes the last address of `where` to `host`. */
static enum reach find_reach(const char *where, char host[NI_MAXHOST]) {
    struct addrinfo *found;
    if (esk_endpoint_look_up(where, &found, nullptr) != ESK_OK) {
        return UNKNOWN;
    }
    enum reach reach = LOOPBACK;
    for (const struct addrinfo *at = found; at != nullptr; at = at->ai_next) {
        if (getnameinfo(at->ai_addr, at->ai_addrlen, host, NI_MAXHOST, nullptr, 0,
                        NI_NUMERICHOST) ||
            (strncmp(host, "127.", 4) != 0 && strcmp(host, "::1") != 0)) {
            reach = NETWORK;
        }
    }
    freeaddrinfo(found);
    return reach;
}

/* Whoever gives a numeric address or localhost means loopback. */
static bool is_loopback_by_surprise(const char *bind, char host[NI_MAXHOST]) {
    struct addrinfo *found;
    if (esk_endpoint_parse(bind, &found)) {
        freeaddrinfo(found);
        return false;
    }
    return fnmatch("*localhost*", bind, FNM_CASEFOLD) != 0 && find_reach(bind, host) == LOOPBACK;
}

static bool joins_other_machine(const char *join) {
    char *list = esk_text_copy(join), *rest = list, host[NI_MAXHOST];
    bool does = false;
    for (const char *address; !does && (address = strsep(&rest, ",")) != nullptr;) {
        does = find_reach(address, host) == NETWORK;
    }
    free(list);
    return does;
}

static void describe(const char *bind, const char *host, struct esk_error *error) {
    esk_error_set(
        error, ESK_ERR_INVALID,
        "%.200s means the loopback address %.46s on this machine, so no other machine can "
        "connect. Give the name this machine's network address in /etc/hosts, or listen at "
        "that address",
        bind, host);
}

enum esk_err esk_host_names_check(const struct esk_options *options,
                                  const struct esk_listener_plans *listeners,
                                  const struct esk_log *log, struct esk_error *error) {
    const struct esk_option_value *values = options->values;
    const char *bind = values[ESK_OPTION_CLUSTER_BIND].text, *join = values[ESK_OPTION_JOIN].text;
    char host[NI_MAXHOST];
    struct esk_error warning;
    if (bind != nullptr && is_loopback_by_surprise(bind, host)) {
        describe(bind, host, &warning);
        esk_wrap(&warning, "--cluster-bind");
        /* An advertised address may lead to a proxy, and a member may get by with a relay. */
        if (join != nullptr && values[ESK_OPTION_CLUSTER_ADVERTISE].text == nullptr &&
            !esk_node_has_data(values[ESK_OPTION_DATA_DIR].text) && joins_other_machine(join)) {
            *error = warning;
            return error->code;
        }
        esk_log_line(log, ESK_LOG_WARN, "name-is-loopback", warning.text, nullptr, 0);
    }
    for (uint32_t i = 0; i < listeners->count; i++) {
        if (is_loopback_by_surprise(listeners->all[i].settings.bind, host)) {
            describe(listeners->all[i].settings.bind, host, &warning);
            esk_listener_plan_wrap(&listeners->all[i], &warning);
            esk_log_line(log, ESK_LOG_WARN, "name-is-loopback", warning.text, nullptr, 0);
        }
    }
    return ESK_OK;
}
