/* SPDX-License-Identifier: Apache-2.0 */
/* The broker configs that DescribeConfigs reports: Esker's options under Kafka's names, which
 * are read-only, and the topic defaults and replication throttles, which broker_edits.c changes. */
#include "server/kafka/topics/configs_private.h"

#include "base/min_max.h"
#include "broker/access/caller.h"
#include "server/connection/listener.h"
#include "server/kafka/topics/topics_private.h"

#define OPTION_CONFIGS_MAX 32

struct config_list {
    struct esk_kafka_call *call;
    struct eski_configs configs;
};

static void add_text(struct config_list *list, const char *name, enum eski_config_type type,
                     const char *value, const char *about) {
    ESK_ASSERT(list->configs.count < OPTION_CONFIGS_MAX);
    list->configs.items[list->configs.count++] =
        (struct eski_config){.name = name,
                             .type = type,
                             .value = esk_slice_text(value),
                             .about = about,
                             .source = ESKI_SOURCE_OPTION};
}

static void add_number(struct config_list *list, const char *name, enum eski_config_type type,
                       uint64_t value, const char *about) {
    struct esk_slice text = esk_kafka_format(list->call, "%llu", (unsigned long long)value);
    add_text(list, name, type, esk_arena_text(&list->call->arena, text), about);
}

static void add_node(struct config_list *list) {
    const struct esk_broker_options *options = esk_broker_shard_options(list->call->broker);
    uint32_t node = esk_broker_node(list->call->broker);
    add_number(list, "node.id", ESKI_CONFIG_INT, node, "This node, as in /raft.");
    add_number(list, "broker.id", ESKI_CONFIG_INT, node, "The same as node.id.");
    add_text(list, "process.roles", ESKI_CONFIG_LIST, "broker,controller",
             "Every node is both a broker and a controller.");
    add_text(list, "log.dirs", ESKI_CONFIG_LIST, options->data_folder, "--data-dir");
    add_number(list, "num.network.threads", ESKI_CONFIG_INT, options->shard_count, "--shards");
    add_number(list, "log.retention.check.interval.ms", ESKI_CONFIG_LONG,
               options->retention_interval_ms, "The time between passes of retention.");
    add_number(list, "log.cleaner.backoff.ms", ESKI_CONFIG_LONG, options->compaction_interval_ms,
               "The time between passes of compaction.");
    add_number(list, "offsets.topic.num.partitions", ESKI_CONFIG_INT, options->offset_partitions,
               "The logs that groups and their commits are spread over.");
    add_number(list, "default.replication.factor", ESKI_CONFIG_INT,
               eski_default_replicas(list->call), "3 as soon as there are three nodes.");
    add_number(list, "offsets.topic.replication.factor", ESKI_CONFIG_SHORT,
               eski_default_replicas(list->call), "3 as soon as there are three nodes.");
    add_number(list, "transaction.state.log.replication.factor", ESKI_CONFIG_SHORT,
               eski_default_replicas(list->call), "Transactions are stored with the commits.");
    add_text(list, "delete.topic.enable", ESKI_CONFIG_BOOLEAN, "true", "Admins may delete topics.");
}

static void add_groups(struct config_list *list) {
    const struct esk_broker_options *options = esk_broker_shard_options(list->call->broker);
    add_number(list, "transaction.max.timeout.ms", ESKI_CONFIG_INT,
               options->transaction_timeout_ms_max, "--max-transaction-timeout");
    add_number(list, "transactional.id.expiration.ms", ESKI_CONFIG_INT,
               ESK_MIN(options->transactional_id_expiry_ms, (uint64_t)INT32_MAX),
               "--transactional-id-expiry");
    add_number(list, "producer.id.expiration.ms", ESKI_CONFIG_INT,
               ESK_MIN(options->producer_id_expiry_ms, (uint64_t)INT32_MAX),
               "--producer-id-expiry");
    add_number(list, "group.initial.rebalance.delay.ms", ESKI_CONFIG_INT,
               options->group_initial_delay_ms, "--group-initial-delay");
    add_number(list, "group.min.session.timeout.ms", ESKI_CONFIG_INT,
               options->session_timeout_ms_min, "--group-min-session-timeout");
    add_number(list, "group.max.session.timeout.ms", ESKI_CONFIG_INT,
               options->session_timeout_ms_max, "--group-max-session-timeout");
    add_number(list, "offsets.retention.minutes", ESKI_CONFIG_INT,
               options->offsets_retention_ms / 60000, "--offsets-retention");
}

static void add_listener(struct config_list *list) {
    struct esk_kafka_call *call = list->call;
    const struct esk_kafka_session *session = call->session;
    bool is_plain = esk_connection_sends_files(session->connection);
    bool is_ipv6 = strchr(session->host, ':') != nullptr;
    const struct esk_listener *listener = esk_connection_listener(session->connection);
    bool needs_sasl = esk_broker_auth_required(call->broker) && !listener->allows_anonymous;
    const char *security =
        needs_sasl ? (is_plain ? "SASL_PLAINTEXT" : "SASL_SSL") : (is_plain ? "PLAINTEXT" : "SSL");
    /* As in Kafka, a listener without a name of its own has that of its security protocol. */
    const char *name = strcmp(listener->name, "kafka") == 0 ? security : listener->name;
    struct esk_slice text = esk_kafka_format(call, "%s://%s%s%s:%d", name, is_ipv6 ? "[" : "",
                                             session->host, is_ipv6 ? "]" : "", session->port);
    add_text(list, "advertised.listeners", ESKI_CONFIG_LIST, esk_arena_text(&call->arena, text),
             "The listener that this client connected to: --listener, --advertise-kafka.");
}

static void add_server_configs(struct config_list *list) {
    const struct esk_kafka_options *kafka_options = list->call->options;
    add_text(list, "auto.create.topics.enable", ESKI_CONFIG_BOOLEAN,
             kafka_options->auto_create_partitions > 0 ? "true" : "false", "--auto-create-topics");
    add_number(list, "num.partitions", ESKI_CONFIG_INT, eski_default_partitions(list->call),
               "--default-partitions");
    add_number(list, "connections.max.idle.ms", ESKI_CONFIG_LONG, kafka_options->idle_ms,
               "--kafka-idle-timeout");
    add_number(list, "connections.max.reauth.ms", ESKI_CONFIG_LONG, kafka_options->session_ms,
               "--kafka-session-lifetime");
    add_number(list, "max.connections.per.ip", ESKI_CONFIG_INT,
               kafka_options->connections_per_address_max, "--kafka-max-connections-per-ip");
    add_number(list, "socket.request.max.bytes", ESKI_CONFIG_INT, ESK_KAFKA_REQUEST_BYTES_MAX,
               "The largest request.");
}

static struct esk_slice rate_text(struct esk_kafka_call *call, int64_t rate) {
    return rate == ESK_RATE_UNSET ? esk_slice(nullptr, 0)
                                  : esk_kafka_format(call, "%lld", (long long)rate);
}

/* Returns a throttle as it applies to `node`, which may be ESK_WHOLE_CLUSTER. The value is null if
 * the throttle is not set. */
static struct eski_config throttle_config(struct esk_kafka_call *call, uint32_t node,
                                          enum esk_throttle throttle) {
    const struct esk_broker_settings *settings = esk_broker_settings(call->broker);
    int64_t own = esk_node_throttles(settings, node).rates[throttle];
    struct eski_config config = {
        .name = eski_throttle_configs[throttle].name,
        .type = ESKI_CONFIG_LONG,
        .about = eski_throttle_configs[throttle].about,
        .source = ESKI_SOURCE_DEFAULT,
        .synonym = eski_throttle_configs[throttle].name,
        .cluster_value = rate_text(call, esk_throttle_rate(settings, ESK_WHOLE_CLUSTER, throttle)),
    };
    if (node != ESK_WHOLE_CLUSTER && own != ESK_RATE_UNSET) {
        config.value = rate_text(call, own);
        config.source = ESKI_SOURCE_NODE;
    } else if (config.cluster_value.data != nullptr) {
        config.value = config.cluster_value;
        config.source = ESKI_SOURCE_CLUSTER;
    }
    return config;
}

struct eski_configs eski_broker_configs(struct esk_kafka_call *call, bool is_of_cluster) {
    struct esk_setting_values of_new_topic = {0};
    eski_give_creation_defaults(call, &of_new_topic);
    const struct eski_configs defaults = eski_topic_configs(call, &of_new_topic);
    struct config_list list = {.call = call};
    ESK_KAFKA_NEW(call, list.configs.items,
                  OPTION_CONFIGS_MAX + ESK_SETTING_COUNT + ESK_THROTTLE_COUNT);
    if (!is_of_cluster) {
        add_node(&list);
        add_groups(&list);
        add_server_configs(&list);
        add_listener(&list);
    }
    uint32_t node = is_of_cluster ? ESK_WHOLE_CLUSTER : esk_broker_node(call->broker);
    for (int32_t i = 0; i < defaults.count + ESK_THROTTLE_COUNT; i++) {
        struct eski_config config =
            i < defaults.count
                ? defaults.items[i]
                : throttle_config(call, node, (enum esk_throttle)(i - defaults.count));
        config.name = config.synonym;
        if (is_of_cluster) {
            config.preset = esk_slice(nullptr, 0); /* Kafka lists no further source here. */
        }
        if (config.name != nullptr && config.value.data != nullptr &&
            (!is_of_cluster || config.source == ESKI_SOURCE_CLUSTER)) {
            list.configs.items[list.configs.count++] = config;
        }
    }
    return list.configs;
}
