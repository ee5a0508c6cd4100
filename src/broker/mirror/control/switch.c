/* SPDX-License-Identifier: Apache-2.0 */
/* The catalogue entry of a promotion or a fail-over. Nothing is stopped before this entry, so a
 * refusal has nothing to undo. Afterwards, each partition's leader ends its copy by itself. */
#include "broker/mirror/control/table_private.h"

static enum esk_err decide(struct esk_change *change, const struct esk_catalogue *catalogue,
                           struct esk_catalogue_change *entry, struct esk_error *error) {
    struct eski_mirror_switch *request = ESK_CONTAINER(change, struct eski_mirror_switch, change);
    const struct esk_mirror *mirror = esk_mirrors_find_id(&catalogue->mirrors, request->mirror_id);
    if (mirror == nullptr) {
        return eski_mirror_deleted(error);
    }
    request->topic_ids.size = 0;
    struct esk_slice name;
    void *value;
    for (size_t position = 0; esk_map_next(&catalogue->by_name, &position, &name, &value);) {
        const struct esk_topic *topic = value;
        const struct esk_mirror_partition *row = eski_mirror_table_find(request->table, name, 0);
        if (topic->mirror_id != request->mirror_id || !esk_topic_is_following(topic) ||
            (row == nullptr && !request->is_whole)) {
            continue;
        }
        bool is_checked = row != nullptr && row->topic_id == topic->topic_id &&
                          row->partition_count == topic->groups.count;
        if (request->phase == ESK_MIRROR_PROMOTED && !is_checked) {
            return esk_fail(error, ESK_ERR_CONFLICT,
                            "topic '%s' was created or grew during the promotion; try again",
                            topic->name);
        }
        esk_buffer_u64(&request->topic_ids, topic->topic_id);
    }
    bool is_last = !request->stays_open && request->topic_ids.size / 8 == mirror->following_count;
    if (request->topic_ids.size > 0 ||
        (request->is_whole && mirror->settings.phase == ESK_MIRROR_FOLLOWING)) {
        *entry = (struct esk_catalogue_change){
            .kind = ESK_CATALOGUE_MIRROR_SWITCHED,
            .mirror_switched = {request->mirror_id, (uint8_t)request->phase,
                                request->is_whole || is_last,
                                esk_buffer_slice(&request->topic_ids)}};
    }
    return ESK_OK;
}

void eski_mirror_switch_submit(struct eski_mirror_switch *request) {
    request->change.decide = decide;
    esk_change_submit(request->table->shard, &request->change);
}
