/* SPDX-License-Identifier: Apache-2.0 */
/* Finds the SASL mechanisms and the users of a listener. The first of these sources counts: the
 * listener's sasl.jaas.config, a JAAS file, and Bitnami's variables. */
#include "esker/kafka/listeners_private.h"

#include "security/java/jaas.h"
#include "security/java/properties.h"

#include <ctype.h>
#include <strings.h>

static void read_mechanisms(struct esk_kafka_config *config, struct eski_kafka_listener *listener) {
    struct eski_kafka_setting *setting =
        eski_kafka_take_for(config, listener, "sasl.enabled.mechanisms");
    const char *rest = eski_kafka_value(
        setting, config->is_bitnami ? "PLAIN,SCRAM-SHA-256,SCRAM-SHA-512" : "GSSAPI");
    for (const char *name; (name = eski_kafka_item(config, &rest, ",")) != nullptr;) {
        bool is_bearer = strcmp(name, "OAUTHBEARER") == 0;
        if (is_bearer ? config->is_users[ESK_OPTION_OIDC_JWKS]
                      : strcmp(name, "PLAIN") == 0 || strcmp(name, "SCRAM-SHA-256") == 0 ||
                            strcmp(name, "SCRAM-SHA-512") == 0) {
            listener->sasl_key =
                eski_kafka_text(config, "%s%s%s", listener->sasl_key,
                                *listener->sasl_key != '\0' ? "+" : ",sasl=", name);
        } else {
            eski_kafka_mark(
                config, setting, ESKI_REFUSED,
                "The listener %s cannot offer %.40s. Set sasl.enabled.mechanisms to PLAIN, "
                "SCRAM-SHA-256 or SCRAM-SHA-512, or to OAUTHBEARER with --oidc-jwks.",
                listener->name, name);
        }
    }
}

/* Returns false if there is no JAAS file. */
static bool read_jaas_file(struct esk_kafka_config *config,
                           const struct eski_kafka_listener *listener, struct esk_buffer *users) {
    const char *path =
        esk_jaas_file_named(&config->arena, eski_kafka_value(eski_kafka_find(config, "opts"), ""));
    struct eski_kafka_setting *setting =
        path != nullptr ? eski_kafka_take(config, "opts") : nullptr;
    path = path ?: eski_kafka_bitnami_file(config, "kafka_jaas.conf");
    if (path == nullptr) {
        return false;
    }
    char *text, *section = eski_kafka_text(config, "%s.KafkaServer", listener->name);
    for (char *at = section; *at != '.'; at++) {
        *at = (char)tolower((unsigned char)*at);
    }
    struct esk_error error;
    enum esk_err err = esk_java_text_load(&config->arena, path, &text, &error);
    if (err == ESK_OK &&
        (err = esk_jaas_read_users(text, section, users, &error)) == ESK_ERR_NOT_FOUND) {
        err = esk_jaas_read_users(text, "KafkaServer", users, &error);
    }
    if (err != ESK_OK) {
        eski_kafka_mark(config, setting, ESKI_REFUSED, "Its JAAS file cannot be used: %s.",
                        error.text);
    }
    return true;
}

static void read_bitnami_users(struct esk_kafka_config *config,
                               const struct eski_kafka_listener *listener,
                               struct esk_buffer *users) {
    struct eski_kafka_setting *setting =
        eski_kafka_take(config, "client.passwords") ?: eski_kafka_take(config, "broker.password");
    const char *names = eski_kafka_value(
        eski_kafka_take(config, "client.users") ?: eski_kafka_take(config, "broker.user"), "user");
    const char *passwords = eski_kafka_value(setting, "bitnami");
    if (setting == nullptr) {
        /* A stray variable in a definition for another image must not add a known password. */
        const struct eski_kafka_setting *listeners = eski_kafka_find(config, "listeners");
        if (listeners == nullptr || strcmp(listeners->origin, "KAFKA_CFG_LISTENERS") != 0) {
            return;
        }
        eski_kafka_mark(
            config, nullptr, ESKI_IGNORED,
            "The listener %s accepts Bitnami's default password. Set KAFKA_CLIENT_PASSWORDS.",
            listener->name);
    }
    if (strcasecmp(
            eski_kafka_value(eski_kafka_find(config, "inter.broker.listener.name"), "INTERNAL"),
            listener->name) == 0 &&
        eski_kafka_find(config, "inter.broker.password") != nullptr) {
        esk_jaas_add_user(users,
                          eski_kafka_value(eski_kafka_take(config, "inter.broker.user"), "user"),
                          eski_kafka_take(config, "inter.broker.password")->value);
    }
    for (;;) {
        const char *name = eski_kafka_item(config, &names, ",; "),
                   *password = eski_kafka_item(config, &passwords, ",; ");
        if (name == nullptr || password == nullptr) {
            if (name != password) {
                eski_kafka_mark(
                    config, setting, ESKI_REFUSED,
                    "Give KAFKA_CLIENT_PASSWORDS one password for each of KAFKA_CLIENT_USERS.");
            }
            return;
        }
        esk_jaas_add_user(users, name, password);
    }
}

void eski_kafka_apply_sasl(struct esk_kafka_config *config, struct eski_kafka_listener *listener) {
    struct esk_buffer users = {0};
    struct esk_error error;
    read_mechanisms(config, listener);
    bool has_plain = strstr(listener->sasl_key, "PLAIN") != nullptr;
    struct eski_kafka_setting *jaas =
        has_plain ? eski_kafka_take(config,
                                    eski_kafka_prefixed(config, listener, "plain.sasl.jaas.config"))
                  : nullptr;
    if (jaas != nullptr) {
        if (esk_jaas_read_users(jaas->value, nullptr, &users, &error) != ESK_OK) {
            eski_kafka_mark(config, jaas, ESKI_REFUSED, "It cannot be used: %s.", error.text);
        }
    } else if (!(has_plain && read_jaas_file(config, listener, &users)) && config->is_bitnami &&
               !config->has_file && (has_plain || strstr(listener->sasl_key, "SCRAM") != nullptr)) {
        read_bitnami_users(config, listener, &users);
    }
    if (users.size > 0) {
        listener->users_key = eski_kafka_text(
            config, ",users=%s",
            eski_kafka_secret_file(config, eski_kafka_text(config, "%s.users", listener->name),
                                   esk_arena_text(&config->arena, esk_buffer_slice(&users))));
    } else if (strstr(listener->sasl_key, "OAUTHBEARER") == nullptr) {
        eski_kafka_mark(config, nullptr, ESKI_IGNORED,
                        "It names no PLAIN user for the listener %s. Create users with esk and the "
                        "admin key in the data directory's bootstrap.key.",
                        listener->name);
    }
    esk_buffer_fini(&users);
}
