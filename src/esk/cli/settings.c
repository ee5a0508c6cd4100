/* SPDX-License-Identifier: Apache-2.0 */
/* Orders the sources by precedence. Each setting comes from the first source that has it and that
 * applies to the chosen server. */
#include "esk/cli/settings.h"

#include "base/memory.h"
#include "esk/http/client.h"

#include <stdlib.h>
#include <strings.h>

#define DEFAULT_SECTION "default"
#define BINARY_PORT "9001"
#define SOURCES 3

static const char *const variables[ESK_PROFILE_SETTING_COUNT] = {
    [ESK_SETTING_SERVER] = "ESK_SERVER",     [ESK_SETTING_BINARY_SERVER] = "ESK_BINARY_SERVER",
    [ESK_SETTING_KEY] = "ESK_KEY",           [ESK_SETTING_LOGIN] = "ESK_LOGIN",
    [ESK_SETTING_PASSWORD] = "ESK_PASSWORD", [ESK_SETTING_CA] = "ESK_CA",
};

enum source_kind { OPTIONS, ENVIRONMENT, PROFILE };

struct source {
    enum source_kind kind;
    const char *values[ESK_PROFILE_SETTING_COUNT]; /* nullptr if unset */
};

struct choice {
    struct source sources[SOURCES]; /* highest precedence first */
    const char *server;
    const struct source *server_source;
    const char *binary_server; /* nullptr to use the host of `server`. */
    const struct source *binary_source;
};

static const char *default_server(void) {
    const struct esk_tool_option *option = esk_tool_globals;
    while (strcmp(option->name, esk_profile_setting_names[ESK_SETTING_SERVER]) != 0) {
        option++;
    }
    return option->default_text;
}

static const char *variable(const char *name) {
    const char *value = name ? getenv(name) : nullptr;
    return value && *value ? value : nullptr;
}

/* --- Reading the sources of settings --- */

static enum esk_err read_profile(struct esk_profile *profile, const char *named,
                                 struct esk_error *error) {
    const char *section = named ? named : variable("ESK_PROFILE");
    const char *path = variable("ESK_PROFILES");
    const char *folder = variable("XDG_CONFIG_HOME");
    char *owned = nullptr;
    if (!path && folder) {
        path = owned = esk_text_format("%s/esk/profiles", folder);
    } else if (!path && variable("HOME")) {
        path = owned = esk_text_format("%s/.config/esk/profiles", variable("HOME"));
    }
    enum esk_err err =
        esk_profile_read(profile, path, !owned, section ? section : DEFAULT_SECTION, error);
    if (err == ESK_OK && section && !profile->is_found) {
        err = esk_fail(error, ESK_ERR_NOT_FOUND, "--profile '%s': %s has no [%s]", section,
                       path ? path : "there is no file, and so it", section);
    }
    free(owned);
    return err;
}

static void find_sources(struct choice *choice, const struct esk_arguments *arguments,
                         const struct esk_profile *profile, bool is_profile_named) {
    struct source *options = &choice->sources[0];
    struct source *environment = &choice->sources[is_profile_named ? 2 : 1];
    struct source *section = &choice->sources[is_profile_named ? 1 : 2];
    options->kind = OPTIONS;
    environment->kind = ENVIRONMENT;
    section->kind = PROFILE;
    for (unsigned i = 0; i < ESK_PROFILE_SETTING_COUNT; i++) {
        if (i != ESK_SETTING_PASSWORD) {
            const struct esk_tool_value *value =
                esk_arguments_value(arguments, esk_profile_setting_names[i]);
            options->values[i] = !value->count               ? nullptr
                                 : i == ESK_SETTING_INSECURE ? "true"
                                                             : value->text;
        }
        environment->values[i] = variable(variables[i]);
        section->values[i] = profile->values[i];
    }
}

/* --- which server a source applies to --- */

/* Returns the server that a source applies to, or nullptr if it applies to any. A profile without a
 * server applies only to the default server. */
static const char *server_of(const struct source *source) {
    const char *server = source->values[ESK_SETTING_SERVER];
    return !server && source->kind == PROFILE ? default_server() : server;
}

/* Returns whether every server in `chosen` matches some server in `named`. A key may be sent to any
 * chosen server, so it must be meant for all of them. */
static bool are_among(const char *chosen, const char *named,
                      bool (*matches)(const struct esk_http_server *,
                                      const struct esk_http_server *)) {
    struct esk_http_servers some;
    struct esk_http_servers all;
    bool is_among = esk_http_servers_parse(&some, chosen, nullptr) == ESK_OK &&
                    esk_http_servers_parse(&all, named, nullptr) == ESK_OK;
    for (size_t i = 0; is_among && i < some.count; i++) {
        is_among = false;
        for (size_t k = 0; k < all.count; k++) {
            is_among |= matches(&some.items[i], &all.items[k]);
        }
    }
    return is_among;
}

static bool is_same_server(const struct esk_http_server *one, const struct esk_http_server *other) {
    return one->is_secure == other->is_secure && strcasecmp(one->authority, other->authority) == 0;
}

static bool is_on_host(const struct esk_http_server *one, const struct esk_http_server *other) {
    return strcasecmp(one->host, other->host) == 0;
}

static bool is_binary_listener(const struct esk_http_server *one,
                               const struct esk_http_server *other) {
    return is_on_host(one, other) && strcmp(one->port, BINARY_PORT) == 0;
}

/* Returns whether the source's credentials apply to the chosen server. */
static bool applies_to_server(const struct choice *choice, const struct source *source) {
    const char *server = server_of(source);
    return source->kind == OPTIONS || !server || are_among(choice->server, server, is_same_server);
}

/* Returns whether the source's credentials apply to the chosen binary server. A --binary-server
 * option with another port on the server's host is taken to name the same broker. */
static bool applies_to_binary(const struct choice *choice, const struct source *source) {
    const char *server = server_of(source);
    const char *own = source->values[ESK_SETTING_BINARY_SERVER];
    if (!choice->binary_server) {
        return applies_to_server(choice, source);
    }
    if (source->kind == OPTIONS || (!server && !own) ||
        (own && strcasecmp(own, choice->binary_server) == 0)) {
        return true;
    }
    return are_among(choice->binary_server, server ? server : own,
                     choice->binary_source->kind == OPTIONS ? is_on_host : is_binary_listener);
}

/* --- Choosing each setting from the sources --- */

static void choose_servers(struct choice *choice) {
    choice->server = default_server();
    for (unsigned i = SOURCES; i-- > 0;) {
        const char *server = choice->sources[i].values[ESK_SETTING_SERVER];
        if (server) {
            choice->server = server;
            choice->server_source = &choice->sources[i];
        }
    }
    for (unsigned i = 0; i < SOURCES && !choice->binary_server; i++) {
        const struct source *source = &choice->sources[i];
        const char *address = source->values[ESK_SETTING_BINARY_SERVER];
        bool is_nearer = !choice->server_source || source <= choice->server_source;
        const char *server = source->values[ESK_SETTING_SERVER];
        if (address &&
            (is_nearer || (server && are_among(choice->server, server, is_same_server)) ||
             (!server && are_among(address, choice->server, is_on_host)))) {
            choice->binary_server = address;
            choice->binary_source = source;
        }
    }
}

/* Takes what the identity still lacks of a key, or of a login and its password. A password that
 * stands beside another user's name is never taken. */
static void take_credentials(const struct source *source, struct esk_client_identity *identity) {
    const char *login = source->values[ESK_SETTING_LOGIN];
    if (!identity->key && !identity->login) {
        identity->key = source->values[ESK_SETTING_KEY];
        identity->login = login;
    }
    if (!identity->password &&
        (!login || (identity->login && strcmp(login, identity->login) == 0))) {
        identity->password = source->values[ESK_SETTING_PASSWORD];
    }
}

static void identify(const struct choice *choice, bool is_binary,
                     struct esk_client_identity *identity) {
    const char *values[ESK_PROFILE_SETTING_COUNT] = {nullptr};
    for (unsigned i = 0; i < SOURCES; i++) {
        const struct source *source = &choice->sources[i];
        bool counts =
            is_binary ? applies_to_binary(choice, source) : applies_to_server(choice, source);
        if (counts) {
            take_credentials(source, identity);
        }
        for (unsigned k = ESK_SETTING_CA; counts && k <= ESK_SETTING_INSECURE; k++) {
            values[k] = values[k] ? values[k] : source->values[k];
        }
        identity->is_key_withheld |=
            !counts && (source->values[ESK_SETTING_KEY] || source->values[ESK_SETTING_LOGIN]);
    }
    identity->ca = values[ESK_SETTING_CA];
    identity->cert = values[ESK_SETTING_CERT];
    identity->cert_key = values[ESK_SETTING_CERT_KEY];
    identity->insecure = values[ESK_SETTING_INSECURE] != nullptr;
    identity->is_key_withheld &= !identity->key && !identity->login;
}

static enum esk_err check(const struct esk_settings *settings, struct esk_error *error) {
    const struct esk_client_identity *identity = &settings->identity;
    if (identity->key && strpbrk(identity->key, "\r\n")) {
        return esk_fail(error, ESK_ERR_INVALID, "--key must not contain a line break");
    }
    if (identity->key && identity->login) {
        return esk_fail(error, ESK_ERR_INVALID,
                        "a key (--key, ESK_KEY or `key` in the profile) and a login (--login, "
                        "ESK_LOGIN or `login`) are given together; remove one of them");
    }
    if (identity->login && (!*identity->login || strchr(identity->login, ':'))) {
        return esk_fail(
            error, ESK_ERR_INVALID,
            "--login '%s': expected a name without a colon, or the id of the user's key",
            identity->login);
    }
    if (settings->binary_server && !esk_binary_server_valid(settings->binary_server)) {
        return esk_fail(error, ESK_ERR_INVALID,
                        "--binary-server '%s': expected HOST:PORT, such as 127.0.0.1:9001",
                        settings->binary_server);
    }
    if (!identity->cert != !identity->cert_key) {
        return esk_fail(error, ESK_ERR_INVALID, "--cert and --cert-key must be given together");
    }
    return ESK_OK;
}

enum esk_err esk_settings_init(struct esk_settings *settings, const struct esk_arguments *arguments,
                               struct esk_error *error) {
    struct choice choice = {0};
    const char *named = esk_arguments_text(arguments, "profile");
    memset(settings, 0, sizeof(*settings));
    enum esk_err err = read_profile(&settings->profile, named, error);
    if (err != ESK_OK) {
        return err;
    }
    find_sources(&choice, arguments, &settings->profile, named != nullptr);
    choose_servers(&choice);
    identify(&choice, false, &settings->identity);
    identify(&choice, true, &settings->binary_identity);
    settings->server = choice.server;
    settings->binary_server = choice.binary_server;
    settings->timeout_ms = esk_arguments_number(arguments, "timeout");
    const char *timeout = settings->profile.values[ESK_SETTING_TIMEOUT];
    if (timeout && !esk_arguments_given(arguments, "timeout")) {
        (void)esk_timeout_read(timeout, &settings->timeout_ms);
    }
    return check(settings, error);
}

void esk_settings_fini(struct esk_settings *settings) {
    esk_profile_fini(&settings->profile);
    memset(settings, 0, sizeof(*settings));
}
