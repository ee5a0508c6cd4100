/* SPDX-License-Identifier: Apache-2.0 */
/* Refuses the settings of one broker among several, unless the options form a cluster. The brokers
 * would otherwise start separately, and each client would see a part of the data. */
#include "esker/kafka/settings_private.h"

#include "model/limits.h"

#include <stdlib.h>
#include <unistd.h>

static long number_of(const struct eski_kafka_setting *setting) {
    return strtol(eski_kafka_value(setting, "0"), nullptr, 10);
}

/* Returns a setting that shows several brokers, and its value for a single broker, or nullptr. */
static struct eski_kafka_setting *find_sign(struct esk_kafka_config *config, const char **single) {
    struct eski_kafka_setting *setting;
    const char *names =
        "controller.quorum.voters controller.quorum.bootstrap.servers initial.controllers";
    *single = "one address";
    for (const char *name; (name = eski_kafka_item(config, &names, " ")) != nullptr;) {
        if ((setting = eski_kafka_find(config, name)) != nullptr &&
            strchr(setting->value, ',') != nullptr) {
            return setting;
        }
    }
    *single = "broker,controller";
    if ((setting = eski_kafka_find(config, "process.roles")) != nullptr &&
        strstr(setting->value, "controller") == nullptr) {
        return setting;
    }
    *single = "1";
    names = "offsets.topic.replication.factor default.replication.factor "
            "transaction.state.log.replication.factor transaction.state.log.min.isr "
            "min.insync.replicas";
    for (const char *name; (name = eski_kafka_item(config, &names, " ")) != nullptr;) {
        if (number_of(setting = eski_kafka_find(config, name)) > 1) {
            return setting;
        }
    }
    if ((setting = eski_kafka_find(config, "node.id.command")
                       ?: eski_kafka_find(config, "broker.id.command")) != nullptr) {
        *single = "an empty value";
        return setting;
    }
    /* Without a list of voters, only an id such as 2 or 102 shows that there is a first broker. */
    setting = eski_kafka_find(config, "node.id") ?: eski_kafka_find(config, "broker.id");
    long position = number_of(setting) % 100;
    return position > 1 && position <= ESK_NODES_MAX &&
                   eski_kafka_find(config, "controller.quorum.voters") == nullptr
               ? setting
               : nullptr;
}

/* A broker that has run alone cannot join. It becomes the first node, which the others join. */
static bool forms_cluster(struct esk_kafka_config *config) {
    const char *folder = config->options->values[ESK_OPTION_DATA_DIR].text;
    return config->is_users[ESK_OPTION_CLUSTER_BIND] &&
           (config->is_users[ESK_OPTION_JOIN] ||
            access(eski_kafka_text(config, "%s/esker.meta", folder), F_OK) == 0);
}

void eski_kafka_check_single(struct esk_kafka_config *config) {
    struct eski_kafka_setting *roles = eski_kafka_find(config, "process.roles");
    if (strstr(eski_kafka_value(roles, "broker"), "broker") == nullptr) {
        eski_kafka_mark(config, roles, ESKI_REFUSED,
                        "Esker needs no separate controller. Remove this service.");
        return;
    }
    const char *single;
    struct eski_kafka_setting *sign = find_sign(config, &single);
    if (sign != nullptr && !forms_cluster(config)) {
        eski_kafka_mark(config, sign, ESKI_REFUSED,
                        "It shows several brokers. To form an Esker cluster, give each of them "
                        "ESKER_CLUSTER_BIND=:9003, ESKER_CLUSTER_ADVERTISE=ITS-HOST:9003, "
                        "ESKER_JOIN=HOST-1:9003,HOST-2:9003,HOST-3:9003 and "
                        "ESKER_CLUSTER_KEY=FILE, with the same output of esk cluster key in that "
                        "file. If one broker has already run alone, omit its ESKER_JOIN. If this "
                        "is the only broker, set it to %s.",
                        single);
    }
}
