/* SPDX-License-Identifier: Apache-2.0 */
/* Keeps the log of one partition of the offsets view in step with the offset partition's state; see
 * offsets_view.h. The state owns the log, as its observer. The log is freed with the state, or at
 * the first change or read in a later leader epoch.
 *
 * The log of leader epoch e begins at offset (e - 1) << 40, with the tombstone of a group that has
 * an empty name. The offset before the end therefore always has a record, which tools wait for to
 * know that they have caught up. */
#include "broker/offsets/offsets_view.h"

#include "broker/core/broker_private.h"
#include "broker/core/coordinator_term.h"

#include <stdlib.h>

#define EPOCH_OFFSET_BITS 40 /* Each leader epoch has 2^40 offsets. */

struct view_partition {
    struct esk_offsets_observer observer;
    struct esk_broker_shard *shard;
    uint32_t partition;
    struct esk_commit_log log;
    /* A commit was left out because this shard's catalogue did not have its topic. The catalogue
     * may be behind, so the commits are copied again after `revision`. */
    bool is_incomplete;
    uint64_t revision;
};

/* --- The topic --- */

bool esk_offsets_view_has_group(const struct esk_broker_shard *shard, uint64_t group_id) {
    return group_id - ESK_FIRST_OFFSET_GROUP < shard->broker->options.offset_partitions;
}

struct esk_topic_groups esk_offsets_view_groups(const struct esk_broker_shard *shard,
                                                struct esk_slice name) {
    bool is_view = esk_slice_equal(name, esk_slice_text(ESK_OFFSETS_VIEW_NAME)) &&
                   esk_catalogue_find(&shard->catalogue, name) == nullptr;
    uint32_t count = is_view ? shard->broker->options.offset_partitions : 0;
    return (struct esk_topic_groups){
        .first = ESK_FIRST_OFFSET_GROUP, .first_count = count, .count = count};
}

struct esk_topic esk_offsets_view_topic = {.topic_id = ESK_FIRST_OFFSET_GROUP,
                                           .serving = true,
                                           .name_size = sizeof(ESK_OFFSETS_VIEW_NAME) - 1,
                                           .name = ESK_OFFSETS_VIEW_NAME};

struct esk_topic *esk_topic_or_view(const struct esk_broker_shard *shard, uint64_t topic_id) {
    return topic_id == ESK_FIRST_OFFSET_GROUP ? &esk_offsets_view_topic
                                              : esk_catalogue_topic(&shard->catalogue, topic_id);
}

struct esk_topic *esk_topic_or_view_named(const struct esk_broker_shard *shard,
                                          struct esk_slice name) {
    return esk_offsets_view_groups(shard, name).count > 0 ? &esk_offsets_view_topic
                                                          : eski_serving_topic(shard, name);
}

/* --- Following the state --- */

static uint64_t first_offset_of(int64_t epoch) {
    return epoch > 1 ? (uint64_t)(epoch - 1) << EPOCH_OFFSET_BITS : 0;
}

static int32_t current_epoch(const struct esk_broker_shard *shard, uint32_t partition) {
    const struct esk_partition *log =
        esk_log_shard_find(shard->owned->log, ESK_FIRST_OFFSET_GROUP + (uint64_t)partition);
    return log != nullptr ? esk_partition_leader_epoch(log) : -1;
}

static int64_t now_ms(const struct view_partition *view) {
    return esk_coordinator_term_time_ms(view->shard, view->partition);
}

static void destroy(struct esk_offsets_observer *observer) {
    struct view_partition *view = ESK_CONTAINER(observer, struct view_partition, observer);
    esk_commit_log_fini(&view->log);
    free(view);
}

/* Returns the observer's view, or frees the view and returns nullptr if its epoch has ended. */
static struct view_partition *keep_if_current(struct esk_offsets_observer *observer) {
    struct view_partition *view = ESK_CONTAINER(observer, struct view_partition, observer);
    if (view->log.leader_epoch == current_epoch(view->shard, view->partition)) {
        return view;
    }
    view->shard->owned->offsets[view->partition]->observer = nullptr;
    destroy(observer);
    return nullptr;
}

static void copy_commit(struct view_partition *view, const struct esk_consumer_group_state *group,
                        const struct esk_committed *commit, bool is_removed) {
    const struct esk_topic *topic = esk_topic_or_view(view->shard, commit->topic);
    if (topic == nullptr) {
        view->is_incomplete = true;
        return;
    }
    const struct esk_slice name = esk_slice(topic->name, topic->name_size);
    if (is_removed) {
        esk_commit_log_remove(&view->log, esk_consumer_group_name(group), name, commit->partition,
                              now_ms(view));
    } else if (!group->is_queue) { /* Kafka keeps a share group's positions in another topic. */
        esk_commit_log_put(&view->log, esk_consumer_group_name(group), name, commit);
    }
}

static void on_committed(struct esk_offsets_observer *observer,
                         const struct esk_consumer_group_state *group,
                         const struct esk_committed *changes, size_t count) {
    struct view_partition *view = keep_if_current(observer);
    for (size_t i = 0; view != nullptr && i < count; i++) {
        copy_commit(view, group, &changes[i], changes[i].offset == ESK_NO_COMMIT);
    }
}

static void on_group_deleted(struct esk_offsets_observer *observer,
                             const struct esk_consumer_group_state *group) {
    struct view_partition *view = keep_if_current(observer);
    for (size_t i = 0; view != nullptr && i < group->commits.count; i++) {
        copy_commit(view, group, &group->commits.items[i], true);
    }
    if (view != nullptr && !group->is_queue) {
        esk_commit_log_remove_group(&view->log, esk_consumer_group_name(group), now_ms(view));
    }
}

static void on_topic_dropped(struct esk_offsets_observer *observer, uint64_t topic) {
    struct view_partition *view = keep_if_current(observer);
    if (view != nullptr) {
        esk_commit_log_remove_topic(&view->log, topic, now_ms(view));
    }
}

static void copy_group(void *view, const struct esk_consumer_group_state *group) {
    for (size_t i = 0; i < group->commits.count; i++) {
        copy_commit(view, group, &group->commits.items[i], false);
    }
}

static void copy_tombstone(void *context, const struct esk_offsets_tombstone_kept *kept) {
    struct view_partition *view = context;
    struct esk_offsets_tombstone_kept named = *kept;
    if (kept->topic == 0) {
        const struct esk_consumer_group_state *group =
            esk_offsets_group(view->shard->owned->offsets[view->partition], kept->group);
        if (group != nullptr && !group->is_queue) {
            return; /* The group was created again. */
        }
    } else if (kept->topic_name.size == 0) {
        const struct esk_topic *topic = esk_topic_or_view(view->shard, kept->topic);
        if (topic == nullptr) {
            view->is_incomplete = true;
            return;
        }
        named.topic_name = esk_slice(topic->name, topic->name_size);
    }
    esk_commit_log_restore(&view->log, &named, now_ms(view));
}

static void copy_all(struct view_partition *view) {
    view->is_incomplete = false;
    view->revision = view->shard->catalogue.revision;
    esk_offsets_each(view->shard->owned->offsets[view->partition], copy_group, view);
    esk_tombstones_each(&view->shard->owned->offsets[view->partition]->tombstones, copy_tombstone,
                        view);
}

const struct esk_commit_log *esk_offsets_view_open(struct esk_broker_shard *shard,
                                                   uint64_t group_id) {
    uint32_t partition = (uint32_t)(group_id - ESK_FIRST_OFFSET_GROUP);
    if (!esk_coordinator_term_is_active(shard, partition)) {
        return nullptr;
    }
    struct esk_offsets *offsets = shard->owned->offsets[partition];
    struct view_partition *view =
        offsets->observer != nullptr ? keep_if_current(offsets->observer) : nullptr;
    if (view == nullptr) {
        int32_t epoch = current_epoch(shard, partition);
        view = esk_alloc(sizeof(*view));
        *view = (struct view_partition){
            .observer = {on_committed, on_group_deleted, on_topic_dropped, destroy},
            .shard = shard,
            .partition = partition,
        };
        esk_commit_log_init(&view->log, first_offset_of(epoch), epoch, now_ms(view));
        offsets->observer = &view->observer;
        copy_all(view);
    } else if (view->is_incomplete && view->revision != shard->catalogue.revision) {
        copy_all(view);
    }
    return &view->log;
}

/* --- Offset queries --- */

enum esk_err esk_offsets_view_query(struct esk_broker_shard *shard,
                                    struct esk_offset_query *query) {
    if (query->kind == ESK_OFFSET_PRODUCERS) {
        return ESK_OK; /* The view has no producers. */
    }
    const struct esk_commit_log *log = esk_offsets_view_open(shard, query->group_id);
    if (log == nullptr) {
        return ESK_ERR_NOT_LEADER;
    }
    query->start_offset = log->start_offset;
    query->offset = query->high_watermark = query->stable_offset = log->end_offset;
    query->leader_epoch = log->leader_epoch;
    query->is_found = query->kind < ESK_OFFSET_REMOTE_LAST;
    if (query->kind == ESK_OFFSET_START || query->kind == ESK_OFFSET_LOCAL_START) {
        query->offset = log->start_offset;
    } else if (query->kind == ESK_OFFSET_EPOCH_END) {
        query->is_found = query->value <= log->leader_epoch;
        if (query->value != 0 && query->value < log->leader_epoch) {
            query->offset = first_offset_of(query->value + 1);
        }
    } else if (query->kind == ESK_OFFSET_TIME || query->kind == ESK_OFFSET_LARGEST_TIME) {
        int64_t time_ms =
            query->kind == ESK_OFFSET_TIME ? query->value : esk_commit_log_largest_time_ms(log);
        query->is_found = esk_commit_log_find_time(log, &time_ms, &query->offset);
        query->timestamp_ms = query->is_found ? time_ms : -1;
    }
    return ESK_OK;
}
