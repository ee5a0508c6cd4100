/* SPDX-License-Identifier: Apache-2.0 */
/* Parses --listener, and combines it with the short forms and with the broker-wide options for TLS
 * and authentication; see listener_options.h. */
#include "esker/listener_options.h"

#include "base/address.h"
#include "esker/options_private.h"

#include <stdcountof.h>
#include <stdlib.h>
#include <string.h>

#define KAFKA_ADDRESS "127.0.0.1:9092" /* The default address of the Kafka listener. */
#define NAME_BYTES_MAX 32
#define NAME_CHARACTERS "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789-_"
#define BLANKS " \t\r\n"

const char *const esk_protocol_names[ESK_PROTOCOL_COUNT] = {"binary", "kafka", "http"};

enum key {
    NAME,
    PROTOCOL,
    BIND,
    ADVERTISE,
    AUTH,
    USERS,
    STORED_PASSWORDS,
    SASL,
    TLS,
    TLS_CERT,
    TLS_KEY,
    TLS_CLIENT_CA,
    TLS_CLIENT_USERS,
    TLS_PASSWORD,
    TLS_CLIENT_CA_PASSWORD,
    KEY_COUNT
};
static const char *const key_names[KEY_COUNT] = {"name",
                                                 "protocol",
                                                 "bind",
                                                 "advertise",
                                                 "auth",
                                                 "users",
                                                 "stored-passwords",
                                                 "sasl",
                                                 "tls",
                                                 "tls-cert",
                                                 "tls-key",
                                                 "tls-client-ca",
                                                 "tls-client-users",
                                                 "tls-password-file",
                                                 "tls-client-ca-password-file"};

/* In the order of enum esk_stored_passwords. */
static const char *const password_choices[] = {"all", "no-scram", "none"};
#define PASSWORD_CHOICES countof(password_choices)

/* One listener as the user wrote it. A key that was not given has the value nullptr. */
struct given {
    const char *values[KEY_COUNT];
};

/* --- Parsing the value of --listener --- */

/* Returns the index of `text` in `names`, or `count`. */
static unsigned index_of(const char *text, const char *const *names, unsigned count) {
    unsigned index = 0;
    while (index < count && strcmp(text, names[index]) != 0) {
        index++;
    }
    return index;
}

static enum esk_protocol protocol_named(const char *name) {
    return (enum esk_protocol)index_of(name, esk_protocol_names, ESK_PROTOCOL_COUNT);
}

static unsigned stored_passwords_of(const char *const *values) {
    return index_of(values[STORED_PASSWORDS] ?: "all", password_choices, PASSWORD_CHOICES);
}

static bool equals(const char *value, const char *text) {
    return value != nullptr && strcmp(value, text) == 0;
}

static char *trim(char *text) {
    text += strspn(text, BLANKS);
    for (size_t size = strlen(text); size > 0 && strchr(BLANKS, text[size - 1]); size--) {
        text[size - 1] = '\0';
    }
    return text;
}

static bool has_port_zero(const char *address) {
    return esk_address_of(address).port == 0;
}

static enum esk_err read_pairs(char *text, struct given *given, struct esk_error *error) {
    *given = (struct given){0};
    for (char *value; (value = strsep(&text, ",")) != nullptr;) {
        const char *name = trim(strsep(&value, "="));
        unsigned key = index_of(name, key_names, KEY_COUNT);
        if (value == nullptr) {
            return esk_fail(error, ESK_ERR_INVALID,
                            "'%.60s' is not KEY=VALUE; an example is "
                            "name=inside,protocol=kafka,bind=0.0.0.0:9092",
                            name);
        }
        if (key == KEY_COUNT) {
            return esk_fail(error, ESK_ERR_INVALID,
                            "unknown key '%.60s'; expected one of name, protocol, bind, advertise, "
                            "auth, users, stored-passwords, sasl, tls, tls-cert, tls-key, "
                            "tls-password-file, tls-client-ca, tls-client-ca-password-file and "
                            "tls-client-users",
                            name);
        }
        if (given->values[key] != nullptr) {
            return esk_fail(error, ESK_ERR_INVALID,
                            "%s is given twice; a semicolon separates listeners", name);
        }
        given->values[key] = trim(value);
        if (given->values[key][0] == '\0') {
            return esk_fail(error, ESK_ERR_INVALID, "%s has no value", name);
        }
    }
    return ESK_OK;
}

static enum esk_err check_identity(const char *const *values, struct esk_error *error) {
    for (enum key key = NAME; key <= BIND; key++) {
        if (values[key] == nullptr) {
            return esk_fail(error, ESK_ERR_INVALID,
                            "%s is missing; a listener needs name, protocol and bind",
                            key_names[key]);
        }
    }
    size_t size = strlen(values[NAME]);
    if (size > NAME_BYTES_MAX || strspn(values[NAME], NAME_CHARACTERS) != size) {
        return esk_fail(error, ESK_ERR_INVALID,
                        "a name has at most %d letters, digits, dashes and underscores",
                        NAME_BYTES_MAX);
    }
    if (protocol_named(values[PROTOCOL]) == ESK_PROTOCOL_COUNT) {
        return esk_fail(error, ESK_ERR_INVALID,
                        "unknown protocol '%.60s'; expected one of kafka, http and binary",
                        values[PROTOCOL]);
    }
    if (protocol_named(values[NAME]) != ESK_PROTOCOL_COUNT &&
        !equals(values[NAME], values[PROTOCOL])) {
        return esk_fail(error, ESK_ERR_INVALID,
                        "the name %s is reserved for a listener of that protocol", values[NAME]);
    }
    return ESK_OK;
}

static enum esk_err check_addresses(const char *const *values, struct esk_error *error) {
    for (enum key key = BIND; key <= ADVERTISE; key++) {
        if (values[key] != nullptr && !eski_option_is_address(values[key], key == BIND)) {
            return esk_fail(
                error, ESK_ERR_INVALID,
                "%s is not an address; expected HOST:PORT, such as 127.0.0.1:9092 or [::1]:9092",
                key_names[key]);
        }
    }
    const char *advertised = values[ADVERTISE];
    if (advertised != nullptr &&
        (strncmp(advertised, "0.0.0.0:", 8) == 0 || strncmp(advertised, "[::]:", 5) == 0 ||
         has_port_zero(advertised))) {
        return esk_fail(
            error, ESK_ERR_INVALID,
            "clients cannot connect to %.100s; advertise the host and port that they use",
            advertised);
    }
    return ESK_OK;
}

static bool are_mechanisms(const char *list) {
    static const char *const known[] = {"PLAIN", "SCRAM-SHA-256", "SCRAM-SHA-512", "OAUTHBEARER"};
    const unsigned count = countof(known);
    char *copy = esk_text_copy(list), *rest = copy;
    bool is_valid = true;
    for (const char *name; is_valid && (name = strsep(&rest, "+")) != nullptr;) {
        is_valid = index_of(name, known, count) < count;
    }
    free(copy);
    return is_valid;
}

static enum esk_err check_security(const char *const *values, struct esk_error *error) {
    if (values[SASL] != nullptr &&
        !(equals(values[PROTOCOL], "kafka") && are_mechanisms(values[SASL]))) {
        return esk_fail(
            error, ESK_ERR_INVALID,
            "sasl needs protocol=kafka, and some of PLAIN+SCRAM-SHA-256+SCRAM-SHA-512+OAUTHBEARER");
    }
    if (stored_passwords_of(values) == PASSWORD_CHOICES) {
        return esk_fail(error, ESK_ERR_INVALID, "stored-passwords must be all, no-scram or none");
    }
    if (values[AUTH] != nullptr && !equals(values[AUTH], "required") &&
        !equals(values[AUTH], "off")) {
        return esk_fail(error, ESK_ERR_INVALID, "auth must be required or off");
    }
    if (values[TLS] != nullptr && !equals(values[TLS], "on") && !equals(values[TLS], "off")) {
        return esk_fail(error, ESK_ERR_INVALID, "tls must be on or off");
    }
    const char *users = values[TLS_CLIENT_USERS];
    if (users != nullptr && !equals(users, "on") && !equals(users, "off")) {
        return esk_fail(error, ESK_ERR_INVALID, "tls-client-users must be on or off");
    }
    if ((values[TLS_CERT] == nullptr) != (values[TLS_KEY] == nullptr)) {
        return esk_fail(error, ESK_ERR_INVALID, "tls-cert and tls-key must be given together");
    }
    for (enum key key = TLS_CERT; key < KEY_COUNT && equals(values[TLS], "off"); key++) {
        if (values[key] != nullptr) {
            return esk_fail(error, ESK_ERR_INVALID, "%s is given with tls=off", key_names[key]);
        }
    }
    return ESK_OK;
}

/* Splits the text in place into listeners, and checks each by itself. */
static enum esk_err parse(char *text, struct given all[ESK_NAMED_LISTENERS_MAX], uint32_t *count,
                          struct esk_error *error) {
    enum esk_err err = ESK_OK;
    *count = 0;
    for (char *one; err == ESK_OK && (one = strsep(&text, ";\n")) != nullptr;) {
        if (*trim(one) == '\0') {
            continue;
        }
        if (*count == ESK_NAMED_LISTENERS_MAX) {
            return esk_fail(error, ESK_ERR_INVALID, "at most %d listeners are allowed",
                            ESK_NAMED_LISTENERS_MAX);
        }
        struct given *given = &all[(*count)++];
        err = read_pairs(one, given, error);
        err = err == ESK_OK ? check_identity(given->values, error) : err;
        err = err == ESK_OK ? check_addresses(given->values, error) : err;
        err = err == ESK_OK ? check_security(given->values, error) : err;
    }
    return err;
}

enum esk_err eski_listeners_check_text(const char *text, struct esk_error *error) {
    struct given all[ESK_NAMED_LISTENERS_MAX];
    uint32_t count;
    char *copy = esk_text_copy(text);
    enum esk_err err = parse(copy, all, &count, error);
    free(copy);
    return err == ESK_OK && count == 0
               ? esk_fail(error, ESK_ERR_INVALID, "empty; expected KEY=VALUE,...")
               : err;
}

/* --- Combining the listeners with the other options --- */

static struct esk_certificate_files shared_tls(const struct esk_option_value *options) {
    return (struct esk_certificate_files){
        .certificate = options[ESK_OPTION_TLS_CERT].text,
        .key = options[ESK_OPTION_TLS_KEY].text,
        .client_authorities = options[ESK_OPTION_TLS_CLIENT_CA].text,
        .user_rules = equals(options[ESK_OPTION_TLS_CLIENT_USERS].text, "on")
                          ? options[ESK_OPTION_TLS_USER_RULES].text
                          : nullptr,
    };
}

static enum esk_err plan_tls(const char *const *values, const struct esk_option_value *options,
                             struct esk_certificate_files *tls, struct esk_error *error) {
    if (equals(values[TLS], "off")) {
        return ESK_OK;
    }
    *tls = shared_tls(options);
    tls->password = values[TLS_PASSWORD];
    tls->authorities_password = values[TLS_CLIENT_CA_PASSWORD];
    if (values[TLS_CERT] != nullptr) {
        tls->certificate = values[TLS_CERT];
        tls->key = values[TLS_KEY];
    }
    if (values[TLS_CLIENT_CA] != nullptr) {
        tls->client_authorities =
            equals(values[TLS_CLIENT_CA], "none") ? nullptr : values[TLS_CLIENT_CA];
    }
    if (equals(values[TLS_CLIENT_USERS], "on")) {
        if (tls->client_authorities == nullptr) {
            return esk_fail(error, ESK_ERR_INVALID,
                            "tls-client-users=on needs tls-client-ca or --tls-client-ca");
        }
        tls->user_rules = options[ESK_OPTION_TLS_USER_RULES].text;
    } else if (values[TLS_CLIENT_USERS] != nullptr || tls->client_authorities == nullptr) {
        tls->user_rules = nullptr;
    }
    if (tls->certificate == nullptr &&
        (values[TLS] != nullptr || tls->client_authorities != nullptr ||
         tls->password != nullptr)) {
        return esk_fail(
            error, ESK_ERR_INVALID,
            "TLS needs a certificate: give tls-cert and tls-key, or --tls-cert and --tls-key");
    }
    return ESK_OK;
}

static enum esk_err add_named(struct esk_listener_plans *plans, const char *const *values,
                              const struct esk_option_value *options, struct esk_error *error) {
    bool requires_auth = equals(options[ESK_OPTION_AUTH].text, "required");
    struct esk_listener_plan *plan = &plans->all[plans->count++];
    *plan = (struct esk_listener_plan){
        .settings = {.name = values[NAME],
                     .bind = values[BIND],
                     .advertised = values[ADVERTISE],
                     .mechanisms = values[SASL],
                     .stored_passwords = (enum esk_stored_passwords)stored_passwords_of(values),
                     .allows_anonymous = requires_auth && equals(values[AUTH], "off")},
        .protocol = protocol_named(values[PROTOCOL]),
        .users_file = values[USERS],
    };
    enum esk_err err = plan_tls(values, options, &plan->tls, error);
    if (err == ESK_OK && !requires_auth && equals(values[AUTH], "required")) {
        err = esk_fail(
            error, ESK_ERR_INVALID,
            "auth=required needs --auth required; then leave other listeners open with auth=off");
    }
    if (err == ESK_OK && !requires_auth && values[USERS] != nullptr) {
        err = esk_fail(error, ESK_ERR_INVALID, "users needs --auth required");
    }
    for (uint32_t i = 0; i + 1 < plans->count && err == ESK_OK; i++) {
        if (equals(plans->all[i].settings.name, values[NAME])) {
            err = esk_fail(error, ESK_ERR_INVALID, "two listeners have this name");
        }
    }
    if (err != ESK_OK) {
        esk_listener_plan_wrap(plan, error);
    }
    return err;
}

/* Returns whether a named listener takes the place of a protocol's short form. Any listener of the
 * protocol replaces a default. A short form that was given is replaced only by a listener with its
 * name or its address, which lets a command line override the variables of a container image. */
static bool replaces(const char *const *values, enum esk_protocol protocol,
                     const struct esk_option_value *bind) {
    return protocol_named(values[PROTOCOL]) == protocol &&
           (bind->text == nullptr || bind->is_default || protocol_named(values[NAME]) == protocol ||
            (equals(values[BIND], bind->text) && !has_port_zero(bind->text)));
}

static enum esk_err add_short_form(struct esk_listener_plans *plans, enum esk_protocol protocol,
                                   const struct given *named, uint32_t named_count,
                                   const struct esk_option_value *options,
                                   struct esk_error *error) {
    static const struct {
        enum esk_option option;
        const char *name;
    } forms[ESK_PROTOCOL_COUNT] = {{ESK_OPTION_BIND_BINARY, "--bind-binary"},
                                   {ESK_OPTION_BIND_KAFKA, "--bind-kafka"},
                                   {ESK_OPTION_BIND, "--bind"}};
    const struct esk_option_value *bind = &options[forms[protocol].option];
    bool is_kafka = protocol == ESK_PROTOCOL_KAFKA;
    const char *advertised = is_kafka ? options[ESK_OPTION_ADVERTISE_KAFKA].text : nullptr;
    for (uint32_t i = 0; i < named_count; i++) {
        if (replaces(named[i].values, protocol, bind)) {
            return advertised == nullptr || named[i].values[ADVERTISE] != nullptr
                       ? ESK_OK
                       : esk_fail(error, ESK_ERR_INVALID,
                                  "--advertise-kafka does not apply to --listener "
                                  "%s; give that listener advertise=HOST:PORT",
                                  named[i].values[NAME]);
        }
    }
    if (bind->text != nullptr ? !equals(bind->text, "none") : is_kafka) {
        plans->all[plans->count++] = (struct esk_listener_plan){
            .settings = {.name = esk_protocol_names[protocol],
                         .bind = bind->text != nullptr ? bind->text : KAFKA_ADDRESS,
                         .advertised = advertised},
            .protocol = protocol,
            .tls = shared_tls(options),
            .short_option = forms[protocol].name,
            .has_default_address = bind->text == nullptr,
        };
    }
    return ESK_OK;
}

/* Adds the listener of --bind-registry, unless a named listener has its name. */
static void add_registry(struct esk_listener_plans *plans, const struct esk_option_value *options) {
    const char *bind = options[ESK_OPTION_BIND_REGISTRY].text;
    bool is_wanted = bind != nullptr && !equals(bind, "none");
    for (uint32_t i = 0; i < plans->count; i++) {
        is_wanted &= !equals(plans->all[i].settings.name, "registry");
    }
    if (is_wanted) {
        plans->all[plans->count++] = (struct esk_listener_plan){
            .settings = {.name = "registry", .bind = bind},
            .protocol = ESK_PROTOCOL_HTTP,
            .tls = shared_tls(options),
            .short_option = "--bind-registry",
        };
    }
}

/* Marks the main listener among those from `first` on: the one with the protocol's name, or else
 * the first. */
static void choose_main(struct esk_listener_plans *plans, uint32_t first) {
    uint32_t chosen = first;
    for (uint32_t i = first; i < plans->count; i++) {
        chosen = protocol_named(plans->all[i].settings.name) != ESK_PROTOCOL_COUNT ? i : chosen;
    }
    if (chosen < plans->count) {
        plans->all[chosen].settings.is_main = true;
    }
}

/* The rule depends on the address, and not on whether it was given. The package's /etc/esker.conf
 * names the standard addresses, and dpkg would ask what to do if an upgrade changed that file. */
static bool needs_ipv6_alias(const char *bind, const char *choice) {
    static const char *const standard[] = {"127.0.0.1:9000", "127.0.0.1:9001", KAFKA_ADDRESS};
    const unsigned count = countof(standard);
    return equals(choice, "all")
               ? strncmp(bind, "127.0.0.1:", strlen("127.0.0.1:")) == 0
               : equals(choice, "standard") && index_of(bind, standard, count) < count;
}

/* The package's /etc/esker.conf repeats the default of --bind, which is no choice of an address. */
static bool has_default_http(const struct esk_listener_plans *plans,
                             const struct esk_option_value *bind) {
    const struct esk_listener_plan *http = esk_listener_plans_main(plans, ESK_PROTOCOL_HTTP);
    return http != nullptr && http->short_option != nullptr &&
           (bind->is_default || bind->is_from_file) &&
           equals(bind->text, esk_option_table[ESK_OPTION_BIND].default_text);
}

enum esk_err esk_listener_plans_init(struct esk_listener_plans *plans,
                                     const struct esk_options *options, struct esk_error *error) {
    const char *text = options->values[ESK_OPTION_LISTENER].text;
    *plans = (struct esk_listener_plans){.text = text != nullptr ? esk_text_copy(text) : nullptr};
    struct given named[ESK_NAMED_LISTENERS_MAX];
    uint32_t count;
    enum esk_err err = parse(plans->text, named, &count, error);
    if (err != ESK_OK) {
        esk_wrap(error, "--listener");
    }
    for (enum esk_protocol protocol = 0; protocol < ESK_PROTOCOL_COUNT && err == ESK_OK;
         protocol++) {
        uint32_t first = plans->count;
        err = add_short_form(plans, protocol, named, count, options->values, error);
        for (uint32_t i = 0; i < count && err == ESK_OK; i++) {
            if (protocol_named(named[i].values[PROTOCOL]) == protocol) {
                err = add_named(plans, named[i].values, options->values, error);
            }
        }
        choose_main(plans, first);
    }
    add_registry(plans, options->values);
    for (uint32_t i = 0; i < plans->count; i++) {
        plans->all[i].is_optional = plans->all[i].has_default_address &&
                                    !has_default_http(plans, &options->values[ESK_OPTION_BIND]);
        plans->all[i].has_ipv6_alias = needs_ipv6_alias(
            plans->all[i].settings.bind, options->values[ESK_OPTION_DUAL_LOOPBACK].text);
    }
    return err;
}

void esk_listener_plans_fini(struct esk_listener_plans *plans) {
    esk_arena_fini(&plans->users);
    free(plans->text);
    plans->text = nullptr;
}

const struct esk_listener_plan *esk_listener_plans_main(const struct esk_listener_plans *plans,
                                                        enum esk_protocol protocol) {
    for (uint32_t i = 0; i < plans->count; i++) {
        if (plans->all[i].protocol == protocol && plans->all[i].settings.is_main) {
            return &plans->all[i];
        }
    }
    return nullptr;
}

void esk_listener_plan_wrap(const struct esk_listener_plan *plan, struct esk_error *error) {
    if (plan->short_option != nullptr) {
        esk_wrap(error, "%s", plan->short_option);
    } else {
        esk_wrap(error, "--listener %s", plan->settings.name);
    }
}
