/* SPDX-License-Identifier: Apache-2.0 */
/* kafka-topics: lists, creates, describes, enlarges and deletes topics. */
#include "kafka_tools/commands/configs.h"
#include "model/uuid.h"

typedef struct esk_kafka_metadata_response_metadata_response_topic described_topic;
typedef struct esk_kafka_metadata_response_metadata_response_partition described_partition;

struct topics {
    described_topic *items;
    int32_t count;
};

static int compare_topics(const void *one, const void *other) {
    return esk_slice_compare(((const described_topic *)one)->name,
                             ((const described_topic *)other)->name);
}

static int compare_partitions(const void *one, const void *other) {
    const int32_t a = ((const described_partition *)one)->partition_index,
                  b = ((const described_partition *)other)->partition_index;
    return (a > b) - (a < b);
}

/* Returns the topics that match the pattern, which may be nullptr, in the order of their names. */
static struct topics find_topics(const char *pattern, bool must_exist) {
    const bool has_internal = !esk_flag_given("exclude-internal");
    struct esk_regex *regex = esk_tool_pattern(pattern);
    auto const metadata = esk_client_metadata(nullptr, false);
    struct topics found = {0};
    ESK_EACH(topic, metadata->topics) {
        if ((has_internal || !topic->is_internal) && esk_regex_matches(regex, topic->name)) {
            ESK_ADD(found, *topic);
        }
    }
    esk_regex_destroy(regex);
    if (found.count == 0 && pattern != nullptr && must_exist) {
        esk_tool_fail("Topic '%s' does not exist as expected", pattern);
    }
    ESK_SORT(found, compare_topics);
    return found;
}

static void list(void) {
    const struct topics topics = find_topics(esk_flag_value("topic"), false);
    ESK_EACH(topic, topics) {
        printf("%s\n", esk_tool_text(topic->name));
    }
    printf("%s", topics.count == 0 ? "\n" : "");
}

static void create(void) {
    const char *name = esk_flag_required("topic");
    const bool may_exist = esk_flag_given("if-not-exists");
    struct esk_kafka_create_topics_request request = {.timeout_ms =
                                                          esk_tool_client.request_timeout_ms};
    ESK_ADD(
        request.topics,
        {.name = esk_slice_text(name),
         .num_partitions = (int32_t)esk_flag_number("partitions", -1, 1, INT32_MAX),
         .replication_factor = (int16_t)esk_flag_number("replication-factor", -1, 1, INT16_MAX)});
    const struct esk_texts configs = esk_flag_values("config");
    ESK_EACH(config, configs) {
        const struct esk_config_pair pair = esk_config_pair(*config);
        ESK_ADD(ESK_LAST(request.topics)->configs,
                {.name = esk_slice_text(pair.name), .value = esk_slice_text(pair.value)});
    }
    if (strpbrk(name, "._") != nullptr) { /* Scripts may count the lines. */
        printf("WARNING: In Kafka, the metrics of topics collide if their names differ only in '.' "
               "and '_'.\n");
    }
    struct esk_status status;
    (void)ESK_ASK(nullptr, create_topics, &request, &status);
    if (status.code != ESK_KAFKA_ERR_TOPIC_ALREADY_EXISTS) {
        esk_client_check(&status);
        printf("Created topic %s.\n", name);
    } else if (!may_exist) {
        esk_tool_fail("Topic '%s' already exists.", name);
    }
}

static void alter(void) {
    if (esk_flag_given("config")) {
        esk_tool_fail("--alter changes only --partitions; for a setting, use kafka-configs --alter "
                      "--topic NAME --add-config");
    }
    const int32_t count =
        (int32_t)esk_tool_number(esk_flag_required("partitions"), "--partitions", 1, INT32_MAX);
    const struct topics topics =
        find_topics(esk_flag_required("topic"), !esk_flag_given("if-exists"));
    struct esk_kafka_create_partitions_request request = {.timeout_ms =
                                                              esk_tool_client.request_timeout_ms};
    ESK_EACH(topic, topics) {
        ESK_ADD(request.topics, {.name = topic->name, .count = count, .assignments.count = -1});
    }
    if (topics.count > 0) {
        (void)ESK_ASK(nullptr, create_partitions, &request, nullptr);
    }
}

static void delete_topics(void) {
    const struct topics topics =
        find_topics(esk_flag_required("topic"), !esk_flag_given("if-exists"));
    struct esk_kafka_delete_topics_request request = {.timeout_ms =
                                                          esk_tool_client.request_timeout_ms};
    ESK_EACH(topic, topics) {
        ESK_ADD(request.topic_names, topic->name);
    }
    if (topics.count > 0) {
        (void)ESK_ASK(nullptr, delete_topics, &request, nullptr);
    }
}

struct filters {
    bool under_replicated, unavailable, under_min_isr, at_min_isr, overrides;
};

static void describe_topic(const described_topic *topic, const struct filters *only) {
    const char *name = esk_tool_text(topic->name), *overrides = "";
    const struct esk_topic_configs configs = esk_topic_configs(name, nullptr);
    int64_t min_isr = 1;
    ESK_EACH(config, configs) {
        const char *key = esk_tool_text(config->name), *value = esk_tool_text(config->value);
        min_isr = strcmp(key, "min.insync.replicas") == 0 ? strtoll(value, nullptr, 10) : min_isr;
        if (config->config_source != ESK_SOURCE_DEFAULT) {
            overrides =
                esk_tool_format("%s%s%s=%s", overrides, *overrides != '\0' ? "," : "", key, value);
        }
    }
    const bool has_all =
        !(only->under_replicated || only->unavailable || only->under_min_isr || only->at_min_isr);
    ESK_SORT(topic->partitions, compare_partitions);
    if (has_all && (!only->overrides || *overrides != '\0')) {
        char id[ESK_UUID_TEXT_BYTES];
        esk_uuid_text(topic->topic_id.bytes, id);
        printf("Topic: %s\tTopicId: %s\tPartitionCount: %d\tReplicationFactor: %d\tConfigs: %s\n",
               name, id, topic->partitions.count,
               topic->partitions.count > 0 ? topic->partitions.items->replica_nodes.count : 0,
               overrides);
    }
    ESK_EACH(partition, topic->partitions) {
        const int32_t in_sync = partition->isr_nodes.count;
        const bool has_leader = partition->leader_id >= 0;
        if (!only->overrides &&
            (has_all || (only->under_replicated && in_sync < partition->replica_nodes.count) ||
             (only->unavailable && !has_leader) || (only->at_min_isr && in_sync == min_isr) ||
             (only->under_min_isr && (!has_leader || in_sync < min_isr)))) {
            printf("\tTopic: %s\tPartition: %d\tLeader: %s\tReplicas: %s\tIsr: %s\tElr: "
                   "\tLastKnownElr: \n",
                   name, partition->partition_index,
                   has_leader ? esk_tool_join(&partition->leader_id, 1) : "none",
                   esk_tool_join(partition->replica_nodes.items, partition->replica_nodes.count),
                   esk_tool_join(partition->isr_nodes.items, in_sync));
        }
    }
}

static void describe(void) {
    const struct filters only = {.under_replicated = esk_flag_given("under-replicated-partitions"),
                                 .unavailable = esk_flag_given("unavailable-partitions"),
                                 .under_min_isr = esk_flag_given("under-min-isr-partitions"),
                                 .at_min_isr = esk_flag_given("at-min-isr-partitions"),
                                 .overrides = esk_flag_given("topics-with-overrides")};
    const struct topics topics = find_topics(esk_flag_value("topic"), !esk_flag_given("if-exists"));
    ESK_EACH(topic, topics) {
        describe_topic(topic, &only);
    }
}

static void run(void) {
    const char *action = esk_flag_choice("list describe create alter delete", "action");
    esk_client_configure("kafka-topics", "command-config", "");
    esk_tool_failure_prefix = "Error while executing topic command : ";
    if (strcmp(action, "list") == 0) {
        list();
    } else if (strcmp(action, "describe") == 0) {
        describe();
    } else if (strcmp(action, "create") == 0) {
        create();
    } else if (strcmp(action, "alter") == 0) {
        alter();
    } else {
        delete_topics();
    }
}

const struct esk_tool esk_tool_topics = {
    .name = "kafka-topics",
    .flags = ESK_TOOL_CLIENT_FLAGS
    "list describe create alter delete topic= partitions= "
    "replication-factor= config= if-exists if-not-exists exclude-internal "
    "under-replicated-partitions unavailable-partitions under-min-isr-partitions "
    "at-min-isr-partitions topics-with-overrides ",
    .run = run};
