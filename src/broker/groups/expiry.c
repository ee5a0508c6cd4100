/* SPDX-License-Identifier: Apache-2.0 */
/* Expires the commits of Kafka clients, and deletes groups that have nothing else left. Each time
 * the timer fires, the shard scans one offset partition. A group without members is considered only
 * while it is idle, so the resulting entry precedes any commit that the scan did not see. A running
 * group loses only the commits of topics that no member subscribes to, by an entry that spares
 * newer commits. Releases before 0.5 kept those, so their age counts from a
 * stored time.
 *
 * A dormant commit (expiry.h) expires if it lies below the log start. A scan that meets such
 * commits asks for the log starts, and then runs again. While groups use over half of their memory,
 * the shard's groups that have been idle longest also lose all their dormant commits.
 *
 * Times come from the offset partition's clock, so changing the system clock expires nothing. A
 * failed removal is retried by the next scan. */
#include "broker/groups/expiry.h"

#include "base/min_max.h"
#include "base/time_units.h"
#include "broker/groups/coordinator_op_private.h"
#include "broker/groups/redrive_groups.h"
#include "broker/offsets/offsets_view.h"
#include "broker/offsets/queries.h"
#include "groups/consumer_protocol.h"
#include "groups/member_state.h"
#include "groups/offsets/group_bytes.h"

#include <stdlib.h>
#include <string.h>

/* The longest period in which all offset partitions are scanned once for expired commits; Kafka's
 * default. */
#define ROUND_MS_MAX 600000
#define GROUPS_PER_ITERATION 1000 /* The most groups for which one scan writes an entry. */
#define COMMITS_PER_ENTRY 100000
#define METADATA_BYTES_PER_ENTRY (1u << 20)

struct sweep {
    struct esk_broker_shard *shard;
    uint32_t partition;
    int64_t now_ms;
    unsigned acted;
    struct esk_map evicted; /* The names of the groups that must make room. */
    /* The log starts of the partitions with dormant commits. `positions` maps a Raft group id to 1
     * plus the index of its query. */
    struct esk_buffer queries;
    struct esk_u64_map positions;
    struct esk_offset_queries log_starts;
    bool has_log_starts;
};

struct removal {
    struct esk_submit submit;
    struct eski_consumer_group *group;
};

static uint64_t round_ms(const struct esk_broker_shard *shard) {
    uint64_t retention_ms = shard->broker->options.offsets_retention_ms;
    return ESK_MIN(retention_ms, ROUND_MS_MAX);
}

static bool can_expire(const struct esk_committed *commit) {
    return commit->retention_ms == ESK_COMMIT_EXPIRES ||
           esk_committed_origin(commit) == ESK_COMMIT_PROMOTED || commit->retention_ms > 0;
}

/* Returns whether the commit has expired, if its age counts from `earliest_ms` at the earliest. */
static bool is_expired(const struct sweep *sweep, const struct esk_committed *commit,
                       int64_t earliest_ms) {
    int64_t since_ms = ESK_MAX(earliest_ms, commit->time_ms);
    int64_t retention_ms = commit->retention_ms > 0
                               ? commit->retention_ms
                               : (int64_t)sweep->shard->broker->options.offsets_retention_ms;
    return can_expire(commit) && sweep->now_ms - since_ms >= retention_ms;
}

/* The commits of queues and their redrives, and of groups whose last members used HTTP or ES01,
 * never expire. */
static bool keeps_commits(const struct esk_broker_shard *shard,
                          const struct esk_consumer_group_state *state) {
    bool was_http_last = state->generation > 0 && state->classic_metadata == nullptr &&
                         state->membership.group_metadata == nullptr;
    return was_http_last || state->is_queue || esk_is_redrive_group(shard, state);
}

bool esk_commit_is_dormant(const struct esk_broker_shard *shard,
                           const struct esk_consumer_group_state *state,
                           const struct esk_committed *commit) {
    const struct esk_broker_options *options = &shard->broker->options;
    const struct esk_slice name = esk_consumer_group_name(state);
    if (options->is_offsets_retention_chosen || !can_expire(commit) || commit->retention_ms > 0 ||
        keeps_commits(shard, state) || state->membership.member_count > 0 ||
        eski_has_classic_members(eski_consumer_group_find(shard, name))) {
        return false;
    }
    int64_t now_ms = esk_coordinator_term_time_ms(
        shard, esk_offsets_partition(name, options->offset_partitions));
    return now_ms - ESK_MAX(state->metadata_ms, commit->time_ms) >=
           (int64_t)options->offsets_retention_ms;
}

/* --- Choosing the groups that make room --- */

struct idle_group {
    const struct esk_consumer_group_state *state;
    int64_t idle_ms;
    size_t bytes; /* The memory that its eviction frees. */
    uint32_t partition;
};

struct idle_groups {
    const struct esk_broker_shard *shard;
    uint32_t partition;
    struct esk_buffer all; /* An array of struct idle_group. */
};

/* Adds the group if it has dormant commits, and no commit that is more recent than those can be. */
static void add_if_idle(void *context, const struct esk_consumer_group_state *state) {
    struct idle_groups *idle = context;
    struct esk_committed newest = {.time_ms = state->metadata_ms,
                                   .retention_ms = ESK_COMMIT_EXPIRES};
    size_t bytes = 0, count = 0;
    for (size_t i = 0; i < state->commits.count; i++) {
        const struct esk_committed *commit = &state->commits.items[i];
        newest.time_ms = ESK_MAX(newest.time_ms, commit->time_ms);
        if (can_expire(commit) && commit->retention_ms <= 0) {
            bytes += sizeof(*commit) + commit->metadata.size;
            count++;
        }
    }
    if (count > 0 && esk_commit_is_dormant(idle->shard, state, &newest)) {
        const struct idle_group group = {
            .state = state,
            .idle_ms = esk_coordinator_term_time_ms(idle->shard, idle->partition) - newest.time_ms,
            .bytes = bytes + (count == state->commits.count ? ESK_GROUP_BYTES : 0),
            .partition = idle->partition};
        esk_buffer_append(&idle->all, &group, sizeof(group));
    }
}

static int compare_idle_times(const void *a, const void *b) {
    const struct idle_group *left = a;
    const struct idle_group *right = b;
    return left->idle_ms != right->idle_ms ? (left->idle_ms > right->idle_ms ? -1 : 1)
                                           : strcmp(left->state->name, right->state->name);
}

/* All of the shard's offset partitions share the memory, so the groups of all are ranked. Those of
 * the other partitions go in their own scans. */
static void choose_evicted(struct sweep *sweep) {
    struct esk_broker_shard *shard = sweep->shard;
    const struct esk_limit_usage memory = eski_consumer_group_memory(shard);
    uint64_t excess_bytes = memory.used - ESK_MIN(memory.used, memory.max / 2);
    struct idle_groups idle = {.shard = shard};
    if (excess_bytes == 0 || !esk_coordinator_term_is_active(shard, sweep->partition)) {
        return;
    }
    for (; idle.partition < shard->broker->options.offset_partitions; idle.partition++) {
        if (esk_coordinator_term_is_active(shard, idle.partition)) {
            esk_offsets_each(shard->owned->offsets[idle.partition], add_if_idle, &idle);
        }
    }
    struct idle_group *groups = (void *)idle.all.data;
    const size_t count = idle.all.size / sizeof(*groups);
    if (count > 0) {
        qsort(groups, count, sizeof(*groups), compare_idle_times);
    }
    for (size_t i = 0; i < count && excess_bytes > 0; i++) {
        excess_bytes -= ESK_MIN(excess_bytes, groups[i].bytes);
        if (groups[i].partition == sweep->partition) {
            esk_map_put(&sweep->evicted, esk_consumer_group_name(groups[i].state), sweep);
        }
    }
    esk_buffer_fini(&idle.all);
}

/* --- Scanning an offset partition --- */

/* Returns whether an expired commit of an empty group stays. It does while its log start is
 * unknown.
 */
static bool outlasts_retention(struct sweep *sweep, const struct esk_consumer_group_state *state,
                               const struct esk_committed *commit) {
    const struct esk_topic *topic = esk_catalogue_topic(&sweep->shard->catalogue, commit->topic);
    if (!esk_commit_is_dormant(sweep->shard, state, commit) || topic == nullptr || topic->deleted ||
        commit->partition >= topic->groups.count ||
        esk_committed_position(commit) == ESK_NO_COMMIT) {
        return false;
    }
    uint64_t group_id = esk_partition_group(&topic->groups, commit->partition);
    size_t position = (uintptr_t)esk_u64_map_get(&sweep->positions, group_id);
    if (sweep->has_log_starts) {
        const struct esk_offset_query *query =
            position > 0 ? &sweep->log_starts.items[position - 1] : nullptr;
        return query == nullptr || query->err != ESK_OK || commit->offset >= query->start_offset;
    }
    if (position == 0) {
        const struct esk_offset_query query = {.topic = esk_slice(topic->name, topic->name_size),
                                               .partition = commit->partition,
                                               .kind = ESK_OFFSET_START};
        esk_buffer_append(&sweep->queries, &query, sizeof(query));
        esk_u64_map_put(&sweep->positions, group_id, (void *)(uintptr_t)++sweep->log_starts.count);
    }
    return true;
}

/* The retention of a mirrored commit begins with the first scan after its topic's promotion. */
static bool begins_retention(const struct sweep *sweep, const struct esk_committed *commit) {
    if (esk_committed_origin(commit) != ESK_COMMIT_MIRRORED) {
        return false;
    }
    const struct esk_topic *topic = esk_catalogue_topic(&sweep->shard->catalogue, commit->topic);
    return topic != nullptr && !esk_topic_is_following(topic);
}

static void removed(struct esk_submit *submit, enum esk_err) {
    struct removal *removal = ESK_CONTAINER(submit, struct removal, submit);
    eski_operation_end(removal->group->coordinator->shard);
    removal->group->commits_out--;
    /* A former owner's commit waits for all of its group's entries (commit_batch.c). */
    eski_coordinator_ops_resume(&removal->group->coordinator->suspended_commits);
    eski_consumer_group_release_if_idle(removal->group);
    free(removal);
}

/* Submits an entry on behalf of the group, and takes the payload. */
static void submit_entry(struct sweep *sweep, struct esk_slice name, struct esk_block *payload) {
    struct eski_consumer_group *group =
        eski_consumer_group_obtain(sweep->shard, name, sweep->partition);
    struct removal *removal = esk_alloc(sizeof(*removal));
    removal->group = group;
    removal->submit = (struct esk_submit){
        .kind = ESK_ENTRY_OFFSETS,
        .strict = true,
        .block = payload,
        .done = removed,
    };
    group->commits_out++;
    sweep->acted++;
    eski_operation_begin(sweep->shard);
    esk_partition_submit(eski_offsets_log(sweep->shard, sweep->partition), &removal->submit);
}

/* Returns whether the group has members, and their subscriptions are known and not changing. */
static bool has_settled_members(const struct esk_consumer_group_state *state,
                                const struct eski_consumer_group *group) {
    if (group == nullptr || group->busy || group->deleting || group->is_converting) {
        return false;
    }
    if (!eski_has_classic_members(group)) {
        return state->membership.member_count > 0 &&
               esk_group_metadata_of(&state->membership).streams_status == ESK_STREAMS_STATUS_NONE;
    }
    return group->classic->phase == ESK_GROUP_STABLE &&
           esk_slice_equal(esk_buffer_slice(&group->classic->protocol_type),
                           esk_slice_text(ESK_CONSUMER_PROTOCOL_TYPE)) &&
           eski_classic_subscriptions_are_valid(group->classic);
}

/* Adds the topics that members name but are not assigned, because they may not read them now. */
static void add_named_topics(const struct esk_broker_shard *shard,
                             const struct esk_membership *membership, struct esk_u64_map *topics) {
    for (uint32_t m = 0; m < membership->member_count; m++) {
        struct esk_slice names =
            esk_member_state_of(&membership->members[m]).attributes[ESK_ATTRIBUTE_TOPICS];
        for (struct esk_slice name; esk_texts_next(&names, &name);) {
            struct esk_topic *topic = esk_topic_or_view_named(shard, name);
            if (topic != nullptr) {
                esk_u64_map_put(topics, topic->topic_id, topic);
            }
        }
    }
}

static void sweep_running_group(struct sweep *sweep, const struct esk_consumer_group_state *state,
                                const struct eski_consumer_group *group) {
    int64_t started_ms = sweep->shard->owned->offsets[sweep->partition]->expiry_started_ms;
    struct esk_u64_map subscribed;
    struct esk_buffer expired = {0};
    size_t count = 0;
    esk_u64_map_init(&subscribed);
    eski_consumer_group_subscribed_topics(sweep->shard, state, group, &subscribed);
    add_named_topics(sweep->shard, &state->membership, &subscribed);
    for (size_t i = 0; i < state->commits.count && count < COMMITS_PER_ENTRY; i++) {
        struct esk_committed commit = state->commits.items[i];
        if (esk_u64_map_get(&subscribed, commit.topic) == nullptr &&
            (started_ms == 0 ? can_expire(&commit) : is_expired(sweep, &commit, started_ms))) {
            commit.metadata = esk_slice("", 0);
            esk_buffer_append(&expired, &commit, sizeof(commit));
            count++;
        }
    }
    struct esk_slice name = esk_consumer_group_name(state);
    if (count > 0) {
        submit_entry(sweep, name,
                     started_ms == 0
                         ? esk_offsets_expiry_started_payload(sweep->now_ms)
                         : esk_offsets_expired_payload(name, (const void *)expired.data, count));
    }
    esk_buffer_fini(&expired);
    esk_u64_map_fini(&subscribed);
}

static void sweep_empty_group(struct sweep *sweep, const struct esk_consumer_group_state *state) {
    struct esk_slice name = esk_consumer_group_name(state);
    struct esk_buffer changes;
    esk_buffer_init(&changes);
    size_t count = 0, expired_count = 0, metadata_bytes = 0;
    const bool is_evicted = esk_map_get(&sweep->evicted, name) != nullptr;
    for (size_t i = 0; i < state->commits.count; i++) {
        const struct esk_committed *commit = &state->commits.items[i];
        bool expires =
            is_expired(sweep, commit, commit->retention_ms > 0 ? 0 : state->metadata_ms) &&
            (is_evicted || !outlasts_retention(sweep, state, commit));
        expired_count += expires;
        if (count == COMMITS_PER_ENTRY) {
            continue;
        }
        if (expires) {
            const struct esk_committed change = {
                .topic = commit->topic, .partition = commit->partition, .offset = ESK_NO_COMMIT};
            esk_buffer_append(&changes, &change, sizeof(change));
            count++;
        } else if (metadata_bytes < METADATA_BYTES_PER_ENTRY && begins_retention(sweep, commit)) {
            struct esk_committed change = *commit;
            esk_committed_set_origin(&change, ESK_COMMIT_PROMOTED);
            change.time_ms = sweep->now_ms;
            esk_buffer_append(&changes, &change, sizeof(change));
            metadata_bytes += change.metadata.size;
            count++;
        }
    }
    bool has_been_idle = sweep->now_ms - state->metadata_ms >= (int64_t)round_ms(sweep->shard);
    if (expired_count == state->commits.count && has_been_idle) {
        sweep->acted++;
        eski_consumer_group_delete_idle(
            eski_consumer_group_obtain(sweep->shard, name, sweep->partition));
    } else if (count > 0) {
        submit_entry(sweep, name,
                     esk_offsets_commit_payload(name, (const void *)changes.data, count));
    }
    esk_buffer_fini(&changes);
}

/* Drops the source's positions on topics that no longer follow it. Returns whether it had any. */
static bool forget_source(struct sweep *sweep, const struct esk_consumer_group_state *state) {
    ESK_CLEANUP(esk_buffer_fini) struct esk_buffer changes = {};
    size_t count = 0;
    for (size_t i = 0; i < state->source_commits.count && count < COMMITS_PER_ENTRY; i++) {
        const struct esk_committed *row = &state->source_commits.items[i];
        if (begins_retention(sweep, row)) {
            struct esk_committed change = {
                .topic = row->topic, .partition = row->partition, .offset = ESK_NO_COMMIT};
            esk_committed_set_tracked(&change);
            esk_buffer_append(&changes, &change, sizeof(change));
            count++;
        }
    }
    if (count > 0) {
        const struct esk_slice name = esk_consumer_group_name(state);
        submit_entry(sweep, name, esk_offsets_copy_payload(name, (void *)changes.data, count));
    }
    return count > 0;
}

static void sweep_group(void *context, const struct esk_consumer_group_state *state) {
    struct sweep *sweep = context;
    const struct eski_consumer_group *group =
        eski_consumer_group_find(sweep->shard, esk_consumer_group_name(state));
    if (sweep->acted == GROUPS_PER_ITERATION || forget_source(sweep, state) ||
        keeps_commits(sweep->shard, state)) {
        return;
    }
    if (state->membership.member_count == 0 &&
        (group == nullptr || eski_consumer_group_is_idle(group))) {
        sweep_empty_group(sweep, state);
    } else if (has_settled_members(state, group)) {
        sweep_running_group(sweep, state, group);
    }
}

static void scan(struct sweep *sweep) {
    struct esk_broker_shard *shard = sweep->shard;
    if (!shard->stopping && esk_coordinator_term_is_active(shard, sweep->partition)) {
        sweep->now_ms = esk_partition_time_ms(eski_offsets_log(shard, sweep->partition));
        esk_offsets_each(shard->owned->offsets[sweep->partition], sweep_group, sweep);
    }
}

static void end_sweep(struct sweep *sweep) {
    if (!sweep->shard->stopping) {
        eski_expiry_arm(sweep->shard->owned->coordinator);
    }
    esk_buffer_fini(&sweep->queries);
    esk_u64_map_fini(&sweep->positions);
    free(sweep);
}

static void on_log_starts(struct esk_offset_queries *queries) {
    struct sweep *sweep = ESK_CONTAINER(queries, struct sweep, log_starts);
    sweep->has_log_starts = true;
    scan(sweep);
    end_sweep(sweep);
}

static void sweep_next(struct esk_timer *timer) {
    struct eski_group_coordinator *coordinator =
        ESK_CONTAINER(timer, struct eski_group_coordinator, expiry_timer);
    struct esk_broker_shard *shard = coordinator->shard;
    struct sweep *sweep = esk_alloc(sizeof(*sweep));
    *sweep = (struct sweep){.shard = shard,
                            .partition = coordinator->expiry_turns++ %
                                         shard->broker->options.offset_partitions,
                            .log_starts.done = on_log_starts};
    esk_u64_map_init(&sweep->positions);
    choose_evicted(sweep);
    scan(sweep);
    esk_map_fini(&sweep->evicted); /* A group may return before the second scan. */
    esk_map_init(&sweep->evicted);
    if (sweep->log_starts.count == 0) {
        end_sweep(sweep);
        return;
    }
    sweep->log_starts.items = (void *)sweep->queries.data;
    esk_broker_query_offsets(shard, &sweep->log_starts);
}

void eski_expiry_arm(struct eski_group_coordinator *coordinator) {
    struct esk_broker_shard *shard = coordinator->shard;
    uint64_t pause_ns = round_ms(shard) * ESK_NS_PER_MS / shard->broker->options.offset_partitions;
#ifdef ESK_TEST_HOOKS
    pause_ns = getenv("ESKER_QUICK_EXPIRY") != nullptr ? 10 * ESK_NS_PER_MS : pause_ns;
#endif
    coordinator->expiry_timer.run = sweep_next;
    esk_timer_start(shard->loop, &coordinator->expiry_timer,
                    esk_loop_now_ns(shard->loop) + pause_ns);
}
