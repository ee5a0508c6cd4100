/* SPDX-License-Identifier: Apache-2.0 */
/* Kafka refuses listener settings that contradict each other. Esker needs neither a controller nor
 * a listener between brokers, and could ignore most of these. But a contradiction is often a
 * mistyped name, after which a default or the controller's port would serve everybody. Esker
 * therefore refuses it if some listener for clients is unprotected. */
#include "esker/kafka/listeners_private.h"

#include "base/address.h"

#include <fnmatch.h>
#include <strings.h>

static const char *protocol_of(const struct eski_kafka_listener *listener) {
    static const char *const names[2][2] = {{"PLAINTEXT", "SSL"}, {"SASL_PLAINTEXT", "SASL_SSL"}};
    return names[listener->has_sasl][listener->has_tls];
}

static bool is_open(const struct eski_kafka_listener *listener) {
    return !listener->has_sasl && !listener->has_client_certificates;
}

static void check_inter_broker(struct esk_kafka_config *config,
                               const struct eski_kafka_listener *all, bool has_open) {
    struct eski_kafka_setting *name = eski_kafka_find(config, "inter.broker.listener.name"),
                              *protocol = eski_kafka_find(config, "security.inter.broker.protocol");
    const struct eski_kafka_listener *named = nullptr;
    const char *wanted = eski_kafka_value(protocol, "PLAINTEXT");
    bool has_protocol = strcasecmp(wanted, "PLAINTEXT") == 0;
    for (; all != nullptr; all = all->next) {
        named = strcasecmp(all->name, eski_kafka_value(name, "")) == 0 ? all : named;
        has_protocol |= has_open ? strcasecmp(protocol_of(all), wanted) == 0
                                 : (all->has_sasl || strcasestr(wanted, "SASL") == nullptr) &&
                                       (all->has_tls || strcasestr(wanted, "SSL") == nullptr);
    }
    if (has_open && name != nullptr && named == nullptr) {
        eski_kafka_mark(config, name, ESKI_REFUSED,
                        "No listener for clients has this name. Add one to listeners, or remove "
                        "the setting.");
    }
    if (!has_protocol) {
        eski_kafka_mark(
            config, protocol, ESKI_REFUSED,
            "No listener has this protocol. Add one to listeners, or remove the setting.");
    } else if (protocol != nullptr && named != nullptr && is_open(named) &&
               strcasecmp(protocol_of(named), protocol->value) != 0) {
        eski_kafka_mark(config, protocol, ESKI_REFUSED,
                        "The listener %s has the protocol %s. Correct "
                        "listener.security.protocol.map, or remove this setting.",
                        named->name, protocol_of(named));
    }
}

/* A controller's listener that controller.listener.names misses would be opened to clients. */
static void check_controller(struct esk_kafka_config *config,
                             const struct eski_kafka_listener *listener, bool has_protected) {
    struct eski_kafka_setting *names = eski_kafka_find(config, "controller.listener.names"),
                              *listeners = eski_kafka_find(config, "listeners");
    const char *rest = eski_kafka_value(names, "CONTROLLER"),
               *roles = eski_kafka_value(eski_kafka_find(config, "process.roles"), ""),
               *voters = eski_kafka_value(
                   eski_kafka_find(config, "controller.quorum.voters")
                       ?: eski_kafka_find(config, "controller.quorum.bootstrap.servers"),
                   "");
    if (listeners == nullptr || strstr(roles, "controller") == nullptr) {
        return;
    }
    bool is_bound = false;
    for (const char *name; (name = eski_kafka_item(config, &rest, ",")) != nullptr;) {
        is_bound |= fnmatch(eski_kafka_text(config, "*[,[:space:]]%s://*", name),
                            eski_kafka_text(config, ",%s", listeners->value), FNM_CASEFOLD) == 0;
    }
    const bool is_voter =
        fnmatch(eski_kafka_text(config, "*%s", esk_address_without_host(listener->bind)), voters,
                0) == 0;
    if (!is_bound && (is_voter || has_protected)) {
        eski_kafka_mark(config, names ?: listeners, ESKI_REFUSED,
                        "The controller has no listener, and %s would admit every client. Name "
                        "the controller's listener in listeners and controller.listener.names.",
                        listener->name);
    }
}

void eski_kafka_check_listeners(struct esk_kafka_config *config,
                                const struct eski_kafka_listener *all) {
    bool has_open = false, has_protected = false;
    for (const struct eski_kafka_listener *each = all; each != nullptr; each = each->next) {
        has_open |= is_open(each);
        has_protected |= !is_open(each);
    }
    check_inter_broker(config, all, has_open);
    for (const struct eski_kafka_listener *each = all; each != nullptr; each = each->next) {
        if (is_open(each)) {
            check_controller(config, each, has_protected);
        }
    }
    for (struct eski_kafka_setting *each = config->settings; each != nullptr; each = each->next) {
        if (*each->value == '\0' && strcmp(each->origin, "listeners") == 0 &&
            eski_kafka_find(config, "listeners") == nullptr) {
            eski_kafka_mark(config, each, ESKI_REFUSED,
                            "It is empty. Name the listeners, or remove the line.");
        }
    }
}
