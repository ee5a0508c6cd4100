/* SPDX-License-Identifier: Apache-2.0 */
/* Sets of places and lists of texts, as arrays for responses. */
#include "server/kafka/served/served_private.h"

static struct eski_runs room_for_runs(struct esk_kafka_call *call, struct esk_slice places) {
    size_t count = 0;
    for (struct esk_place_cursor at = esk_places_first(places); at.place != ESK_PLACES_END;
         esk_places_skip_topic(&at)) {
        count++;
    }
    return (struct eski_runs){esk_kafka_alloc(call, count, sizeof(struct eski_run)), 0};
}

static struct eski_run *add_run(struct esk_kafka_call *call, struct eski_runs *runs,
                                struct esk_slice name, struct esk_place_cursor at) {
    struct eski_run *run = &runs->items[runs->count++];
    run->name = name;
    run->count = (int32_t)esk_places_run(at);
    ESK_KAFKA_NEW(call, run->partitions, run->count);
    for (int32_t i = 0; i < run->count; i++, esk_places_advance(&at)) {
        run->partitions[i] = (int32_t)esk_place_partition(at.place);
    }
    return run;
}

struct eski_runs eski_topic_runs(struct esk_kafka_call *call, const struct esk_directory *directory,
                                 struct esk_slice places) {
    struct eski_runs runs = room_for_runs(call, places);
    for (struct esk_place_cursor at = esk_places_first(places); at.place != ESK_PLACES_END;
         esk_places_skip_topic(&at)) {
        const struct esk_listed_topic *topic =
            esk_u64_map_get(&directory->by_id, esk_place_topic(at.place));
        if (topic != NULL && esk_caller_may(call->caller, ESK_ACTION_READ, topic->name)) {
            memcpy(add_run(call, &runs, topic->name, at)->uuid.bytes, topic->uuid.bytes,
                   ESK_UUID_BYTES);
        }
    }
    return runs;
}

struct eski_runs eski_task_runs(struct esk_kafka_call *call, struct esk_slice layout,
                                struct esk_slice places, uint64_t role) {
    struct eski_runs runs = room_for_runs(call, places);
    struct esk_place_cursor at = esk_places_first(places);
    struct esk_topology_row row;
    while (at.place != ESK_PLACES_END && esk_topology_next(&layout, &row)) {
        uint64_t id = esk_subtopology_id(row.subtopology) | role;
        esk_places_seek(&at, esk_place(id, 0));
        if (esk_place_topic(at.place) == id) {
            add_run(call, &runs, row.subtopology, at);
            esk_places_skip_topic(&at);
        }
    }
    return runs;
}

struct esk_slice *eski_texts_of(struct esk_kafka_call *call, struct esk_slice list,
                                int32_t *count) {
    struct esk_slice text;
    struct esk_slice *texts;
    *count = 0;
    for (struct esk_slice rest = list; esk_texts_next(&rest, &text);) {
        (*count)++;
    }
    ESK_KAFKA_NEW(call, texts, *count);
    for (int32_t i = 0; i < *count; i++) {
        esk_texts_next(&list, &texts[i]);
    }
    return texts;
}
