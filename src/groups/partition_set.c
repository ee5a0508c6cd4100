/* SPDX-License-Identifier: Apache-2.0 */
/* Malformed bytes simply end a set, so sets that are read from disk need no separate validation. */
#include "groups/partition_set.h"

#include "model/limits.h"

#include <stdckdint.h>
#include <stdlib.h>

static_assert(ESK_TOPIC_PARTITIONS_MAX <= 1 << ESK_TOPIC_PARTITION_INDEX_BITS, "a partition fits");

enum set_side { ONLY_LEFT = 1, ONLY_RIGHT = 2, IN_BOTH = 4 };

struct set_writer {
    struct esk_buffer bytes;
    uint64_t last;
};

void esk_partition_set_advance(struct esk_partition_set_cursor *cursor) {
    uint64_t distance = esk_read_uvarint(&cursor->reader);
    if (cursor->reader.failed || distance == 0 ||
        ckd_add(&cursor->topic_partition, cursor->topic_partition, distance)) {
        cursor->topic_partition = ESK_PARTITION_SET_END;
    }
}

struct esk_partition_set_cursor esk_partition_set_first(struct esk_slice set) {
    struct esk_partition_set_cursor cursor = {esk_reader(set), 0};
    esk_partition_set_advance(&cursor);
    return cursor;
}

bool esk_partition_set_seek(struct esk_partition_set_cursor *cursor, uint64_t topic_partition) {
    while (cursor->topic_partition < topic_partition) {
        esk_partition_set_advance(cursor);
    }
    return cursor->topic_partition == topic_partition;
}

uint32_t esk_partition_set_topic_count(struct esk_partition_set_cursor cursor) {
    uint64_t topic = esk_topic_partition_topic(cursor.topic_partition);
    uint32_t count = 0;
    for (; cursor.topic_partition != ESK_PARTITION_SET_END &&
           esk_topic_partition_topic(cursor.topic_partition) == topic;
         count++) {
        esk_partition_set_advance(&cursor);
    }
    return count;
}

void esk_partition_set_skip_topic(struct esk_partition_set_cursor *cursor) {
    for (uint32_t left = esk_partition_set_topic_count(*cursor); left > 0; left--) {
        esk_partition_set_advance(cursor);
    }
}

static void write_partition(struct set_writer *writer, uint64_t topic_partition) {
    if (topic_partition > writer->last) {
        esk_buffer_uvarint(&writer->bytes, topic_partition - writer->last);
        writer->last = topic_partition;
    }
}

void esk_partition_set_add(struct esk_buffer *heap, uint64_t topic, uint32_t partition) {
    uint64_t topic_partition = esk_topic_partition_pack(topic, partition);
    if (partition < ESK_TOPIC_PARTITIONS_MAX) {
        esk_buffer_append(heap, &topic_partition, sizeof(topic_partition));
    }
}

static int compare_partitions(const void *a, const void *b) {
    const uint64_t *left = a;
    const uint64_t *right = b;
    return *left < *right ? -1 : *left > *right;
}

struct esk_slice esk_buffer_move_to_arena(struct esk_buffer *buffer, struct esk_arena *arena) {
    struct esk_slice bytes = buffer->size == 0 ? ESK_PARTITION_SET_EMPTY
                                               : esk_arena_copy(arena, esk_buffer_slice(buffer));
    esk_buffer_fini(buffer);
    return bytes;
}

struct esk_slice esk_partition_set_seal(struct esk_buffer *heap, struct esk_arena *arena) {
    struct set_writer writer = {0};
    uint64_t *partition_set = (void *)heap->data;
    size_t count = heap->size / sizeof(*partition_set);
    size_t in_order = 1;
    while (in_order < count && partition_set[in_order - 1] <= partition_set[in_order]) {
        in_order++;
    }
    if (in_order < count) {
        qsort(partition_set, count, sizeof(*partition_set), compare_partitions);
    }
    for (size_t i = 0; i < count; i++) {
        write_partition(&writer, partition_set[i]);
    }
    esk_buffer_fini(heap);
    return esk_buffer_move_to_arena(&writer.bytes, arena);
}

static struct esk_slice merge_sets(struct esk_slice a, struct esk_slice b, unsigned kept,
                                   struct esk_arena *arena) {
    struct set_writer writer = {0};
    struct esk_partition_set_cursor left = esk_partition_set_first(a);
    struct esk_partition_set_cursor right = esk_partition_set_first(b);
    while (left.topic_partition != ESK_PARTITION_SET_END ||
           (right.topic_partition != ESK_PARTITION_SET_END && (kept & ONLY_RIGHT))) {
        enum set_side set_side = left.topic_partition < right.topic_partition   ? ONLY_LEFT
                                 : left.topic_partition > right.topic_partition ? ONLY_RIGHT
                                                                                : IN_BOTH;
        if (kept & set_side) {
            write_partition(&writer,
                            set_side == ONLY_RIGHT ? right.topic_partition : left.topic_partition);
        }
        if (set_side != ONLY_RIGHT) {
            esk_partition_set_advance(&left);
        }
        if (set_side != ONLY_LEFT) {
            esk_partition_set_advance(&right);
        }
    }
    return esk_buffer_move_to_arena(&writer.bytes, arena);
}

struct esk_slice esk_partition_set_union(struct esk_slice a, struct esk_slice b,
                                         struct esk_arena *arena) {
    return merge_sets(a, b, ONLY_LEFT | ONLY_RIGHT | IN_BOTH, arena);
}

struct esk_slice esk_partition_set_intersection(struct esk_slice a, struct esk_slice b,
                                                struct esk_arena *arena) {
    return merge_sets(a, b, IN_BOTH, arena);
}

struct esk_slice esk_partition_set_difference(struct esk_slice a, struct esk_slice b,
                                              struct esk_arena *arena) {
    return merge_sets(a, b, ONLY_LEFT, arena);
}

struct esk_slice esk_partition_set_other_role(struct esk_slice set, struct esk_arena *arena) {
    struct esk_buffer heap = {0};
    ESK_PARTITION_SET_EACH(at, set) {
        esk_partition_set_add(&heap,
                              esk_topic_partition_topic(at.topic_partition) ^ ESK_TOPIC_STANDBY,
                              esk_topic_partition_index(at.topic_partition));
    }
    return esk_partition_set_seal(&heap, arena);
}

bool esk_partition_set_overlap(struct esk_slice a, struct esk_slice b) {
    struct esk_partition_set_cursor other = esk_partition_set_first(b);
    ESK_PARTITION_SET_EACH(at, a) {
        if (esk_partition_set_seek(&other, at.topic_partition)) {
            return true;
        }
    }
    return false;
}
