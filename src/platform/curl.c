/* SPDX-License-Identifier: Apache-2.0 */
/* Loads libcurl at run time, and sets the options common to all requests. */
#include "platform/curl.h"

#include "base/authorities.h"

#include <dlfcn.h>

#define VERSION_MIN 0x075801 /* 7.88.1, the oldest that was tested */

enum esk_err esk_curl_load(struct esk_curl *curl, const char *purpose, struct esk_error *error) {
    void *library = dlopen("libcurl-gnutls.so.4", RTLD_NOW); /* Uses the broker's TLS library. */
    library = library != nullptr ? library : dlopen("libcurl.so.4", RTLD_NOW);
    bool is_whole = library != nullptr;
#define LOOK_UP(name)                                                                              \
    is_whole = is_whole && (curl->name = dlsym(library, "curl_" #name)) != nullptr;
    ESK_CURL_FUNCTIONS(LOOK_UP)
    if (!is_whole || curl->version_info(CURLVERSION_FIRST)->version_num < VERSION_MIN ||
        curl->global_init(CURL_GLOBAL_DEFAULT) != CURLE_OK) {
        return esk_fail(error, ESK_ERR_UNSUPPORTED,
                        "%s needs libcurl 7.88.1 or later: apt install libcurl3-gnutls", purpose);
    }
    return ESK_OK;
}

#define SET(option, value) curl->easy_setopt(handle, CURLOPT_##option, value)

void esk_curl_prepare(const struct esk_curl *curl, CURL *handle, const char *url,
                      bool may_use_proxy, const char *authorities_path) {
    SET(URL, url);
    SET(PROTOCOLS_STR, "http,https");
    SET(USERAGENT, "esker/" ESK_VERSION);
    SET(HTTP_VERSION, (long)CURL_HTTP_VERSION_1_1);
    SET(NOSIGNAL, 1L);
    SET(NOPROGRESS, 0L);
    SET(SUPPRESS_CONNECT_HEADERS, 1L); /* Hide a proxy's response to CONNECT. */
    if (!may_use_proxy) {
        SET(PROXY, "");
    }
    authorities_path = authorities_path != nullptr ? authorities_path : esk_authorities_fallback();
    if (authorities_path != nullptr) {
        SET(CAINFO, authorities_path);
        SET(CAPATH, (const char *)nullptr); /* Otherwise the system's directory is trusted too. */
    }
}
