/* SPDX-License-Identifier: Apache-2.0 */
/* Lists this node's producers. Names come from this shard's copy of the catalogue. Last sequences
 * and last uses are collected from all shards over several loop iterations. A helper thread sorts
 * the result. */
#include "broker/produce/producers.h"
#include "broker/produce/producers_private.h"

#include <stdlib.h>
#include <string.h>

/* The most sequence windows (a producer's recent sequence numbers in one partition) listed per loop
 * iteration. Each takes about 0.1 us. */
#define WINDOWS_PER_ITERATION 2000
#define VIEWS 64
/* The most Kafka producer states listed per shard, most recently used first. Listing this many
 * takes about 2 ms. */
#define PRODUCER_MAX 50000

struct window {
    size_t producer; /* The producer's index in the list. */
    struct esk_producer_view view;
};

struct share {
    size_t at;   /* The index of the producer whose windows are being collected. */
    size_t from; /* The number of that producer's sequence windows collected so far. */
    struct window *windows;
    size_t count, capacity;
    int64_t *seen_ms;             /* For each name, its last use in this shard. */
    struct esk_buffer idempotent; /* An array of struct esk_producer_state_view. */
};

struct name {
    uint64_t id;
    uint64_t owner;
    int64_t used_ms;
    char *text; /* Owned; ownership later passes to the list. */
};

/* Maps one contiguous block of Raft group ids to its topic. A topic may have two blocks. */
struct topic {
    uint64_t first_group; /* The block's first Raft group id. */
    struct esk_topic_groups groups;
    char *name;
};

struct collection {
    struct esk_mail mail;
    struct esk_broker_shard *home;
    struct esk_producer_list *list;
    struct name *names;
    size_t name_count;
    struct topic *topics; /* Sorted by first_group before use. */
    size_t topic_count;
    struct eski_visits visits;
    struct share shares[];
};

/* The memory that the list points into, kept until esk_producer_list_fini. */
struct kept {
    struct topic *topics;
    size_t topic_count;
    struct esk_producer_partition *partitions; /* One array for all producers. */
};

/* --- On a helper thread: merging and sorting the shards' results --- */

int eski_producers_compare(const void *a, const void *b) {
    const struct esk_producer_entry *left = a;
    const struct esk_producer_entry *right = b;
    if (left->producer_id != nullptr && right->producer_id != nullptr) {
        return strcmp(left->producer_id, right->producer_id);
    }
    if (left->producer_id != right->producer_id) {
        return left->producer_id == nullptr ? 1 : -1;
    }
    return left->numeric_id < right->numeric_id ? -1 : left->numeric_id > right->numeric_id;
}

int eski_producer_partitions_compare(const void *a, const void *b) {
    const struct esk_producer_partition *left = a;
    const struct esk_producer_partition *right = b;
    int order = strcmp(left->topic, right->topic);
    if (order != 0) {
        return order;
    }
    return left->partition < right->partition ? -1 : left->partition > right->partition;
}

static int compare_topics(const void *a, const void *b) {
    const struct topic *left = a;
    const struct topic *right = b;
    return left->first_group < right->first_group ? -1 : left->first_group > right->first_group;
}

/* Returns a Raft group's topic and sets *partition. Returns nullptr if the topic was deleted
 * meanwhile. */
static const struct topic *topic_of(const struct collection *collection, uint64_t group_id,
                                    uint32_t *partition) {
    size_t low = 0;
    size_t high = collection->topic_count;
    while (low < high) { /* Find the first block that starts after group_id. */
        size_t middle = low + (high - low) / 2;
        if (collection->topics[middle].first_group <= group_id) {
            low = middle + 1;
        } else {
            high = middle;
        }
    }
    const struct topic *topic = low == 0 ? nullptr : &collection->topics[low - 1];
    return topic != nullptr && esk_group_partition(&topic->groups, group_id, partition) ? topic
                                                                                        : nullptr;
}

/* Assigns each producer a range of `partitions`, sized by its window count across all shards. */
static void lay_out(struct collection *collection, struct esk_producer_partition *partitions) {
    struct esk_producer_list *list = collection->list;
    size_t *counts = esk_alloc_zeroed(list->count + 1, sizeof(*counts));
    for (uint32_t s = 0; s < collection->home->broker->shard_count; s++) {
        for (size_t w = 0; w < collection->shares[s].count; w++) {
            counts[collection->shares[s].windows[w].producer]++;
        }
    }
    for (size_t i = 0; i < list->count; i++) {
        list->producers[i].partitions = partitions;
        partitions += counts[i];
    }
    free(counts);
}

static void add_windows(struct collection *collection, const struct share *share) {
    for (size_t w = 0; w < share->count; w++) {
        const struct window *window = &share->windows[w];
        struct esk_producer_entry *entry = &collection->list->producers[window->producer];
        uint32_t partition;
        const struct topic *topic = topic_of(collection, window->view.group_id, &partition);
        if (topic != nullptr) {
            ((struct esk_producer_partition *)entry->partitions)[entry->partition_count++] =
                (struct esk_producer_partition){topic->name, partition, window->view.last_sequence};
        }
    }
}

/* Appends an entry for each Kafka producer after the named producers. Kafka producers are not in
 * the catalogue, so they are found from their per-partition states. */
static void add_idempotent(struct collection *collection) {
    struct esk_producer_list *list = collection->list;
    uint32_t shard_count = collection->home->broker->shard_count;
    struct esk_u64_map entries;
    size_t most = list->count + 1;
    for (uint32_t s = 0; s < shard_count; s++) {
        most += collection->shares[s].idempotent.size / sizeof(struct esk_producer_state_view);
    }
    list->producers = esk_realloc(list->producers, most * sizeof(*list->producers));
    esk_u64_map_init(&entries);
    for (uint32_t s = 0; s < shard_count; s++) {
        struct share *share = &collection->shares[s];
        const struct esk_producer_state_view *view = (const void *)share->idempotent.data;
        size_t count = share->idempotent.size / sizeof(*view);
        share->windows =
            esk_realloc(share->windows, (share->count + count + 1) * sizeof(*share->windows));
        for (; count > 0; count--, view++) {
            struct esk_producer_entry *entry = esk_u64_map_get(&entries, view->producer_id);
            if (entry == nullptr) {
                entry = &list->producers[list->count++];
                *entry = (struct esk_producer_entry){.numeric_id = view->producer_id};
                esk_u64_map_put(&entries, view->producer_id, entry);
            }
            if (view->used_ms > entry->last_used_ms) {
                entry->last_used_ms = view->used_ms;
                entry->owner = view->owner;
            }
            share->windows[share->count++] = (struct window){
                (size_t)(entry - list->producers), {view->group_id, (uint64_t)view->last_sequence}};
        }
        esk_buffer_fini(&share->idempotent);
    }
    esk_u64_map_fini(&entries);
}

static void back(struct esk_mail *mail) {
    struct collection *collection = ESK_CONTAINER(mail, struct collection, mail);
    struct esk_producer_list *list = collection->list;
    eski_operation_end(collection->home);
    free(collection);
    list->done(list, ESK_OK);
}

static void merge(struct esk_mail *mail) {
    struct collection *collection = ESK_CONTAINER(mail, struct collection, mail);
    struct esk_producer_list *list = collection->list;
    uint32_t shard_count = collection->home->broker->shard_count;
    size_t windows = 0;
    qsort(collection->topics, collection->topic_count, sizeof(struct topic), compare_topics);
    list->count = collection->name_count;
    list->producers = esk_alloc_zeroed(list->count + 1, sizeof(*list->producers));
    for (size_t i = 0; i < list->count; i++) {
        const struct name *name = &collection->names[i];
        list->producers[i] = (struct esk_producer_entry){.producer_id = name->text,
                                                         .numeric_id = name->id,
                                                         .owner = name->owner,
                                                         .last_used_ms = name->used_ms};
        for (uint32_t s = 0; s < shard_count; s++) {
            int64_t seen_ms = collection->shares[s].seen_ms[i];
            if (seen_ms > list->producers[i].last_used_ms) {
                list->producers[i].last_used_ms = seen_ms;
            }
        }
    }
    add_idempotent(collection);
    for (uint32_t s = 0; s < shard_count; s++) {
        windows += collection->shares[s].count;
    }
    struct kept *kept = esk_alloc(sizeof(*kept));
    *kept = (struct kept){collection->topics, collection->topic_count,
                          esk_alloc((windows + 1) * sizeof(struct esk_producer_partition))};
    list->internal = kept;
    lay_out(collection, kept->partitions);
    for (uint32_t s = 0; s < shard_count; s++) {
        add_windows(collection, &collection->shares[s]);
        free(collection->shares[s].windows);
        free(collection->shares[s].seen_ms);
    }
    for (size_t i = 0; i < list->count; i++) {
        qsort((void *)list->producers[i].partitions, list->producers[i].partition_count,
              sizeof(struct esk_producer_partition), eski_producer_partitions_compare);
    }
    qsort(list->producers, list->count, sizeof(*list->producers), eski_producers_compare);
    free(collection->names);
    eski_post(collection->home, mail, back);
}

/* --- In each shard: collecting the producers' sequence windows --- */

static void add_views(struct share *share, const struct esk_producer_view *views, size_t count) {
    if (share->count + count > share->capacity) {
        share->capacity = share->capacity * 2 + VIEWS;
        share->windows = esk_realloc(share->windows, share->capacity * sizeof(*share->windows));
    }
    for (size_t i = 0; i < count; i++) {
        share->windows[share->count++] = (struct window){share->at, views[i]};
    }
}

static enum eski_visited collect_some(struct eski_visits *visits, struct esk_broker_shard *shard) {
    struct collection *collection = ESK_CONTAINER(visits, struct collection, visits);
    struct share *share = &collection->shares[shard->index];
    size_t looked = 0;
    while (share->at < collection->name_count && looked < WINDOWS_PER_ITERATION) {
        struct esk_producer_view views[VIEWS];
        uint64_t id = collection->names[share->at].id;
        size_t count =
            shard->owned == nullptr
                ? 0
                : esk_log_shard_producer_views(shard->owned->log, id, share->from, views, VIEWS);
        add_views(share, views, count);
        looked += count + 1;
        share->from += count;
        if (count < VIEWS) {
            const struct esk_producer *producer =
                esk_producer_by_id(&shard->catalogue.producers, id);
            share->seen_ms[share->at++] = producer == nullptr ? 0 : producer->seen_ms;
            share->from = 0;
        }
    }
    if (share->at < collection->name_count) {
        return ESKI_VISIT_AGAIN;
    }
    esk_buffer_init(&share->idempotent);
    if (shard->owned != nullptr) {
        esk_log_shard_producer_states(shard->owned->log, PRODUCER_MAX, &share->idempotent);
    }
    return ESKI_VISIT_DONE;
}

static void all_collected(struct eski_visits *visits) {
    struct collection *collection = ESK_CONTAINER(visits, struct collection, visits);
    eski_operation_begin(collection->home); /* Ends when the helper thread has finished. */
    collection->mail.run = merge;
    esk_post(collection->home->broker->helpers, &collection->mail);
}

/* --- Starting a listing: copying producer and topic names from the catalogue --- */

static void copy_names(struct collection *collection) {
    const struct esk_producers *producers = &collection->home->catalogue.producers;
    const struct esk_link *head = &producers->recent;
    collection->names = esk_alloc((producers->by_id.count + 1) * sizeof(struct name));
    for (const struct esk_link *link = head->next; link != head; link = link->next) {
        const struct esk_producer *producer = ESK_CONTAINER(link, struct esk_producer, recent);
        collection->names[collection->name_count++] = (struct name){
            producer->id, producer->owner, producer->used_ms, esk_text_copy(producer->name)};
    }
}

static void copy_topics(struct collection *collection) {
    const struct esk_map *topics = &collection->home->catalogue.by_name;
    size_t position = 0;
    void *value;
    collection->topics = esk_alloc((2 * topics->count + 1) * sizeof(struct topic));
    while (esk_map_next(topics, &position, nullptr, &value)) {
        const struct esk_topic *topic = value;
        collection->topics[collection->topic_count++] =
            (struct topic){topic->topic_id, topic->groups, esk_text_copy(topic->name)};
        if (topic->groups.added != 0) {
            collection->topics[collection->topic_count++] =
                (struct topic){topic->groups.added, topic->groups, esk_text_copy(topic->name)};
        }
    }
}

void eski_producers_list_here(struct esk_broker_shard *shard, struct esk_producer_list *list) {
    struct esk_broker *broker = shard->broker;
    struct collection *collection =
        esk_alloc_zeroed(1, sizeof(*collection) + broker->shard_count * sizeof(struct share));
    collection->home = shard;
    collection->list = list;
    copy_names(collection);
    copy_topics(collection);
    for (uint32_t i = 0; i < broker->shard_count; i++) {
        collection->shares[i].seen_ms =
            esk_alloc_zeroed(collection->name_count + 1, sizeof(int64_t));
    }
    collection->visits.home = shard;
    collection->visits.visit = collect_some;
    collection->visits.done = all_collected;
    collection->visits.reaches_all = true; /* Each shard knows when it last saw a producer. */
    eski_visits_start(&collection->visits);
}

void esk_producer_list_fini(struct esk_producer_list *list) {
    struct kept *kept = list->internal;
    if (kept == nullptr) { /* The list was merged from several nodes. */
        esk_arena_fini(&list->arena);
        free(list->producers);
        return;
    }
    for (size_t i = 0; i < list->count; i++) {
        free((char *)list->producers[i].producer_id);
    }
    for (size_t i = 0; i < kept->topic_count; i++) {
        free(kept->topics[i].name);
    }
    free(kept->topics);
    free(kept->partitions);
    free(kept);
    free(list->producers);
}
