/* SPDX-License-Identifier: Apache-2.0 */
/* Tells a proxy's refusal from that of the service behind it. libcurl does not say which proxy it
 * has used, so the environment is read here in libcurl's order. */
#include "tier/store/curl_private.h"

#define PROXY_AUTHENTICATION_REQUIRED 407

int eski_proxy_status(const struct esk_curl *curl, CURL *handle, int status) {
    long tunnel_status = 0;
    curl->easy_getinfo(handle, CURLINFO_HTTP_CONNECTCODE, &tunnel_status);
    if (tunnel_status >= 300) {
        return (int)tunnel_status;
    }
    return status == PROXY_AUTHENTICATION_REQUIRED ? status : 0;
}

static const char *proxy_variable(const char *url) {
    static const char *const secure[] = {"https_proxy", "HTTPS_PROXY", "all_proxy", "ALL_PROXY",
                                         nullptr};
    static const char *const plain[] = {"http_proxy", "all_proxy", "ALL_PROXY", nullptr};
    const char *const *name = eski_begins_with(url, "https:") ? secure : plain;
    while (*name != nullptr && eski_variable(*name, nullptr) == nullptr) {
        name++;
    }
    return eski_url_is_loopback(url) ? nullptr : *name;
}

enum esk_err eski_proxy_refusal(const char *url, int status, enum esk_err err,
                                struct esk_error *error) {
    const char *variable = proxy_variable(url);
    int size = (int)(eski_url_path(url) - url); /* The path may be secret. */
    if (variable == nullptr) {
        return esk_fail(error, err,
                        "a proxy in front of %.*s answered with status %d; check its rules", size,
                        url, status);
    }
    const char *proxy = eski_variable(variable, nullptr), *user_end = strrchr(proxy, '@');
    return esk_fail(
        error, err,
        "the proxy %s in %s refused %.*s with status %d; %s, or add the host to no_proxy",
        user_end != nullptr ? user_end + 1 : proxy, variable, size, url, status,
        status == PROXY_AUTHENTICATION_REQUIRED
            ? "give its login there as http://USER:PASSWORD@HOST:PORT"
            : "check the proxy's rules");
}
