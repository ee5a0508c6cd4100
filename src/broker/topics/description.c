/* SPDX-License-Identifier: Apache-2.0 */
/* Looks up topics in the catalogue, and describes a topic with the stats of its partitions. */
#include "base/prefetch.h"
#include "broker/core/broker_private.h"
#include "broker/topics/partition_stats.h"
#include "broker/topics/topics.h"
#include "model/names.h"

#include <stdlib.h>

struct description {
    struct esk_topic_description *request;
    struct esk_stats_query query;
    struct esk_stats_row rows[];
};

size_t esk_broker_topic_count(const struct esk_broker_shard *shard) {
    return shard->catalogue.serving->count;
}

static void view_topic(const struct esk_topic *topic, struct esk_topic_view *view) {
    *view = (struct esk_topic_view){
        .name = esk_slice(topic->name, topic->name_size),
        .partition_count = topic->partition_count,
        .config = topic->config,
        .settings = esk_topic_stored_settings(topic),
        .uuid = topic->uuid,
        .groups = topic->groups,
    };
}

bool esk_broker_topic_find(const struct esk_broker_shard *shard, struct esk_slice name,
                           struct esk_topic_view *view) {
    const struct esk_topic *topic = eski_serving_topic(shard, name);
    if (topic != nullptr) {
        view_topic(topic, view);
    }
    return topic != nullptr;
}

bool esk_broker_topic_find_uuid(const struct esk_broker_shard *shard,
                                const uint8_t uuid[ESK_UUID_BYTES], struct esk_topic_view *view) {
    const struct esk_topic *topic = esk_catalogue_find_uuid(&shard->catalogue, uuid);
    if (topic == nullptr || !topic->serving) {
        return false;
    }
    view_topic(topic, view);
    return true;
}

const char *
esk_broker_topic_find_intended(const struct esk_broker_shard *shard, struct esk_slice name,
                               bool (*sees)(const struct esk_caller *, struct esk_slice),
                               const struct esk_caller *caller) {
    const struct esk_topic *topic = eski_serving_topic(shard, name), *oldest = nullptr;
    if (topic == nullptr || !topic->is_automatic) {
        return nullptr;
    }
    struct esk_slice other_name;
    void *value;
    for (size_t at = 0; esk_map_next(&shard->catalogue.by_name, &at, &other_name, &value);) {
        const struct esk_topic *other = value;
        if (other->serving && (!other->is_automatic || other->topic_id < topic->topic_id) &&
            (oldest == nullptr || other->topic_id < oldest->topic_id) &&
            esk_topic_names_are_close(name, other_name) && sees(caller, other_name)) {
            oldest = other;
        }
    }
    return oldest != nullptr ? oldest->name : nullptr;
}

bool esk_broker_topic_was_deleted(const struct esk_broker_shard *shard, struct esk_slice name) {
    return esk_catalogue_was_deleted(&shard->catalogue, name);
}

void esk_broker_topic_each(const struct esk_broker_shard *shard,
                           void (*visit)(void *context, const struct esk_topic_view *view),
                           void *context) {
    size_t count;
    const struct esk_topic **topics = esk_catalogue_sorted(&shard->catalogue, &count);
    for (size_t i = 0; i < count; i++) {
        if (i + ESK_PREFETCH_ITEMS < count) {
            esk_prefetch(topics[i + ESK_PREFETCH_ITEMS], sizeof(struct esk_topic) + 1);
        }
        struct esk_topic_view view;
        view_topic(topics[i], &view);
        visit(context, &view);
    }
    free(topics);
}

static void end_description(struct esk_stats_query *query) {
    struct description *description = ESK_CONTAINER(query, struct description, query);
    struct esk_topic_description *request = description->request;
    bool exists = query->count > 0;
    enum esk_err err = ESK_OK;
    request->partitions = esk_alloc_zeroed(query->count, sizeof(struct esk_partition_view));
    for (uint32_t i = 0; i < query->count; i++) {
        const struct esk_partition_stats *stats = &query->rows[i].stats;
        bool is_unavailable = query->rows[i].is_unreached;
        if (is_unavailable && !request->is_partial && err == ESK_OK) {
            err = eski_no_leader(&request->error);
            esk_wrap(&request->error, "partition %u", i);
        }
        exists &= query->rows[i].is_found || (is_unavailable && request->is_partial);
        request->partitions[i] = (struct esk_partition_view){
            .partition = i,
            .start_offset = stats->start_offset,
            .high_watermark = stats->high_watermark,
            .unstable_count = stats->high_watermark - stats->stable_offset,
            .size_bytes = stats->size_bytes,
            .segments = stats->segments,
            .gaps = stats->gaps,
            .is_unavailable = is_unavailable,
            .is_unconfirmed = query->rows[i].is_unconfirmed,
            .condition = query->rows[i].condition,
        };
    }
    free(description);
    if (!exists) {
        free(request->partitions);
        request->partitions = nullptr;
        err = err != ESK_OK ? err : eski_unknown_topic(request->name, &request->error);
    }
    request->done(request, err);
}

void esk_broker_topic_describe(struct esk_broker_shard *shard,
                               struct esk_topic_description *request) {
    struct esk_topic_view view = {0}; /* An unknown topic has no partitions. */
    esk_broker_topic_find(shard, request->name, &view);
    struct description *description = esk_alloc_zeroed(
        1, sizeof(*description) + view.partition_count * sizeof(struct esk_stats_row));
    description->request = request;
    description->query =
        (struct esk_stats_query){description->rows, view.partition_count, end_description};
    for (uint32_t i = 0; i < view.partition_count; i++) {
        description->rows[i].group_id = esk_partition_group(&view.groups, i);
    }
    request->partitions = nullptr;
    request->partition_count = view.partition_count;
    request->config = view.config;
    esk_broker_collect_leader_stats(shard, &description->query);
}
