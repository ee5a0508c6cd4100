/* SPDX-License-Identifier: Apache-2.0 */
/* The functions of libcurl that are used. The library is loaded at run time, and only by a broker
 * that has an object store, an OIDC provider or a mirror of schemas. Its requests block, so only
 * workers make them. */
#pragma once

#include "base/error.h"

#include <curl/curl.h>

#define ESK_CURL_FUNCTIONS(X)                                                                      \
    X(global_init)                                                                                 \
    X(global_cleanup)                                                                              \
    X(version_info)                                                                                \
    X(getdate)                                                                                     \
    X(multi_init)                                                                                  \
    X(multi_cleanup)                                                                               \
    X(multi_setopt)                                                                                \
    X(multi_add_handle)                                                                            \
    X(multi_remove_handle)                                                                         \
    X(multi_perform)                                                                               \
    X(multi_poll)                                                                                  \
    X(multi_info_read)                                                                             \
    X(easy_init)                                                                                   \
    X(easy_cleanup)                                                                                \
    X(easy_getinfo)                                                                                \
    X(easy_header)                                                                                 \
    X(easy_reset)                                                                                  \
    X(easy_setopt)                                                                                 \
    X(easy_perform)                                                                                \
    X(easy_strerror)                                                                               \
    X(slist_append)                                                                                \
    X(slist_free_all)

#define ESK_CURL_POINTER(name) typeof(curl_##name) *(name);
struct esk_curl {
    ESK_CURL_FUNCTIONS(ESK_CURL_POINTER)
};

/* Loads and initializes libcurl. Call global_cleanup when done; the library stays loaded. The error
 * message says that `purpose`, such as "a bucket", needs the library. */
enum esk_err esk_curl_load(struct esk_curl *curl, const char *purpose, struct esk_error *error);
/* Sets the options that every request needs: the URL, the proxy and the trusted authorities.
 * `authorities_path` is a PEM file that replaces the system's authorities, or nullptr. */
void esk_curl_prepare(const struct esk_curl *curl, CURL *handle, const char *url,
                      bool may_use_proxy, const char *authorities_path);
