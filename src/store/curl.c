/* SPDX-License-Identifier: Apache-2.0 */
#include "store/curl_private.h"

#include <dlfcn.h>
#include <stdbool.h>

#define VERSION_MIN 0x075801 /* 7.88.1, the oldest whose signatures were tried */

enum esk_err eski_curl_load(struct eski_curl *curl, struct esk_error *error) {
    void *library = dlopen("libcurl-gnutls.so.4", RTLD_NOW); /* shares the broker's TLS */
    library = library != NULL ? library : dlopen("libcurl.so.4", RTLD_NOW);
    bool is_whole = library != NULL;
#define LOOK_UP(name) is_whole = is_whole && (curl->name = dlsym(library, "curl_" #name)) != NULL;
    ESKI_CURL_FUNCTIONS(LOOK_UP)
    if (!is_whole || curl->version_info(CURLVERSION_FIRST)->version_num < VERSION_MIN ||
        curl->global_init(CURL_GLOBAL_DEFAULT) != CURLE_OK) {
        return esk_fail(error, ESK_ERR_UNSUPPORTED,
                        "a bucket needs libcurl 7.88.1 or later: apt install libcurl3-gnutls");
    }
    return ESK_OK;
}
