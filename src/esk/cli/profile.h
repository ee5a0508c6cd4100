/* SPDX-License-Identifier: Apache-2.0 */
/* Reads one section of the profiles file:
 *
 *     [production]
 *     server = https://broker.example:9000
 *     key = "esk_..."
 *     ca = /etc/esker/ca.pem
 *
 * The whole file is validated, because a malformed line that was skipped could be the line that
 * names the broker. */
#pragma once

#include "base/error.h"

#include <stdint.h>

enum esk_profile_setting {
    ESK_SETTING_SERVER,
    ESK_SETTING_BINARY_SERVER,
    ESK_SETTING_KEY,
    ESK_SETTING_LOGIN,
    ESK_SETTING_PASSWORD, /* It has no option, because other users can read command lines. */
    ESK_SETTING_CA,
    ESK_SETTING_CERT,
    ESK_SETTING_CERT_KEY,
    ESK_SETTING_INSECURE, /* "true" or absent */
    ESK_SETTING_TIMEOUT,
    ESK_PROFILE_SETTING_COUNT,
};
/* The settings' names in the file, which are also the names of their command-line options. */
extern const char *const esk_profile_setting_names[ESK_PROFILE_SETTING_COUNT];

struct esk_profile {
    const char *values[ESK_PROFILE_SETTING_COUNT]; /* Validated values; nullptr if absent. */
    bool is_found;
    char *text; /* The owned buffer that `values` point into. */
};

/* Reads the named section, ignoring case if that is unambiguous. Finds nothing if `path` is
 * nullptr, or if the file is missing and must_exist is false. On ESK_ERR_INVALID the message names
 * the file and, if applicable, the line. Call esk_profile_fini even after a failure. */
enum esk_err esk_profile_read(struct esk_profile *profile, const char *path, bool must_exist,
                              const char *section, struct esk_error *error);
void esk_profile_fini(struct esk_profile *profile);

/* Returns whether the address has the form HOST:PORT. */
bool esk_binary_server_valid(const char *address);
/* Parses a timeout. Returns false unless it is between 1ms and 1h. */
bool esk_timeout_read(const char *text, uint64_t *timeout_ms);
