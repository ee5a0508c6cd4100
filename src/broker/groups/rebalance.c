/* SPDX-License-Identifier: Apache-2.0 */
/* Runs a rebalance, which turns the changes in a group's queue into one log entry. The coordinator
 * copies the membership, a helper thread runs a round on the copy
 * (groups/server_assigned/rebalance_round.h), and the coordinator submits the entry. If a topic was
 * deleted meanwhile, the round is repeated instead. A short round needs neither the copy nor the
 * helper.
 *
 * A topic's deletion reaches this shard's catalogue before it reaches the offset partition. An
 * entry that is submitted while all its topics exist therefore precedes any entry that drops
 * them. */
#include "broker/groups/server_assigned_private.h"

#include "base/min_max.h"
#include "base/mutation.h"
#include "broker/offsets/offsets_view.h"
#include "model/limits.h"

#include <stdlib.h>

#define RETRY_MS 1000 /* The delay before retrying a failed removal of an expired member. */
/* The most jobs of a rebalance that are answered per loop iteration. Answering a join takes about
 * 10 us with 10,000 partitions. */
#define ANSWERS_PER_ITERATION 16

struct rebalance {
    struct esk_mail mail;
    struct eski_consumer_group *group;
    struct esk_link jobs;
    struct esk_rebalance_round round; /* Its edits and calls correspond to the jobs, in order. */
    struct esk_membership old;        /* The copy for a full round. */
    bool is_short;
    struct esk_buffer classic_metadata;
    struct esk_topic_directory *directory;
    struct esk_submit submit;
    /* The state for answering the jobs: */
    enum esk_err err;
    const struct esk_group_edit *next_edit;
};

static struct eski_member_job *job_at(struct esk_link *link) {
    return ESK_CONTAINER(link, struct eski_member_job, link);
}

static bool is_alive(const struct esk_broker_shard *shard, uint64_t topic_id) {
    const struct esk_topic *topic = esk_catalogue_topic(&shard->catalogue, topic_id);
    return (topic_id & ESK_TOPIC_OF_TASKS) || esk_offsets_view_has_group(shard, topic_id) ||
           (topic != nullptr && !topic->deleted);
}

/* --- Before a rebalance round: validating the jobs and copying the membership --- */

static bool is_join(const struct eski_member_job *job) {
    return job->call != nullptr ? esk_server_assigned_call_joins(job->call)
                                : job->action == ESKI_JOIN;
}

static enum esk_err check_conversion(const struct esk_classic *classic,
                                     struct eski_member_job *job) {
    if (classic->is_storing || classic->member_count == 0) {
        return esk_fail(&job->error, ESK_ERR_UNAVAILABLE, "the group is being changed; try again");
    }
    if ((job->call != nullptr && job->call->group_protocol == ESK_GROUP_PROTOCOL_STREAMS) ||
        !esk_server_assigned_can_convert(classic)) {
        return esk_fail(&job->error,
                        job->call != nullptr ? ESK_ERR_GROUP_PROTOCOL : ESK_ERR_CONFLICT,
                        "the group has classic members of Kafka's protocol; the two protocols can "
                        "share a group only if the assignor uses no user data");
    }
    return ESK_OK;
}

/* Checks the memory budgets for a join. Kafka members that join a non-empty group are limited
 * later, by the budget for member states. */
static enum esk_err check_room(const struct eski_consumer_group *group,
                               struct eski_member_job *job) {
    const struct esk_broker_shard *shard = group->coordinator->shard;
    const struct esk_consumer_group_state *state = eski_consumer_group_get_state(group);
    if (state == nullptr && !eski_groups_have_room(shard, 0)) {
        return esk_fail(&job->error, ESK_ERR_LIMIT, ESKI_GROUP_MEMORY_FULL);
    }
    bool is_new_member = state == nullptr || state->membership.member_count == 0 ||
                         (job->action != ESKI_CALL && job->member_id == 0);
    if (is_new_member && !eski_assignments_have_room(shard)) {
        return esk_fail(
            &job->error, ESK_ERR_LIMIT,
            "the memory for group members and their assignments is full; raise --memory");
    }
    return ESK_OK;
}

static enum esk_err check_join(const struct eski_consumer_group *group,
                               struct eski_member_job *job) {
    const struct esk_broker_shard *shard = group->coordinator->shard;
    enum eski_ownership ownership =
        eski_consumer_group_ownership(shard, job->group, job->owner, job->admin);
    if (ownership == ESKI_FOREIGN) {
        return eski_foreign_group_error(job->group, &job->error);
    }
    if (eski_is_queue(eski_consumer_group_get_state(group), group)) {
        return eski_queue_conflict(ESK_ERR_GROUP_KIND, &job->error);
    }
    if (eski_has_classic_members(group) && check_conversion(group->classic, job) != ESK_OK) {
        return job->error.code;
    }
    if (eski_consumer_group_get_state(group) == nullptr &&
        eski_check_new_name(job->group, &job->error) != ESK_OK) {
        return ESK_ERR_GROUP_NAME;
    }
    if (check_room(group, job) != ESK_OK) {
        return job->error.code;
    }
    if (ownership == ESKI_UNOWNED && job->action == ESKI_CALL) {
        return esk_fail(&job->error, ESK_ERR_UNAVAILABLE,
                        "the group was deleted meanwhile; join the group again");
    }
    job->needs_owner = ownership == ESKI_UNOWNED;
    for (uint32_t i = 0; i < job->topic_count; i++) {
        if (!is_alive(shard, job->topics[i].id)) {
            return eski_explain(ESK_ERR_NOT_FOUND, &job->error);
        }
    }
    return ESK_OK;
}

/* Returns whether the membership has a topic that this node's catalogue lacks so far. A node that
 * was down may become coordinator before its catalogue is current, and would treat such topics as
 * deleted. */
static bool is_catalogue_behind(const struct eski_consumer_group *group,
                                const struct esk_membership *membership) {
    uint64_t newest =
        membership->topic_count == 0 ? 0 : membership->topics[membership->topic_count - 1].id;
    return !(newest & ESK_TOPIC_OF_TASKS) &&
           newest >= group->coordinator->shard->catalogue.next_group;
}

/* Answers and removes the jobs that fail validation or have no work for the round. */
static void check_jobs(struct rebalance *rebalance) {
    struct eski_consumer_group *group = rebalance->group;
    const struct esk_consumer_group_state *state = eski_consumer_group_get_state(group);
    bool is_server_assigned = state != nullptr && state->membership.member_count > 0;
    struct esk_link *next;
    for (struct esk_link *link = rebalance->jobs.next; link != &rebalance->jobs; link = next) {
        struct eski_member_job *job = job_at(link);
        next = link->next;
        enum esk_err err = ESK_OK;
        bool pass = false;
        if (!eski_consumer_group_is_coordinated(group)) {
            err = ESK_ERR_NOT_LEADER;
        } else if (is_server_assigned && is_catalogue_behind(group, &state->membership)) {
            err = ESK_ERR_UNAVAILABLE;
            eski_member_session_set_timeout(group, job->action == ESKI_EXPIRE ? job->member_id : 0,
                                            RETRY_MS);
        } else if (!is_server_assigned && job->call != nullptr &&
                   job->call->group_protocol == ESK_GROUP_PROTOCOL_CLASSIC) {
            /* The group is no longer server-assigned; the client's retry reaches the classic
             * group. */
            err = ESK_ERR_UNAVAILABLE;
        } else if (is_join(job)) {
            err = check_join(group, job);
            pass = job->needs_owner;
            eski_member_session_renew_for_job(group, job);
        } else if (job->action == ESKI_EXPIRE) {
            const struct eski_member_session *session =
                esk_u64_map_get(&group->sessions, job->member_id);
            pass = session == nullptr || !session->expired;
        }
        if (pass || err != ESK_OK) {
            esk_list_remove(link);
            eski_member_answer(job, err);
        }
    }
}

static void list_edits(struct rebalance *rebalance) {
    struct esk_platform *platform = rebalance->group->coordinator->shard->broker->options.platform;
    size_t count = 0;
    for (struct esk_link *link = rebalance->jobs.next; link != &rebalance->jobs;
         link = link->next) {
        count++;
    }
    struct esk_rebalance_round *round = &rebalance->round;
    round->edits = esk_alloc(count * sizeof(*round->edits));
    round->calls = esk_alloc(count * sizeof(struct esk_server_assigned_call *));
    for (struct esk_link *link = rebalance->jobs.next; link != &rebalance->jobs;
         link = link->next) {
        const struct eski_member_job *job = job_at(link);
        rebalance->group->is_converting |=
            is_join(job) && eski_has_classic_members(rebalance->group);
        if (job->call != nullptr) {
            round->calls[round->call_count++] = job->call;
            continue;
        }
        struct esk_group_edit *edit = &round->edits[round->edit_count++];
        *edit = (struct esk_group_edit){
            .join = job->action == ESKI_JOIN,
            .forced = job->action == ESKI_EXPIRE,
            .member_id = job->member_id,
            .owner = job->owner,
            .topics = job->topics,
            .topic_count = job->topic_count,
            /* The error makes the round skip this edit. */
            .err = job->action == ESKI_REBALANCE ? ESK_ERR_NOT_FOUND : ESK_OK,
        };
        if (edit->join) {
            esk_random_bytes(platform, &edit->fresh_id, sizeof(edit->fresh_id));
        }
    }
}

static void widen_topic(const struct esk_broker_shard *shard, struct esk_group_topic *topic) {
    uint32_t count = esk_catalogue_topic(&shard->catalogue, topic->id)->partition_count;
    if (count > topic->partition_count) {
        topic->owners = esk_realloc(topic->owners, count * sizeof(topic->owners[0]));
    }
    while (topic->partition_count < count) {
        topic->owners[topic->partition_count++] = ESK_NO_OWNER;
    }
}

/* Copies the stored membership, drops topics that are being deleted, and adds new partitions as
 * unowned. */
static void copy_state(struct rebalance *rebalance) {
    const struct esk_consumer_group_state *state = eski_consumer_group_get_state(rebalance->group);
    const struct esk_broker_shard *shard = rebalance->group->coordinator->shard;
    rebalance->round.old = &rebalance->old;
    if (state == nullptr) {
        return;
    }
    rebalance->old = esk_membership_copy(&state->membership);
    for (uint32_t i = rebalance->old.topic_count; i-- > 0;) {
        if (!is_alive(shard, rebalance->old.topics[i].id)) {
            esk_membership_drop_topic(&rebalance->old, rebalance->old.topics[i].id);
        } else if (esk_catalogue_topic(&shard->catalogue, rebalance->old.topics[i].id) != nullptr) {
            widen_topic(shard, &rebalance->old.topics[i]);
        }
    }
}

static size_t within_entry(uint64_t bytes) {
    return ESK_MIN(bytes, ESK_MEMBER_STATES_BYTES_MAX);
}

static void limit_member_states(struct rebalance *rebalance) {
    const struct esk_limit_usage usage =
        eski_member_state_memory(rebalance->group->coordinator->shard);
    size_t own = esk_member_states_bytes(rebalance->round.old);
    rebalance->round.bytes_max =
        within_entry(usage.max + own > usage.used ? usage.max + own - usage.used : 0);
    rebalance->round.grown_bytes_max = within_entry(esk_limit_holder_max(usage, own));
}

static void retain_task_offsets(struct rebalance *rebalance) {
    const struct esk_membership *old = &rebalance->old;
    if (rebalance->group->coordinator->task_offset_bytes == 0) {
        return;
    }
    rebalance->round.task_offsets = esk_alloc_zeroed(old->member_count, sizeof(struct esk_block *));
    for (uint32_t m = 0; m < old->member_count; m++) {
        const struct eski_member_session *session =
            esk_u64_map_get(&rebalance->group->sessions, old->members[m].id);
        if (session != nullptr && session->task_offsets != nullptr) {
            rebalance->round.task_offsets[m] = esk_block_retain(session->task_offsets);
        }
    }
}

/* The round's `old` is the stored membership, until copy_state replaces it. */
static void prepare_round(struct rebalance *rebalance) {
    struct eski_consumer_group *group = rebalance->group;
    const struct esk_consumer_group_state *state = eski_consumer_group_get_state(group);
    struct esk_rebalance_round *round = &rebalance->round;
    round->generation = state != nullptr ? state->generation : 0;
    /* Stop the classic machine. Further calls are deferred until the conversion ends. */
    if (group->is_converting) {
        eski_classic_stop(group);
        esk_classic_write_metadata(group->classic, &rebalance->classic_metadata);
        round->classic_metadata = esk_buffer_slice(&rebalance->classic_metadata);
        round->generation = (uint64_t)group->classic->generation;
    }
    round->group = eski_consumer_group_name(group);
    round->old = state != nullptr ? &state->membership : &rebalance->old;
    round->directory = rebalance->directory =
        esk_topic_directory_retain(eski_topic_directory_current(group->coordinator));
    round->have_topics_changed = round->directory->fingerprint != group->topics_fingerprint;
    round->now_ms = esk_coordinator_term_time_ms(group->coordinator->shard, group->partition);
    limit_member_states(rebalance);
    round->standby_count =
        (uint32_t)eski_consumer_group_setting(group, ESK_GROUP_STREAMS_NUM_STANDBY_REPLICAS);
    round->initial_delay_ms =
        eski_consumer_group_setting(group, ESK_GROUP_STREAMS_INITIAL_REBALANCE_DELAY_MS);
}

static void clear(struct rebalance *rebalance) {
    for (uint32_t m = 0;
         rebalance->round.task_offsets != nullptr && m < rebalance->old.member_count; m++) {
        esk_block_release(rebalance->round.task_offsets[m]);
    }
    free(rebalance->round.task_offsets);
    esk_membership_fini(&rebalance->old);
    esk_membership_fini(&rebalance->round.made);
    esk_buffer_fini(&rebalance->classic_metadata);
    esk_topic_directory_release(rebalance->directory);
    free(rebalance->round.edits);
    free(rebalance->round.calls);
    esk_block_release(rebalance->round.payload);
    rebalance->round = (struct esk_rebalance_round){0};
}

/* Ends the conversion of a classic group to a server-assigned group, and resumes the deferred ops.
 * If the conversion failed, the classic state machine resumes too. */
static void end_conversion(struct eski_consumer_group *group) {
    if (group->is_converting) {
        group->is_converting = false;
        if (group->classic != nullptr) {
            eski_classic_resume(group, false);
        }
        eski_consumer_group_resume_ops(group);
    }
}

/* --- After a rebalance round: answering the jobs and updating the group --- */

static enum esk_err explain_edit(const struct esk_group_edit *edit, struct eski_member_job *job) {
    if (edit->err == ESK_ERR_NOT_FOUND) {
        return esk_fail(&job->error, edit->err,
                        "member_id: no such member of the group; join without one to get a new id");
    }
    if (edit->err == ESK_ERR_FORBIDDEN) {
        return esk_fail(&job->error, edit->err,
                        "member_id: the member belongs to another key or user");
    }
    if (edit->err == ESK_ERR_GROUP_FULL) {
        return esk_fail(
            &job->error, edit->err,
            "the group is full: at most %d members and %d partitions; split it into several groups",
            ESK_GROUP_MEMBERS_MAX, ESK_GROUP_PARTITIONS_MAX);
    }
    if (edit->err == ESK_ERR_GROUP_PROTOCOL) {
        return esk_fail(
            &job->error, ESK_ERR_CONFLICT,
            "the group belongs to a running Kafka Streams application; use another group name");
    }
    return edit->err;
}

static enum esk_err complete_call(struct eski_consumer_group *group, struct eski_member_job *job) {
    const struct esk_server_assigned_call *call = job->call;
    const struct esk_group_member *member =
        eski_member_with_id(eski_consumer_group_get_state(group), call->member_id);
    struct eski_member_session *session = esk_u64_map_get(&group->sessions, call->member_id);
    if (member != nullptr && session != nullptr && call->err == ESK_OK) {
        bool is_up_to_date = call->group_protocol != ESK_GROUP_PROTOCOL_CLASSIC ||
                             call->classic->action == ESK_CLASSIC_HEARTBEAT;
        eski_member_session_keep_task_offsets(group, member, call);
        session->idle_revision = is_up_to_date ? group->revision : 0;
        eski_member_session_renew(group, member);
    }
    if (call->group_protocol == ESK_GROUP_PROTOCOL_HTTP) {
        return eski_member_report(group, job);
    }
    return call->reason != nullptr ? esk_fail(&job->error, call->err, "%s", call->reason)
                                   : call->err;
}

static void answer_job(struct eski_consumer_group *group, struct eski_member_job *job,
                       const struct esk_group_edit *edit, enum esk_err err) {
    if (job->action == ESKI_EXPIRE && err != ESK_OK) {
        eski_member_session_set_timeout(group, job->member_id, RETRY_MS);
    } else if (job->action == ESKI_EXPIRE) {
        ESK_REACHED(MEMBER_EXPIRED);
        const struct eski_member_session *session =
            esk_u64_map_get(&group->sessions, job->member_id);
        if (session != nullptr && session->is_dismissed) { /* It has rejoined in the same round. */
            eski_member_session_set_timeout(group, job->member_id, 0);
        }
    }
    /* A heartbeat that removes its member also succeeds if the member was gone already. */
    if (err == ESK_OK && job->action != ESKI_REBALANCE && job->action != ESKI_EXPIRE &&
        job->status != ESK_MEMBER_UNKNOWN) {
        err = explain_edit(edit, job);
    }
    if (err == ESK_OK && job->action == ESKI_JOIN) {
        job->member_id = edit->member_id;
        eski_member_remember_topics(group, job->member_id, job);
        eski_member_session_renew_for_job(group, job);
        err = eski_member_report(group, job);
    }
    eski_member_answer(job, err);
}

static void finish_run(struct esk_mail *mail) {
    struct rebalance *rebalance = ESK_CONTAINER(mail, struct rebalance, mail);
    struct eski_consumer_group *group = rebalance->group;
    struct esk_link *link = nullptr;
    for (unsigned i = 0; i < ANSWERS_PER_ITERATION; i++) {
        link = esk_list_first(&rebalance->jobs);
        if (link == nullptr) {
            break;
        }
        esk_list_remove(link);
        struct eski_member_job *job = job_at(link);
        enum esk_err err = rebalance->err == ESK_OK && !eski_consumer_group_is_coordinated(group)
                               ? ESK_ERR_OUTCOME_UNKNOWN
                               : rebalance->err;
        if (job->call != nullptr) {
            eski_member_answer(job, err == ESK_OK ? complete_call(group, job) : err);
        } else {
            answer_job(group, job, rebalance->next_edit++, err);
        }
    }
    if (link != nullptr) {
        eski_post(group->coordinator->shard, mail, finish_run);
        return;
    }
    clear(rebalance);
    free(rebalance);
    eski_consumer_group_run_next(group);
}

static void finish_rebalance(struct rebalance *rebalance, enum esk_err err) {
    rebalance->err = err;
    rebalance->next_edit = rebalance->round.edits;
    if (err == ESK_OK && !rebalance->round.hit_size_limit) {
        rebalance->group->topics_fingerprint = rebalance->directory->fingerprint;
    }
    end_conversion(rebalance->group);
    finish_run(&rebalance->mail);
}

static void applied(struct esk_submit *submit, enum esk_err err) {
    struct rebalance *rebalance = ESK_CONTAINER(submit, struct rebalance, submit);
    struct eski_consumer_group *group = rebalance->group;
    group->submitted = nullptr;
    if (rebalance->is_short) {
        group->revision++;
        group->is_handed_over = false;
    } else if (err == ESK_OK && eski_consumer_group_is_coordinated(group)) {
        const struct esk_consumer_group_state *state = eski_consumer_group_get_state(group);
        if (state->generation != rebalance->round.generation) {
            group->rebalances++;
            eski_round_events_add(group, &rebalance->round);
        }
        if (group->classic != nullptr) {
            eski_classic_destroy(group); /* The classic members are now server-assigned. */
        }
        eski_member_sessions_sync(group);
        /* A topic may have grown since a join resolved it. */
        eski_consumer_group_check_topic_growth(group);
        if (state->classic_metadata !=
            nullptr) { /* The group has reverted to the classic protocol. */
            eski_classic_restore(group);
            eski_classic_resume(group, true);
        }
    }
    finish_rebalance(rebalance, err);
}

/* Handles an entry that is delayed by a full disk. The clients get ESK_ERR_AGAIN, while the group
 * keeps waiting for the entry. */
static void late(struct esk_submit *submit) {
    struct rebalance *rebalance = ESK_CONTAINER(submit, struct rebalance, submit);
    struct esk_link *link;
    while ((link = esk_list_first(&rebalance->jobs)) != nullptr) {
        struct eski_member_job *job = job_at(link);
        esk_list_remove(link);
        eski_member_answer(job, ESK_ERR_AGAIN);
    }
}

/* --- Running the round on a helper thread --- */

static void start_computing(struct rebalance *rebalance);

static void computed(struct esk_mail *mail) {
    struct rebalance *rebalance = ESK_CONTAINER(mail, struct rebalance, mail);
    struct esk_broker_shard *shard = rebalance->group->coordinator->shard;
    for (uint32_t i = 0; i < rebalance->round.made.topic_count; i++) {
        if (!is_alive(shard, rebalance->round.made.topics[i].id)) {
            clear(rebalance);
            end_conversion(rebalance->group);
            start_computing(rebalance);
            return;
        }
    }
    if (rebalance->round.payload == nullptr ||
        !eski_consumer_group_is_coordinated(rebalance->group)) {
        bool has_moved = !eski_consumer_group_is_coordinated(rebalance->group) &&
                         !ESK_MUTATED(UNSTORED_JOIN_IN_DOUBT);
        finish_rebalance(rebalance, has_moved ? ESK_ERR_NOT_LEADER : ESK_OK);
        return;
    }
    if (!rebalance->group->is_converting) {
        /* Pending classic members will join the server-assigned group instead. */
        eski_classic_retire(rebalance->group);
    }
    rebalance->group->submitted = rebalance->is_short ? nullptr : &rebalance->round.made;
    rebalance->submit = (struct esk_submit){
        .kind = ESK_ENTRY_OFFSETS,
        .strict = !ESK_MUTATED(ASSIGNMENT_BEFORE_DURABLE),
        .block = rebalance->round.payload,
        .done = applied,
        .late = late,
    };
    rebalance->round.payload = nullptr;
    esk_coordinator_term_submit(shard, rebalance->group->partition, &rebalance->submit);
}

static void compute(struct esk_mail *mail) {
    struct rebalance *rebalance = ESK_CONTAINER(mail, struct rebalance, mail);
    esk_rebalance_round_run(&rebalance->round);
    eski_post(rebalance->group->coordinator->shard, mail, computed);
}

static void start_computing(struct rebalance *rebalance) {
    struct eski_consumer_group *group = rebalance->group;
    check_jobs(rebalance);
    if (esk_list_empty(&rebalance->jobs)) {
        free(rebalance);
        eski_consumer_group_run_next(group);
        return;
    }
    list_edits(rebalance);
    prepare_round(rebalance);
    rebalance->is_short =
        group->classic == nullptr && esk_rebalance_round_try_short(&rebalance->round);
    if (rebalance->is_short) {
        rebalance->round.old = &rebalance->old; /* The stored membership may change from now on. */
        eski_post(group->coordinator->shard, &rebalance->mail, computed);
        return;
    }
    copy_state(rebalance);
    retain_task_offsets(rebalance);
    rebalance->mail.run = compute;
    esk_post(group->coordinator->shard->broker->helpers, &rebalance->mail);
}

void eski_rebalance_start(struct eski_consumer_group *group) {
    struct rebalance *rebalance = esk_alloc_zeroed(1, sizeof(*rebalance));
    rebalance->group = group;
    esk_list_init(&rebalance->jobs);
    struct esk_link *link;
    while ((link = esk_list_first(&group->queue)) != nullptr &&
           job_at(link)->action != ESKI_GROUP_DELETE) {
        esk_list_remove(link);
        esk_list_append(&rebalance->jobs, link);
    }
    start_computing(rebalance);
}
