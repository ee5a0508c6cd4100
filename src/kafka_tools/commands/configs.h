/* SPDX-License-Identifier: Apache-2.0 */
/* The settings of topics, for kafka-configs and kafka-topics. */
#pragma once

#include "kafka_tools/client.h"

enum { ESK_SOURCE_TOPIC = 1, ESK_SOURCE_DEFAULT = 5 }; /* Kafka's ConfigSource. */

struct esk_topic_configs {
    const struct esk_kafka_describe_configs_response_describe_configs_resource_result *items;
    int32_t count;
};
/* Returns the settings in the order of their names. Without `status`, an error ends the program. */
struct esk_topic_configs esk_topic_configs(const char *topic, struct esk_status *status);

struct esk_config_pair {
    const char *name, *value;
};
/* Splits NAME=VALUE, and drops the blanks around both parts and the brackets around the value. */
struct esk_config_pair esk_config_pair(const char *text);
