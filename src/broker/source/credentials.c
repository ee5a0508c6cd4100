/* SPDX-License-Identifier: Apache-2.0 */
/* Reads a credentials file. An application's file can be used as it is, so properties that do not
 * concern security are ignored. An unknown property that does concern it is an error, because
 * ignoring it could weaken the connection. */
#include "broker/source/credentials.h"

#include "base/text_file.h"
#include "broker/core/broker_private.h"
#include "broker/source/source.h"
#include "security/secret.h"

#include <stdlib.h>
#include <strings.h>

#define FILE_BYTES_MAX (64u << 10)
#define NAME_BYTES_MAX 200
#define NAME_CHARACTERS "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789._-"
#define REGISTRY_PREFIX "schema.registry."

const char *const esk_source_mechanisms[] = {"PLAIN", "SCRAM-SHA-256", "SCRAM-SHA-512",
                                             "OAUTHBEARER", nullptr};

enum property {
    PROTOCOL,
    MECHANISM,
    MECHANISMS,
    USER,
    PASSWORD,
    TOKEN_METHOD,
    CLIENT_ID,
    CLIENT_SECRET,
    TOKEN_URL,
    TOKEN_SCOPE,
    TOKEN_EXTENSIONS,
    TOKEN_AUTHORITIES,
    AUTHORITIES,
    CERTIFICATE,
    KEY,
    KEY_PASSWORD,
    KEYSTORE,
    KEYSTORE_PASSWORD,
    HOST_CHECK,
    CERTIFICATE_CHECK,
    REGISTRY_LOGIN,
    REGISTRY_TOKEN,
    SERVERS,
    REGISTRY_URLS,
    PROPERTIES,
};

static const char *const names[PROPERTIES + 1] = {
    [PROTOCOL] = "security.protocol",
    [MECHANISM] = "sasl.mechanism",
    [MECHANISMS] = "sasl.mechanisms",
    [USER] = "sasl.username",
    [PASSWORD] = "sasl.password",
    [TOKEN_METHOD] = "sasl.oauthbearer.method",
    [CLIENT_ID] = "sasl.oauthbearer.client.id",
    [CLIENT_SECRET] = "sasl.oauthbearer.client.secret",
    [TOKEN_URL] = "sasl.oauthbearer.token.endpoint.url",
    [TOKEN_SCOPE] = "sasl.oauthbearer.scope",
    [TOKEN_EXTENSIONS] = "sasl.oauthbearer.extensions",
    [TOKEN_AUTHORITIES] = "https.ca.location",
    [AUTHORITIES] = "ssl.ca.location",
    [CERTIFICATE] = "ssl.certificate.location",
    [KEY] = "ssl.key.location",
    [KEY_PASSWORD] = "ssl.key.password",
    [KEYSTORE] = "ssl.keystore.location",
    [KEYSTORE_PASSWORD] = "ssl.keystore.password",
    [HOST_CHECK] = "ssl.endpoint.identification.algorithm",
    [CERTIFICATE_CHECK] = "enable.ssl.certificate.verification",
    [REGISTRY_LOGIN] = "basic.auth.user.info",
    [REGISTRY_TOKEN] = "bearer.auth.token",
    [SERVERS] = "bootstrap.servers",
    [REGISTRY_URLS] = "url",
};

struct properties {
    const char *plain[PROPERTIES];
    const char *registry[PROPERTIES]; /* The properties that have REGISTRY_PREFIX. */
    size_t count;
};

/* Returns the text's position among the choices, or -1. nullptr selects the first choice. */
static int choose(const char *text, const char *const *choices) {
    for (int i = 0; choices[i] != nullptr; i++) {
        if (text == nullptr || strcasecmp(text, choices[i]) == 0) {
            return i;
        }
    }
    return -1;
}

static bool begins_with(const char *text, const char *prefix) {
    return strncasecmp(text, prefix, strlen(prefix)) == 0;
}

/* --- Lines --- */

static enum esk_err read_property(const char *name, const char *value,
                                  struct properties *properties, struct esk_error *error) {
    if (value == nullptr || *name == '\0' || name[strspn(name, NAME_CHARACTERS)] != '\0') {
        return esk_fail(error, ESK_ERR_INVALID, "write one property on each line, as NAME=VALUE");
    }
    bool is_registry = begins_with(name, REGISTRY_PREFIX);
    name += is_registry ? strlen(REGISTRY_PREFIX) : 0;
    int property = choose(name, names);
    if (property >= 0) {
        if (*value == '"' && (property == PROTOCOL || property == USER)) {
            return esk_fail(error, ESK_ERR_INVALID, "write all values without quotes");
        }
        (is_registry ? properties->registry : properties->plain)[property] =
            *value ? value : nullptr;
        properties->count += property != SERVERS && property != REGISTRY_URLS;
    } else if (begins_with(name, "ssl.") || begins_with(name, "sasl.") ||
               begins_with(name, "security.")) {
        return esk_fail(error, ESK_ERR_INVALID, "%.60s is not supported; %s", name,
                        begins_with(name, "sasl.jaas") ? "use sasl.username and sasl.password"
                        : begins_with(name, "ssl.truststore") ? "name a PEM file in ssl.ca.location"
                                                              : "correct or remove the line");
    }
    return ESK_OK;
}

static enum esk_err read_lines(char *text, struct properties *properties, struct esk_error *error) {
    struct esk_text_lines lines = {.rest = text, .comments = "#!"};
    for (char *line; (line = esk_text_lines_next(&lines)) != nullptr;) {
        if (read_property(line, esk_text_lines_value(&lines, line), properties, error) != ESK_OK) {
            esk_wrap(error, "line %u", lines.number);
            return ESK_ERR_INVALID;
        }
    }
    return properties->count > 0
               ? ESK_OK
               : esk_fail(error, ESK_ERR_INVALID,
                          "the credentials file has no known property; set security.protocol");
}

/* --- Their meaning --- */

static const char *locate(struct esk_arena *paths, const char *directory, const char *path) {
    if (path == nullptr || *path == '/') {
        return path;
    }
    char *joined = esk_text_format("%s/%s", directory, path);
    path = esk_arena_text(paths, esk_slice_text(joined));
    free(joined);
    return path;
}

static enum esk_err read_tls(const char *const *values, const char *directory,
                             struct esk_arena *paths, struct esk_stream_tls_settings *tls,
                             struct esk_error *error) {
    int skips_host = choose(values[HOST_CHECK], (const char *[]){"https", "none", nullptr});
    int skips_all = choose(values[CERTIFICATE_CHECK], (const char *[]){"true", "false", nullptr});
    if (skips_host < 0) {
        return esk_fail(error, ESK_ERR_INVALID, "%s must be https or none", names[HOST_CHECK]);
    }
    if (skips_all < 0) {
        return esk_fail(error, ESK_ERR_INVALID, "%s must be true or false",
                        names[CERTIFICATE_CHECK]);
    }
    if ((values[CERTIFICATE] == nullptr) != (values[KEY] == nullptr)) {
        return esk_fail(error, ESK_ERR_INVALID, "set both %s and %s", names[CERTIFICATE],
                        names[KEY]);
    }
    bool uses_system = choose(values[AUTHORITIES], (const char *[]){"probe", nullptr}) == 0;
    *tls = (struct esk_stream_tls_settings){
        .authorities_path = uses_system ? nullptr : locate(paths, directory, values[AUTHORITIES]),
        .certificate_path = locate(paths, directory, values[CERTIFICATE]),
        .key_path = locate(paths, directory, values[KEY]),
        .key_password = values[KEY_PASSWORD],
        .keystore_path = locate(paths, directory, values[KEYSTORE]),
        .keystore_password = values[KEYSTORE_PASSWORD],
        .accepts_any_host = skips_host == 1,
        .accepts_any_certificate = skips_all == 1,
    };
    return ESK_OK;
}

static enum esk_err read_client(const char *const *values,
                                struct esk_source_credentials *credentials,
                                struct esk_error *error) {
    if (choose(values[TOKEN_METHOD], (const char *[]){"oidc", nullptr}) < 0) {
        return esk_fail(error, ESK_ERR_INVALID, "%s must be oidc", names[TOKEN_METHOD]);
    }
    if (values[CLIENT_ID] == nullptr || values[CLIENT_SECRET] == nullptr ||
        values[TOKEN_URL] == nullptr) {
        return esk_fail(error, ESK_ERR_INVALID, "OAUTHBEARER needs %s, %s and %s", names[CLIENT_ID],
                        names[CLIENT_SECRET], names[TOKEN_URL]);
    }
    if (!begins_with(values[TOKEN_URL], "https://") && !begins_with(values[TOKEN_URL], "http://")) {
        return esk_fail(error, ESK_ERR_INVALID, "%s must be an http or https URL",
                        names[TOKEN_URL]);
    }
    credentials->user = values[CLIENT_ID];
    credentials->password = values[CLIENT_SECRET];
    credentials->token_url = values[TOKEN_URL];
    credentials->token_scope = values[TOKEN_SCOPE];
    credentials->extensions = values[TOKEN_EXTENSIONS];
    return ESK_OK;
}

static enum esk_err read_login(const char *const *values,
                               struct esk_source_credentials *credentials,
                               struct esk_error *error) {
    enum { TLS_BIT = 1, SASL_BIT = 2 };
    int protocol = choose(values[PROTOCOL], (const char *[]){"PLAINTEXT", "SSL", "SASL_PLAINTEXT",
                                                             "SASL_SSL", nullptr});
    bool needs_protocol = false;
    for (int i = MECHANISM; i <= CERTIFICATE_CHECK; i++) {
        needs_protocol |= values[i] != nullptr;
    }
    if (protocol < 0 || (needs_protocol && values[PROTOCOL] == nullptr)) {
        return esk_fail(error, ESK_ERR_INVALID,
                        "set security.protocol to PLAINTEXT, SSL, SASL_PLAINTEXT or SASL_SSL");
    }
    credentials->has_tls = (protocol & TLS_BIT) != 0;
    credentials->has_sasl = (protocol & SASL_BIT) != 0;
    if (!credentials->has_sasl) {
        return values[USER] == nullptr && values[CLIENT_ID] == nullptr
                   ? ESK_OK
                   : esk_fail(error, ESK_ERR_INVALID,
                              "%s needs the security.protocol SASL_SSL or SASL_PLAINTEXT",
                              names[values[USER] != nullptr ? USER : CLIENT_ID]);
    }
    const char *name = values[MECHANISM] != nullptr ? values[MECHANISM] : values[MECHANISMS];
    int mechanism = name != nullptr ? choose(name, esk_source_mechanisms) : -1;
    if (mechanism < 0) {
        return esk_fail(error, ESK_ERR_INVALID,
                        "set sasl.mechanism to PLAIN, SCRAM-SHA-256, SCRAM-SHA-512 or OAUTHBEARER");
    }
    credentials->mechanism = (enum esk_source_mechanism)mechanism;
    if (mechanism == ESK_SOURCE_OAUTHBEARER) {
        return read_client(values, credentials, error);
    }
    credentials->user = values[USER];
    credentials->password = values[PASSWORD];
    return values[USER] != nullptr && values[PASSWORD] != nullptr
               ? ESK_OK
               : esk_fail(error, ESK_ERR_INVALID, "set both sasl.username and sasl.password");
}

enum esk_err esk_source_credentials_parse(struct esk_slice text, const char *directory,
                                          struct esk_source_credentials *credentials,
                                          struct esk_error *error) {
    if (esk_looks_like_utf16(text)) {
        return esk_fail(error, ESK_ERR_INVALID, "it is UTF-16; save it as UTF-8");
    }
    if (text.size > 0 && memchr(text.data, 0, text.size) != nullptr) {
        return esk_fail(
            error, ESK_ERR_INVALID,
            "the credentials file has a zero byte, so it is not a text file; save it as UTF-8");
    }
    esk_buffer_grow(&credentials->text, text.size + 1); /* A reallocation would leave a copy. */
    esk_buffer_append(&credentials->text, text.data, text.size);
    esk_buffer_u8(&credentials->text, 0);
    struct properties found = {0};
    enum esk_err err = read_lines((char *)credentials->text.data, &found, error);
    for (size_t i = 0; i < PROPERTIES; i++) {
        found.registry[i] = found.registry[i] != nullptr ? found.registry[i] : found.plain[i];
    }
    credentials->servers = found.plain[SERVERS];
    credentials->registry_urls = found.registry[REGISTRY_URLS];
    credentials->registry_login = found.registry[REGISTRY_LOGIN];
    credentials->registry_token = found.registry[REGISTRY_TOKEN];
    struct esk_arena *paths = &credentials->paths;
    credentials->token_authorities_path = locate(paths, directory, found.plain[TOKEN_AUTHORITIES]);
    err = err ? err : read_login(found.plain, credentials, error);
    err = err ? err : read_tls(found.plain, directory, paths, &credentials->tls, error);
    return err ? err
               : read_tls(found.registry, directory, paths, &credentials->registry_tls, error);
}

/* --- The file --- */

static enum esk_err check_name(const struct esk_broker_options *options, const char *name,
                               struct esk_error *error) {
    size_t size = strspn(name, NAME_CHARACTERS);
    if (name[size] != '\0' || size > NAME_BYTES_MAX || *name == '.') {
        return esk_fail(error, ESK_ERR_INVALID,
                        "credentials must name a file directly inside --mirror-credentials: use "
                        "letters, digits, '.', '_' and '-', and do not begin with '.'");
    }
    return options->mirror_credentials != nullptr
               ? ESK_OK
               : esk_fail(error, ESK_ERR_INVALID,
                          "credentials need the option --mirror-credentials on every node");
}

enum esk_err esk_source_check_credentials(const struct esk_broker_shard *shard, const char *name,
                                          struct esk_error *error) {
    return name == nullptr || *name == '\0' ? ESK_OK
                                            : check_name(&shard->broker->options, name, error);
}

enum esk_err esk_source_credentials_load(const struct esk_broker_options *options, const char *name,
                                         struct esk_source_credentials *credentials,
                                         struct esk_error *error) {
    if (*name == '\0') {
        return ESK_OK;
    }
    if (check_name(options, name, error) != ESK_OK) {
        return ESK_ERR_INVALID;
    }
    const char *path = locate(&credentials->paths, options->mirror_credentials, name);
    uint8_t *bytes;
    size_t size;
    enum esk_err err = esk_file_load(options->platform, path, FILE_BYTES_MAX, &bytes, &size, error);
    if (err == ESK_OK) {
        err = esk_source_credentials_parse(esk_slice(bytes, size), options->mirror_credentials,
                                           credentials, error);
        esk_secret_wipe(bytes, size);
        free(bytes);
    }
    if (err != ESK_OK) {
        esk_wrap(error, "the credentials file %s", name);
        err = error->code = ESK_ERR_INVALID;
    }
    return err;
}

void esk_source_credentials_fini(struct esk_source_credentials *credentials) {
    if (credentials->text.size > 0) {
        esk_secret_wipe(credentials->text.data, credentials->text.size);
    }
    esk_buffer_fini(&credentials->text);
    esk_arena_fini(&credentials->paths);
}
