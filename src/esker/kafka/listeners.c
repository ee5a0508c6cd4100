/* SPDX-License-Identifier: Apache-2.0 */
/* Turns Kafka's listeners and its authorizer into options. Esker's other protocols reach the same
 * data, so their listeners take the host and the protection of Kafka's strictest listener. */
#include "esker/kafka/listeners_private.h"

#include "base/address.h"

#include <fnmatch.h>

struct translation {
    struct esk_kafka_config *config;
    struct eski_kafka_listener *listeners;
    struct eski_kafka_listener strictest;
    const char *given; /* The user's --listener, which may be empty. */
    const char *text;  /* The new value of --listener. */
    bool requires_auth, offers_scram;
};

static const char *host_of(struct esk_kafka_config *config, const char *address) {
    return eski_kafka_text(config, "%.*s", (int)(esk_address_without_host(address) - address),
                           address);
}

/* Orders listeners by their protection, and then by how many addresses they bind. */
static int rank_of(const struct eski_kafka_listener *listener) {
    const char *bind = listener->bind;
    bool is_loopback = strncmp(bind, "127.", 4) == 0 || strncmp(bind, "localhost:", 10) == 0 ||
                       strncmp(bind, "[::1]", 5) == 0;
    return listener->has_sasl << 4 | listener->has_client_certificates << 3 |
           listener->has_tls << 2 | (*bind == ':') << 1 | !is_loopback;
}

/* If one listener has SASL and another has the stricter TLS, the result has both. */
static struct eski_kafka_listener find_strictest(const struct eski_kafka_listener *all) {
    struct eski_kafka_listener best = *all;
    for (const struct eski_kafka_listener *each = all; each != nullptr; each = each->next) {
        best = rank_of(each) > rank_of(&best) ? *each : best;
    }
    for (const struct eski_kafka_listener *each = all; each != nullptr; each = each->next) {
        if (each->has_tls + each->has_client_certificates >
            best.has_tls + best.has_client_certificates) {
            best.has_tls = true;
            best.has_client_certificates = each->has_client_certificates;
            best.tls_keys = each->tls_keys;
        }
    }
    best.next = nullptr;
    return best;
}

static void apply_authorizer(struct esk_kafka_config *config, bool has_sasl) {
    struct eski_kafka_setting *authorizer = eski_kafka_take(config, "authorizer.class.name");
    if (authorizer == nullptr) {
        if (has_sasl) {
            eski_kafka_give(config,
                            eski_kafka_find(config, "listeners")
                                ?: eski_kafka_find(config, "advertised.listeners"),
                            ESK_OPTION_AUTH, "required");
        }
        /* If all were super users, the user's --strict-acls would have no effect. */
        if (has_sasl && strcmp(config->options->values[ESK_OPTION_STRICT_ACLS].text, "true") != 0) {
            eski_kafka_give(config, nullptr, ESK_OPTION_SUPER_USERS, "*");
        }
        return;
    }
    if (fnmatch("kafka.security.*AclAuthorizer", authorizer->value, 0) != 0 &&
        strcmp(authorizer->value, "org.apache.kafka.metadata.authorizer.StandardAuthorizer") != 0) {
        eski_kafka_mark(config, authorizer, ESKI_REFUSED,
                        "Esker runs no Java classes. Name "
                        "org.apache.kafka.metadata.authorizer.StandardAuthorizer, and write the "
                        "rules as ACLs.");
    }
    eski_kafka_give(config, authorizer, ESK_OPTION_AUTH, "required");
    eski_kafka_give(config, authorizer, ESK_OPTION_STRICT_ACLS, "true");
    struct eski_kafka_setting *super_users = eski_kafka_take(config, "super.users");
    if (super_users != nullptr && strcmp(super_users->value, "*") == 0) {
        eski_kafka_mark(config, super_users, ESKI_REFUSED,
                        "Kafka has no wildcard here. List the users, as in User:alice;User:bob.");
    } else if (super_users != nullptr) {
        eski_kafka_give(config, super_users, ESK_OPTION_SUPER_USERS, super_users->value);
    }
    const char *name = "allow.everyone.if.no.acl.found";
    if (eski_kafka_flag(config, name, false)) {
        eski_kafka_give(config, eski_kafka_find(config, name), ESK_OPTION_ALLOW_WITHOUT_ACL,
                        "true");
    }
}

/* Returns whether a listener of the user has a key and a value that match the pattern. */
static bool is_given(const struct translation *translation, const char *key, const char *pattern) {
    struct esk_kafka_config *config = translation->config;
    const char *rest = translation->given;
    for (const char *pair; (pair = eski_kafka_item(config, &rest, ",;\n")) != nullptr;) {
        const char *name = eski_kafka_item(config, &pair, "="),
                   *value = eski_kafka_item(config, &pair, "=");
        if (value != nullptr && strcmp(name, key) == 0 &&
            fnmatch(pattern, value, FNM_CASEFOLD) == 0) {
            return true;
        }
    }
    return false;
}

static bool is_port_given(const struct translation *translation, const char *address) {
    return strcmp(esk_address_without_host(address), ":0") != 0 &&
           is_given(translation, "bind",
                    eski_kafka_text(translation->config, "*%s", esk_address_without_host(address)));
}

/* A listener without SCRAM admits only its JAAS users, as in Kafka. If it names none, the users of
 * esk remain. The other protocols have no SCRAM, so they admit its users if a Kafka listener does.
 */
static const char *passwords_key(const struct translation *translation, bool is_kafka,
                                 const struct eski_kafka_listener *listener) {
    const char *no_scram = ",stored-passwords=no-scram";
    if (!is_kafka) {
        return translation->offers_scram ? "" : no_scram;
    }
    if (strstr(listener->sasl_key, "SCRAM") != nullptr) {
        return "";
    }
    return *listener->users_key != '\0' ? ",stored-passwords=none" : no_scram;
}

static void add(struct translation *translation, const char *protocol,
                const struct eski_kafka_listener *listener) {
    struct esk_kafka_config *config = translation->config;
    const char *login = "";
    if (translation->requires_auth && listener->has_sasl) {
        const bool is_kafka = strcmp(protocol, "kafka") == 0;
        login = eski_kafka_text(config, "%s%s%s", listener->users_key,
                                is_kafka ? listener->sasl_key : "",
                                passwords_key(translation, is_kafka, listener));
    } else if (translation->requires_auth && listener->has_client_certificates) {
        login = config->is_users[ESK_OPTION_TLS_CLIENT_USERS] ? "" : ",tls-client-users=on";
    } else if (translation->requires_auth && !config->is_users[ESK_OPTION_AUTH]) {
        login = ",auth=off";
    }
    translation->text = eski_kafka_text(config, "%sname=%s,protocol=%s,bind=%s%s%s%s%s;",
                                        translation->text, listener->name, protocol, listener->bind,
                                        listener->advertised != nullptr ? ",advertise=" : "",
                                        listener->advertised ?: "", listener->tls_keys, login);
}

static void add_kafka_listeners(struct translation *translation) {
    struct esk_kafka_config *config = translation->config;
    struct eski_kafka_setting *setting =
        eski_kafka_find(config, "listeners") ?: eski_kafka_find(config, "advertised.listeners");
    const char *bind = eski_kafka_users_option(config, ESK_OPTION_BIND_KAFKA),
               *advertised = eski_kafka_users_option(config, ESK_OPTION_ADVERTISE_KAFKA);
    if (bind != nullptr) {
        if (setting != nullptr) {
            eski_kafka_mark(
                config, setting, ESKI_IGNORED,
                "--bind-kafka overrides it, with the protection of its strictest listener.");
        }
        bool keeps_advertised = translation->listeners->next == nullptr &&
                                eski_kafka_find(config, "advertised.listeners") != nullptr;
        bool is_off = strcmp(bind, "none") == 0;
        translation->listeners = is_off ? nullptr : &translation->strictest;
        translation->strictest.bind =
            is_off ? translation->strictest.bind : eski_kafka_text(config, "%s", bind);
        translation->strictest.advertised =
            keeps_advertised ? translation->strictest.advertised : nullptr;
    } else if (setting == nullptr && is_given(translation, "protocol", "kafka")) {
        translation->listeners = nullptr; /* Only Kafka's default asks for a further listener. */
    }
    for (struct eski_kafka_listener *each = translation->listeners; each != nullptr;
         each = each->next) {
        if (advertised != nullptr && each->next != nullptr) {
            eski_kafka_mark(
                config, setting, ESKI_REFUSED,
                "--advertise-kafka cannot apply to several listeners. Use advertised.listeners.");
        } else if (advertised != nullptr) {
            each->advertised = eski_kafka_text(config, "%s", advertised);
        }
        if (is_given(translation, "name", each->name) || is_port_given(translation, each->bind)) {
            eski_kafka_mark(config, setting, ESKI_IGNORED, "--listener overrides the listener %s.",
                            each->name);
        } else {
            add(translation, "kafka", each);
        }
    }
    eski_kafka_replace(config, nullptr, ESK_OPTION_BIND_KAFKA, "none");
    eski_kafka_replace(config, nullptr, ESK_OPTION_ADVERTISE_KAFKA, nullptr);
}

/* Replaces the option's listener by a protected one. An address of the user stays, and so does the
 * built-in default, which is on loopback. */
static void add_other(struct translation *translation, enum esk_option option, const char *name,
                      const char *protocol) {
    struct esk_kafka_config *config = translation->config;
    const struct esk_option_value *value = &config->options->values[option];
    if (value->text == nullptr || strcmp(value->text, "none") == 0) {
        return;
    }
    struct eski_kafka_listener listener = translation->strictest;
    bool keeps_address = config->is_users[option] || value->is_default;
    listener.name = name;
    listener.advertised = nullptr;
    listener.bind = eski_kafka_text(config, "%s%s",
                                    host_of(config, keeps_address ? value->text : listener.bind),
                                    esk_address_without_host(value->text));
    bool is_closed = is_given(translation, "name", name) ||
                     is_port_given(translation, listener.bind) ||
                     (value->is_default && is_given(translation, "protocol", protocol));
    for (const struct eski_kafka_listener *each = translation->listeners;
         each != nullptr && !config->is_users[option]; each = each->next) {
        if (strcmp(esk_address_without_host(each->bind), esk_address_without_host(listener.bind)) ==
            0) {
            eski_kafka_mark(config, nullptr, ESKI_IGNORED,
                            "The listener %s has the port of --%s. Give that option another port.",
                            each->name, esk_option_table[option].name);
            listener.bind = "127.0.0.1:0";
        }
    }
    if (!is_closed) {
        add(translation, protocol, &listener);
    }
    eski_kafka_replace(config, nullptr, option, nullptr);
}

/* Keeps the protection against DNS rebinding on all addresses. */
static void allow_hosts(struct esk_kafka_config *config, const struct eski_kafka_listener *all) {
    const char *hosts = "auto";
    for (; all != nullptr; all = all->next) {
        const char *host = all->advertised != nullptr ? host_of(config, all->advertised) : "";
        if (strchr(host, '.') != nullptr && strpbrk(host, "[*") == nullptr &&
            host[strspn(host, "0123456789.")] != '\0') {
            hosts = eski_kafka_text(config, "%s,%s", hosts, host);
        }
    }
    eski_kafka_give(config, nullptr, ESK_OPTION_ALLOWED_HOSTS, hosts);
}

/* Reports the settings that promise a protection which no listener has. */
static void check_unused_protection(struct esk_kafka_config *config) {
    const char *patterns = "*client.auth *ssl.keystore.location *ssl.keystore.filename "
                           "*ssl.keystore.key *plain.sasl.jaas.config sasl.jaas.config "
                           "sasl.enabled.mechanisms client.passwords super.users";
    for (const char *pattern; (pattern = eski_kafka_item(config, &patterns, " ")) != nullptr;) {
        for (struct eski_kafka_setting *setting = config->settings; setting != nullptr;
             setting = setting->next) {
            if (setting->outcome == ESKI_NOT_NEEDED && setting->row->outcome == ESKI_APPLIED &&
                fnmatch(pattern, setting->name, 0) == 0 && strcmp(setting->value, "none") != 0) {
                eski_kafka_mark(config, setting, ESKI_IGNORED,
                                "It protects no listener for clients. Check the listeners' names "
                                "and protocols, and the authorizer.");
            }
        }
    }
}

void eski_kafka_apply_listeners(struct esk_kafka_config *config) {
    struct translation translation = {.config = config,
                                      .listeners = eski_kafka_read_listeners(config),
                                      .given = eski_kafka_users_option(config, ESK_OPTION_LISTENER)
                                                   ?: "",
                                      .text = ""};
    if (translation.listeners == nullptr) {
        return;
    }
    for (struct eski_kafka_listener *each = translation.listeners; each != nullptr;
         each = each->next) {
        if (each->has_tls) {
            eski_kafka_apply_tls(config, each);
        }
        if (each->has_sasl) {
            eski_kafka_apply_sasl(config, each);
            translation.offers_scram |= strstr(each->sasl_key, "SCRAM") != nullptr;
        }
    }
    translation.strictest = find_strictest(translation.listeners);
    apply_authorizer(config, translation.strictest.has_sasl);
    eski_kafka_check_listeners(config, translation.listeners);
    check_unused_protection(config);
    translation.requires_auth =
        strcmp(config->options->values[ESK_OPTION_AUTH].text, "required") == 0;
    add_kafka_listeners(&translation);
    add_other(&translation, ESK_OPTION_BIND, "http", "http");
    add_other(&translation, ESK_OPTION_BIND_BINARY, "binary", "binary");
    add_other(&translation, ESK_OPTION_BIND_REGISTRY, "registry", "http");
    if (!translation.requires_auth ||
        !(translation.strictest.has_sasl || config->is_users[ESK_OPTION_AUTH])) {
        allow_hosts(config, translation.listeners);
    }
    eski_kafka_replace(config, nullptr, ESK_OPTION_LISTENER,
                       eski_kafka_text(config, "%s%s", translation.text, translation.given));
}
