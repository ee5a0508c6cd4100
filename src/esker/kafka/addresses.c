/* SPDX-License-Identifier: Apache-2.0 */
/* Reads the names, addresses and security protocols of Kafka's listeners, with the defaults of
 * Kafka and of its images. */
#include "esker/kafka/listeners_private.h"

#include "base/address.h"
#include "esker/options_private.h"

#include <ctype.h>
#include <limits.h>
#include <strings.h>
#include <unistd.h>

#define UNMAPPED                                                                                   \
    "Map the listener %s to PLAINTEXT, SSL, SASL_PLAINTEXT or SASL_SSL in "                        \
    "listener.security.protocol.map."

const char *eski_kafka_prefixed(struct esk_kafka_config *config,
                                const struct eski_kafka_listener *listener, const char *name) {
    return eski_kafka_name(config,
                           eski_kafka_text(config, "listener.name.%s.%s", listener->name, name));
}

struct eski_kafka_setting *eski_kafka_take_for(struct esk_kafka_config *config,
                                               const struct eski_kafka_listener *listener,
                                               const char *name) {
    return eski_kafka_take(config, eski_kafka_prefixed(config, listener, name))
               ?: eski_kafka_take(config, name);
}

static bool is_for_controllers(struct esk_kafka_config *config, const char *name) {
    /* Bitnami's older images name the controller's listener themselves. */
    const char *names = eski_kafka_value(
        eski_kafka_take(config, "controller.listener.names")
            ?: eski_kafka_take(config, "control.plane.listener.name"),
        eski_kafka_find(config, "zookeeper.connect") == nullptr ? "CONTROLLER" : nullptr);
    const char *listed;
    do {
        listed = eski_kafka_item(config, &names, ",");
    } while (listed != nullptr && strcasecmp(listed, name) != 0);
    return listed != nullptr;
}

static size_t name_size(const char *text) {
    return strspn(text, "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789_-");
}

/* Parses a list of NAME://HOST:PORT, without the controllers' listeners. */
static struct eski_kafka_listener *parse(struct esk_kafka_config *config,
                                         struct eski_kafka_setting *setting, const char *list) {
    struct eski_kafka_listener *first = nullptr, **end = &first;
    for (char *name; (name = eski_kafka_item(config, &list, ",")) != nullptr;) {
        char *at = name;
        for (; name_size(at) > 0; at++) {
            *at = (char)toupper((unsigned char)*at);
        }
        if (at == name || strncmp(at, "://", 3) != 0 || strpbrk(at, ";${}\n") != nullptr ||
            !eski_option_is_address(at + 3, true)) {
            eski_kafka_mark(config, setting, ESKI_REFUSED,
                            "'%.*s' is no listener. Write NAME://HOST:PORT, without quotes or "
                            "placeholders, and put commas between listeners.",
                            (int)strcspn(name, "= \n"), name); /* A secret may follow. */
            return nullptr;
        }
        *at = '\0';
        at += strlen("://");
        if (!is_for_controllers(config, name)) {
            /* In Java, 0.0.0.0 includes IPv6. */
            bool is_any = strncmp(at, "0.0.0.0:", 8) == 0 || strncmp(at, "[::]:", 5) == 0;
            *end = esk_arena_alloc(&config->arena, sizeof **end);
            **end = (struct eski_kafka_listener){.name = name,
                                                 .bind = is_any ? esk_address_without_host(at) : at,
                                                 .tls_keys = "",
                                                 .users_key = "",
                                                 .sasl_key = ""};
            end = &(*end)->next;
        }
    }
    return first;
}

static struct eski_kafka_listener *read_bound(struct esk_kafka_config *config) {
    struct eski_kafka_setting *setting = eski_kafka_take(config, "listeners"),
                              *advertised = eski_kafka_take(config, "advertised.listeners");
    struct eski_kafka_listener *all;
    if (setting != nullptr) {
        all = parse(config, setting, setting->value);
    } else if (advertised != nullptr && advertised->is_variable) {
        /* Apache's and Confluent's images bind the advertised ports on all addresses. */
        all = parse(config, setting = advertised, advertised->value);
        for (struct eski_kafka_listener *each = all; each != nullptr; each = each->next) {
            each->bind = esk_address_without_host(each->bind);
        }
        /* Bitnami's image keeps its one listener, whatever port a mapping gives it. */
        if (all != nullptr && all->next == nullptr &&
            strncmp(advertised->origin, "KAFKA_CFG_", 10) == 0) {
            all->bind = ":9092";
        }
    } else {
        struct eski_kafka_setting *host = eski_kafka_take(config, "host.name"),
                                  *port = eski_kafka_take(config, "port");
        all = parse(config, setting = port ?: host,
                    eski_kafka_text(config, "PLAINTEXT://%s:%s", eski_kafka_value(host, ""),
                                    eski_kafka_value(port, "9092")));
    }
    if (all == nullptr) {
        eski_kafka_mark(config, setting, ESKI_REFUSED,
                        "It has no listener for clients. Add one, or remove this broker.");
    }
    return all;
}

/* Returns the advertised listeners of a configuration that lacks advertised.listeners. */
static const char *implied_advertised(struct esk_kafka_config *config,
                                      const struct eski_kafka_listener *first) {
    struct eski_kafka_setting *host = eski_kafka_take(config, "advertised.host.name"),
                              *port = eski_kafka_take(config, "advertised.port");
    if (host != nullptr || port != nullptr) {
        return eski_kafka_text(config, "%s://%s:%s", first->name, eski_kafka_value(host, ""),
                               eski_kafka_value(port, esk_address_without_host(first->bind) + 1));
    }
    /* Apache's image and confluent-local serve the host if they are not configured. */
    bool is_configured = config->has_file || config->is_bitnami ||
                         strcmp(first->bind, ":9092") != 0 ||
                         eski_kafka_find(config, "listeners") != nullptr ||
                         eski_kafka_find(config, "zookeeper.connect") != nullptr;
    return is_configured ? "" : "PLAINTEXT://localhost:9092";
}

static void read_advertised(struct esk_kafka_config *config, struct eski_kafka_listener *all) {
    struct eski_kafka_setting *setting = eski_kafka_find(config, "advertised.listeners");
    const char *list = setting != nullptr ? setting->value : implied_advertised(config, all);
    for (const struct eski_kafka_listener *each = parse(config, setting, list); each != nullptr;
         each = each->next) {
        struct eski_kafka_listener *bound = all;
        while (bound != nullptr && strcmp(bound->name, each->name) != 0) {
            bound = bound->next;
        }
        char host[HOST_NAME_MAX + 1] = "";
        if (bound == nullptr) {
            eski_kafka_mark(config, setting, ESKI_REFUSED,
                            "Add its listener %s to listeners, or remove it here.", each->name);
        } else if (*each->bind != ':') {
            bound->advertised = each->bind;
        } else if (strcmp(each->bind, esk_address_without_host(bound->bind)) != 0 &&
                   gethostname(host, HOST_NAME_MAX) == 0) {
            bound->advertised = eski_kafka_text(config, "%s%s", host, each->bind);
        }
    }
}

static bool has_sasl(const char *protocol) {
    return strncasecmp(protocol, "SASL_", 5) == 0;
}

static bool is_protocol(const char *text) {
    text += has_sasl(text) ? 5 : 0;
    return strcasecmp(text, "SSL") == 0 || strcasecmp(text, "PLAINTEXT") == 0;
}

/* Returns the protocol that the map gives a listener, or nullptr. A mistake in another pair is
 * refused only if it may be the reason why this listener has no SASL. */
static const char *mapped_protocol(struct esk_kafka_config *config, const char *name) {
    struct eski_kafka_setting *map = eski_kafka_take(config, "listener.security.protocol.map");
    const char *rest = eski_kafka_value(map, nullptr), *protocol = nullptr, *mistyped = nullptr;
    bool has_two = false;
    for (const char *pair; (pair = eski_kafka_item(config, &rest, ",")) != nullptr;) {
        const char *key = eski_kafka_item(config, &pair, ":"),
                   *value = eski_kafka_item(config, &pair, ":");
        if (value == nullptr || *pair != '\0' || key[name_size(key)] != '\0') {
            eski_kafka_mark(config, map, ESKI_REFUSED,
                            "Write NAME:PROTOCOL without quotes or invisible characters, and put "
                            "commas between the pairs.");
        } else if (strcasecmp(key, name) == 0) {
            has_two |= protocol != nullptr && strcasecmp(protocol, value) != 0;
            protocol = value;
        } else if (!is_protocol(value)) {
            mistyped = key;
        }
    }
    const bool is_open = !has_sasl(protocol ?: name);
    if (protocol != nullptr && !is_protocol(protocol)) {
        eski_kafka_mark(config, map, ESKI_REFUSED, UNMAPPED, name);
    } else if (is_open && mistyped != nullptr) {
        eski_kafka_mark(config, map, ESKI_REFUSED, UNMAPPED, mistyped);
    } else if (is_open && has_two) {
        eski_kafka_mark(config, map, ESKI_REFUSED, "It gives %s two protocols. Remove one.", name);
    }
    return protocol;
}

static void read_protocol(struct esk_kafka_config *config, struct eski_kafka_listener *listener) {
    struct eski_kafka_setting *map = eski_kafka_find(config, "listener.security.protocol.map");
    const char *protocol = mapped_protocol(config, listener->name);
    /* A map replaces Kafka's default, in which each protocol is a listener's name too. */
    if (protocol == nullptr && (!is_protocol(listener->name) ||
                                (map != nullptr && strcmp(listener->name, "PLAINTEXT") == 0))) {
        eski_kafka_mark(config, map, ESKI_REFUSED, UNMAPPED, listener->name);
    }
    protocol = protocol ?: listener->name;
    listener->has_sasl = has_sasl(protocol);
    protocol += listener->has_sasl ? 5 : 0;
    listener->has_tls = strcasecmp(protocol, "SSL") == 0;
}

struct eski_kafka_listener *eski_kafka_read_listeners(struct esk_kafka_config *config) {
    struct eski_kafka_listener *all = read_bound(config);
    for (struct eski_kafka_listener *each = all; each != nullptr; each = each->next) {
        read_protocol(config, each);
        /* Without a host or a port, Esker advertises the address that the client has reached. */
        if (*each->bind != ':' && strcmp(esk_address_without_host(each->bind), ":0") != 0) {
            each->advertised = each->bind;
        }
    }
    if (all != nullptr) {
        read_advertised(config, all);
    }
    return all;
}
