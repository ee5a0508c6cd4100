/* SPDX-License-Identifier: Apache-2.0 */
/* Partition counts propagate from the source topics through the repartition topics. Then
 * copartitioned topics are equalized, and the counts of tasks and changelogs follow. Kafka Streams
 * uses the same order, so the existing internal topics of a migrated application have the expected
 * counts. */
#include "groups/server_assigned/topology.h"

#include "base/hash.h"
#include "base/serde.h"

#include <stdcountof.h>
#include <stdlib.h>

#define NAMES_BYTES_MAX 1000 /* No further names are appended to a status text of this length. */

/* A topic's partition count, shared by all rows that name the topic. */
struct topic_count {
    uint32_t partitions;
    bool is_fixed;
};

struct laid_row {
    struct esk_topology_row row;
    struct topic_count *count;
    struct topic_count *tasks; /* The task count of the row's subtopology. */
};

struct layout {
    const struct esk_topic_directory *directory;
    struct laid_row *rows, *end;
    enum esk_streams_status streams_status;
    struct esk_buffer text;
};

uint64_t esk_subtopology_id(struct esk_slice name) {
    return ESK_TOPIC_OF_TASKS | (esk_hash64(name.data, name.size) & (ESK_TOPIC_STANDBY - 1));
}

static void serde_row(struct esk_serde *serde, struct esk_topology_row *row) {
    ESK_SERDE(serde, row->role);
    ESK_SERDE(serde, row->set);
    ESK_SERDE(serde, row->partition_count);
    ESK_SERDE(serde, row->replication_factor);
    ESK_SERDE(serde, row->is_missing);
    esk_serde_view(serde, &row->subtopology);
    esk_serde_view(serde, &row->topic);
    esk_serde_view(serde, &row->configs);
}

static int compare_rows(const void *a, const void *b) {
    const struct esk_topology_row *left = a;
    const struct esk_topology_row *right = b;
    const uint64_t lefts[] = {esk_subtopology_id(left->subtopology), left->role, left->set};
    const uint64_t rights[] = {esk_subtopology_id(right->subtopology), right->role, right->set};
    for (size_t i = 0; i < countof(lefts); i++) {
        if (lefts[i] != rights[i]) {
            return lefts[i] < rights[i] ? -1 : 1;
        }
    }
    return esk_slice_compare(left->topic, right->topic);
}

struct esk_slice esk_topology_pack(struct esk_topology_row *rows, size_t count,
                                   struct esk_arena *arena) {
    struct esk_buffer bytes = {0};
    qsort(rows, count, sizeof(*rows), compare_rows);
    for (size_t i = 0; i < count; i++) {
        if (i == 0 || compare_rows(&rows[i - 1], &rows[i]) != 0) {
            serde_row(&(struct esk_serde){.out = &bytes}, &rows[i]);
        }
    }
    return esk_buffer_move_to_arena(&bytes, arena);
}

bool esk_topology_next(struct esk_slice *rows, struct esk_topology_row *row) {
    struct esk_serde serde = {.in = esk_reader(*rows)};
    *row = (struct esk_topology_row){0};
    serde_row(&serde, row);
    *rows = esk_read_bytes(&serde.in, esk_reader_left(&serde.in));
    return !serde.in.failed;
}

/* --- Computing the layout of a topology --- */

/* Records a problem. The first problem sets the status, and later problems with the same reason add
 * their names to the status text. */
static void set_streams_status(struct layout *layout, enum esk_streams_status streams_status,
                               const char *reason, struct esk_slice name) {
    size_t size = strlen(reason);
    if (layout->streams_status == ESK_STREAMS_STATUS_NONE) {
        layout->streams_status = streams_status;
        esk_buffer_format(&layout->text, "%s: %.*s", reason, (int)name.size,
                          (const char *)name.data);
    } else if (layout->text.size < NAMES_BYTES_MAX && layout->text.size > size &&
               memcmp(layout->text.data, reason, size) == 0) {
        esk_buffer_format(&layout->text, ", %.*s", (int)name.size, (const char *)name.data);
    }
}

static uint32_t existing_count(const struct layout *layout, const struct laid_row *laid) {
    const struct esk_listed_topic *topic =
        esk_map_get(&layout->directory->by_name, laid->row.topic);
    return topic == nullptr ? 0 : topic->partition_count;
}

static struct topic_count *count_named(struct esk_map *counts, struct esk_slice name,
                                       struct esk_arena *arena) {
    struct topic_count *count = esk_map_get(counts, name);
    if (count == nullptr) {
        count = esk_arena_alloc(arena, sizeof(*count));
        *count = (struct topic_count){0};
        esk_map_put(counts, name, count);
    }
    return count;
}

static void read_rows(struct layout *layout, struct esk_slice topology, struct esk_arena *arena) {
    struct esk_map topics = {0};
    struct esk_map subtopologies = {0};
    struct laid_row laid;
    size_t count = 0;
    for (struct esk_slice rows = topology; esk_topology_next(&rows, &laid.row);) {
        count++;
    }
    layout->rows = layout->end = esk_arena_alloc_array(arena, count, sizeof(laid));
    while (esk_topology_next(&topology, &laid.row)) {
        laid.tasks = count_named(&subtopologies, laid.row.subtopology, arena);
        laid.count = laid.row.role == ESK_ROLE_TASKS ? laid.tasks
                                                     : count_named(&topics, laid.row.topic, arena);
        uint32_t fixed = laid.row.role == ESK_ROLE_SOURCE ? existing_count(layout, &laid)
                                                          : laid.row.partition_count;
        if (fixed > 0) {
            *laid.count = (struct topic_count){fixed, true};
        } else if (laid.row.role == ESK_ROLE_SOURCE) {
            set_streams_status(layout, ESK_STREAMS_STATUS_SOURCE_TOPICS,
                               "source topics are missing", laid.row.topic);
        }
        *layout->end++ = laid;
    }
    esk_map_fini(&topics);
    esk_map_fini(&subtopologies);
}

static bool raise_count(struct topic_count *count, uint32_t partitions) {
    bool rises = !count->is_fixed && count->partitions < partitions;
    count->partitions = rises ? partitions : count->partitions;
    return rises;
}

/* Gives each subtopology as many tasks as its largest input has partitions, and raises its topics
 * of the given role to that count. Returns whether any of those topics grew. */
static bool pass_counts_on(struct layout *layout, enum esk_topology_role role) {
    bool has_grown = false;
    for (struct laid_row *laid = layout->rows; laid < layout->end; laid++) {
        if (laid->row.role == ESK_ROLE_TASKS) {
            laid->tasks->partitions = 0;
        } else if (esk_role_is_input(laid->row.role)) {
            raise_count(laid->tasks, laid->count->partitions);
        } else if (laid->row.role == role) {
            has_grown |= raise_count(laid->count, laid->tasks->partitions);
        }
    }
    return has_grown;
}

/* Equalizes the partition counts of one copartition group. Returns the row after the group. */
static struct laid_row *equalize_set(struct layout *layout, struct laid_row *first) {
    struct topic_count common = {0};
    struct laid_row *end = first;
    for (; end < layout->end && end->row.role == ESK_ROLE_COPARTITION &&
           end->row.set == first->row.set;
         end++) {
        if (end->count->is_fixed) {
            common = *end->count;
        }
        raise_count(&common, end->count->partitions);
    }
    bool differs = false;
    for (struct laid_row *laid = first; laid < end; laid++) {
        laid->count->partitions =
            laid->count->is_fixed ? laid->count->partitions : common.partitions;
        differs |= laid->count->partitions != common.partitions;
    }
    for (struct laid_row *laid = first; differs && laid < end; laid++) {
        set_streams_status(layout, ESK_STREAMS_STATUS_PARTITION_COUNTS,
                           "topics that are joined differ in their partition counts",
                           laid->row.topic);
    }
    return end;
}

static void check_counts(struct layout *layout) {
    uint64_t task_count = 0;
    for (struct laid_row *laid = layout->rows; laid < layout->end; laid++) {
        struct esk_topology_row *row = &laid->row;
        row->partition_count = laid->count->partitions;
        task_count += row->role == ESK_ROLE_TASKS ? row->partition_count : 0;
        if (row->role == ESK_ROLE_TASKS && task_count > ESK_TOPOLOGY_TASKS_MAX) {
            set_streams_status(layout, ESK_STREAMS_STATUS_PARTITION_COUNTS,
                               "there are too many tasks with the subtopologies", row->subtopology);
        }
        if (row->role != ESK_ROLE_REPARTITION_SOURCE && row->role != ESK_ROLE_CHANGELOG) {
            continue;
        }
        uint32_t existing = existing_count(layout, laid);
        row->is_missing = existing == 0;
        if (row->partition_count == 0) {
            set_streams_status(layout, ESK_STREAMS_STATUS_PARTITION_COUNTS,
                               "no source topic leads to the internal topics", row->topic);
        } else if (existing != 0 && existing != row->partition_count) {
            set_streams_status(
                layout, ESK_STREAMS_STATUS_PARTITION_COUNTS,
                "the partition counts of internal topics do not match their source topics",
                row->topic);
        }
    }
}

void esk_topology_lay_out(struct esk_group_metadata *group_metadata,
                          const struct esk_topic_directory *directory, struct esk_arena *arena) {
    struct layout layout = {.directory = directory};
    read_rows(&layout, group_metadata->topology, arena);
    while (pass_counts_on(&layout, ESK_ROLE_REPARTITION_SINK)) {
    }
    for (struct laid_row *laid = layout.rows; laid < layout.end;) {
        laid = laid->row.role == ESK_ROLE_COPARTITION ? equalize_set(&layout, laid) : laid + 1;
    }
    pass_counts_on(&layout, ESK_ROLE_CHANGELOG);
    check_counts(&layout);
    struct esk_buffer bytes = {0};
    for (struct laid_row *laid = layout.rows; laid < layout.end; laid++) {
        if (laid->row.is_missing) {
            set_streams_status(&layout, ESK_STREAMS_STATUS_INTERNAL_TOPICS,
                               "internal topics are missing", laid->row.topic);
        }
        serde_row(&(struct esk_serde){.out = &bytes}, &laid->row);
    }
    group_metadata->layout = esk_buffer_move_to_arena(&bytes, arena);
    group_metadata->streams_status = layout.streams_status;
    group_metadata->streams_status_text = esk_buffer_move_to_arena(&layout.text, arena);
}

struct esk_slice esk_topology_inputs(struct esk_slice layout, struct esk_slice tasks, uint64_t role,
                                     const struct esk_topic_directory *directory,
                                     struct esk_arena *arena) {
    struct esk_buffer heap = {0};
    struct esk_partition_set_cursor first = esk_partition_set_first(tasks);
    struct esk_topology_row row;
    while (first.topic_partition != ESK_PARTITION_SET_END && esk_topology_next(&layout, &row)) {
        const struct esk_listed_topic *topic =
            esk_role_is_input(row.role) ? esk_map_get(&directory->by_name, row.topic) : nullptr;
        if (topic == nullptr) {
            continue;
        }
        uint64_t id = esk_subtopology_id(row.subtopology) | role;
        esk_partition_set_seek(&first, esk_topic_partition_pack(id, 0));
        for (struct esk_partition_set_cursor at = first;
             at.topic_partition < esk_topic_partition_pack(id, topic->partition_count);
             esk_partition_set_advance(&at)) {
            esk_partition_set_add(&heap, topic->id, esk_topic_partition_index(at.topic_partition));
        }
    }
    return esk_partition_set_seal(&heap, arena);
}
