/* SPDX-License-Identifier: Apache-2.0 */
/* Implements signs.h. */
#include "broker/groups/signs.h"

#include "base/min_max.h"
#include "broker/groups/coordinator_private.h"
#include "broker/groups/expiry.h"
#include "broker/groups/views.h"
#include "broker/offsets/offsets_view.h"
#include "groups/consumer_protocol.h"
#include "groups/member_state.h"
#include "groups/offsets/notes.h"
#include "model/client_id.h"

#define REBALANCES_LISTED 20

void eski_consumer_group_add_event(struct eski_consumer_group *group,
                                   struct esk_rebalance_event *event) {
    const struct esk_consumer_group_state *state = eski_consumer_group_get_state(group);
    event->lacks_commits = state == nullptr || state->commits.count == 0;
    esk_rebalance_history_add(&group->history, event);
    if (!event->lacks_commits || event->member_count > 1 || event->host.size == 0) {
        return;
    }
    struct esk_u64_map topics = {0};
    uint64_t id;
    void *topic;
    eski_consumer_group_subscribed_topics(group->coordinator->shard, state, group, &topics);
    for (size_t at = 0, count = 0;
         count < ESKI_FORMER_TOPICS_MAX && esk_u64_map_next(&topics, &at, &id, &topic);) {
        group->former_topics[count++] = id;
        group->former_topic_count = count;
    }
    group->former_reader = esk_client_key(event->client_id, event->host);
    esk_u64_map_fini(&topics);
}

static void add_rebalances(const struct esk_rebalance_history *history, bool lists_all,
                           struct esk_arena *arena, struct esk_group_signs *signs) {
    size_t most = lists_all ? REBALANCES_LISTED : 1;
    for (const struct esk_rebalance_event *event = nullptr;
         signs->rebalance_count < most && (event = esk_rebalance_history_before(history, event));) {
        if (!lists_all && event->repeat_count == 0) {
            continue;
        }
        if (signs->rebalances == nullptr) {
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
        if (note != nullptr && note->removed_count > 0) {
            if (offset->signs == nullptr) {
                offset->signs = esk_arena_alloc_array(arena, 1, sizeof(*offset->signs));
                *offset->signs = (struct esk_partition_signs){0};
            }
            offset->signs->removed_count = note->removed_count;
            offset->signs->removed_age_ms =
                (uint64_t)ESK_MAX(view->signs.now_ms - note->removed_ms, 0);
        }
        /* A share group counts its deleted jobs only when a worker asks for more. */
        if (state->is_queue && note != nullptr && note->removed_end_offset > offset->offset &&
            offset->signs != nullptr && offset->signs->held == 0) {
            offset->signs->removed_count = ESK_MAX(offset->signs->removed_count, UINT64_C(1));
            offset->signs->removed_age_ms = 0;
        }
    }
}

static void add_readers(const struct esk_consumer_group_state *state,
                        const struct eski_consumer_group *group, struct esk_arena *arena,
                        struct esk_group_view *view) {
    struct esk_group_signs *signs = &view->signs;
    signs->readers = esk_arena_alloc_array(arena, view->member_count, sizeof(*signs->readers));
    if (eski_has_classic_members(group)) {
        ESK_CLASSIC_EACH(member, group->classic) {
            signs->readers[signs->reader_count++] =
                esk_client_key(member->about.client_id, member->about.host);
        }
        return;
    }
    for (uint32_t m = 0; m < view->member_count; m++) {
        const struct esk_member_state member = esk_member_state_of(&state->membership.members[m]);
        if (member.attributes[ESK_ATTRIBUTE_HOST].size > 0) {
            signs->readers[signs->reader_count++] = esk_client_key(
                member.attributes[ESK_ATTRIBUTE_CLIENT], member.attributes[ESK_ATTRIBUTE_HOST]);
        }
    }
}

static void add_readers_without_members(const struct esk_consumer_group_state *state,
                                        const struct eski_consumer_group *group,
                                        struct esk_arena *arena, struct esk_group_signs *signs) {
    const uint64_t *keys = state->committers;
    if (state->commits.count == 0 && group != nullptr) {
        keys = &group->former_reader;
        signs->reader_count = 1;
    } else {
        while (signs->reader_count < ESK_COMMITTERS_MAX && keys[signs->reader_count] != 0) {
            signs->reader_count++;
        }
    }
    signs->readers = esk_arena_alloc_array(arena, signs->reader_count, sizeof(*keys));
    for (size_t i = 0; i < signs->reader_count; i++) {
        signs->readers[i] = keys[i];
    }
}

struct esk_group_signs esk_group_readers(struct esk_broker_shard *shard,
                                         const struct esk_consumer_group_state *state,
                                         struct esk_arena *arena) {
    const struct eski_consumer_group *group =
        eski_consumer_group_find(shard, esk_consumer_group_name(state));
    struct esk_group_view view = {.member_count = eski_has_classic_members(group)
                                                      ? group->classic->member_count
                                                      : state->membership.member_count};
    if (view.member_count > 0) {
        add_readers(state, group, arena, &view);
    } else {
        add_readers_without_members(state, group, arena, &view.signs);
    }
    return view.signs;
}

static void mark_unsubscribed(const struct esk_broker_shard *shard,
                              const struct esk_consumer_group_state *state,
                              const struct eski_consumer_group *group,
                              struct esk_group_view *view) {
    if (eski_has_classic_members(group) &&
        (!esk_slice_equal(view->protocol_type, esk_slice_text(ESK_CONSUMER_PROTOCOL_TYPE)) ||
         !eski_classic_subscriptions_are_valid(group->classic))) {
        return; /* The subscriptions are unknown. */
    }
    struct esk_u64_map topics = {0};
    eski_consumer_group_subscribed_topics(shard, state, group, &topics);
    for (size_t i = 0; i < view->offset_count; i++) {
        struct esk_offset_view *offset = &view->offsets[i];
        uint64_t id = esk_topic_or_view_named(shard, esk_slice_text(offset->topic))->topic_id;
        offset->is_unsubscribed = esk_u64_map_get(&topics, id) == nullptr;
    }
    esk_u64_map_fini(&topics);
}

static void mark_dormant(const struct esk_broker_shard *shard,
                         const struct esk_consumer_group_state *state,
                         struct esk_group_view *view) {
    for (size_t i = 0; i < view->offset_count; i++) {
        struct esk_offset_view *offset = &view->offsets[i];
        uint64_t id = esk_topic_or_view_named(shard, esk_slice_text(offset->topic))->topic_id;
        const struct esk_committed *commit =
            esk_commits_find(&state->commits, id, offset->partition);
        offset->is_unsubscribed = commit != nullptr && esk_commit_is_dormant(shard, state, commit);
    }
}

void esk_group_signs_add(const struct esk_broker_shard *shard,
                         const struct esk_consumer_group_state *state,
                         const struct eski_consumer_group *group, bool lists_rebalances,
                         struct esk_arena *arena, struct esk_group_view *view) {
    view->signs.now_ms = esk_coordinator_term_time_ms(
        shard, esk_offsets_partition(esk_slice_text(view->name),
                                     shard->broker->options.offset_partitions));
    if (group != nullptr) {
        const struct esk_rebalance_event *last =
            esk_rebalance_history_before(&group->history, nullptr);
        view->signs.rebalanced_ms = last != nullptr ? last->time_ms : 0;
        view->signs.is_new = last != nullptr && last->lacks_commits;
        view->signs.restarts = esk_rebalance_history_restarts(&group->history);
        add_rebalances(&group->history, lists_rebalances, arena, &view->signs);
    }
    if (state == nullptr) {
        return;
    }
    if (state->is_queue) {
        shard->broker->add_queue_signs(shard, state, arena, view);
    }
    if (view->kind != ESK_GROUP_SHARE && view->member_count > 0) {
        add_readers(state, group, arena, view);
        mark_unsubscribed(shard, state, group, view);
    } else if (view->kind != ESK_GROUP_SHARE) {
        add_readers_without_members(state, group, arena, &view->signs);
        mark_dormant(shard, state, view);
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
        if (esk_serde_number(serde, *signs != nullptr) != 0) {
            *signs = *signs != nullptr ? *signs : esk_serde_allocate(serde, 1, sizeof(**signs));
            serde_partition(serde, *signs);
        }
    }
}

void esk_group_activity_serde(struct esk_serde *serde, struct esk_group_view *view) {
    struct esk_group_signs *signs = &view->signs;
    ESK_SERDE(serde, signs->rebalanced_ms);
    ESK_SERDE(serde, signs->is_new);
    ESK_SERDE(serde, signs->restarts.count);
    ESK_SERDE(serde, signs->restarts.since_ms);
    ESK_SERDE(serde, signs->restarts.last_ms);
    ESK_SERDE_ARRAY(serde, signs->readers, signs->reader_count);
    for (size_t i = 0; i < signs->reader_count; i++) {
        ESK_SERDE(serde, signs->readers[i]);
    }
    for (size_t i = 0; i < view->offset_count; i++) {
        ESK_SERDE(serde, view->offsets[i].unchanged_ms);
        ESK_SERDE(serde, view->offsets[i].interval_ms);
        ESK_SERDE(serde, view->offsets[i].is_unsubscribed);
    }
}

void esk_group_delays_serde(struct esk_serde *serde, struct esk_group_view *view) {
    for (size_t i = 0; i < view->offset_count; i++) {
        struct esk_partition_signs *signs = view->offsets[i].signs;
        if (signs != nullptr) {
            ESK_SERDE(serde, signs->has_delays);
            ESK_SERDE(serde, signs->starts_with_retry);
            ESK_SERDE(serde, signs->due_age_ms);
        }
    }
}

void esk_group_given_up_serde(struct esk_serde *serde, struct esk_group_view *view) {
    for (size_t i = 0; i < view->offset_count; i++) {
        struct esk_partition_signs *signs = view->offsets[i].signs;
        if (signs != nullptr) {
            ESK_SERDE(serde, signs->given_up_count);
            ESK_SERDE(serde, signs->given_up_offset);
            ESK_SERDE(serde, signs->given_up_age_ms);
        }
    }
}

void esk_group_failing_serde(struct esk_serde *serde, struct esk_group_view *view) {
    for (size_t i = 0; i < view->offset_count; i++) {
        struct esk_partition_signs *signs = view->offsets[i].signs;
        if (signs != nullptr) {
            ESK_SERDE(serde, signs->failing_count);
            ESK_SERDE(serde, signs->failing_offset);
        }
    }
}
