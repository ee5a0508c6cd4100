/* SPDX-License-Identifier: Apache-2.0 */
/* Finds the system's certificate authorities; see authorities.h. */
#include "base/authorities.h"

#include <stdcountof.h>
#include <stdio.h>

static bool is_readable(const char *path) {
    FILE *file = fopen(path, "re");
    return file != nullptr && fclose(file) == 0;
}

const char *esk_authorities_fallback(void) {
    static const char *const files[] = {
        "/etc/pki/ca-trust/extracted/pem/tls-ca-bundle.pem", /* RHEL, Fedora and Amazon Linux */
        "/etc/ssl/ca-bundle.pem",                            /* SUSE */
    };
    if (is_readable("/etc/ssl/certs/ca-certificates.crt")) {
        return nullptr;
    }
    for (size_t i = 0; i < countof(files); i++) {
        if (is_readable(files[i])) {
            return files[i];
        }
    }
    return nullptr;
}
