/* SPDX-License-Identifier: Apache-2.0 */
/* kafka-get-offsets: prints the offsets of partitions at a time. */
#include "kafka_tools/partitions.h"

#include <stdcountof.h>

/* The partitions from `first` on and below `end`, of the topics that match. */
struct rule {
    struct esk_regex *topics;
    int64_t first, end;
};
struct rules {
    struct rule *items;
    int32_t count;
};

static int64_t read_index(const char *text, int64_t otherwise) {
    return *text != '\0' ? esk_tool_number(text, "a partition", 0, INT32_MAX) : otherwise;
}

/* `range` is N, FIRST-END, FIRST-, -END or empty. */
static void add_rule(struct rules *rules, const char *topics, const char *range) {
    const char *first = esk_tool_split(&range, "-");
    const int64_t end =
        range != nullptr ? read_index(range, INT32_MAX) : read_index(first, INT32_MAX) + 1;
    ESK_ADD(*rules, {esk_tool_pattern(topics), read_index(first, 0), end});
}

static struct rules read_rules(void) {
    struct rules rules = {0};
    const char *rest = esk_flag_value("topic-partitions");
    for (const char *range; (range = esk_tool_split(&rest, ",")) != nullptr;) {
        const char *topics = esk_tool_split(&range, ":");
        add_rule(&rules, *topics != '\0' ? topics : nullptr, range ?: "");
    }
    if (rules.count == 0) {
        const char *topics = esk_flag_value("topic");
        for (rest = esk_flag_value("partitions") ?: ""; rest != nullptr;) {
            add_rule(&rules, topics, esk_tool_split(&rest, ","));
        }
    }
    return rules;
}

static int64_t read_time(void) {
    static const char *const names[] = {"latest", "earliest", "max-timestamp", "earliest-local",
                                        "latest-tiered"};
    const int64_t count = countof(names);
    const char *text = esk_flag_value("time") ?: "latest";
    for (int64_t i = 0; i < count; i++) {
        if (strcmp(text, names[i]) == 0) {
            return -1 - i;
        }
    }
    return esk_tool_number(text, "--time, unless it is latest or earliest,", -count, INT64_MAX);
}

static void run(void) {
    const struct rules rules = read_rules();
    const int64_t time = read_time();
    const bool has_internal = !esk_flag_given("exclude-internal-topics");
    esk_client_configure("GetOffsetShell", "command-config", "");
    auto const metadata = esk_client_metadata(nullptr, false);
    struct esk_partitions wanted = {0};
    ESK_EACH(topic, metadata->topics) {
        const char *name = esk_tool_text(topic->name);
        ESK_EACH(partition, topic->partitions) {
            bool is_wanted = false;
            ESK_EACH(rule, rules) {
                is_wanted |= partition->partition_index >= rule->first &&
                             partition->partition_index < rule->end &&
                             esk_regex_matches(rule->topics, topic->name);
            }
            if (is_wanted && (has_internal || !topic->is_internal)) {
                esk_partitions_add(&wanted, name, partition->partition_index);
            }
        }
    }
    if (wanted.count == 0) {
        esk_tool_fail("Could not match any topic-partitions with the specified filters");
    }
    esk_partitions_sort(&wanted);
    const struct esk_partitions found = esk_partitions_at(wanted, time, false);
    ESK_EACH(each, found) {
        if (each->offset >= 0) {
            printf("%s:%d:%" PRId64 "\n", each->topic, each->index, each->offset);
        }
    }
    ESK_EACH(rule, rules) {
        esk_regex_destroy(rule->topics);
    }
}

const struct esk_tool esk_tool_offsets = {
    .name = "kafka-get-offsets",
    .flags = ESK_TOOL_CLIENT_FLAGS
    "broker-list= topic= partitions= topic-partitions= time= exclude-internal-topics ",
    .run = run};
