/* SPDX-License-Identifier: Apache-2.0 */
/* See awaited_topics.h. */
#include "groups/offsets/awaited_topics.h"

bool esk_topic_is_new_to(const struct esk_consumer_group_state *group, uint64_t topic) {
    return !esk_consumer_group_reads(group, topic) &&
           esk_commits_find(&group->started_topics, topic, 0) == nullptr;
}

void esk_awaited_topics_set(struct esk_consumer_group_state *group, struct esk_slice name,
                            bool is_awaited) {
    struct esk_buffer kept = {0};
    struct esk_slice names = esk_awaited_topics(group);
    for (struct esk_slice other; esk_texts_next(&names, &other);) {
        if (!esk_slice_equal(other, name)) {
            esk_texts_add(&kept, other);
        }
    }
    if (is_awaited) {
        esk_texts_add(&kept, name);
    }
    names = esk_buffer_slice(&kept);
    for (struct esk_slice oldest; names.size > ESK_AWAITED_TOPICS_BYTES_MAX;) {
        (void)esk_texts_next(&names, &oldest);
    }
    esk_buffer_fini(&group->awaited_topics);
    esk_buffer_append(&group->awaited_topics, names.data, names.size);
    esk_buffer_fini(&kept);
}

void esk_awaited_topics_snapshot(const struct esk_consumer_group_state *group,
                                 void (*emit)(void *context, struct esk_slice payload),
                                 void *context) {
    struct esk_offsets_change change = {.kind = ESK_OFFSETS_TOPIC_AWAITED,
                                        .topic_awaited.group = esk_consumer_group_name(group)};
    struct esk_buffer payload = {0};
    for (struct esk_slice names = esk_awaited_topics(group);
         esk_texts_next(&names, &change.topic_awaited.name);) {
        payload.size = 0;
        esk_offsets_encode(&payload, &change);
        emit(context, esk_buffer_slice(&payload));
    }
    esk_buffer_fini(&payload);
}
