/* SPDX-License-Identifier: Apache-2.0 */
/* Protects against CSRF and DNS rebinding where requests need no key: with authentication off, and
 * on a listener that is left open. Any web page can post a form to the broker, and a page whose
 * name is rebound to 127.0.0.1 can also read the responses. So the guard refuses requests that a
 * browser marks as coming from another site. On a loopback listener it also refuses a Host name
 * that only DNS could have resolved. Other clients send neither such headers nor such names.
 * Behind a port mapping, the broker cannot know its names, so --allowed-hosts replaces that check.
 *
 * A page cannot set Sec-Fetch-Site, Origin or Host. It cannot send X-Forwarded-Host to another
 * origin without a preflight, which is refused. */
#include "server/http/protocol/browser_guard_private.h"

#include "base/min_max.h"
#include "base/time_units.h"
#include "server/connection/description.h"
#include "server/connection/listener.h"
#include "server/http/protocol/access_private.h"
#include "wire/http/authority.h"

#include <stdlib.h>

/* The largest hosts file that is read; ad-blocking ones are large. */
#define HOSTS_BYTES_MAX (16u << 20)
#define KNOWN_NS (10 * ESK_NS_PER_S)
/* The names of --allowed-hosts=auto. Docker, Podman and Kubernetes give them to containers and
 * their host, and nobody can register them. */
#define CONTAINER_NAMES "*.,*_default,*.internal,*.dns.podman,*.default,*.svc,*.cluster.local"

static bool is_text(struct esk_slice value, const char *text) {
    return esk_slice_equal(value, esk_slice_text(text));
}

static uint16_t own_port(const struct esk_request *request) {
    return esk_connection_listener(request->connection)->port;
}

/* --- Origin checks --- */

/* Returns whether the request is a top-level navigation. That is safe, because the linking page
 * cannot read the response. */
static bool is_followed_link(const struct esk_http_head *head) {
    return (head->method == ESK_HTTP_GET || head->method == ESK_HTTP_HEAD) &&
           is_text(esk_http_header_find(head, "sec-fetch-mode"), "navigate") &&
           is_text(esk_http_header_find(head, "sec-fetch-dest"), "document");
}

/* Returns whether `host` is the origin's host. A host without a port is assumed to come from a
 * proxy and matches any port, unless the listener's own port is 80 or 443. */
static bool serves(uint16_t own, struct esk_slice host, const struct esk_http_origin *origin) {
    struct esk_http_authority at;
    if (host.size == 0 || !esk_http_authority_read(host, &at) ||
        !esk_http_name_equal(at.name, origin->at.name)) {
        return false;
    }
    if (at.port == 0 && (own == 80 || own == 443)) {
        at.port = own;
    }
    return at.port == 0 || at.port == origin->at.port;
}

static bool is_own_page(uint16_t own, const struct esk_http_head *head) {
    struct esk_http_origin origin;
    if (!esk_http_origin_read(head->origin, &origin)) {
        return false;
    }
    struct esk_slice forwarded = esk_http_header_find(head, "x-forwarded-host");
    const uint8_t *comma = forwarded.size ? memchr(forwarded.data, ',', forwarded.size) : nullptr;
    if (comma) { /* The first entry is the host that the browser connected to. */
        forwarded.size = (size_t)(comma - forwarded.data);
    }
    return serves(own, head->host, &origin) || serves(own, forwarded, &origin);
}

/* Returns whether the request comes from a page of a foreign origin. The Origin header decides if
 * Sec-Fetch-Site is absent or "same-site", which includes other ports of this machine. */
static bool is_foreign_page(const struct esk_request *request, const struct esk_http_head *head) {
    struct esk_slice site = head->fetch_site;
    if (request->response.cors_origin || is_text(site, "same-origin") || is_text(site, "none")) {
        return false;
    }
    if (is_text(site, "cross-site")) {
        return !is_followed_link(head);
    }
    return head->origin.size && !is_own_page(own_port(request), head);
}

/* --- Host checks --- */

static bool is_listed_host(const struct esk_http *http, struct esk_slice name) {
    for (size_t i = 0; i < http->options.cors_origin_count; i++) {
        if (esk_http_name_equal(http->cors_origins[i].at.name, name)) {
            return true;
        }
    }
    return false;
}

/* Returns whether a pattern of the list is the name, or is "*" followed by the name's end. The
 * pattern "*." matches the names without a dot, which nobody can register. */
static bool is_allowed_name(const char *list, struct esk_slice name) {
    for (size_t size; *(list += strspn(list, ", ")) != '\0'; list += size) {
        size = strcspn(list, ", ");
        size_t star = *list == '*';
        if (star && size == 2 && memchr(name.data, '.', name.size) != nullptr) {
            continue;
        }
        const struct esk_slice pattern =
            esk_slice(list + star, size - star - (list[size - 1] == '.'));
        size_t skipped = star && name.size > pattern.size ? name.size - pattern.size : 0;
        if (esk_http_name_equal(pattern, esk_slice(name.data + skipped, name.size - skipped))) {
            return true;
        }
    }
    return false;
}

static bool has_word(const char *list, const char *word) {
    for (size_t size; *(list += strspn(list, ", ")) != '\0'; list += size) {
        size = strcspn(list, ", ");
        if (is_text(esk_slice(list, size), word)) {
            return true;
        }
    }
    return false;
}

/* Returns whether --allowed-hosts=auto leaves the request alone. A rebound page has no key, and its
 * name is not in the broker's certificate. Probes and scrapes may come through any name. */
static bool is_exempt(const struct esk_request *request, bool needs_no_key) {
    static const bool is_probe[ESK_OPERATION_COUNT] = {
        [ESK_OPERATION_HEALTHZ] = true,        [ESK_OPERATION_READYZ] = true,
        [ESK_OPERATION_CLUSTER_HEALTH] = true, [ESK_OPERATION_CLUSTER_READY] = true,
        [ESK_OPERATION_MAY_STOP] = true,       [ESK_OPERATION_METRICS] = true};
    return !needs_no_key || esk_connection_is_tls(request->connection) ||
           (request->route != nullptr && is_probe[request->route->operation]);
}

bool eski_guard_admits_host(struct esk_request *request, struct esk_slice host, bool needs_no_key) {
    const struct esk_http *http = request->shard->http;
    const char *allowed = http->options.allowed_hosts;
    const bool is_automatic = allowed != nullptr && has_word(allowed, "auto");
    struct esk_http_authority at;
    if (allowed == nullptr || host.size == 0 ||
        (is_automatic && is_exempt(request, needs_no_key)) ||
        (esk_http_authority_read(host, &at) &&
         (esk_http_name_is_fixed(at.name) || is_allowed_name(allowed, at.name) ||
          (is_automatic && is_allowed_name(CONTAINER_NAMES, at.name))))) {
        return true;
    }
    eski_refuse(request, esk_fail(&request->error, ESK_ERR_FORBIDDEN,
                                  "the host '%.*s' is not allowed; add its name to --allowed-hosts",
                                  (int)ESK_MIN(host.size, 100), (const char *)host.data));
    return false;
}

/* Returns whether `host` is the shard's last accepted Host. One entry suffices, because nearly all
 * requests use the same name. */
static bool is_known(const struct esk_request *request, struct esk_slice host) {
    const struct eski_http_shard *shard = request->shard;
    const struct eski_known_host *known = &shard->known_host;
    return known->port == own_port(request) && host.size == known->size &&
           memcmp(host.data, known->text, host.size) == 0 &&
           (known->until_ns == UINT64_MAX ||
            esk_monotonic_ns(shard->http->options.platform) < known->until_ns);
}

static void remember(struct esk_request *request, struct esk_slice host, uint64_t until_ns) {
    struct eski_known_host *known = &request->shard->known_host;
    if (host.size && host.size <= sizeof known->text) {
        memcpy(known->text, host.data, host.size);
        known->port = own_port(request);
        known->size = host.size;
        known->until_ns = until_ns;
    }
}

/* Returns true if `host` must be verified in the hosts file. Otherwise the host is acceptable, and
 * may be cached. */
static bool check_host(struct esk_request *request, struct esk_slice host) {
    const struct esk_http *http = request->shard->http;
    uint16_t own = own_port(request);
    if (!esk_connection_listener(request->connection)->is_loopback || host.size == 0 ||
        http->options.allowed_hosts != nullptr || is_known(request, host)) {
        return false;
    }
    struct esk_http_authority at;
    if (!esk_http_authority_read(host, &at)) {
        return true; /* The lookup will refuse this malformed name. */
    }
    /* Any port may be forwarded to the listener, as by ssh -L. A host without a port comes from a
     * proxy, unless the listener has a port that browsers omit. */
    bool may_be_rebound = at.port != 0 || own == 80 || own == 443;
    if (may_be_rebound && !esk_http_name_is_fixed(at.name) && !is_listed_host(http, at.name)) {
        return true;
    }
    remember(request, host, UINT64_MAX);
    return false;
}

static enum esk_err refuse_name(struct esk_request *request) {
    struct esk_slice name = request->unverified_host;
    return esk_fail(&request->error, ESK_ERR_FORBIDDEN,
                    "'%.*s' is not a loopback name in this machine's hosts file; use localhost, or "
                    "start with --auth required or --allowed-hosts",
                    (int)ESK_MIN(name.size, 100), (const char *)name.data);
}

enum esk_err eski_guard_check_origin(struct esk_request *request,
                                     const struct esk_http_head *head) {
    if (!is_foreign_page(request, head)) {
        return ESK_OK;
    }
    return esk_fail(&request->error, ESK_ERR_FORBIDDEN,
                    "a page of another site may not use the browser's client certificate or "
                    "password; add its origin to --cors-origin");
}

bool eski_guard_admits(struct esk_request *request, const struct esk_http_head *head) {
    if ((head->fetch_site.size || head->origin.size) && is_foreign_page(request, head)) {
        struct esk_slice page = head->origin.size ? head->origin : esk_slice_text("another site");
        eski_refuse(request,
                    esk_fail(&request->error, ESK_ERR_FORBIDDEN,
                             "a page of %.*s may not call this broker; add it to --cors-origin, or "
                             "use --auth required",
                             (int)ESK_MIN(page.size, 100), (const char *)page.data));
        return false;
    }
    if (check_host(request, head->host)) {
        request->unverified_host = esk_arena_copy(&request->arena, head->host);
    }
    return true;
}

/* --- the hosts file --- */

/* Continues or refuses the request in the loop, after the lookup. */
static void on_looked_up(struct esk_mail *mail) {
    struct esk_request *request = ESK_CONTAINER(mail, struct esk_request, mail);
    struct eski_http_shard *shard = request->shard;
    if (request->read_result || !esk_connection_is_open(request->connection)) {
        request->keep_alive = false;
        esk_respond_error(request, refuse_name(request), &request->error);
        return;
    }
    remember(request, request->unverified_host,
             esk_monotonic_ns(shard->http->options.platform) + KNOWN_NS);
    request->state = ESK_REQUEST_BODY;
    esk_connection_wake(request->connection);
}

static bool is_in_hosts(const struct esk_http_options *options, struct esk_slice host) {
    struct esk_http_authority at;
    ESK_CLEANUP_FREE uint8_t *file = nullptr;
    size_t size = 0;
    return esk_http_authority_read(host, &at) &&
           esk_file_load(options->platform, options->hosts_path, HOSTS_BYTES_MAX, &file, &size,
                         nullptr) == ESK_OK &&
           eski_hosts_is_loopback(esk_slice(file, size), at.name);
}

static void look_up(struct esk_mail *mail) {
    struct esk_request *request = ESK_CONTAINER(mail, struct esk_request, mail);
    bool is_loopback = is_in_hosts(&request->shard->http->options, request->unverified_host);
    request->read_result = is_loopback ? ESK_OK : ESK_ERR_FORBIDDEN;
    request->mail.run = on_looked_up;
    esk_post(&esk_broker_shard_loop(request->broker)->executor, &request->mail);
}

void eski_guard_look_up_host(struct esk_request *request) {
    request->state = ESK_REQUEST_READING;
    request->mail.run = look_up;
    esk_request_to_helper(request, ESK_WORK_HANDSHAKES, &request->mail);
}
