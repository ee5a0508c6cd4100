/* SPDX-License-Identifier: Apache-2.0 */
/* Emits the entries that recreate the topics. They come in group id order, as in the log, so that a
 * name is freed before it is reused and no id appears to be used twice. */
#include "catalogue/topics/topics_private.h"

#include "base/mutation.h"

#include <stdlib.h>

struct group_block {
    uint64_t first;
    const struct esk_topic *topic;
};

struct output {
    void (*emit)(void *context, struct esk_slice payload);
    void *context;
};

struct esk_catalogue_change esk_catalogue_creation(const struct esk_topic *topic) {
    return (struct esk_catalogue_change){
        .kind = ESK_CATALOGUE_TOPIC_DEFINED,
        .topic_defined = {.topic_id = topic->topic_id,
                          .partition_count = topic->groups.first_count,
                          .uuid_high = esk_uuid_high(topic->uuid),
                          .uuid_low = esk_uuid_low(topic->uuid),
                          .name = esk_slice(topic->name, topic->name_size),
                          .settings = esk_topic_stored_settings(topic),
                          .automatic = topic->is_automatic}};
}

static void emit_change(const struct output *output, const struct esk_catalogue_change *change) {
    struct esk_block *payload = esk_catalogue_payload(change);
    output->emit(output->context, esk_slice(payload->data, payload->size));
    esk_block_release(payload);
}

/* One entry without a time stands for all additions before the first that has one. */
static void emit_growths(const struct output *output, const struct esk_topic *topic) {
    const struct esk_topic_groups *groups = &topic->groups;
    for (uint32_t i = 0; i <= topic->growth_count; i++) {
        const struct esk_catalogue_change added = {
            .kind = ESK_CATALOGUE_PARTITIONS_ADDED,
            .partitions_added = {groups->first, groups->added,
                                 i < topic->growth_count ? topic->growths[i].count_before
                                                         : groups->count,
                                 i > 0 ? topic->growths[i - 1].time_ms : 0}};
        if (added.partitions_added.partition_count > groups->first_count) {
            emit_change(output, &added);
        }
    }
}

static void emit_block(const struct output *output, const struct group_block *block) {
    const struct esk_topic_groups *groups = &block->topic->groups;
    const struct esk_catalogue_change defined = esk_catalogue_creation(block->topic);
    const struct esk_catalogue_change deleted = {.kind = ESK_CATALOGUE_TOPIC_DELETED,
                                                 .topic_deleted = {groups->first}};
    if (block->first == groups->first) {
        emit_change(output, &defined);
    } else {
        emit_growths(output, block->topic);
    }
    /* The deletion follows the topic's last id range. */
    if (block->topic->deleted && block->first >= groups->added) {
        emit_change(output, &deleted);
    }
}

static int compare_blocks(const void *a, const void *b) {
    const struct group_block *left = a;
    const struct group_block *right = b;
    return left->first < right->first ? -1 : left->first > right->first;
}

void eski_topics_snapshot(const struct esk_catalogue *catalogue,
                          void (*emit)(void *context, struct esk_slice payload), void *context) {
    const struct output output = {emit, context};
    struct group_block *blocks = esk_alloc_zeroed(2 * catalogue->by_id.count, sizeof(*blocks));
    size_t count = 0, position = 0;
    uint64_t id;
    void *value;
    while (esk_u64_map_next(&catalogue->by_id, &position, &id, &value)) {
        const struct esk_topic *topic = value;
        blocks[count++] = (struct group_block){id, topic};
        if (topic->groups.added != 0 && !ESK_MUTATED(GROWTH_NOT_IN_SNAPSHOT)) {
            blocks[count++] = (struct group_block){topic->groups.added, topic};
        }
    }
    qsort(blocks, count, sizeof(*blocks), compare_blocks);
    for (size_t i = 0; i < count; i++) {
        emit_block(&output, &blocks[i]);
    }
    free(blocks);
    const struct esk_catalogue_change next = {.kind = ESK_CATALOGUE_NEXT_GROUP,
                                              .next_group = {catalogue->next_group}};
    const struct esk_catalogue_change cluster = {
        .kind = ESK_CATALOGUE_CLUSTER_IDENTIFIED,
        .cluster_identified = {esk_uuid_high(catalogue->uuid), esk_uuid_low(catalogue->uuid)}};
    emit_change(&output, &next);
    if (!esk_uuid_is_none(catalogue->uuid.bytes)) {
        emit_change(&output, &cluster);
    }
}
