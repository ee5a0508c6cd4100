/* SPDX-License-Identifier: Apache-2.0 */
/* Kafka's listeners for clients, on their way to --listener. */
#pragma once

#include "esker/kafka/settings_private.h"

struct eski_kafka_listener {
    struct eski_kafka_listener *next;
    const char *name;       /* In upper case, as in Kafka. */
    const char *bind;       /* An empty host stands for all addresses. */
    const char *advertised; /* May be nullptr. */
    bool has_tls, has_sasl, has_client_certificates;
    /* Keys of --listener, each after a comma. They may be empty. */
    const char *tls_keys, *users_key, *sasl_key;
};

/* Returns the listeners with their addresses and protocols, or nullptr after a refusal. */
struct eski_kafka_listener *eski_kafka_read_listeners(struct esk_kafka_config *config);
/* Takes the setting with the listener's prefix, or else the setting without it. */
struct eski_kafka_setting *eski_kafka_take_for(struct esk_kafka_config *config,
                                               const struct eski_kafka_listener *listener,
                                               const char *name);
/* Returns the name of a setting with the listener's prefix. */
const char *eski_kafka_prefixed(struct esk_kafka_config *config,
                                const struct eski_kafka_listener *listener, const char *name);

/* Refuses what Kafka refuses too, if a port would otherwise be less protected than was meant. */
void eski_kafka_check_listeners(struct esk_kafka_config *config,
                                const struct eski_kafka_listener *all);
void eski_kafka_apply_tls(struct esk_kafka_config *config, struct eski_kafka_listener *listener);
void eski_kafka_apply_sasl(struct esk_kafka_config *config, struct eski_kafka_listener *listener);
