/* SPDX-License-Identifier: Apache-2.0 */
/* Computes the next target assignment. Subscriptions by name, by regex or by topology are resolved
 * to topics, and become membership edits just like HTTP joins. */
#include "groups/server_assigned/rebalance_round_private.h"

#include "base/regex.h"
#include "security/topic_rules.h"

#include <stdlib.h>

/* The most subscriptions (pairs of a member and a topic) in a group. Each takes up to three bytes
 * in a log entry. */
#define READINGS_MAX 1000000

struct reading {
    const struct esk_group_topic *topics; /* Sorted by id. */
    uint32_t count;
};

static int compare_topics(const void *a, const void *b) {
    const struct esk_group_topic *left = a;
    const struct esk_group_topic *right = b;
    return left->id < right->id ? -1 : left->id > right->id;
}

/* --- Consumer groups: resolving subscriptions to topics --- */

static void add_if_readable(struct esk_u64_map *found, const struct esk_member_state *member_state,
                            struct esk_listed_topic *topic) {
    struct esk_slice rules = member_state->attributes[ESK_ATTRIBUTE_READABLE];
    struct esk_slice rule;
    bool is_readable = rules.data == nullptr;
    while (rules.data != nullptr && esk_texts_next(&rules, &rule)) {
        enum esk_acl_permission permission = esk_topic_rule_match(rule, topic->name);
        if (permission == ESK_ACL_DENY) {
            return;
        }
        is_readable |=
            permission == ESK_ACL_ALLOW && (!topic->is_internal || esk_topic_rule_is_literal(rule));
    }
    if (is_readable) {
        esk_u64_map_put(found, topic->id, topic);
    }
}

/* An internal topic matches only a regex that contains its name, so that ".*" does not deliver its
 * records to an application. */
static bool may_match(struct esk_slice regex, const struct esk_listed_topic *topic) {
    return !topic->is_internal ||
           memmem(regex.data, regex.size, topic->name.data, topic->name.size) != nullptr;
}

static struct reading resolve_subscription(struct eski_round_context *work,
                                           const struct esk_member_state *member_state) {
    const struct esk_map *by_name = &work->round->directory->by_name;
    struct esk_u64_map found = {0};
    struct esk_regex *pattern;
    struct esk_slice name;
    void *value;
    for (struct esk_slice names = member_state->attributes[ESK_ATTRIBUTE_TOPICS];
         esk_texts_next(&names, &name);) {
        value = esk_map_get(by_name, name);
        if (value != nullptr) {
            add_if_readable(&found, member_state, value);
        }
    }
    if (member_state->attributes[ESK_ATTRIBUTE_PATTERN].size > 0 &&
        esk_regex_compile(member_state->attributes[ESK_ATTRIBUTE_PATTERN], &pattern, nullptr) ==
            ESK_OK) {
        for (size_t at = 0; esk_map_next(by_name, &at, &name, &value);) {
            if (esk_regex_matches(pattern, name) &&
                may_match(member_state->attributes[ESK_ATTRIBUTE_PATTERN], value)) {
                add_if_readable(&found, member_state, value);
            }
        }
        esk_regex_destroy(pattern);
    }
    struct esk_group_topic *topics =
        esk_arena_alloc_array(&work->arena, found.count, sizeof(*topics));
    uint32_t count = 0;
    for (size_t at = 0; esk_u64_map_next(&found, &at, nullptr, &value);) {
        const struct esk_listed_topic *topic = value;
        topics[count++] = (struct esk_group_topic){topic->id, topic->partition_count, nullptr};
    }
    esk_u64_map_fini(&found);
    qsort(topics, count, sizeof(*topics), compare_topics);
    return (struct reading){topics, count};
}

/* Returns the member's subscribed topics. Most members have the same subscription, so `known`
 * caches the subscriptions that were resolved in this round. */
static struct reading reading_of(struct eski_round_context *work,
                                 const struct esk_member_state *member_state,
                                 struct esk_map *known) {
    struct esk_buffer key = {0};
    esk_texts_add(&key, member_state->attributes[ESK_ATTRIBUTE_TOPICS]);
    esk_texts_add(&key, member_state->attributes[ESK_ATTRIBUTE_PATTERN]);
    if (member_state->attributes[ESK_ATTRIBUTE_READABLE].data != nullptr) {
        esk_texts_add(&key, member_state->attributes[ESK_ATTRIBUTE_READABLE]);
    }
    struct reading *reading = esk_map_get(known, esk_buffer_slice(&key));
    if (reading == nullptr) {
        reading = esk_arena_alloc(&work->arena, sizeof(*reading));
        *reading = resolve_subscription(work, member_state);
        esk_map_put(known, esk_buffer_slice(&key), reading);
    }
    esk_buffer_fini(&key);
    return *reading;
}

/* --- Streams groups: deriving the tasks from the topology --- */

/* Recomputes the layout if necessary. Returns whether the set of tasks may have changed. */
static bool renew_layout(struct eski_round_context *work) {
    const struct esk_rebalance_round *round = work->round;
    struct esk_group_metadata *group_metadata = &work->group_metadata;
    const struct esk_group_metadata before = *group_metadata;
    bool is_starting =
        before.layout.data == nullptr || before.streams_status == ESK_STREAMS_STATUS_DELAY;
    if (!is_starting && (!round->have_topics_changed || work->must_not_grow)) {
        return false;
    }
    esk_topology_lay_out(group_metadata, round->directory, &work->arena);
    if (group_metadata->streams_status == ESK_STREAMS_STATUS_NONE &&
        (is_starting || before.streams_status != ESK_STREAMS_STATUS_NONE) &&
        round->initial_delay_ms > 0 &&
        round->now_ms - round->initial_delay_ms < group_metadata->first_join_ms) {
        group_metadata->streams_status = ESK_STREAMS_STATUS_DELAY;
        group_metadata->streams_status_text = esk_slice_text("the group waits for further members");
    }
    return group_metadata->streams_status != before.streams_status ||
           !esk_slice_equal(group_metadata->layout, before.layout);
}

/* Returns the subtopologies as pseudo topics. A subtopology whose task count has changed is removed
 * from `old`, so that it is assigned from scratch. */
static struct reading list_tasks(struct eski_round_context *work, struct esk_membership *old) {
    struct esk_buffer topics = {0};
    struct esk_topology_row row;
    uint32_t count = 0;
    for (struct esk_slice rows = work->group_metadata.layout;
         work->group_metadata.streams_status == ESK_STREAMS_STATUS_NONE &&
         esk_topology_next(&rows, &row);) {
        if (row.role == ESK_ROLE_TASKS && row.partition_count > 0) {
            const struct esk_group_topic topic = {esk_subtopology_id(row.subtopology),
                                                  row.partition_count, nullptr};
            uint32_t at = esk_membership_topic(old, topic.id);
            if (at < old->topic_count && old->topics[at].partition_count != topic.partition_count) {
                esk_membership_drop_topic(old, topic.id);
            }
            esk_buffer_append(&topics, &topic, sizeof(topic));
            count++;
        }
    }
    return (struct reading){(const void *)esk_buffer_move_to_arena(&topics, &work->arena).data,
                            count};
}

/* --- Editing the membership and assigning the target --- */

/* Appends the drafts' edits after the round's own edits. Returns the total number of edits, or
 * SIZE_MAX if the subscriptions exceed READINGS_MAX. */
static size_t list_edits(struct eski_round_context *work, struct esk_membership *old) {
    bool is_streams = work->group_metadata.is_streams;
    bool all_subscribe =
        is_streams ? renew_layout(work) : work->round->have_topics_changed && !work->must_not_grow;
    const struct reading tasks = list_tasks(work, old);
    struct esk_map known = {0};
    size_t count = work->round->edit_count;
    size_t readings = 0;
    bool may_grow = false;
    ESKI_DRAFTS_EACH(draft, work) {
        if (draft->is_gone) { /* Leaves come first, because they make room for joins. */
            work->edits[count++] = (struct esk_group_edit){.forced = true, .member_id = draft->id};
        }
    }
    for (uint32_t i = 0; i < work->draft_count && (!may_grow || readings <= READINGS_MAX); i++) {
        const struct eski_member_draft *draft = &work->drafts[i];
        if (draft->is_gone || draft->member_state.group_protocol == ESK_GROUP_PROTOCOL_HTTP) {
            continue;
        }
        if (!draft->subscribes && !all_subscribe) {
            readings += old->members[i].topic_count;
            continue;
        }
        struct reading reading =
            is_streams ? tasks : reading_of(work, &draft->member_state, &known);
        work->edits[count++] = (struct esk_group_edit){.join = true,
                                                       .member_id = draft->id,
                                                       .fresh_id = draft->id,
                                                       .topics = reading.topics,
                                                       .topic_count = reading.count};
        readings += reading.count;
        may_grow = true;
    }
    esk_map_fini(&known);
    return may_grow && readings > READINGS_MAX ? SIZE_MAX : count;
}

/* Assigns the partitions after the edits have been applied. Also creates drafts for the members
 * that have just joined over HTTP. */
static void assign_target(void *context, struct esk_membership *target) {
    struct eski_round_context *work = context;
    bool are_others = target->member_count != work->round->old->member_count;
    work->by_position =
        esk_arena_alloc_array(&work->arena, target->member_count, sizeof(*work->by_position));
    uint32_t at = 0;
    ESKI_DRAFTS_EACH(draft, work) {
        if (draft >= work->drafts + work->round->old->member_count) {
            at = esk_membership_find(target, draft->id); /* New members come in any order. */
        }
        if (!draft->is_gone && esk_membership_seek(target, &at, draft->id) != nullptr) {
            work->by_position[at] = draft;
        } else if (!draft->is_gone) {
            eski_draft_remove(work, draft);
        }
    }
    for (uint32_t m = 0; m < target->member_count; m++) {
        if (work->by_position[m] == nullptr) {
            work->by_position[m] = eski_draft_add(work, target->members[m].id);
        }
        are_others |= work->by_position[m]->stored == nullptr;
    }
    eski_assign_owners(work, target, are_others);
}

bool eski_make_target(struct eski_round_context *work) {
    /* Only a streams group changes the old membership before the edit (list_tasks). */
    const bool is_streams = work->group_metadata.is_streams;
    struct esk_membership old =
        is_streams ? esk_membership_copy(work->round->old) : *work->round->old;
    size_t count = list_edits(work, &old);
    if (count != SIZE_MAX &&
        esk_membership_edit_with(&old, work->edits, count, assign_target, work, &work->target)) {
        work->is_new_generation = true;
    } else {
        work->target = esk_membership_copy(&old);
    }
    if (is_streams) {
        esk_membership_fini(&old);
    }
    if (count == SIZE_MAX) {
        return false;
    }
    for (size_t i = work->round->edit_count; i < count; i++) {
        if (work->edits[i].err == ESK_ERR_GROUP_FULL) {
            return false;
        }
    }
    if (work->group_metadata.is_streams &&
        (work->is_new_generation ||
         work->group_metadata.standby_count != work->round->standby_count)) {
        work->is_new_generation = true;
        work->group_metadata.standby_count = work->round->standby_count;
        eski_assign_standbys(work);
    }
    return true;
}
