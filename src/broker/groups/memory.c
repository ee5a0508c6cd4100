/* SPDX-License-Identifier: Apache-2.0 */
/* A shard's memory budgets for groups. They are checked before an entry is submitted and never when
 * it is applied, so a data directory opens under any --memory. */
#include "broker/groups/coordinator_private.h"

struct group_bytes {
    size_t stored, staged, member_states, assignments;
};

static struct group_bytes count_bytes(const struct esk_broker_shard *shard) {
    struct group_bytes bytes = {0};
    for (uint32_t i = 0; i < shard->broker->options.offset_partitions; i++) {
        const struct esk_offsets *offsets = shard->owned->offsets[i];
        if (offsets != nullptr) {
            bytes.stored += offsets->bytes;
            bytes.staged += offsets->staged.bytes;
            bytes.member_states += offsets->member_state_bytes;
            bytes.assignments += offsets->assignment_bytes;
        }
    }
    return bytes;
}

static bool check_fits(enum esk_limit limit, uint64_t bytes, uint64_t bytes_max) {
    if (bytes > bytes_max) {
        esk_limit_refuse(limit);
    }
    return bytes <= bytes_max;
}

struct esk_limit_usage eski_consumer_group_memory(const struct esk_broker_shard *shard) {
    const struct group_bytes bytes = count_bytes(shard);
    return (struct esk_limit_usage){bytes.stored + bytes.staged,
                                    shard->broker->budgets.group_bytes};
}

static void add_schedules(void *bytes, const struct esk_consumer_group_state *group) {
    *(uint64_t *)bytes += esk_stored_schedules_bytes(&group->schedules);
}

struct esk_limit_usage eski_delayed_job_memory(const struct esk_broker_shard *shard) {
    struct esk_limit_usage usage = {0, shard->broker->budgets.group_bytes / 2};
    for (uint32_t i = 0; i < shard->broker->options.offset_partitions; i++) {
        if (shard->owned->offsets[i] != nullptr) {
            esk_offsets_each(shard->owned->offsets[i], add_schedules, &usage.used);
        }
    }
    return usage;
}

/* Member states and assignments each have a budget of this size. The larger usage is reported. */
struct esk_limit_usage eski_assignment_memory(const struct esk_broker_shard *shard) {
    const struct group_bytes bytes = count_bytes(shard);
    return (struct esk_limit_usage){ESK_MAX(bytes.member_states, bytes.assignments),
                                    shard->broker->budgets.group_bytes / 2};
}

bool eski_groups_have_room(const struct esk_broker_shard *shard, size_t bytes) {
    const struct esk_limit_usage usage = eski_consumer_group_memory(shard);
    return check_fits(ESK_LIMIT_GROUP_MEMORY, usage.used + bytes, usage.max);
}

static size_t rows_bytes(const struct esk_commits *rows) {
    return rows->count * sizeof(*rows->items) + rows->metadata_bytes;
}

bool eski_group_growth_fits(const struct esk_broker_shard *shard,
                            const struct esk_consumer_group_state *state, size_t bytes) {
    const struct esk_limit_usage usage = eski_consumer_group_memory(shard);
    if (state == nullptr) {
        return usage.used + bytes <= usage.max;
    }
    size_t own = rows_bytes(&state->commits) + rows_bytes(&state->windows) +
                 rows_bytes(&state->window_indexes);
    return own + bytes <= esk_limit_holder_max(usage, own);
}

bool eski_group_has_room(const struct esk_broker_shard *shard,
                         const struct esk_consumer_group_state *state, size_t bytes) {
    bool fits = eski_group_growth_fits(shard, state, bytes);
    if (!fits) {
        esk_limit_refuse(ESK_LIMIT_GROUP_MEMORY);
    }
    return fits;
}

bool eski_staged_commits_have_room(const struct esk_broker_shard *shard, size_t bytes) {
    const struct esk_limit_usage usage = {count_bytes(shard).staged,
                                          shard->broker->budgets.group_bytes};
    return usage.used == 0 ||
           check_fits(ESK_LIMIT_GROUP_MEMORY, bytes, esk_limit_holder_max(usage, 0));
}

struct esk_limit_usage eski_member_state_memory(const struct esk_broker_shard *shard) {
    return (struct esk_limit_usage){count_bytes(shard).member_states,
                                    shard->broker->budgets.group_bytes / 2};
}

bool eski_assignments_have_room(const struct esk_broker_shard *shard) {
    return check_fits(ESK_LIMIT_ASSIGNMENT_MEMORY, count_bytes(shard).assignments,
                      shard->broker->budgets.group_bytes / 2);
}
