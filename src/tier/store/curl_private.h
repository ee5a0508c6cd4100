/* SPDX-License-Identifier: Apache-2.0 */
/* The options of libcurl that all requests to an object store and for its credentials share. */
#pragma once

#include "platform/curl.h"
#include "tier/store/store_private.h"

static inline void eski_curl_prepare(const struct esk_curl *curl,
                                     const struct eski_service *service, CURL *handle,
                                     const char *url, bool may_use_proxy) {
    esk_curl_prepare(curl, handle, url, may_use_proxy && !eski_url_is_loopback(url),
                     eski_variable(service->authorities_variable, nullptr));
}

/* Returns whether a request that ended with this code may succeed when it is repeated. */
static inline bool eski_curl_is_transient(CURLcode code) {
    switch (code) {
    case CURLE_COULDNT_RESOLVE_PROXY:
    case CURLE_COULDNT_RESOLVE_HOST:
    case CURLE_COULDNT_CONNECT:
    case CURLE_SSL_CONNECT_ERROR:
    case CURLE_OPERATION_TIMEDOUT:
    case CURLE_SEND_ERROR:
    case CURLE_RECV_ERROR:
    case CURLE_GOT_NOTHING:
    case CURLE_PARTIAL_FILE:
        return true;
    default:
        return false;
    }
}

/* Returns the status with which a proxy has refused the handle's finished request, or 0. `status`
 * is that of the response. */
int eski_proxy_status(const struct esk_curl *curl, CURL *handle, int status);
/* Describes that refusal with the proxy's address, but without its user and password. Returns
 * `err`. */
enum esk_err eski_proxy_refusal(const char *url, int status, enum esk_err err,
                                struct esk_error *error);
