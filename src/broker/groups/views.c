/* SPDX-License-Identifier: Apache-2.0 */
/* Builds views in the coordinator's loop, from the durable state and, for a classic group, from its
 * state machine. A listing is built in steps of bounded size. Each offset partition keeps its
 * groups in order, and a helper thread merges the partitions' lists. */
#include "broker/groups/views.h"

#include "base/map_scan.h"
#include "base/min_max.h"
#include "base/prefetch.h"
#include "broker/access/authorizer.h"
#include "broker/core/steps.h"
#include "broker/groups/dismissal_private.h"
#include "broker/groups/forward_private.h"
#include "broker/groups/redrive_groups.h"
#include "broker/groups/server_assigned_private.h"
#include "broker/offsets/offsets_view.h"
#include "groups/consumer_protocol.h"
#include "queues/members.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

#define PREFETCH_COMMITS 8 /* Longer arrays are read ahead by the processor itself. */

struct viewing {
    const struct esk_broker_shard *shard;
    const struct esk_view_scope *scope;
    struct esk_arena *arena;
    const struct esk_consumer_group_state *state; /* nullptr if the group has no stored state. */
    const struct eski_consumer_group *group;      /* nullptr if the group has no in-memory part. */
    struct esk_group_view *view;
};

static struct esk_topic *existing_topic(const struct esk_broker_shard *shard, uint64_t id) {
    struct esk_topic *topic = esk_topic_or_view(shard, id);
    return topic != nullptr && !topic->deleted && topic->serving ? topic : nullptr;
}

static struct esk_slice name_of(const struct esk_topic *topic) {
    return topic == nullptr ? esk_slice(nullptr, 0) : esk_slice(topic->name, topic->name_size);
}

static struct esk_slice keep_bytes(const struct viewing *viewing, struct esk_slice bytes) {
    return bytes.data == nullptr ? bytes : esk_arena_copy(viewing->arena, bytes);
}

/* --- Filling in the members of a group's view --- */

static void view_classic(const struct viewing *viewing) {
    const struct esk_classic *machine = viewing->group->classic;
    struct esk_group_view *view = viewing->view;
    bool is_stable = machine->phase == ESK_GROUP_STABLE;
    view->kind = ESK_GROUP_CLASSIC;
    /* An empty group is shown as JOINING until its empty state is durable. */
    view->phase = machine->phase == ESK_GROUP_EMPTY ? ESK_GROUP_JOINING : machine->phase;
    view->generation = (uint64_t)machine->generation;
    view->protocol_type = keep_bytes(viewing, esk_buffer_slice(&machine->protocol_type));
    view->protocol = keep_bytes(
        viewing, esk_slice(machine->protocol.data, is_stable ? machine->protocol.size : 0));
    view->member_count = machine->member_count;
    if (!viewing->scope->members) {
        return;
    }
    view->members =
        esk_arena_alloc_array(viewing->arena, view->member_count, sizeof(*view->members));
    struct esk_member_view *shown = view->members;
    ESK_CLASSIC_EACH(member, machine) {
        const struct esk_classic_member_metadata *about = &member->about;
        *shown = (struct esk_member_view){
            .id = keep_bytes(viewing, about->id),
            .instance_id = keep_bytes(viewing, about->instance_id),
            .client_id = keep_bytes(viewing, about->client_id),
            .host = keep_bytes(viewing, about->host),
        };
        if (is_stable) {
            shown->metadata =
                keep_bytes(viewing, esk_classic_metadata_protocol(about, view->protocol)->metadata);
            shown->assignment = keep_bytes(viewing, about->assignment);
        }
        shown++;
    }
}

static struct esk_slice subscription_of(const struct viewing *viewing,
                                        const struct esk_group_member *member) {
    struct esk_buffer bytes = {0};
    esk_consumer_bytes_begin(&bytes);
    for (uint32_t i = 0; i < member->topic_count; i++) {
        const struct esk_topic *topic =
            existing_topic(viewing->shard, viewing->state->membership.topics[member->topics[i]].id);
        if (topic != nullptr && topic != &esk_offsets_view_topic) {
            esk_consumer_subscription_add(&bytes, name_of(topic));
        }
    }
    return esk_consumer_bytes_end(&bytes, viewing->arena);
}

static void view_server_assigned_members(const struct viewing *viewing,
                                         const struct esk_group_metadata *group_metadata) {
    const struct esk_membership *membership = &viewing->state->membership;
    const struct esk_topic_directory *directory =
        eski_topic_directory_current(viewing->shard->owned->coordinator);
    struct esk_group_view *view = viewing->view;
    struct esk_arena scratch = {0};
    const struct esk_slice *shares = membership->group_metadata == nullptr
                                         ? esk_membership_targets(membership, &scratch)
                                         : nullptr;
    view->members =
        esk_arena_alloc_array(viewing->arena, view->member_count, sizeof(*view->members));
    for (uint32_t m = 0; m < view->member_count; m++) {
        const struct esk_member_state member_state = esk_member_state_of(&membership->members[m]);
        struct esk_slice held = shares != nullptr ? shares[m] : member_state.assigned;
        if (group_metadata->is_streams) {
            held = esk_topology_inputs(group_metadata->layout, held, 0, directory, &scratch);
        }
        char id[ESK_MEMBER_ID_BYTES + 1];
        snprintf(id, sizeof(id), "m_%016" PRIx64, membership->members[m].id);
        view->members[m] = (struct esk_member_view){
            .id = keep_bytes(viewing,
                             member_state.name.size > 0 ? member_state.name : esk_slice_text(id)),
            .instance_id = keep_bytes(viewing, member_state.attributes[ESK_ATTRIBUTE_INSTANCE]),
            .client_id = keep_bytes(viewing, member_state.attributes[ESK_ATTRIBUTE_CLIENT]),
            .host = keep_bytes(viewing, member_state.attributes[ESK_ATTRIBUTE_HOST]),
            .metadata = subscription_of(viewing, &membership->members[m]),
            .assignment = esk_topic_directory_assignment(directory, held, viewing->arena),
        };
    }
    esk_arena_fini(&scratch);
}

static void view_stored(const struct viewing *viewing) {
    const struct esk_consumer_group_state *state = viewing->state;
    struct esk_group_view *view = viewing->view;
    if (state->generation == 0 && state->membership.member_count == 0) {
        return; /* The group has only commits. */
    }
    const struct esk_group_metadata group_metadata = esk_group_metadata_of(&state->membership);
    view->generation = state->generation;
    view->member_count = state->membership.member_count;
    if (state->classic_metadata != nullptr) {
        struct esk_reader reader = esk_reader(esk_consumer_group_classic_metadata(state));
        view->protocol_type =
            keep_bytes(viewing, esk_classic_metadata_read_head(&reader).protocol_type);
    } else if (state->generation > 0) {
        view->type = group_metadata.is_streams ? ESK_GROUP_TYPE_STREAMS : ESK_GROUP_TYPE_CONSUMER;
        view->protocol_type = esk_slice_text(
            group_metadata.is_streams ? ESK_STREAMS_PROTOCOL_TYPE : ESK_CONSUMER_PROTOCOL_TYPE);
    }
    if (view->member_count > 0) {
        view->kind = ESK_GROUP_SERVER_ASSIGNED;
        view->phase = eski_server_assigned_phase(state);
        view->protocol = esk_slice_text(esk_group_metadata_assignor(&group_metadata));
    }
    if (view->member_count > 0 && viewing->scope->members) {
        view_server_assigned_members(viewing, &group_metadata);
    }
}

static void view_queue(const struct viewing *viewing) {
    const struct esk_map *members =
        viewing->group == nullptr ? nullptr : viewing->group->queue_members;
    struct esk_group_view *view = viewing->view;
    view->kind = ESK_GROUP_SHARE;
    view->type = ESK_GROUP_TYPE_SHARE;
    view->protocol_type = esk_slice_text("share");
    view->member_count = members == nullptr ? 0 : (uint32_t)members->count;
    view->phase = view->member_count > 0 ? ESK_GROUP_STABLE : ESK_GROUP_EMPTY;
    if (view->member_count == 0 || !viewing->scope->members) {
        return;
    }
    struct esk_member_view *shown = view->members =
        esk_arena_alloc_array(viewing->arena, view->member_count, sizeof(*view->members));
    void *value;
    for (size_t position = 0; esk_map_next(members, &position, nullptr, &value);) {
        const struct esk_queue_member *member = value;
        *shown++ = (struct esk_member_view){
            .id = keep_bytes(viewing, member->id),
            .client_id = keep_bytes(viewing, member->client_id),
            .host = keep_bytes(viewing, member->host),
        };
    }
}

/* --- Filling in the topics and committed offsets of a group's view --- */

static void add_topic(struct esk_u64_map *topics, struct esk_topic *topic) {
    if (topic != nullptr) {
        esk_u64_map_put(topics, topic->topic_id, topic);
    }
}

void eski_consumer_group_subscribed_topics(const struct esk_broker_shard *shard,
                                           const struct esk_consumer_group_state *state,
                                           const struct eski_consumer_group *group,
                                           struct esk_u64_map *topics) {
    for (uint32_t t = 0; state != nullptr && t < state->membership.topic_count; t++) {
        add_topic(topics, existing_topic(shard, state->membership.topics[t].id));
    }
    if (state != nullptr && state->membership.member_count > 0) {
        struct esk_topology_row row;
        for (struct esk_slice rows = esk_group_metadata_of(&state->membership).layout;
             esk_topology_next(&rows, &row);) {
            add_topic(topics, esk_role_is_input(row.role)
                                  ? esk_topic_or_view_named(shard, row.topic)
                                  : nullptr);
        }
    }
    if (!eski_has_classic_members(group)) {
        return;
    }
    ESK_CLASSIC_EACH(member, group->classic) {
        struct esk_consumer_topics read = esk_consumer_subscription(
            esk_buffer_slice(&group->classic->protocol_type), member->about.protocols[0].metadata);
        while (esk_consumer_topics_next(&read)) {
            add_topic(topics, esk_topic_or_view_named(shard, read.name));
        }
    }
}

bool eski_classic_subscriptions_are_valid(const struct esk_classic *classic) {
    ESK_CLASSIC_EACH(member, classic) {
        if (!esk_consumer_subscription_is_valid(member->about.protocols[0].metadata)) {
            return false;
        }
    }
    return true;
}

static bool is_in_scope(const struct esk_view_scope *scope, struct esk_slice topic) {
    return (scope->topic.size == 0 || esk_slice_equal(scope->topic, topic)) &&
           (scope->caller == nullptr || esk_caller_sees_topic(scope->caller, topic));
}

static int compare_topics(const void *a, const void *b) {
    return strcmp((*(const struct esk_topic *const *)a)->name,
                  (*(const struct esk_topic *const *)b)->name);
}

/* Returns the view's topics, indexed like their names. The caller frees the array. */
static const struct esk_topic **view_topics(const struct viewing *viewing,
                                            const struct esk_commits *commits) {
    struct esk_group_view *view = viewing->view;
    struct esk_u64_map topics;
    esk_u64_map_init(&topics);
    if (viewing->scope->topics) {
        eski_consumer_group_subscribed_topics(viewing->shard, viewing->state, viewing->group,
                                              &topics);
    }
    for (size_t i = 0; i < commits->count;
         i = esk_commits_position(commits, commits->items[i].topic + 1, 0)) {
        add_topic(&topics, existing_topic(viewing->shard, commits->items[i].topic));
    }
    const struct eski_consumer_group *group = viewing->group;
    if (topics.count == 0 && viewing->scope->signs && view->member_count == 0 && group != nullptr &&
        esk_rebalance_history_restarts(&group->history).count > 0 &&
        esk_rebalance_history_before(&group->history, nullptr)->lacks_commits) {
        for (size_t i = 0; i < group->former_topic_count; i++) {
            add_topic(&topics, existing_topic(viewing->shard, group->former_topics[i]));
        }
    }
    const struct esk_topic **shown = esk_alloc(topics.count * sizeof(struct esk_topic *));
    size_t position = 0;
    void *topic;
    while (esk_u64_map_next(&topics, &position, nullptr, &topic)) {
        bool is_shown = topic != &esk_offsets_view_topic ||
                        (viewing->scope->offsets_view &&
                         esk_topic_or_view_named(viewing->shard, name_of(topic)) == topic);
        if (is_shown && is_in_scope(viewing->scope, name_of(topic))) {
            shown[view->topic_count++] = topic;
        }
    }
    esk_u64_map_fini(&topics);
    qsort(shown, view->topic_count, sizeof(struct esk_topic *), compare_topics);
    view->topics = esk_arena_alloc_array(viewing->arena, view->topic_count, sizeof(*view->topics));
    for (uint32_t t = 0; t < view->topic_count; t++) {
        view->topics[t] = esk_arena_text(viewing->arena, name_of(shown[t]));
    }
    return shown;
}

/* Returns the offsets of the added partitions in the view's topics that have none yet. */
static struct esk_buffer find_added(const struct viewing *viewing) {
    const struct esk_group_view *view = viewing->view;
    struct esk_buffer added = {0};
    for (uint32_t t = 0; t < view->topic_count; t++) {
        const struct esk_slice name = esk_slice_text(view->topics[t]);
        const struct esk_topic *topic = eski_serving_topic(viewing->shard, name);
        for (uint32_t p = topic ? eski_first_added_partition(viewing->state, topic) : 0;
             topic != nullptr && p < topic->groups.count; p++) {
            const struct esk_offset_view offset = {.topic = view->topics[t],
                                                   .partition = p,
                                                   .leader_epoch = -1,
                                                   .metadata = esk_slice("", 0),
                                                   .is_added = true};
            if (esk_group_view_offset(view, name, p) == nullptr) {
                esk_buffer_append(&added, &offset, sizeof(offset));
            }
        }
    }
    return added;
}

static int compare_offsets(const void *a, const void *b) {
    const struct esk_offset_view *left = a, *right = b;
    int order = strcmp(left->topic, right->topic);
    return order != 0 ? order
                      : (left->partition > right->partition) - (left->partition < right->partition);
}

static void view_added_partitions(const struct viewing *viewing) {
    struct esk_group_view *view = viewing->view;
    struct esk_buffer all = find_added(viewing);
    if (all.size > 0) {
        esk_buffer_append(&all, view->offsets, view->offset_count * sizeof(*view->offsets));
        view->offset_count = all.size / sizeof(*view->offsets);
        view->offsets = memcpy(esk_arena_alloc(viewing->arena, all.size), all.data, all.size);
        qsort(view->offsets, view->offset_count, sizeof(*view->offsets), compare_offsets);
    }
    esk_buffer_fini(&all);
}

static void view_offsets(const struct viewing *viewing, const struct esk_commits *commits,
                         const struct esk_topic *const *topics) {
    struct esk_group_view *view = viewing->view;
    int64_t now_ms = esk_coordinator_term_time_ms(
        viewing->shard, esk_offsets_partition(esk_slice_text(view->name),
                                              viewing->shard->broker->options.offset_partitions));
    view->offsets = esk_arena_alloc_array(viewing->arena, commits->count, sizeof(*view->offsets));
    for (uint32_t t = 0; t < view->topic_count; t++) {
        const uint64_t id = topics[t]->topic_id;
        for (size_t i = esk_commits_position(commits, id, 0);
             i < commits->count && commits->items[i].topic == id; i++) {
            const struct esk_committed *commit = &commits->items[i];
            uint64_t offset = esk_committed_position(commit);
            if (offset == ESK_NO_COMMIT && !viewing->scope->negative_offsets) {
                continue;
            }
            const struct esk_committed *removed =
                viewing->state == nullptr
                    ? nullptr
                    : esk_commits_find(&viewing->state->removed, id, commit->partition);
            view->offsets[view->offset_count++] = (struct esk_offset_view){
                .topic = view->topics[t],
                .partition = commit->partition,
                .leader_epoch = commit->leader_epoch,
                .offset = offset,
                .negative_offset = commit->negative_offset,
                .time_ms = commit->time_ms,
                .offsets_per_s = esk_committed_rate(commit, now_ms),
                .unchanged_ms = esk_committed_unchanged_ms(commit, now_ms),
                .interval_ms = esk_committed_interval_ms(commit),
                .removed_records = removed != nullptr ? removed->offset : 0,
                .metadata = keep_bytes(viewing, commit->metadata),
            };
        }
    }
}

/* Returns the partition's staged commits, or nullptr if the group has none or the scope does not
 * request them. */
static const struct esk_staged *staged_in_scope(const struct viewing *viewing,
                                                struct esk_slice name) {
    uint32_t partition =
        esk_offsets_partition(name, viewing->shard->broker->options.offset_partitions);
    const struct esk_staged *staged = &viewing->shard->owned->offsets[partition]->staged;
    return viewing->scope->marks_unstable && esk_staged_has_group(staged, name) ? staged : nullptr;
}

/* Fills in viewing->view. The caller has set viewing->state. */
static void view_group(struct viewing *viewing, struct esk_slice name) {
    static const struct esk_commits none;
    const struct esk_commits *commits =
        viewing->state == nullptr ? &none : &viewing->state->commits;
    *viewing->view = (struct esk_group_view){
        .name = esk_arena_text(viewing->arena, name),
        .has_rates = true,
    };
    viewing->group = eski_consumer_group_find(viewing->shard, name);
    if (eski_has_classic_members(viewing->group)) {
        view_classic(viewing);
    } else if (eski_is_queue(viewing->state, viewing->group)) {
        view_queue(viewing);
    } else if (viewing->state != nullptr) {
        view_stored(viewing);
    }
    struct esk_commits overlay = {0};
    if (staged_in_scope(viewing, name) != nullptr) {
        overlay = esk_staged_overlay(staged_in_scope(viewing, name), name, commits);
        commits = &overlay;
    }
    if (viewing->scope->topics || viewing->scope->offsets) {
        const struct esk_topic **topics = view_topics(viewing, commits);
        if (viewing->scope->offsets) {
            view_offsets(viewing, commits, topics);
        }
        free(topics);
    }
    if (viewing->scope->added_partitions) {
        view_added_partitions(viewing);
    }
    if (viewing->scope->signs) {
        esk_group_signs_add(viewing->shard, viewing->state, viewing->group, viewing->scope->members,
                            viewing->arena, viewing->view);
    }
    esk_commits_fini(&overlay);
}

/* --- Describing one group --- */

static enum esk_err describe_group(struct eski_coordinator_op *op) {
    struct esk_group_request *request = op->request;
    struct esk_group_description *description =
        ESK_CONTAINER(request, struct esk_group_description, request);
    struct viewing viewing = {
        .shard = op->coordinator,
        .scope = &description->scope,
        .arena = op->rpc.arena,
        .state = eski_coordinator_op_group_state(op),
        .view = &description->view,
    };
    const struct eski_consumer_group *group =
        eski_consumer_group_find(op->coordinator, request->group);
    if (viewing.state == nullptr && (group == nullptr || group->classic == nullptr) &&
        staged_in_scope(&viewing, request->group) == nullptr) {
        return eski_unknown_group_error(request->group, &request->error);
    }
    bool is_fenced = description->member.generation > 0 && viewing.state != nullptr &&
                     viewing.state->membership.group_metadata != nullptr &&
                     !eski_has_classic_members(group);
    enum esk_err err =
        is_fenced ? eski_server_assigned_check_epoch(viewing.state, &description->member) : ESK_OK;
    if (err == ESK_OK) {
        view_group(&viewing, request->group);
    }
    if (err == ESK_OK && description->scope.is_consumer) {
        eski_dismissal_note_read(group, description->scope.topic, description->scope.partition);
    }
    return err;
}

void eski_description_run(struct eski_coordinator_op *op) {
    eski_coordinator_op_complete(op, describe_group(op));
}

/* --- Listing groups --- */

static void list_group(struct eski_consumer_group_scan *scan, struct esk_slice name,
                       const struct esk_consumer_group_state *state) {
    struct esk_group_listing *listing = scan->listing;
    if (!listing->shows_redrive_groups && esk_is_redrive_group(scan->shard, state)) {
        return;
    }
    if (listing->admin || esk_owners_find(&scan->shard->catalogue.owners, name) == listing->owner) {
        struct esk_group_view *view = (void *)esk_buffer_grow(&scan->views, sizeof(*view));
        struct viewing viewing = {scan->shard, &listing->scope, scan->arena, state, nullptr, view};
        view_group(&viewing, name);
        scan->views.size += sizeof(*view);
        scan->step_count += view->offset_count;
    }
}

/* Returns whether the group consists only of commits for deleted topics. The cleanup that removes
 * such a group may run after the deletion has been answered. */
static bool goes_with_its_topics(const struct esk_broker_shard *shard,
                                 const struct esk_consumer_group_state *state) {
    const struct esk_commits *commits = &state->commits;
    if (shard->catalogue.by_id.count == shard->catalogue.by_name.count) {
        return false; /* No topic awaits its cleanup. */
    }
    for (size_t i = 0; i < commits->count;
         i = esk_commits_position(commits, commits->items[i].topic + 1, 0)) {
        const struct esk_topic *topic =
            esk_catalogue_topic(&shard->catalogue, commits->items[i].topic);
        if (topic == nullptr || !topic->deleted) {
            return false;
        }
    }
    return commits->count > 0 && state->generation == 0 && !state->is_queue &&
           !eski_has_classic_members(
               eski_consumer_group_find(shard, esk_consumer_group_name(state)));
}

/* Asks for what later groups need: the state of one, the commits of a nearer one, and the topics of
 * the next. */
static void prefetch_groups(const struct eski_consumer_group_scan *scan,
                            const struct esk_offsets *offsets, size_t index) {
    const struct esk_view_scope *scope = &scan->listing->scope;
    if (index + ESK_PREFETCH_ITEMS >= offsets->group_names.count) {
        return;
    }
    const struct esk_consumer_group_state *far =
        esk_offsets_group_at(offsets, index + ESK_PREFETCH_ITEMS);
    esk_prefetch(far, offsetof(struct esk_consumer_group_state, windows));
    esk_prefetch(&far->name_size, ESK_CACHE_LINE_BYTES);
    if (!scope->topics && !scope->offsets) {
        return;
    }
    const struct esk_commits *commits = &esk_offsets_group_at(offsets, index + 2)->commits;
    esk_prefetch(commits->items,
                 ESK_MIN(commits->count, (size_t)PREFETCH_COMMITS) * sizeof(*commits->items));
    commits = &esk_offsets_group_at(offsets, index + 1)->commits;
    for (size_t i = 0; i < commits->count && i < PREFETCH_COMMITS; i++) {
        const struct esk_topic *topic =
            esk_catalogue_topic(&scan->shard->catalogue, commits->items[i].topic);
        if (topic != nullptr) {
            __builtin_prefetch(&topic->serving);
            esk_prefetch(&topic->name_size, ESK_CACHE_LINE_BYTES);
        }
    }
}

/* Returns whether groups are left for the next step. */
static bool list_stored(struct eski_consumer_group_scan *scan) {
    struct esk_offsets *offsets = scan->shard->owned->offsets[scan->partition];
    const size_t count = offsets->group_names.count;
    for (size_t i = esk_sorted_names_after(&offsets->group_names, scan->last_stored); i < count;
         i++) {
        const struct esk_consumer_group_state *state = esk_offsets_group_at(offsets, i);
        prefetch_groups(scan, offsets, i);
        if (!goes_with_its_topics(scan->shard, state)) {
            list_group(scan, esk_consumer_group_name(state), state);
        }
        if (++scan->step_count >= ESK_STEP_ENTRIES) {
            memcpy(scan->last_stored, state->name, state->name_size + 1);
            return i + 1 < count;
        }
    }
    return false;
}

static void list_if_in_first_rebalance(void *context, void *value) {
    struct eski_consumer_group_scan *scan = context;
    const struct eski_consumer_group *group = value;
    scan->step_count++;
    if (group->partition == scan->partition && eski_consumer_group_get_state(group) == nullptr) {
        list_group(scan, eski_consumer_group_name(group), nullptr);
    }
}

/* Stored groups come last, so that a group that is stored between two steps is not missed. */
bool eski_consumer_group_scan_step(struct eski_consumer_group_scan *scan) {
    for (size_t buckets = 0;
         !scan->is_at_stored && scan->step_count < ESK_STEP_ENTRIES && buckets < ESK_STEP_BUCKETS;
         buckets++) {
        scan->is_at_stored = !esk_map_scan(&scan->shard->owned->coordinator->new_groups,
                                           &scan->cursor, list_if_in_first_rebalance, scan);
    }
    const bool has_more = !scan->is_at_stored || list_stored(scan);
    esk_step_record(scan->shard, scan->step_count);
    scan->step_count = 0;
    return has_more;
}

struct sorting {
    struct esk_offload offload;
    struct esk_group_listing *listing;
    enum esk_err err;
};

/* A stretch of views whose names ascend. */
struct run {
    const struct esk_group_view *next, *end;
};

/* Restores a heap that has the run with the lowest next name on top, after run `at` has changed. */
static void sift_down(struct run *heap, size_t count, size_t at) {
    const struct run run = heap[at];
    for (size_t child; (child = 2 * at + 1) < count; at = child) {
        child +=
            child + 1 < count && strcmp(heap[child + 1].next->name, heap[child].next->name) < 0;
        if (strcmp(run.next->name, heap[child].next->name) <= 0) {
            break;
        }
        heap[at] = heap[child];
    }
    heap[at] = run;
}

/* Merges the runs, and drops repeated names. An offset partition usually is one run, but the groups
 * in their first rebalance come in any order. */
static void sort_views(struct esk_offload *offload) {
    struct esk_group_listing *listing = ESK_CONTAINER(offload, struct sorting, offload)->listing;
    struct esk_group_view *views = listing->groups;
    struct esk_buffer runs = {0};
    for (size_t first = 0, end = 1; end <= listing->count; end++) {
        if (end == listing->count || strcmp(views[end - 1].name, views[end].name) > 0) {
            esk_buffer_append(&runs, &(struct run){&views[first], &views[end]}, sizeof(struct run));
            first = end;
        }
    }
    struct run *heap = (void *)runs.data;
    size_t count = runs.size / sizeof(*heap);
    for (size_t at = count / 2; at-- > 0;) {
        sift_down(heap, count, at);
    }
    listing->groups = esk_alloc_uninitialized(listing->count * sizeof(*views));
    listing->count = 0;
    for (const char *last = ""; count > 0; sift_down(heap, count, 0)) {
        const struct esk_group_view *view = heap->next++;
        if (strcmp(last, view->name) != 0) {
            listing->groups[listing->count++] = *view;
            last = view->name;
        }
        if (heap->next == heap->end) {
            *heap = heap[--count];
        }
    }
    esk_buffer_fini(&runs);
    free(views);
}

static void on_sorted(struct esk_offload *offload) {
    struct sorting *own = ESK_CONTAINER(offload, struct sorting, offload);
    const struct sorting sorting = *own;
    free(own);
    sorting.listing->done(sorting.listing, sorting.err);
}

void eski_listing_end(struct esk_broker_shard *home, struct esk_group_listing *listing,
                      struct esk_buffer views, enum esk_err err) {
    struct sorting *sorting = esk_alloc(sizeof(*sorting));
    *sorting = (struct sorting){{.work = sort_views, .done = on_sorted}, listing, err};
    listing->groups = (void *)views.data;
    listing->count = views.size / sizeof(*listing->groups);
    esk_offload_run(home, &sorting->offload, listing->count);
}

void esk_group_listing_fini(struct esk_group_listing *listing) {
    esk_arena_fini(&listing->arena);
    free(listing->groups);
    listing->groups = nullptr;
    listing->count = 0;
}

const struct esk_offset_view *esk_group_view_offset(const struct esk_group_view *view,
                                                    struct esk_slice topic, uint32_t partition) {
    size_t low = 0;
    size_t high = view->offset_count;
    while (low < high) {
        size_t middle = (low + high) / 2;
        const struct esk_offset_view *offset = &view->offsets[middle];
        int order = esk_slice_compare(esk_slice_text(offset->topic), topic);
        if (order == 0 && offset->partition == partition) {
            return offset;
        }
        if (order < 0 || (order == 0 && offset->partition < partition)) {
            low = middle + 1;
        } else {
            high = middle;
        }
    }
    return nullptr;
}
