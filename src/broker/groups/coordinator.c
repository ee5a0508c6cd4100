/* SPDX-License-Identifier: Apache-2.0 */
/* The coordinator of the groups in a shard's offset partitions: the in-memory part of each group,
 * its queue of changes, and the start and end of coordinator terms. */
#include "broker/groups/server_assigned_private.h"

#include "base/assert.h"
#include "broker/groups/dismissal_private.h"

#include <stdlib.h>

/* --- The in-memory state of consumer groups --- */

struct eski_consumer_group *eski_consumer_group_find(const struct esk_broker_shard *shard,
                                                     struct esk_slice name) {
    return esk_map_get(&shard->owned->coordinator->groups, name);
}

struct eski_consumer_group *eski_consumer_group_obtain(struct esk_broker_shard *shard,
                                                       struct esk_slice name, uint32_t partition) {
    struct eski_consumer_group *group = eski_consumer_group_find(shard, name);
    if (group == nullptr) {
        group = esk_alloc_zeroed(1, sizeof(*group) + name.size);
        group->coordinator = shard->owned->coordinator;
        group->partition = partition;
        group->name_size = name.size;
        memcpy(group->name, name.data, name.size);
        esk_u64_map_init(&group->sessions);
        esk_list_init(&group->queue);
        esk_rebalance_history_init(&group->history, &group->coordinator->histories);
        esk_map_put(&shard->owned->coordinator->groups, name, group);
    }
    return group;
}

static void group_destroy(struct eski_consumer_group *group) {
    eski_member_sessions_drop(group, nullptr);
    esk_u64_map_fini(&group->sessions);
    eski_dismissals_destroy(group->dismissals);
    if (group->classic != nullptr) {
        eski_classic_destroy(group);
    }
    esk_rebalance_history_fini(&group->history);
    free(group);
}

void eski_consumer_group_enqueue_internal(struct eski_consumer_group *group,
                                          enum eski_member_action action, uint64_t member_id) {
    struct eski_member_job *job = esk_alloc_zeroed(1, sizeof(*job));
    job->action = action;
    job->group = eski_consumer_group_name(group);
    job->member_id = member_id;
    eski_consumer_group_enqueue(group, job);
}

void eski_consumer_group_delete_idle(struct eski_consumer_group *group) {
    ESK_ASSERT(eski_consumer_group_is_idle(group));
    group->deleting = true; /* Defer other operations even before the queued deletion starts. */
    eski_consumer_group_enqueue_internal(group, ESKI_GROUP_DELETE, 0);
}

void eski_consumer_group_check_topic_growth(struct eski_consumer_group *group) {
    const struct esk_consumer_group_state *state = eski_consumer_group_get_state(group);
    const struct esk_catalogue *catalogue = &group->coordinator->shard->catalogue;
    for (uint32_t t = 0; state != nullptr && t < state->membership.topic_count; t++) {
        const struct esk_group_topic *read = &state->membership.topics[t];
        const struct esk_topic *topic = esk_catalogue_topic(catalogue, read->id);
        if (topic != nullptr && !topic->deleted && topic->partition_count > read->partition_count) {
            eski_consumer_group_enqueue_internal(group, ESKI_REBALANCE, 0);
            return;
        }
    }
}

/* --- A group's queue of membership changes --- */

static void run_queue(struct esk_mail *mail) {
    eski_consumer_group_run_next(ESK_CONTAINER(mail, struct eski_consumer_group, mail));
}

void eski_consumer_group_enqueue(struct eski_consumer_group *group, struct eski_member_job *job) {
    esk_list_append(&group->queue, &job->link);
    if (!group->busy) {
        group->busy = true;
        eski_operation_begin(group->coordinator->shard);
        eski_post(group->coordinator->shard, &group->mail, run_queue);
    }
}

/* Frees an idle group that never had members or was deleted. Other groups stay in memory, because
 * their rebalance count is still reported. */
void eski_consumer_group_release_if_idle(struct eski_consumer_group *group) {
    const struct esk_consumer_group_state *state = eski_consumer_group_get_state(group);
    if (eski_consumer_group_is_idle(group) && (state == nullptr || state->generation == 0)) {
        ESK_ASSERT(group->sessions.count == 0 || !eski_consumer_group_is_coordinated(group));
        esk_map_remove(&group->coordinator->groups, eski_consumer_group_name(group));
        group_destroy(group);
    }
}

void eski_consumer_group_run_next(struct eski_consumer_group *group) {
    ESK_ASSERT(esk_executor_is_current(&group->coordinator->shard->loop->executor));
    struct esk_link *first = esk_list_first(&group->queue);
    if (first == nullptr) {
        group->busy = false;
        eski_operation_end(group->coordinator->shard);
        eski_consumer_group_release_if_idle(group);
    } else if (ESK_CONTAINER(first, struct eski_member_job, link)->action == ESKI_GROUP_DELETE) {
        eski_consumer_group_delete_start(group);
    } else {
        eski_rebalance_start(group);
    }
}

bool eski_group_coordinator_defer_op(struct esk_broker_shard *shard, struct esk_slice name,
                                     struct esk_mail *mail) {
    struct eski_consumer_group *group = eski_consumer_group_find(shard, name);
    if (group == nullptr || !(group->deleting || group->is_converting)) {
        return false;
    }
    mail->next = group->waiting;
    group->waiting = mail;
    return true;
}

void eski_consumer_group_resume_ops(struct eski_consumer_group *group) {
    struct esk_mail *waiting = group->waiting;
    struct esk_mail *in_order = nullptr;
    group->waiting = nullptr;
    while (waiting != nullptr) {
        struct esk_mail *next = waiting->next;
        waiting->next = in_order;
        in_order = waiting;
        waiting = next;
    }
    while (in_order != nullptr) {
        struct esk_mail *next = in_order->next;
        esk_post(&group->coordinator->shard->loop->executor, in_order);
        in_order = next;
    }
}

/* --- Life cycle of the group coordinator and its terms --- */

static void load_group(void *context, const struct esk_consumer_group_state *state) {
    struct esk_broker_shard *shard = context;
    struct esk_slice name = esk_consumer_group_name(state);
    uint32_t partition = esk_offsets_partition(name, shard->broker->options.offset_partitions);
    struct esk_reader classic_metadata = esk_reader(esk_consumer_group_classic_metadata(state));
    if (esk_classic_metadata_read_head(&classic_metadata).member_count > 0) {
        eski_classic_restore(eski_consumer_group_obtain(shard, name, partition));
    } else if (state->membership.member_count > 0) {
        struct eski_consumer_group *group = eski_consumer_group_obtain(shard, name, partition);
        eski_member_sessions_sync(group);
        /* A topic may have been deleted just before the previous term ended. */
        eski_consumer_group_enqueue_internal(group, ESKI_REBALANCE, 0);
    }
}

static void begin_term(struct esk_broker_shard *shard, uint32_t partition) {
    esk_offsets_each(shard->owned->offsets[partition], load_group, shard);
}

static bool end_term(struct esk_broker_shard *shard, uint32_t partition) {
    struct esk_map *groups = &shard->owned->coordinator->groups;
    struct eski_consumer_group **idle =
        esk_alloc(groups->count * sizeof(struct eski_consumer_group *));
    size_t count = 0;
    size_t position = 0;
    void *value;
    bool is_over = true;
    while (esk_map_next(groups, &position, nullptr, &value)) {
        struct eski_consumer_group *group = value;
        if (group->partition != partition) {
            continue;
        }
        eski_member_sessions_drop(group, nullptr);
        eski_classic_abandon(group);
        if (eski_consumer_group_is_idle(group)) {
            idle[count++] = group;
        } else {
            is_over = false;
        }
    }
    while (count-- > 0) {
        esk_map_remove(groups, eski_consumer_group_name(idle[count]));
        group_destroy(idle[count]);
    }
    free(idle);
    return is_over;
}

void eski_group_coordinator_start(struct esk_broker_shard *shard) {
    eski_expiry_arm(shard->owned->coordinator);
}

void eski_group_coordinator_on_topic_deleted(struct esk_broker_shard *shard, uint32_t partition) {
    size_t position = 0;
    void *value;
    while (esk_map_next(&shard->owned->coordinator->groups, &position, nullptr, &value)) {
        struct eski_consumer_group *group = value;
        const struct esk_consumer_group_state *state = eski_consumer_group_get_state(group);
        if (group->partition == partition && state != nullptr && !group->deleting &&
            state->membership.member_count > 0 && state->generation != group->generation) {
            group->generation = state->generation;
            /* The rebalance round may write nothing, but the members must still be notified. */
            group->revision++;
            group->rebalances++;
            esk_rebalance_history_add(&group->history,
                                      &(struct esk_rebalance_event){
                                          .cause = ESK_REBALANCE_TOPICS_CHANGED,
                                          .time_ms = esk_coordinator_term_time_ms(shard, partition),
                                          .generation = state->generation - 1});
            eski_consumer_group_enqueue_internal(group, ESKI_REBALANCE, 0);
        }
    }
}

void eski_group_coordinator_on_topic_grown(struct esk_broker_shard *shard) {
    size_t position = 0;
    void *group;
    while (esk_map_next(&shard->owned->coordinator->groups, &position, nullptr, &group)) {
        eski_consumer_group_check_topic_growth(group);
    }
}

void eski_group_coordinator_init(struct esk_broker_shard *shard) {
    struct eski_group_coordinator *coordinator = esk_alloc_zeroed(1, sizeof(*coordinator));
    coordinator->shard = shard;
    coordinator->timer.run = eski_member_sessions_expire;
    coordinator->classic_host = (struct esk_classic_host){
        .answer = eski_classic_answer,
        .on_event = eski_classic_add_event,
        .initial_delay_ms = shard->broker->options.group_initial_delay_ms,
        /* The stored classic metadata takes the other half of the budget. */
        .bytes_max = shard->broker->budgets.group_bytes / 2,
    };
    esk_rebalance_budget_init(&coordinator->histories, shard->broker->budgets.group_bytes / 8);
    esk_map_init(&coordinator->groups);
    esk_map_init(&coordinator->blocking_ops);
    esk_list_init(&coordinator->suspended_commits);
    esk_deadlines_init(&coordinator->deadlines);
    shard->owned->coordinator = coordinator;
    static const struct esk_coordinator_ops coordinator_ops = {begin_term, end_term};
    esk_coordinator_register(shard->broker, &coordinator_ops);
}

void eski_group_coordinator_stop(struct esk_broker_shard *shard) {
    esk_timer_stop(shard->loop, &shard->owned->coordinator->timer);
    shard->owned->coordinator->timer_due_ns = 0;
    esk_timer_stop(shard->loop, &shard->owned->coordinator->expiry_timer);
    size_t position = 0;
    void *value;
    while (esk_map_next(&shard->owned->coordinator->groups, &position, nullptr, &value)) {
        struct eski_consumer_group *group = value;
        if (group->classic != nullptr) {
            eski_classic_stop(group);
        }
    }
}

void eski_group_coordinator_fini(struct esk_broker_shard *shard) {
    struct eski_group_coordinator *coordinator = shard->owned->coordinator;
    if (coordinator == nullptr) {
        return;
    }
    size_t position = 0;
    void *group;
    while (esk_map_next(&coordinator->groups, &position, nullptr, &group)) {
        group_destroy(group);
    }
    esk_map_fini(&coordinator->groups);
    esk_map_fini(&coordinator->new_groups);
    esk_map_fini(&coordinator->blocking_ops);
    esk_deadlines_fini(&coordinator->deadlines);
    esk_topic_directory_release(coordinator->directory);
    free(coordinator);
    shard->owned->coordinator = nullptr;
}
