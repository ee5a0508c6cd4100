/* SPDX-License-Identifier: Apache-2.0 */
/* DescribeTopicPartitions (KIP-966): the topic information of Metadata, paginated by topic name and
 * partition. */
#include "server/kafka/topics/topics_private.h"

#include "base/min_max.h"

#include <stdlib.h>

#define PAGE_PARTITIONS_MAX 2000 /* Kafka's max.request.partition.size.limit */

typedef struct esk_kafka_describe_topic_partitions_request page_request;
typedef struct esk_kafka_describe_topic_partitions_response_cursor page_cursor;
typedef struct esk_kafka_describe_topic_partitions_response_describe_topic_partitions_response_topic
    page_topic;
typedef struct
    esk_kafka_describe_topic_partitions_response_describe_topic_partitions_response_partition
        page_partition;

static void fill_page_topic(const struct eski_topic_listing *listing,
                            const struct eski_listed_topic *topic, page_topic *reported) {
    struct esk_kafka_call *call = listing->call;
    reported->error_code = topic->code;
    reported->name = topic->name;
    reported->topic_id = topic->uuid;
    reported->is_internal = topic->is_internal;
    reported->topic_authorized_operations =
        eski_topic_operations(call, topic->name, topic->code != ESK_KAFKA_ERR_INVALID_REQUEST);
    page_partition *partitions = ESK_KAFKA_ITEMS(call, reported->partitions, topic->count);
    for (uint32_t p = 0; p < topic->count; p++) {
        const struct eski_replicas replicas = eski_replicas_of(listing, &topic->rows[p]);
        partitions[p] = (page_partition){
            .error_code = replicas.code,
            .partition_index = (int32_t)(topic->first + p),
            .leader_id = replicas.leader,
            .leader_epoch = replicas.epoch,
            .replica_nodes = {replicas.all.items, replicas.all.count},
            .isr_nodes = {replicas.in_sync.items, replicas.in_sync.count},
            .offline_replicas = {replicas.offline.items, replicas.offline.count},
        };
    }
}

static void answer_page(struct eski_topic_listing *listing) {
    struct esk_kafka_call *call = listing->call;
    struct esk_kafka_describe_topic_partitions_response response = {.next_cursor = call->state};
    page_topic *topics = ESK_KAFKA_ITEMS(call, response.topics, listing->count);
    for (int32_t t = 0; t < listing->count; t++) {
        fill_page_topic(listing, &listing->topics[t], &topics[t]);
    }
    esk_kafka_answer(call, &response);
}

static int compare_slices(const void *a, const void *b) {
    return esk_slice_compare(*(const struct esk_slice *)a, *(const struct esk_slice *)b);
}

/* Returns a listing of the requested topics, sorted and without duplicates. */
static struct eski_topic_listing *list_named(struct esk_kafka_call *call) {
    const page_request *request = call->request;
    size_t count = (size_t)request->topics.count;
    struct eski_topic_listing *listing = eski_listing_create(call, count);
    struct esk_slice *names = esk_kafka_alloc(call, count, sizeof(*names));
    for (size_t i = 0; i < count; i++) {
        names[i] = request->topics.items[i].name;
    }
    qsort(names, count, sizeof(*names), compare_slices);
    for (size_t i = 0; i < count; i++) {
        if (i == 0 || !esk_slice_equal(names[i], names[i - 1])) {
            eski_listing_add_name(listing, names[i]);
        }
    }
    return listing;
}

/* Returns all topics, sorted. Only the last, which may be the internal one, is out of order. */
static struct eski_topic_listing *list_all(struct esk_kafka_call *call) {
    struct eski_topic_listing *listing = eski_listing_with_internal(call);
    struct eski_listed_topic *topics = listing->topics;
    for (int32_t t = listing->count - 1;
         t > 0 && esk_slice_compare(topics[t - 1].name, topics[t].name) > 0; t--) {
        const struct eski_listed_topic later = topics[t - 1];
        topics[t - 1] = topics[t];
        topics[t] = later;
    }
    return listing;
}

static bool is_cursor_valid(const page_request *request) {
    bool is_named = request->topics.count == 0;
    for (int32_t i = 0; i < request->topics.count; i++) {
        is_named |= esk_slice_equal(request->topics.items[i].name, request->cursor->topic_name);
    }
    return is_named && request->cursor->partition_index >= 0;
}

static void refuse_cursor(struct esk_kafka_call *call) {
    struct eski_topic_listing *listing = list_named(call);
    int16_t code = esk_kafka_fail(call, ESK_ERR_INVALID,
                                  "the cursor's topic is not among the requested topics");
    for (int32_t t = 0; t < listing->count; t++) {
        listing->topics[t] =
            (struct eski_listed_topic){.code = code, .name = listing->topics[t].name};
    }
    answer_page(listing);
}

static void skip_to(struct eski_topic_listing *listing, struct esk_slice name, uint32_t partition) {
    while (listing->count > 0 && esk_slice_compare(listing->topics->name, name) < 0) {
        listing->topics++;
        listing->count--;
    }
    struct eski_listed_topic *topic = listing->topics;
    if (listing->count > 0 && esk_slice_equal(topic->name, name)) {
        topic->first = ESK_MIN(partition, topic->count);
        topic->count -= topic->first;
    }
}

/* Truncates the listing to one page. Returns the cursor of the next page, or nullptr on the last
 * page. */
static page_cursor *cut_page(struct eski_topic_listing *listing, int32_t limit) {
    uint32_t room = limit < 1                     ? 1
                    : limit > PAGE_PARTITIONS_MAX ? PAGE_PARTITIONS_MAX
                                                  : (uint32_t)limit;
    for (int32_t t = 0; t < listing->count; t++) {
        struct eski_listed_topic *topic = &listing->topics[t];
        if (room == 0 || topic->count > room) {
            page_cursor *next = esk_kafka_alloc(listing->call, 1, sizeof(*next));
            next->topic_name = topic->name;
            next->partition_index = (int32_t)(topic->first + room);
            topic->count = room;
            listing->count = t + (room > 0);
            return next;
        }
        room -= topic->count;
    }
    return nullptr;
}

void esk_kafka_describe_topic_partitions(struct esk_kafka_call *call) {
    const page_request *request = call->request;
    if (request->cursor != nullptr && !is_cursor_valid(request)) {
        refuse_cursor(call);
        return;
    }
    struct eski_topic_listing *listing =
        request->topics.count == 0 ? list_all(call) : list_named(call);
    if (request->cursor != nullptr) {
        skip_to(listing, request->cursor->topic_name, (uint32_t)request->cursor->partition_index);
    }
    call->state = cut_page(listing, request->response_partition_limit);
    eski_listing_collect(listing, answer_page);
}
