/* SPDX-License-Identifier: Apache-2.0 */
/* Expires the commits of Kafka clients, and deletes groups that have nothing else left. Each time
 * the timer fires, the shard scans one offset partition. Only idle groups are considered, so the
 * resulting entry precedes any commit that the scan did not see.
 *
 * Times come from the offset partition's clock, so changing the system clock expires nothing. A
 * failed removal is retried by the next scan. */
#include "base/time_units.h"
#include "broker/groups/coordinator_private.h"

#include <stdlib.h>

/* The longest period in which all offset partitions are scanned once for expired commits; Kafka's
 * default. */
#define ROUND_MS_MAX 600000
#define GROUPS_PER_ITERATION 1000 /* The most groups for which one scan writes an entry. */
#define COMMITS_PER_ENTRY 100000

struct sweep {
    struct esk_broker_shard *shard;
    uint32_t partition;
    int64_t now_ms;
    unsigned acted;
};

struct removal {
    struct esk_submit submit;
    struct eski_consumer_group *group;
};

static uint64_t round_ms(const struct esk_broker_shard *shard) {
    uint64_t retention_ms = shard->broker->options.offsets_retention_ms;
    return retention_ms < ROUND_MS_MAX ? retention_ms : ROUND_MS_MAX;
}

static bool is_expired(const struct sweep *sweep, const struct esk_consumer_group_state *state,
                       const struct esk_committed *commit) {
    if (commit->retention_ms != ESK_COMMIT_EXPIRES) {
        return commit->retention_ms > 0 && sweep->now_ms - commit->time_ms >= commit->retention_ms;
    }
    int64_t since_ms = state->metadata_ms > commit->time_ms ? state->metadata_ms : commit->time_ms;
    return sweep->now_ms - since_ms >= (int64_t)sweep->shard->broker->options.offsets_retention_ms;
}

static void removed(struct esk_submit *submit, enum esk_err err) {
    struct removal *removal = ESK_CONTAINER(submit, struct removal, submit);
    (void)err;
    eski_operation_end(removal->group->coordinator->shard);
    removal->group->commits_out--;
    eski_consumer_group_release_if_idle(removal->group);
    free(removal);
}

static void remove_commits(const struct sweep *sweep, struct eski_consumer_group *group,
                           const struct esk_committed *changes, size_t count) {
    struct removal *removal = esk_alloc(sizeof(*removal));
    removal->group = group;
    removal->submit = (struct esk_submit){
        .kind = ESK_ENTRY_OFFSETS,
        .strict = true,
        .block = esk_offsets_commit_payload(eski_consumer_group_name(group), changes, count),
        .done = removed,
    };
    group->commits_out++;
    eski_operation_begin(sweep->shard);
    esk_partition_submit(eski_offsets_log(sweep->shard, sweep->partition), &removal->submit);
}

static void sweep_group(void *context, const struct esk_consumer_group_state *state) {
    struct sweep *sweep = context;
    struct esk_slice name = esk_consumer_group_name(state);
    const struct eski_consumer_group *group = eski_consumer_group_find(sweep->shard, name);
    bool was_http_last = state->generation > 0 && state->classic_metadata == NULL &&
                         state->membership.group_metadata == NULL;
    if (was_http_last || state->is_queue || state->membership.member_count > 0 ||
        (group != NULL && !eski_consumer_group_is_idle(group)) ||
        sweep->acted == GROUPS_PER_ITERATION) {
        return;
    }
    struct esk_buffer changes;
    esk_buffer_init(&changes);
    size_t count = 0;
    for (size_t i = 0; i < state->commits.count && count < COMMITS_PER_ENTRY; i++) {
        const struct esk_committed *commit = &state->commits.items[i];
        if (is_expired(sweep, state, commit)) {
            const struct esk_committed change = {
                .topic = commit->topic, .partition = commit->partition, .offset = ESK_NO_COMMIT};
            esk_buffer_append(&changes, &change, sizeof(change));
            count++;
        }
    }
    bool has_been_idle = sweep->now_ms - state->metadata_ms >= (int64_t)round_ms(sweep->shard);
    if (count == state->commits.count && has_been_idle) {
        sweep->acted++;
        eski_consumer_group_delete_idle(
            eski_consumer_group_obtain(sweep->shard, name, sweep->partition));
    } else if (count > 0) {
        sweep->acted++;
        remove_commits(sweep, eski_consumer_group_obtain(sweep->shard, name, sweep->partition),
                       (const void *)changes.data, count);
    }
    esk_buffer_fini(&changes);
}

static void sweep_next(struct esk_timer *timer) {
    struct eski_group_coordinator *coordinator =
        ESK_CONTAINER(timer, struct eski_group_coordinator, expiry_timer);
    struct esk_broker_shard *shard = coordinator->shard;
    uint32_t partition = coordinator->expiry_turns++ % shard->broker->options.offset_partitions;
    if (esk_coordinator_term_is_active(shard, partition)) {
        struct sweep sweep = {shard, partition,
                              esk_partition_time_ms(eski_offsets_log(shard, partition)), 0};
        esk_offsets_each(shard->offsets[partition], sweep_group, &sweep);
    }
    eski_expiry_arm(coordinator);
}

void eski_expiry_arm(struct eski_group_coordinator *coordinator) {
    struct esk_broker_shard *shard = coordinator->shard;
    uint64_t pause_ns = round_ms(shard) * ESK_NS_PER_MS / shard->broker->options.offset_partitions;
    coordinator->expiry_timer.run = sweep_next;
    esk_timer_start(shard->loop, &coordinator->expiry_timer,
                    esk_loop_now_ns(shard->loop) + pause_ns);
}
