/* SPDX-License-Identifier: Apache-2.0 */
/* Warnings about settings that have no effect; see option_warnings.h. */
#include "esker/option_warnings.h"

#include <fnmatch.h>
#include <stdlib.h>
#include <string.h>

/* The options that replace Kafka's variables. A pattern is matched against a variable's name
 * without KAFKA_ or KAFKA_CFG_, and the first match counts. */
static const struct {
    const char *pattern;
    enum esk_option option;
} replacements[] = {
    {"CONTROLLER_QUORUM_*", ESK_OPTION_JOIN},
    {"ZOOKEEPER_CONNECT", ESK_OPTION_JOIN},
    {"CONTROLLER_LISTENER_NAMES", ESK_OPTION_CLUSTER_BIND},
    {"INTER_BROKER_LISTENER_NAME", ESK_OPTION_CLUSTER_BIND},
    {"*LISTENER*", ESK_OPTION_LISTENER},
    {"ADVERTISED_*", ESK_OPTION_ADVERTISE_KAFKA},
    {"BROKER_RACK", ESK_OPTION_RACK},
    {"LOG_DIR*", ESK_OPTION_DATA_DIR},
    {"HEAP_OPTS", ESK_OPTION_MEMORY},
    {"AUTO_CREATE_TOPICS_ENABLE", ESK_OPTION_AUTO_CREATE_TOPICS},
    {"CREATE_TOPICS", ESK_OPTION_TOPIC},
    {"NUM_PARTITIONS", ESK_OPTION_AUTO_CREATE_TOPICS},
    {"NUM_*_THREADS", ESK_OPTION_SHARDS},
    {"MESSAGE_MAX_BYTES", ESK_OPTION_MAX_RECORD_BYTES},
    {"GROUP_INITIAL_REBALANCE_DELAY_MS", ESK_OPTION_GROUP_INITIAL_DELAY},
    {"GROUP_MIN_SESSION_TIMEOUT_MS", ESK_OPTION_GROUP_MIN_SESSION_TIMEOUT},
    {"GROUP_MAX_SESSION_TIMEOUT_MS", ESK_OPTION_GROUP_MAX_SESSION_TIMEOUT},
    {"OFFSETS_RETENTION_MINUTES", ESK_OPTION_OFFSETS_RETENTION},
    {"TRANSACTION_MAX_TIMEOUT_MS", ESK_OPTION_MAX_TRANSACTION_TIMEOUT},
    {"LOG_RETENTION_CHECK_INTERVAL_MS", ESK_OPTION_RETENTION_INTERVAL},
    {"LOG_FLUSH_INTERVAL_MESSAGES", ESK_OPTION_FLUSH_EVERY_RECORDS},
    {"LOG_FLUSH_INTERVAL_MS", ESK_OPTION_FLUSH_INTERVAL},
    {"CONNECTIONS_MAX_IDLE_MS", ESK_OPTION_KAFKA_IDLE_TIMEOUT},
    {"CONNECTIONS_MAX_REAUTH_MS", ESK_OPTION_KAFKA_SESSION_LIFETIME},
    {"MAX_CONNECTIONS_PER_IP", ESK_OPTION_KAFKA_MAX_CONNECTIONS_PER_IP},
    {"SSL_TRUSTSTORE_*", ESK_OPTION_TLS_CLIENT_CA},
    {"SSL_CLIENT_AUTH", ESK_OPTION_TLS_CLIENT_CA},
    {"SSL_KEY*", ESK_OPTION_TLS_CERT},
    {"SASL_*", ESK_OPTION_AUTH},
    {"AUTHORIZER_CLASS_NAME", ESK_OPTION_AUTH},
    {"LOG4J_*", ESK_OPTION_LOG_LEVEL},
};

/* Kubernetes sets these variables in every pod of a namespace that has a service whose name begins
 * with kafka. The user did not set them. */
static const char *const service_links[] = {"*_SERVICE_HOST=*", "*_SERVICE_PORT*=*",
                                            "*_PORT=tcp://*", "*_PORT_[0-9]*_TCP*=*"};

static bool configures_kafka(const char *variable) {
    if (fnmatch("KAFKA_*=?*", variable, 0) != 0) {
        return false;
    }
    for (size_t i = 0; i < sizeof service_links / sizeof *service_links; i++) {
        if (fnmatch(service_links[i], variable, 0) == 0) {
            return false;
        }
    }
    return true;
}

/* Returns the name of the option that replaces the variable, or NULL. */
static const char *option_for(const char *name) {
    name += strlen(strncmp(name, "KAFKA_CFG_", 10) == 0 ? "KAFKA_CFG_" : "KAFKA_");
    for (size_t i = 0; i < sizeof replacements / sizeof *replacements; i++) {
        if (fnmatch(replacements[i].pattern, name, 0) == 0) {
            return esk_option_table[replacements[i].option].name;
        }
    }
    return NULL;
}

static void warn_of_kafka_variables(char *const *environment, const struct esk_log *log) {
    struct esk_buffer replaced = {0}, others = {0};
    for (; *environment != NULL; environment++) {
        if (!configures_kafka(*environment)) {
            continue;
        }
        char *name = esk_text_format("%.*s", (int)strcspn(*environment, "="), *environment);
        const char *option = option_for(name);
        struct esk_buffer *list = option != NULL ? &replaced : &others;
        esk_buffer_format(list, "%s%s", list->size > 0 ? ", " : "", name);
        if (option != NULL) {
            esk_buffer_format(list, " (use --%s)", option);
        }
        free(name);
    }
    if (replaced.size + others.size > 0) {
        esk_buffer_append(&replaced, "", 1);
        esk_buffer_append(&others, "", 1);
        ESK_LOG(log, ESK_LOG_WARN, "kafka-variables-ignored",
                "Esker does not read KAFKA_ variables; esker --help lists its options",
                esk_field_text("variables", (const char *)replaced.data),
                esk_field_text("without_option", (const char *)others.data));
    }
    esk_buffer_fini(&replaced);
    esk_buffer_fini(&others);
}

#define ONLY_LAST "only the last value of this option is used; "

/* Returns the warning for an option that people repeat to give several values, or else NULL. */
static const char *warning_for_repeat(enum esk_option option) {
    if (option == ESK_OPTION_BIND || option == ESK_OPTION_BIND_BINARY ||
        option == ESK_OPTION_BIND_KAFKA || option == ESK_OPTION_ADVERTISE_KAFKA) {
        return ONLY_LAST "use --listener for several listeners";
    }
    if (option == ESK_OPTION_OIDC_AUDIENCE || option == ESK_OPTION_OIDC_ADMIN_GROUPS) {
        return ONLY_LAST "separate several values with commas";
    }
    return strncmp(esk_option_table[option].name, "oidc-", 5) == 0 ? ONLY_LAST
               "a broker accepts the tokens of one provider"
                                                                   : NULL;
}

void esk_options_warn(const struct esk_options *options, char *const *environment,
                      const struct esk_log *log) {
    for (enum esk_option option = 0; (unsigned)option < ESK_OPTION_COUNT; option++) {
        const struct esk_option_value *value = &options->values[option];
        const char *warning = value->is_repeated ? warning_for_repeat(option) : NULL;
        if (warning != NULL) {
            ESK_LOG(log, ESK_LOG_WARN, "option-repeated", warning,
                    esk_field_text("option", esk_option_table[option].name),
                    esk_field_text("value", value->text));
        }
    }
    warn_of_kafka_variables(environment, log);
}
