/* SPDX-License-Identifier: Apache-2.0 */
/* Finds the source's leaders for the feeds of one mirror, and passes each feed to its fetcher. An
 * upstream is replaced when the mirror gets other servers or credentials. */
#include "broker/mirror/records/records_private.h"

#include <stdlib.h>

struct eski_upstream *eski_upstream_create(struct eski_mirror_records *records,
                                           const struct esk_mirror *mirror) {
    struct eski_upstream *upstream = esk_alloc_zeroed(1, sizeof(*upstream));
    upstream->records = records;
    upstream->mirror_id = mirror->settings.id;
    esk_arena_init(&upstream->arena, 0);
    upstream->servers =
        esk_text_copy(esk_arena_text(&upstream->arena, mirror->settings.bootstrap_servers));
    upstream->credentials =
        esk_text_copy(esk_arena_text(&upstream->arena, mirror->settings.credentials));
    upstream->source = esk_source_create(records->shard, upstream->servers, upstream->credentials);
    esk_u64_map_init(&upstream->fetchers);
    return upstream;
}

void eski_upstream_destroy(struct eski_upstream *upstream) {
    void *fetcher;
    if (upstream == nullptr) {
        return;
    }
    for (size_t position = 0;
         esk_u64_map_next(&upstream->fetchers, &position, nullptr, &fetcher);) {
        eski_fetcher_destroy(fetcher);
    }
    esk_source_release(&upstream->call);
    esk_source_destroy(upstream->source);
    esk_u64_map_fini(&upstream->fetchers);
    esk_arena_fini(&upstream->arena);
    free(upstream->servers);
    free(upstream->credentials);
    free(upstream);
}

bool eski_upstream_is_current(const struct eski_upstream *upstream,
                              const struct esk_mirror *mirror) {
    return mirror != nullptr && !upstream->must_reconnect &&
           mirror->settings.id == upstream->mirror_id &&
           esk_slice_equal(mirror->settings.bootstrap_servers, esk_slice_text(upstream->servers)) &&
           esk_slice_equal(mirror->settings.credentials, esk_slice_text(upstream->credentials));
}

static void
route_feed(struct eski_upstream *upstream, const struct esk_topic *local, uint32_t number,
           const struct esk_kafka_metadata_response_metadata_response_topic *topic,
           const struct esk_kafka_metadata_response_metadata_response_partition *partition) {
    struct eski_feed_view view;
    if (eski_feed_claim(upstream->records, upstream->request_number, local, number, &view) &&
        eski_feed_check_call(view.feed, &upstream->call)) {
        eski_feed_on_metadata(&view, topic, partition);
        if (view.feed->step != ESKI_FEED_METADATA) {
            eski_fetcher_add(upstream, view.feed);
        }
    }
}

static void route_topic(struct eski_upstream *upstream,
                        const struct esk_kafka_metadata_response_metadata_response_topic *topic) {
    const struct esk_topic *local =
        esk_catalogue_find(&upstream->records->shard->catalogue, topic->name);
    for (int32_t i = 0; i < topic->partitions.count; i++) {
        route_feed(upstream, local, (uint32_t)topic->partitions.items[i].partition_index, topic,
                   &topic->partitions.items[i]);
    }
    for (uint32_t i = 0; local != nullptr && i < local->groups.count; i++) {
        route_feed(upstream, local, i, topic, nullptr);
    }
}

static void on_metadata(struct esk_source_call *call) {
    struct eski_upstream *upstream = ESK_CONTAINER(call, struct eski_upstream, call);
    const struct esk_kafka_metadata_response *response = call->response;
    void *value;
    /* A broker that names no brokers has not received the cluster's metadata yet. */
    bool is_usable = call->error.code == ESK_OK && response->brokers.count > 0 &&
                     response->topics.count <= upstream->request.topics.count;
    for (int32_t i = 0; is_usable && i < response->topics.count; i++) {
        route_topic(upstream, &response->topics.items[i]);
    }
    for (size_t position = 0;
         esk_u64_map_next(&upstream->records->feeds, &position, nullptr, &value);) {
        struct eski_feed *feed = value;
        if (feed->request == upstream->request_number && eski_feed_check_call(feed, call)) {
            eski_feed_retry(feed, "the source's Metadata response does not describe the topic; "
                                  "check the source's brokers if this lasts");
        }
    }
    upstream->request_number = 0;
    esk_source_release(call);
}

void eski_upstream_ask(struct eski_upstream *upstream, const struct esk_topic *const *topics,
                       size_t count, struct esk_source_call *call) {
    esk_arena_reset(&upstream->arena);
    struct esk_kafka_metadata_request_metadata_request_topic *items =
        esk_arena_alloc_array(&upstream->arena, count, sizeof(*items));
    for (size_t i = 0; i < count; i++) {
        items[i] = (struct esk_kafka_metadata_request_metadata_request_topic){
            .name = esk_arena_copy(&upstream->arena, esk_slice_text(topics[i]->name))};
    }
    upstream->request = (struct esk_kafka_metadata_request){.topics = {items, (int32_t)count}};
    call->api = ESK_SOURCE_METADATA;
    call->node = ESK_SOURCE_ANY;
    call->request = &upstream->request;
    esk_source_send(upstream->source, call);
}

void eski_upstream_route(struct eski_upstream *upstream) {
    struct eski_mirror_records *records = upstream->records;
    uint64_t number = ++records->request_count;
    struct esk_buffer topics = {0};
    struct esk_u64_map named;
    void *value;
    esk_u64_map_init(&named);
    for (size_t position = 0; upstream->request_number == 0 &&
                              esk_u64_map_next(&records->feeds, &position, nullptr, &value);) {
        struct eski_feed *feed = value;
        struct eski_feed_view view;
        if (feed->step == ESKI_FEED_METADATA && feed->mirror_id == upstream->mirror_id &&
            !feed->is_writing && feed->retry_ns <= eski_records_now_ns(records) &&
            eski_feed_find(records, feed->group_id, &view)) {
            feed->request = number;
            if (esk_u64_map_put(&named, view.topic->topic_id, feed) == nullptr) {
                esk_buffer_append(&topics, &view.topic, sizeof(struct esk_topic *));
            }
        }
    }
    if (named.count > 0) {
        upstream->request_number = number;
        upstream->call.done = on_metadata;
        eski_upstream_ask(upstream, (const void *)topics.data, named.count, &upstream->call);
    }
    esk_u64_map_fini(&named);
    esk_buffer_fini(&topics);
}
