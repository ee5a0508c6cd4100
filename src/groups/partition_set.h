/* SPDX-License-Identifier: Apache-2.0 */
/* Sorted sets of topic-partitions. A topic-partition is a partition of a topic, or a task of a
 * streams group, packed into one number. A set is a byte string that lists its elements in
 * ascending order, each as the uvarint distance from the previous element, so equal sets have equal
 * bytes.
 *
 * Results are allocated in the given arena, which must have no limit, and their data is never
 * nullptr. The functions are pure and may run on any thread. */
#pragma once

#include "base/memory.h"

/* Flag bits that never occur in the id of a real topic. */
#define ESK_TOPIC_OF_TASKS (UINT64_C(1) << 46) /* The id denotes a subtopology. */
#define ESK_TOPIC_STANDBY (UINT64_C(1) << 45)  /* The id denotes a subtopology's standby tasks. */
#define ESK_TOPIC_PARTITION_INDEX_BITS 16
#define ESK_PARTITION_SET_EMPTY esk_slice("", 0)

static inline uint64_t esk_topic_partition_pack(uint64_t topic, uint32_t partition) {
    return topic << ESK_TOPIC_PARTITION_INDEX_BITS | partition;
}
static inline uint64_t esk_topic_partition_topic(uint64_t topic_partition) {
    return topic_partition >> ESK_TOPIC_PARTITION_INDEX_BITS;
}
static inline uint32_t esk_topic_partition_index(uint64_t topic_partition) {
    return (uint16_t)topic_partition;
}

struct esk_partition_set_cursor {
    struct esk_reader reader;
    uint64_t topic_partition; /* The current element, or ESK_PARTITION_SET_END after the last. */
};
#define ESK_PARTITION_SET_END UINT64_MAX
struct esk_partition_set_cursor esk_partition_set_first(struct esk_slice set);
void esk_partition_set_advance(struct esk_partition_set_cursor *cursor);
/* Advances to the first element that is at or above `topic_partition`, and returns whether the two
 * are equal. */
bool esk_partition_set_seek(struct esk_partition_set_cursor *cursor, uint64_t topic_partition);
/* Returns how many of the remaining elements, including the current one, belong to the current
 * topic. */
uint32_t esk_partition_set_topic_count(struct esk_partition_set_cursor cursor);
void esk_partition_set_skip_topic(struct esk_partition_set_cursor *cursor);
#define ESK_PARTITION_SET_EACH(cursor, set)                                                        \
    for (struct esk_partition_set_cursor(cursor) = esk_partition_set_first(set);                   \
         (cursor).topic_partition != ESK_PARTITION_SET_END; esk_partition_set_advance(&(cursor)))

/* Adds an element to `heap`, a scratch buffer that accepts any order and duplicates. A partition
 * index that no topic can have is ignored. */
void esk_partition_set_add(struct esk_buffer *heap, uint64_t topic, uint32_t partition);
/* Turns the elements collected in `heap` into a set, and frees `heap`. */
struct esk_slice esk_partition_set_seal(struct esk_buffer *heap, struct esk_arena *arena);

struct esk_slice esk_partition_set_union(struct esk_slice a, struct esk_slice b,
                                         struct esk_arena *arena);
struct esk_slice esk_partition_set_intersection(struct esk_slice a, struct esk_slice b,
                                                struct esk_arena *arena);
struct esk_slice esk_partition_set_difference(struct esk_slice a, struct esk_slice b,
                                              struct esk_arena *arena);
/* Returns the set with active tasks turned into standby tasks and vice versa. */
struct esk_slice esk_partition_set_other_role(struct esk_slice set, struct esk_arena *arena);
bool esk_partition_set_overlap(struct esk_slice a, struct esk_slice b);

/* Copies the buffer's bytes into the arena and frees the buffer. */
struct esk_slice esk_buffer_move_to_arena(struct esk_buffer *buffer, struct esk_arena *arena);
