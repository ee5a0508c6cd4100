/* SPDX-License-Identifier: Apache-2.0 */
/* Resets the offsets of an offset partition's groups on one topic. A member keeps its position in
 * memory, and its next commit would undo the reset. The members of a group that reads the topic are
 * therefore dismissed. They are fenced in the loop iteration that submits the reset, so every
 * commit that they made precedes the reset in the log, and every new assignment follows it.
 * A queue's call batches are computed from the applied state, so none runs while the reset is in
 * flight.
 *
 * The callbacks stand for this sequential code:
 *
 *   while a group is being converted: wait                    // begin
 *   dismiss the members, and await the commit of the entries  // begin, on_committed
 *   dismiss the members whose joins were in flight            // on_committed
 *   while a dismissal is not durable: wait                    // await_dismissals
 *
 * A failure may leave a part in effect. Repeating the reset is harmless. */
#include "broker/groups/topic_reset.h"

#include "broker/groups/dismissal_private.h"
#include "broker/rpc/rpc.h"
#include "broker/watches/log_watch.h"
#include "groups/consumer_protocol.h"

#include <stdlib.h>

#define POLL_MS 2

struct reset_job {
    struct esk_broker_shard *shard;
    uint32_t partition;
    struct esk_topic_reset *reset;
    struct esk_timer timer;
    uint64_t deadline_ms;
    size_t entries_out;
    struct esk_buffer paused_queues; /* An array of struct eski_consumer_group *. */
    enum esk_err err; /* That of a failed entry, or of a group that cannot be reset. */
    bool must_wait;
};

struct reset_entry {
    struct esk_submit submit;
    struct reset_job *job;
};

static void finish(struct reset_job *job, enum esk_err err) {
    struct esk_topic_reset *reset = job->reset;
    eski_operation_end(job->shard);
    free(job);
    reset->done(reset, err);
}

/* Ends the job, and returns true, if this shard no longer coordinates the groups. */
static bool finish_if_deposed(struct reset_job *job) {
    if (!job->shard->stopping && esk_coordinator_term_is_active(job->shard, job->partition)) {
        return false;
    }
    finish(job, ESK_ERR_NOT_LEADER);
    return true;
}

static void visit_groups(struct reset_job *job,
                         void (*visit)(void *job, const struct esk_consumer_group_state *state)) {
    job->must_wait = false;
    esk_offsets_each(job->shard->owned->offsets[job->partition], visit, job);
}

static void run_later(struct reset_job *job, void (*step)(struct esk_timer *timer)) {
    if (eski_now_ms(job->shard) >= job->deadline_ms) {
        finish(job, esk_fail(job->reset->error, ESK_ERR_UNAVAILABLE,
                             "a group's members were not removed in time; repeat the reset"));
        return;
    }
    job->timer.run = step;
    esk_timer_start(job->shard->loop, &job->timer,
                    esk_loop_now_ns(job->shard->loop) + POLL_MS * ESK_NS_PER_MS);
}

static struct eski_consumer_group *group_of(const struct reset_job *job,
                                            const struct esk_consumer_group_state *state) {
    return eski_consumer_group_find(job->shard, esk_consumer_group_name(state));
}

static bool subscribes(const struct reset_job *job, const struct eski_consumer_group *group) {
    struct esk_u64_map topics = {0};
    if (group == nullptr || eski_is_queue(eski_consumer_group_get_state(group), group)) {
        return false;
    }
    eski_consumer_group_subscribed_topics(job->shard, eski_consumer_group_get_state(group), group,
                                          &topics);
    bool is_listed = esk_u64_map_get(&topics, job->reset->topic) != nullptr;
    esk_u64_map_fini(&topics);
    return is_listed;
}

/* --- After the entries are committed --- */

static void check_dismissal(void *context, const struct esk_consumer_group_state *state) {
    struct reset_job *job = context;
    const struct eski_consumer_group *group =
        esk_consumer_group_reads(state, job->reset->topic) ? group_of(job, state) : nullptr;
    job->must_wait |= group != nullptr && eski_dismissal_is_pending(group);
}

static void await_dismissals(struct esk_timer *timer) {
    struct reset_job *job = ESK_CONTAINER(timer, struct reset_job, timer);
    if (finish_if_deposed(job)) {
        return;
    }
    visit_groups(job, check_dismissal);
    if (job->must_wait) {
        run_later(job, await_dismissals);
    } else {
        finish(job, job->err);
    }
}

static void dismiss_latecomers(void *context, const struct esk_consumer_group_state *state) {
    struct reset_job *job = context;
    if (state->membership.member_count > 0 && esk_consumer_group_reads(state, job->reset->topic) &&
        subscribes(job, group_of(job, state))) {
        eski_members_dismiss(group_of(job, state));
    }
    /* A consumer that has read its commits meanwhile got those from before the reset. */
    eski_dismissal_note_reset(group_of(job, state), job->reset->topic);
}

static void resume_queues(struct reset_job *job) {
    struct eski_consumer_group **groups = (void *)job->paused_queues.data;
    for (size_t i = 0; i < job->paused_queues.size / sizeof(*groups); i++) {
        groups[i]->commits_out--;
        esk_log_watches_on_queue_change(job->shard, eski_consumer_group_name(groups[i]));
        eski_consumer_group_release_if_idle(groups[i]);
    }
    esk_buffer_fini(&job->paused_queues);
}

static void end_entry(struct reset_job *job) {
    if (--job->entries_out > 0) {
        return;
    }
    resume_queues(job);
    if (job->err != ESK_OK && job->err != ESK_ERR_CONFLICT) {
        finish(job, job->err);
    } else if (!finish_if_deposed(job)) {
        visit_groups(job, dismiss_latecomers);
        await_dismissals(&job->timer);
    }
}

static void on_committed(struct esk_submit *submit, enum esk_err err) {
    struct reset_entry *entry = ESK_CONTAINER(submit, struct reset_entry, submit);
    struct reset_job *job = entry->job;
    free(entry);
    if (err != ESK_OK) {
        job->err = eski_explain(err, job->reset->error);
    }
    end_entry(job);
}

/* --- Fencing the members and submitting the entries --- */

static void submit_entry(struct reset_job *job, struct esk_block *payload) {
    struct reset_entry *entry = esk_alloc(sizeof(*entry));
    entry->job = job;
    entry->submit = (struct esk_submit){
        .kind = ESK_ENTRY_OFFSETS, .strict = true, .block = payload, .done = on_committed};
    job->entries_out++;
    esk_coordinator_term_submit(job->shard, job->partition, &entry->submit);
}

/* Commits the start of every partition. Without a commit, a returning Kafka consumer would begin at
 * the log's end. The entry also drops the offsets that an open transaction has staged. */
static void commit_starts(struct reset_job *job, struct esk_slice group) {
    const struct esk_topic_reset *reset = job->reset;
    const struct esk_consumer_group_state *state =
        esk_offsets_group(job->shard->owned->offsets[job->partition], group);
    const int64_t now_ms = esk_coordinator_term_time_ms(job->shard, job->partition);
    char text[ESKI_MARK_BYTES];
    const struct esk_slice mark =
        eski_dismissal_make_mark(eski_consumer_group_find(job->shard, group), now_ms, text);
    struct esk_committed *commits = esk_alloc(reset->start_count * sizeof(*commits));
    for (uint32_t p = 0; p < reset->start_count; p++) {
        const struct esk_committed *old =
            state != nullptr ? esk_commits_find(&state->commits, reset->topic, p) : nullptr;
        bool is_own = old != nullptr && esk_committed_origin(old) == ESK_COMMIT_BY_CLIENT;
        commits[p] =
            (struct esk_committed){.topic = reset->topic,
                                   .partition = p,
                                   .leader_epoch = -1,
                                   .offset = reset->starts[p],
                                   .time_ms = now_ms,
                                   .metadata = mark,
                                   .retention_ms = is_own ? old->retention_ms : ESK_COMMIT_EXPIRES};
    }
    submit_entry(job, esk_offsets_override_payload(group, commits, reset->start_count));
    free(commits);
}

static void reset_group(void *context, const struct esk_consumer_group_state *state) {
    struct reset_job *job = context;
    struct eski_consumer_group *group = group_of(job, state);
    const bool has_commits = esk_consumer_group_reads(state, job->reset->topic);
    const bool has_classic =
        group != nullptr && group->classic != nullptr && group->classic->member_count > 0;
    if (has_commits && has_classic &&
        !esk_slice_equal(esk_buffer_slice(&group->classic->protocol_type),
                         esk_slice_text(ESK_CONSUMER_PROTOCOL_TYPE))) {
        job->err = esk_fail(job->reset->error, ESK_ERR_CONFLICT,
                            "the members of group '%s' are not consumers, and may undo the reset; "
                            "stop them, and repeat the reset",
                            state->name);
        return;
    }
    const bool is_running =
        subscribes(job, group) ||
        (has_commits && has_classic && !eski_classic_subscriptions_are_valid(group->classic));
    job->reset->groups += has_commits || is_running;
    if (is_running && has_classic) {
        eski_classic_dismiss(group);
    } else if (is_running) {
        eski_members_dismiss(group);
    }
    eski_dismissal_note_reset(group, job->reset->topic);
    if (is_running) {
        commit_starts(job, esk_consumer_group_name(state));
    } else if (has_commits && state->is_queue) {
        group =
            eski_consumer_group_obtain(job->shard, esk_consumer_group_name(state), job->partition);
        group->commits_out++;
        esk_buffer_append(&job->paused_queues, &group, sizeof(struct eski_consumer_group *));
    }
}

/* A group may have no other offsets than those that an open transaction has staged. */
static void reset_staged_groups(struct reset_job *job) {
    const struct esk_offsets *offsets = job->shard->owned->offsets[job->partition];
    const struct esk_link *stages = &offsets->staged.stages;
    struct esk_map seen = {0};
    for (struct esk_link *link = stages->next; link != stages; link = link->next) {
        const struct esk_staged_commits *stage =
            ESK_CONTAINER(link, struct esk_staged_commits, link);
        const struct esk_slice name = esk_slice(stage->group, stage->group_size);
        const size_t at = esk_commits_position(&stage->commits, job->reset->topic, 0);
        if (at == stage->commits.count || stage->commits.items[at].topic != job->reset->topic ||
            esk_map_put(&seen, name, job) != nullptr) {
            continue;
        }
        const struct esk_consumer_group_state *state = esk_offsets_group(offsets, name);
        if (state == nullptr || !subscribes(job, group_of(job, state))) {
            job->reset->groups +=
                state == nullptr || !esk_consumer_group_reads(state, job->reset->topic);
            commit_starts(job, name);
        }
    }
    esk_map_fini(&seen);
}

static void check_conversion(void *context, const struct esk_consumer_group_state *state) {
    struct reset_job *job = context;
    const struct eski_consumer_group *group = group_of(job, state);
    job->must_wait |= group != nullptr && group->is_converting;
}

static void begin(struct esk_timer *timer) {
    struct reset_job *job = ESK_CONTAINER(timer, struct reset_job, timer);
    const struct esk_topic_reset *reset = job->reset;
    if (finish_if_deposed(job)) {
        return;
    }
    const struct esk_topic *topic = esk_catalogue_topic(&job->shard->catalogue, reset->topic);
    if (topic == nullptr || topic->deleted) {
        finish(job, ESK_ERR_NOT_FOUND);
        return;
    }
    visit_groups(job, check_conversion);
    if (job->must_wait) {
        run_later(job, begin);
        return;
    }
    job->entries_out = 1;
    reset_staged_groups(job);
    visit_groups(job, reset_group);
    if (reset->groups > 0 || job->err != ESK_OK) {
        submit_entry(job,
                     esk_offsets_reset_payload(reset->topic, reset->starts, reset->start_count));
    }
    end_entry(job);
}

void esk_topic_reset_start(struct esk_broker_shard *shard, uint32_t partition,
                           struct esk_topic_reset *reset) {
    struct reset_job *job = esk_alloc(sizeof(*job));
    *job = (struct reset_job){.shard = shard,
                              .partition = partition,
                              .reset = reset,
                              .deadline_ms = eski_now_ms(shard) + ESK_RPC_TIMEOUT_MS};
    reset->groups = 0;
    eski_operation_begin(shard);
    begin(&job->timer);
}
