/* SPDX-License-Identifier: Apache-2.0 */
/* Resolves the connection settings. The sources, in order of precedence, are the command's options,
 * the profile named by --profile, the environment, the profile named by ESK_PROFILE (or `default`),
 * and the defaults. Profiles are sections (esk/cli/profile.h) of the file named by ESK_PROFILES, or
 * else of esk/profiles under XDG_CONFIG_HOME, or else of ~/.config/esk/profiles.
 *
 * If a source names a server, its key, certificates and binary server apply only to that server. A
 * key is therefore never sent to a broker that it was not meant for. */
#pragma once

#include "esk/cli/arguments.h"
#include "esk/cli/profile.h"

/* The credentials to present to a server and the settings to verify it. Unset strings are nullptr.
 */
struct esk_client_identity {
    const char *key;
    const char *login, *password; /* An identity has a key or a login, but not both. */
    const char *ca;
    const char *cert;
    const char *cert_key;
    bool insecure;
    bool is_key_withheld; /* A key or a login is configured, but for a different server. */
};

struct esk_settings {
    const char *server;                         /* never nullptr */
    const char *binary_server;                  /* nullptr to use the host of `server`. */
    struct esk_client_identity identity;        /* The identity for `server` (HTTP). */
    struct esk_client_identity binary_identity; /* The identity for binary_server (ES01). */
    uint64_t timeout_ms;
    struct esk_profile profile; /* Owns the strings that came from the profile. */
};

/* Resolves the settings. Strings are borrowed from the arguments and the environment. On
 * ESK_ERR_INVALID or ESK_ERR_NOT_FOUND the message gives the problem, the file and the line. Call
 * esk_settings_fini even after a failure. */
enum esk_err esk_settings_init(struct esk_settings *settings, const struct esk_arguments *arguments,
                               struct esk_error *error);
void esk_settings_fini(struct esk_settings *settings);
