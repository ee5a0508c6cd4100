/* SPDX-License-Identifier: Apache-2.0 */
/* Implements source_commits.h. Rows change together, because each insertion moves the array. */
#include "groups/offsets/source_commits.h"

#include "base/min_max.h"

#define SNAPSHOT_ROWS_MAX 1000 /* About 4 MiB if all have the longest metadata. */

static bool is_by_client(const struct esk_committed *commit) {
    return commit != nullptr && commit->offset != ESK_NO_COMMIT &&
           esk_committed_origin(commit) == ESK_COMMIT_BY_CLIENT;
}

static void change_rows(struct esk_consumer_group_state *group, const struct esk_buffer *rows) {
    esk_commits_change(&group->source_commits, (const void *)rows->data,
                       rows->size / sizeof(struct esk_committed));
}

void esk_source_commits_preserve(struct esk_consumer_group_state *group,
                                 const struct esk_committed *changes, size_t count) {
    ESK_CLEANUP(esk_buffer_fini) struct esk_buffer rows = {};
    for (size_t i = 0; i < count; i++) {
        const struct esk_committed *next = &changes[i];
        if (is_by_client(next)) {
            const struct esk_committed *old =
                esk_commits_find(&group->commits, next->topic, next->partition);
            if (old != nullptr && esk_committed_is_tracked(old)) {
                esk_buffer_append(&rows, old, sizeof(*old));
            }
        } else if (esk_commits_find(&group->source_commits, next->topic, next->partition)) {
            const struct esk_committed removal = {
                .topic = next->topic, .partition = next->partition, .offset = ESK_NO_COMMIT};
            esk_buffer_append(&rows, &removal, sizeof(removal));
        }
    }
    change_rows(group, &rows);
}

void esk_source_commits_follow(struct esk_consumer_group_state *group,
                               const struct esk_committed *changes, size_t count) {
    ESK_CLEANUP(esk_buffer_fini) struct esk_buffer rows = {};
    for (size_t i = 0; i < count; i++) {
        const struct esk_committed *next = &changes[i];
        if (esk_committed_is_tracked(next) &&
            is_by_client(esk_commits_find(&group->commits, next->topic, next->partition))) {
            esk_buffer_append(&rows, next, sizeof(*next));
        }
    }
    change_rows(group, &rows);
}

void esk_source_commits_snapshot(const struct esk_consumer_group_state *group,
                                 void (*emit)(void *context, struct esk_slice payload),
                                 void *context) {
    const struct esk_commits *rows = &group->source_commits;
    for (size_t i = 0; i < rows->count; i += SNAPSHOT_ROWS_MAX) {
        struct esk_block *payload =
            esk_offsets_copy_payload(esk_consumer_group_name(group), &rows->items[i],
                                     ESK_MIN(rows->count - i, SNAPSHOT_ROWS_MAX));
        emit(context, esk_slice(payload->data, payload->size));
        esk_block_release(payload);
    }
}
