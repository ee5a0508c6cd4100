/* SPDX-License-Identifier: Apache-2.0 */
/* The queries of a survey, and the way from a topic's name to them. */
#include "broker/progress/survey_private.h"

#include "broker/shards/broker_private.h"

void eski_survey_add(struct eski_survey *survey, struct esk_slice topic) {
    const struct esk_topic *known = eski_serving_topic(survey->shard, topic);
    if (known == NULL || esk_map_get(&survey->firsts, topic) != NULL) {
        return;
    }
    esk_map_put(&survey->firsts, topic, (void *)(uintptr_t)(survey->queries.count + 1));
    for (uint32_t p = 0; p < known->partition_count; p++) {
        const struct esk_offset_query query = {
            .topic = topic, .partition = p, .kind = ESK_OFFSET_END};
        esk_buffer_append(&survey->items, &query, sizeof(query));
    }
    survey->queries.items = (void *)survey->items.data;
    survey->queries.count += known->partition_count;
}

struct esk_offset_query *eski_survey_find(const struct eski_survey *survey, struct esk_slice topic,
                                          uint32_t partition) {
    size_t first = (uintptr_t)esk_map_get(&survey->firsts, topic);
    size_t at = first - 1 + partition;
    /* Beyond its topic's last one it meets a lower partition of another. */
    bool is_there =
        first > 0 && at < survey->queries.count && survey->queries.items[at].partition == partition;
    return is_there ? &survey->queries.items[at] : NULL;
}

void eski_survey_start(struct eski_survey *survey,
                       void (*done)(struct esk_offset_queries *queries)) {
    survey->queries.done = done;
    esk_broker_query_offsets(survey->shard, &survey->queries);
}

void eski_survey_fini(struct eski_survey *survey) {
    esk_buffer_fini(&survey->items);
    esk_map_fini(&survey->firsts);
}
