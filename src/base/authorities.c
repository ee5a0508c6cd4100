/* SPDX-License-Identifier: Apache-2.0 */
/* Finds the system's certificate authorities; see authorities.h. */
#include "base/authorities.h"

#include <unistd.h>

const char *esk_authorities_fallback(void) {
    static const char *const files[] = {
        "/etc/pki/ca-trust/extracted/pem/tls-ca-bundle.pem", /* RHEL, Fedora and Amazon Linux */
        "/etc/ssl/ca-bundle.pem",                            /* SUSE */
    };
    if (access("/etc/ssl/certs/ca-certificates.crt", F_OK) == 0) {
        return NULL;
    }
    for (size_t i = 0; i < sizeof(files) / sizeof(files[0]); i++) {
        if (access(files[i], F_OK) == 0) {
            return files[i];
        }
    }
    return NULL;
}
