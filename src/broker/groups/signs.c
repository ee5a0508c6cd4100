/* SPDX-License-Identifier: Apache-2.0 */
/* Implements signs.h. */
#include "broker/groups/signs.h"

#include "base/min_max.h"
#include "broker/groups/coordinator_private.h"
#include "broker/groups/views.h"
#include "broker/offsets/offsets_view.h"
#include "groups/offsets/notes.h"

#define REBALANCES_LISTED 20

static void add_rebalances(const struct esk_rebalance_history *history, bool lists_all,
                           struct esk_arena *arena, struct esk_group_signs *signs) {
    size_t most = lists_all ? REBALANCES_LISTED : 1;
    for (const struct esk_rebalance_event *event = NULL;
         signs->rebalance_count < most && (event = esk_rebalance_history_before(history, event));) {
        if (!lists_all && event->repeat_count == 0) {
            continue;
        }
        if (signs->rebalances == NULL) {
            signs->rebalances = esk_arena_alloc_array(arena, most, sizeof(*event));
        }
        struct esk_rebalance_event *copy = &signs->rebalances[signs->rebalance_count++];
        *copy = *event;
        copy->member_id = esk_arena_copy(arena, event->member_id);
        copy->client_id = esk_arena_copy(arena, event->client_id);
        copy->host = esk_arena_copy(arena, event->host);
        copy->reason = esk_arena_copy(arena, event->reason);
    }
}

static void add_removals(const struct esk_broker_shard *shard,
                         const struct esk_consumer_group_state *state, struct esk_arena *arena,
                         struct esk_group_view *view) {
    for (size_t i = 0; i < view->offset_count && state->notes.count > 0; i++) {
        struct esk_offset_view *offset = &view->offsets[i];
        const struct esk_partition_note *note = esk_partition_note_find(
            state, esk_topic_or_view_named(shard, esk_slice_text(offset->topic))->topic_id,
            offset->partition);
        if (note != NULL && note->removed_count > 0) {
            if (offset->signs == NULL) {
                offset->signs = esk_arena_alloc_array(arena, 1, sizeof(*offset->signs));
                *offset->signs = (struct esk_partition_signs){0};
            }
            offset->signs->removed_count = note->removed_count;
            offset->signs->removed_age_ms =
                (uint64_t)ESK_MAX(view->signs.now_ms - note->removed_ms, 0);
        }
    }
}

void esk_group_signs_add(const struct esk_broker_shard *shard,
                         const struct esk_consumer_group_state *state,
                         const struct eski_consumer_group *group, bool lists_rebalances,
                         struct esk_arena *arena, struct esk_group_view *view) {
    view->signs.now_ms = esk_coordinator_term_time_ms(
        shard, esk_offsets_partition(esk_slice_text(view->name),
                                     shard->broker->options.offset_partitions));
    if (group != NULL) {
        add_rebalances(&group->history, lists_rebalances, arena, &view->signs);
    }
    if (state == NULL || lists_rebalances) {
        return;
    }
    if (state->is_queue) {
        shard->broker->add_queue_signs(shard, state, arena, view);
    }
    add_removals(shard, state, arena, view);
}

static void serde_rebalance(struct esk_serde *serde, struct esk_rebalance_event *event) {
    ESK_SERDE(serde, event->cause);
    esk_serde_require(serde, (unsigned)event->cause < ESK_REBALANCE_CAUSE_COUNT);
    ESK_SERDE(serde, event->time_ms);
    ESK_SERDE(serde, event->generation);
    esk_serde_bytes(serde, &event->member_id);
    esk_serde_bytes(serde, &event->client_id);
    esk_serde_bytes(serde, &event->host);
    esk_serde_bytes(serde, &event->reason);
    ESK_SERDE(serde, event->timeout_ms);
    ESK_SERDE(serde, event->repeat_count);
    ESK_SERDE(serde, event->span_ms);
}

static void serde_partition(struct esk_serde *serde, struct esk_partition_signs *signs) {
    ESK_SERDE(serde, signs->removed_count);
    ESK_SERDE(serde, signs->removed_age_ms);
    ESK_SERDE(serde, signs->next_offset);
    ESK_SERDE(serde, signs->available);
    ESK_SERDE(serde, signs->held);
    ESK_SERDE(serde, signs->delayed);
    ESK_SERDE(serde, signs->archiving);
    ESK_SERDE(serde, signs->is_full);
    ESK_SERDE(serde, signs->asked_age_ms);
    ESK_SERDE(serde, signs->delivered_age_ms);
}

void esk_group_signs_serde(struct esk_serde *serde, struct esk_group_view *view) {
    ESK_SERDE(serde, view->signs.now_ms);
    esk_serde_bytes(serde, &view->signs.dead_letter_error);
    ESK_SERDE_ARRAY(serde, view->signs.rebalances, view->signs.rebalance_count);
    for (size_t i = 0; i < view->signs.rebalance_count; i++) {
        serde_rebalance(serde, &view->signs.rebalances[i]);
    }
    for (size_t i = 0; i < view->offset_count; i++) {
        struct esk_partition_signs **signs = &view->offsets[i].signs;
        if (esk_serde_number(serde, *signs != NULL) != 0) {
            *signs = *signs != NULL ? *signs : esk_serde_allocate(serde, 1, sizeof(**signs));
            serde_partition(serde, *signs);
        }
    }
}
