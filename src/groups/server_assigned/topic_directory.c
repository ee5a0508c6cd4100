/* SPDX-License-Identifier: Apache-2.0 */
/* A directory's fingerprint is the sum of its topics' hashes, so their order does not matter. */
#include "groups/server_assigned/topic_directory.h"

#include "groups/consumer_protocol.h"

#include <stdlib.h>

struct esk_topic_directory *esk_topic_directory_create(void) {
    struct esk_topic_directory *directory = esk_alloc(sizeof(*directory));
    *directory = (struct esk_topic_directory){.fingerprint = 1, .references = 1};
    return directory;
}

void esk_topic_directory_add(struct esk_topic_directory *directory, struct esk_listed_topic topic) {
    struct esk_listed_topic *listed = esk_arena_alloc(&directory->arena, sizeof(*listed));
    *listed = topic;
    listed->name = esk_arena_copy(&directory->arena, topic.name);
    esk_map_put(&directory->by_name, topic.name, listed);
    esk_u64_map_put(&directory->by_id, topic.id, listed);
    directory->fingerprint += esk_topic_fingerprint(topic.id, topic.partition_count);
}

void esk_topic_directory_release(struct esk_topic_directory *directory) {
    if (directory != nullptr && --directory->references == 0) {
        esk_map_fini(&directory->by_name);
        esk_u64_map_fini(&directory->by_id);
        esk_arena_fini(&directory->arena);
        free(directory);
    }
}

void esk_topic_directory_refresh(struct esk_topic_directory **directory,
                                 const struct esk_catalogue *catalogue,
                                 const struct esk_listed_topic *internal) {
    const uint64_t fingerprint =
        1 + catalogue->serving_fingerprint +
        (internal != nullptr ? esk_topic_fingerprint(internal->id, internal->partition_count) : 0);
    struct esk_slice name;
    void *value;
    if (*directory != nullptr && (*directory)->fingerprint == fingerprint) {
        return;
    }
    esk_topic_directory_release(*directory);
    *directory = esk_topic_directory_create();
    if (internal != nullptr) {
        esk_topic_directory_add(*directory, *internal);
    }
    for (size_t at = 0; esk_map_next(&catalogue->by_name, &at, &name, &value);) {
        const struct esk_topic *topic = value;
        if (topic->serving) {
            esk_topic_directory_add(
                *directory, (struct esk_listed_topic){topic->topic_id, topic->partition_count, name,
                                                      topic->uuid, false});
        }
    }
}

struct esk_slice esk_topic_directory_assignment(const struct esk_topic_directory *directory,
                                                struct esk_slice partition_set,
                                                struct esk_arena *arena) {
    struct esk_buffer bytes = {0};
    esk_consumer_bytes_begin(&bytes);
    for (struct esk_partition_set_cursor at = esk_partition_set_first(partition_set);
         at.topic_partition != ESK_PARTITION_SET_END; esk_partition_set_skip_topic(&at)) {
        const struct esk_listed_topic *topic =
            esk_u64_map_get(&directory->by_id, esk_topic_partition_topic(at.topic_partition));
        if (topic != nullptr) {
            esk_consumer_assignment_add(&bytes, topic->name, at);
        }
    }
    return esk_consumer_bytes_end(&bytes, arena);
}
