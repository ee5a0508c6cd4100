/* SPDX-License-Identifier: Apache-2.0 */
/* Builds the offset queries for a set of topics, and finds them again by topic name. */
#include "broker/progress/log_bounds_private.h"

#include "broker/core/broker_private.h"
#include "broker/metadata/replica_set.h"

#include <stdlib.h>

static void avoid_election(const struct esk_broker_shard *shard, uint64_t group_id,
                           struct esk_offset_query *query) {
    const struct esk_node_set voters = esk_broker_voters(shard, group_id);
    query->is_local = esk_node_set_has(&voters, esk_broker_node(shard));
    if (!query->is_local && esk_broker_leader(shard, group_id) == 0) {
        query->err = ESK_ERR_UNAVAILABLE;
    }
}

void eski_log_bounds_add(struct eski_log_bounds *bounds, struct esk_slice topic) {
    const struct esk_topic *known = eski_serving_topic(bounds->shard, topic);
    if (known == nullptr || esk_map_get(&bounds->firsts, topic) != nullptr) {
        return;
    }
    bounds->is_unconfirmed |= esk_broker_topic_is_unconfirmed(bounds->shard, topic, -1);
    esk_map_put(&bounds->firsts, topic, (void *)(uintptr_t)(bounds->queries.count + 1));
    for (uint32_t p = 0; p < known->partition_count; p++) {
        struct esk_offset_query query = {.topic = topic, .partition = p, .kind = ESK_OFFSET_END};
        if (bounds->prefers_local && !esk_broker_is_standalone(bounds->shard)) {
            avoid_election(bounds->shard, esk_partition_group(&known->groups, p), &query);
        } else {
            query.is_local = bounds->prefers_local;
        }
        esk_buffer_append(&bounds->items, &query, sizeof(query));
    }
    bounds->queries.items = (void *)bounds->items.data;
    bounds->queries.count += known->partition_count;
}

struct esk_offset_query *eski_log_bounds_find(const struct eski_log_bounds *bounds,
                                              struct esk_slice topic, uint32_t partition) {
    size_t first = (uintptr_t)esk_map_get(&bounds->firsts, topic);
    size_t at = first - 1 + partition;
    /* An index past the topic's last partition lands on a lower partition number of another
     * topic. */
    bool is_there =
        first > 0 && at < bounds->queries.count && bounds->queries.items[at].partition == partition;
    return is_there ? &bounds->queries.items[at] : nullptr;
}

void eski_log_bounds_query(struct eski_log_bounds *bounds,
                           void (*done)(struct esk_offset_queries *queries)) {
    bounds->queries.done = done;
    esk_broker_query_offsets(bounds->shard, &bounds->queries);
}

void eski_log_bounds_fini(struct eski_log_bounds *bounds) {
    for (size_t i = 0; i < bounds->queries.count; i++) {
        free(bounds->queries.items[i].backlog);
    }
    esk_buffer_fini(&bounds->items);
    esk_map_fini(&bounds->firsts);
}
