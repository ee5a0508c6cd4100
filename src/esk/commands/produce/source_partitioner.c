/* SPDX-License-Identifier: Apache-2.0 */
/* Infers the partitioner of a dump's producers from its keys and partitions. The first key that esk
 * writes fixes a new topic's partitioner, and if those producers then continue in that topic with
 * another hash, most keys get two partitions. */
#include "base/map.h"
#include "esk/commands/produce/produce_private.h"
#include "model/topic_config.h"

/* So many distinct keys are evidence with the topic's partition count, and with any other. */
#define SAME_COUNT_KEYS_MIN 5
#define ANY_COUNT_KEYS_MIN 20
#define SOURCE_PARTITIONS_MAX 1024

static bool is_evidence(const struct esk_tool_record *record, bool keeps_partitions) {
    return record->key.size > 0 && record->partition >= 0 &&
           (record->offset >= 0 || keeps_partitions);
}

static bool fits(const struct esk_produce_request *request, bool keeps_partitions, int partitioner,
                 uint32_t partition_count) {
    for (size_t i = 0; i < request->record_count; i++) {
        const struct esk_tool_record *record = &request->records[i].record;
        if (is_evidence(record, keeps_partitions) &&
            esk_partition_for_key((enum esk_partitioner)partitioner, record->key,
                                  (int32_t)partition_count) != record->partition) {
            return false;
        }
    }
    return true;
}

static size_t count_keys(const struct esk_produce_request *request, bool keeps_partitions) {
    struct esk_map keys = {0};
    size_t count = 0;
    for (size_t i = 0; i < request->record_count && count < ANY_COUNT_KEYS_MIN; i++) {
        struct esk_tool_record *record = &request->records[i].record;
        count += is_evidence(record, keeps_partitions) &&
                 esk_map_put(&keys, record->key, record) == nullptr;
    }
    esk_map_fini(&keys);
    return count;
}

/* Returns the partitioner that explains the pending records, preferring the topic's, or -1. */
static int infer(const struct eski_produce_state *producer, bool keeps_partitions,
                 size_t key_count) {
    const struct eski_topic_route *route = &producer->route;
    const bool tries_all = key_count >= ANY_COUNT_KEYS_MIN;
    for (int i = 0; i < ESK_PARTITIONER_COUNT; i++) {
        const int partitioner = (route->partitioner + i) % ESK_PARTITIONER_COUNT;
        bool is_found =
            fits(&producer->request, keeps_partitions, partitioner, route->partition_count);
        for (uint32_t count = 2; tries_all && !is_found && count <= SOURCE_PARTITIONS_MAX;
             count++) {
            is_found = fits(&producer->request, keeps_partitions, partitioner, count);
        }
        if (is_found) {
            return partitioner;
        }
    }
    return -1;
}

static bool is_undecided(const struct esk_json_value *topic) {
    struct esk_json_value own, value;
    bool is_empty = true;
    for (struct esk_json_iterator each = esk_json_field_elements(topic, "partitions");
         esk_json_next_element(&each, &value);) {
        is_empty &= esk_json_field_number(&value, "high_watermark") == 0;
    }
    return is_empty && esk_json_find(topic, "own", &own) &&
           !esk_json_find(&own, "partitioner", &value);
}

int eski_produce_check_partitioner(struct eski_produce_state *producer) {
    const bool keeps = esk_arguments_given(producer->session->arguments, "keep-partitions");
    const size_t key_count = count_keys(&producer->request, keeps);
    struct esk_json_value topic;
    if (key_count < SAME_COUNT_KEYS_MIN) {
        return ESK_EXIT_DONE;
    }
    const int code = eski_produce_describe(producer, &topic);
    const struct eski_topic_route *route = &producer->route;
    if (code != ESK_EXIT_DONE || route->partition_count == 1 || route->partitioner < 0 ||
        !is_undecided(&topic)) {
        return code;
    }
    const int source = infer(producer, keeps, key_count);
    const char *const *names = esk_topic_settings[ESK_SETTING_PARTITIONER].choices;
    if (source < 0 || source == route->partitioner) {
        return ESK_EXIT_DONE;
    }
    return esk_print_error(
        ESK_EXIT_FAILED,
        "these keys were partitioned by %s, but would fix the empty topic %s to "
        "%s, so their producers would split them; create the topic with --config "
        "partitioner=%s, or with partitioner=%s if that is intended",
        names[source], producer->topic, names[route->partitioner], names[source],
        names[route->partitioner]);
}
