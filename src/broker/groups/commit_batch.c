/* SPDX-License-Identifier: Apache-2.0 */
/* Handles a commit batch in the coordinator. The batch is validated and submitted in the same event
 * loop iteration, so its entry precedes the entry of any rebalance or topic deletion that the
 * validation did not see.
 *
 * The callbacks stand for this sequential code:
 *
 *   go to the coordinator, behind the group's earlier ops   // esk_broker_commit_batch
 *   check the partitions, the member and the memory         // plan_items, check_rule
 *   if room or an owner is missing: await it, and restart   // eski_commit_batch_run
 *   await the commit of one entry with all offsets          // submit_plan, on_committed
 */
#include "broker/groups/commit_batch.h"

#include "base/mutation.h"
#include "broker/groups/dismissal_private.h"
#include "broker/groups/forward_private.h"
#include "broker/groups/queue_rights.h"
#include "broker/groups/redrive_groups.h"
#include "broker/groups/server_assigned_private.h"
#include "broker/offsets/offsets_view.h"
#include "broker/watches/log_watch.h"
#include "groups/consumer_protocol.h"
#include "groups/offsets/notes.h"

#include <inttypes.h>
#include <stdlib.h>

/* The limit for a batch, measured by its size in memory, which exceeds its size in an entry. */
#define BATCH_BYTES_MAX (ESK_COMMIT_BATCH_MAX * sizeof(struct esk_committed))
/* An existing commit may get this much metadata even when memory is full. Kafka Streams, for
 * example, stores a timestamp there. */
#define SHORT_METADATA_BYTES 64
#define NEW_GROUP_BYTES_MAX 2048 /* More than the memory of a group without commits. */

/* An item that passed validation, with its topic's id. */
struct change {
    uint64_t topic;
    struct esk_commit_item *item;
    bool needs_memory;
};

/* The state that a batch is validated against, and the changes that the batch would make. */
struct plan {
    struct esk_broker_shard *shard;
    struct esk_commit_batch *batch;
    const struct esk_consumer_group_state *state; /* nullptr if the group has no stored state. */
    struct eski_consumer_group *group;            /* nullptr if the group has no in-memory part. */
    struct esk_u64_map read_topics; /* For a removal: the topics that members subscribe to. */
    bool may_read_all;              /* For a removal: a subscription cannot be parsed. */
    struct esk_buffer changes;      /* An array of struct change. */
    size_t bytes;
    /* The bytes that need free memory: new commits, and growth of long metadata. */
    size_t added_bytes;
    bool awaits_room;    /* Whether the batch fits depends on the commits in flight. */
    bool awaits_commits; /* Whether the batch would lower an offset depends on them. */
};

/* Converts the item to a commit, leaving the topic, time and retention unset. */
static struct esk_committed commit_of_item(const struct plan *plan,
                                           const struct esk_commit_item *item) {
    struct esk_committed commit = {.partition = item->partition,
                                   .leader_epoch = item->leader_epoch,
                                   .offset = item->offset,
                                   .metadata = item->metadata};
    if (plan->batch->rule == ESK_COMMIT_FENCED && item->offset > INT64_MAX) {
        commit.offset = 0;
        commit.negative_offset = (int64_t)item->offset;
    }
    return commit;
}

/* --- Checking whether the caller may commit offsets for the group --- */

static enum esk_err check_member(const struct plan *plan) {
    const struct esk_member_identity *member = &plan->batch->member;
    if (plan->group != nullptr && plan->group->classic != nullptr &&
        plan->group->classic->member_count > 0) {
        return esk_classic_admit_commit(plan->group->classic, member, plan->batch->needs_heartbeat,
                                        eski_now_ms(plan->shard));
    }
    if (plan->state == nullptr) {
        return member->generation < 0 ? ESK_OK
                                      : eski_unknown_group_error(plan->batch->request.group,
                                                                 &plan->batch->request.error);
    }
    if (plan->group != nullptr && plan->state->membership.member_count > 0) {
        return eski_server_assigned_check_commit(plan->group, plan->batch);
    }
    return member->generation < 0 ? ESK_OK : ESK_ERR_UNKNOWN_MEMBER;
}

/* Checks the member of a transactional commit. ESK_ERR_REBALANCING is ignored, because a producer
 * does not take part in rebalances. Older producers name no member and are not checked. */
static enum esk_err check_staging_member(const struct plan *plan) {
    const struct esk_member_identity *member = &plan->batch->member;
    bool is_nameless =
        member->generation < 0 && member->id.size == 0 && member->instance_id.data == nullptr;
    enum esk_err err = is_nameless ? ESK_OK : check_member(plan);
    return err == ESK_ERR_REBALANCING ? ESK_OK : err;
}

static enum esk_err check_rule(const struct plan *plan) {
    struct esk_group_request *request = &plan->batch->request;
    enum esk_commit_rule rule = plan->batch->rule;
    bool has_classic = eski_has_classic_members(plan->group);
    if ((rule == ESK_COMMIT_SEEK || rule == ESK_COMMIT_REMOVAL) &&
        eski_consumer_group_authorize_control(plan->shard, request->group, request->owner,
                                              request->admin, &request->error) != ESK_OK) {
        return ESK_ERR_FORBIDDEN;
    }
    if (rule != ESK_COMMIT_SEEK && eski_is_queue(plan->state, plan->group)) {
        return eski_queue_conflict(ESK_ERR_GROUP_KIND, &request->error);
    }
    if (rule == ESK_COMMIT_FENCED) {
        return plan->batch->serial > 0 ? check_staging_member(plan) : check_member(plan);
    }
    if (rule == ESK_COMMIT_PLAIN) {
        return has_classic ? eski_classic_conflict(&request->error) : ESK_OK;
    }
    if (plan->state == nullptr && !has_classic &&
        !(rule == ESK_COMMIT_REMOVAL && eski_can_purge_staged(plan->shard, request->group))) {
        return eski_unknown_group_error(request->group, &request->error);
    }
    if (rule == ESK_COMMIT_REMOVAL && esk_is_redrive_group(plan->shard, plan->state)) {
        return esk_redrive_group_refuse(request->group, &request->error);
    }
    if (rule == ESK_COMMIT_REMOVAL) {
        bool is_opaque =
            has_classic && !esk_slice_equal(esk_buffer_slice(&plan->group->classic->protocol_type),
                                            esk_slice_text(ESK_CONSUMER_PROTOCOL_TYPE));
        return is_opaque ? eski_classic_conflict(&request->error) : ESK_OK;
    }
    if (has_classic || plan->state->membership.member_count > 0 ||
        (plan->group != nullptr && plan->group->queue_members != nullptr)) {
        return esk_fail(&request->error, ESK_ERR_CONFLICT,
                        "the group has members: stop them before you change its offsets");
    }
    if (plan->group != nullptr && (plan->group->commits_out > 0 || plan->group->busy)) {
        return esk_fail(
            &request->error, ESK_ERR_CONFLICT,
            "a client is committing to the group or joining it; stop that client, and try again");
    }
    return ESK_OK;
}

/* --- Validating the batch's individual commits --- */

/* A former owner may still commit its last work, but must not take back that of its successor. */
static enum esk_err check_former_owner(struct plan *plan, const struct esk_topic *topic,
                                       const struct esk_commit_item *item,
                                       const struct esk_committed *old, struct esk_error *error) {
    const struct esk_slice id = plan->batch->member.id;
    if (plan->batch->rule != ESK_COMMIT_PLAIN || id.size == 0 ||
        eski_member_has_partition(plan->state, id, topic->topic_id, item->partition)) {
        return ESK_OK;
    }
    if (old != nullptr && item->offset < old->offset) {
        return esk_fail(error, ESK_ERR_NOT_HELD,
                        "the member no longer has %s/%u, where the group has already committed "
                        "offset %" PRIu64
                        "; join again, or leave out member_id to move the group back",
                        topic->name, item->partition, old->offset);
    }
    plan->awaits_commits = plan->group != nullptr && plan->group->commits_out > 0;
    return ESK_OK;
}

/* A topic's commits end with it, so an item for a deleted topic has succeeded. It neither reaches a
 * new topic of that name nor fails the items of other topics. */
static enum esk_err check_deleted(const struct plan *plan, const struct esk_commit_item *item,
                                  struct esk_error *error) {
    const struct esk_catalogue *catalogue = &plan->shard->catalogue;
    const struct esk_topic *topic = esk_catalogue_topic(catalogue, item->topic_id);
    if (topic != nullptr ? topic->deleted : item->topic_id < catalogue->next_group) {
        return ESK_OK;
    }
    return esk_fail(error, ESK_ERR_UNAVAILABLE,
                    "the coordinator knows no topic '%.*s' with the id %" PRIu64
                    "; sync, and commit again",
                    (int)item->topic.size, (const char *)item->topic.data, item->topic_id);
}

static enum esk_err plan_item(struct plan *plan, struct esk_commit_item *item,
                              struct esk_error *error) {
    const struct esk_topic *topic = esk_topic_or_view_named(plan->shard, item->topic);
    bool is_view = topic == &esk_offsets_view_topic;
    /* A seek that creates its group commits plainly, with ESK_NO_COMMIT in `previous`. */
    bool has_id = plan->batch->rule == ESK_COMMIT_PLAIN && item->topic_id != 0 &&
                  item->previous != ESK_NO_COMMIT;
    if (has_id && (topic == nullptr || topic->topic_id != item->topic_id)) {
        return check_deleted(plan, item, error);
    }
    if (topic == nullptr || (is_view && !plan->batch->finds_offsets_view)) {
        return eski_unknown_topic(item->topic, error);
    }
    if (item->partition >=
        (is_view ? plan->shard->broker->options.offset_partitions : topic->partition_count)) {
        return eski_unknown_partition(item->topic, item->partition, error);
    }
    if (item->metadata.size > ESK_COMMIT_METADATA_BYTES_MAX) {
        return ESK_ERR_TOO_LARGE;
    }
    if (plan->may_read_all || esk_u64_map_get(&plan->read_topics, topic->topic_id) != nullptr) {
        return ESK_ERR_GROUP_READS_TOPIC;
    }
    const struct esk_committed *old =
        plan->state == nullptr
            ? nullptr
            : esk_commits_find(&plan->state->commits, topic->topic_id, item->partition);
    if (plan->batch->rule == ESK_COMMIT_SEEK && item->previous != esk_committed_position(old)) {
        return esk_fail(
            error, ESK_ERR_CONFLICT,
            "the commit of %s/%u has changed since the preview; preview the change again",
            topic->name, item->partition);
    }
    if (plan->batch->rule == ESK_COMMIT_SEEK && eski_is_queue(plan->state, plan->group) &&
        esk_queue_check_topic(plan->shard, &plan->batch->request, plan->state, topic->topic_id) !=
            ESK_OK) {
        return plan->batch->request.error.code;
    }
    const struct esk_slice member_id = plan->batch->member.id;
    if ((plan->batch->rule == ESK_COMMIT_PLAIN &&
         (eski_dismissal_check_commit(plan->group, topic->topic_id, item->partition, member_id,
                                      error) != ESK_OK ||
          eski_dismissal_check_mark(plan->shard, plan->state, old, member_id, error) != ESK_OK)) ||
        check_former_owner(plan, topic, item, old, error) != ESK_OK) {
        return ESK_ERR_NOT_HELD;
    }
    size_t bytes = sizeof(*old) + item->metadata.size;
    size_t old_bytes = old == nullptr ? 0 : sizeof(*old) + old->metadata.size;
    bool always_fits = commit_of_item(plan, item).offset == ESK_NO_COMMIT ||
                       (old != nullptr && item->metadata.size <= SHORT_METADATA_BYTES);
    plan->bytes += bytes;
    const struct change change = {topic->topic_id, item, bytes > old_bytes && !always_fits};
    plan->added_bytes += change.needs_memory ? bytes - old_bytes : 0;
    esk_buffer_append(&plan->changes, &change, sizeof change);
    return ESK_OK;
}

/* Refuses the changes that need memory, so that they do not hold up the group's other commits.
 * Returns whether any changes remain. */
static bool keep_changes_that_fit(struct plan *plan) {
    struct change *changes = (void *)plan->changes.data;
    size_t kept = 0;
    for (size_t i = 0; i < plan->changes.size / sizeof(*changes); i++) {
        if (changes[i].needs_memory) {
            changes[i].item->err = ESK_ERR_LIMIT;
        } else {
            changes[kept++] = changes[i];
        }
    }
    plan->changes.size = kept * sizeof(*changes);
    plan->added_bytes = 0;
    return kept > 0;
}

/* The memory of commits in flight is only an upper bound, since they may add the same partitions.
 * A batch that might not fit beside them therefore waits, and is not refused. */
static bool must_await_room(const struct plan *plan) {
    const struct eski_group_coordinator *coordinator = plan->shard->owned->coordinator;
    return plan->added_bytes > 0 && plan->batch->serial == 0 && coordinator->growing_bytes > 0 &&
           (!esk_list_empty(&coordinator->suspended_commits) ||
            !eski_group_growth_fits(plan->shard, plan->state,
                                    plan->added_bytes + coordinator->growing_bytes));
}

static enum esk_err plan_items(struct plan *plan) {
    struct esk_commit_batch *batch = plan->batch;
    struct esk_error *error = &batch->request.error;
    bool is_all_or_none = batch->rule == ESK_COMMIT_PLAIN || batch->rule == ESK_COMMIT_SEEK;
    if (batch->rule == ESK_COMMIT_REMOVAL) {
        eski_consumer_group_subscribed_topics(plan->shard, plan->state, plan->group,
                                              &plan->read_topics);
        plan->may_read_all = eski_has_classic_members(plan->group) &&
                             !eski_classic_subscriptions_are_valid(plan->group->classic);
    }
    for (size_t i = 0; i < batch->count; i++) {
        struct esk_commit_item *item = &batch->items[i];
        if (item->err == ESK_OK) {
            item->err = plan_item(plan, item, is_all_or_none ? error : nullptr);
        }
        if (item->err != ESK_OK && is_all_or_none) {
            return item->err;
        }
        if (plan->bytes > BATCH_BYTES_MAX) {
            return esk_fail(
                error, ESK_ERR_TOO_LARGE,
                "the request commits too many offsets at once; split it into smaller requests");
        }
    }
    plan->awaits_room = must_await_room(plan);
    bool fits = plan->added_bytes == 0 || plan->awaits_room ||
                eski_group_has_room(plan->shard, plan->state, plan->added_bytes) ||
                (!is_all_or_none && batch->serial == 0 && keep_changes_that_fit(plan));
    if (!fits || (batch->serial > 0 && !eski_staged_commits_have_room(plan->shard, plan->bytes))) {
        return esk_fail(error, ESK_ERR_LIMIT, ESKI_GROUP_MEMORY_FULL);
    }
    return ESK_OK;
}

/* --- Building and submitting the log entry for the commits --- */

static int compare_changes(const void *a, const void *b) {
    const struct change *left = a;
    const struct change *right = b;
    if (left->topic != right->topic) {
        return left->topic < right->topic ? -1 : 1;
    }
    if (left->item->partition != right->item->partition) {
        return left->item->partition < right->item->partition ? -1 : 1;
    }
    return left->item < right->item ? -1 : left->item > right->item;
}

/* Builds the entry. A commit outside a transaction also drops staged commits, because the offset
 * that was written last wins, as in Kafka. */
static struct esk_block *encode_commits(const struct plan *plan,
                                        const struct esk_committed *commits, size_t count) {
    const struct esk_commit_batch *batch = plan->batch;
    struct esk_slice group = batch->request.group;
    const bool is_in_order = true;
    return batch->serial > 0 ? esk_staged_payload(batch->producer_id, batch->serial, group, commits,
                                                  count, is_in_order)
                             : esk_offsets_override_payload(group, commits, count);
}

static struct esk_block *make_payload(struct plan *plan, int64_t time_ms) {
    struct change *changes = (void *)plan->changes.data;
    size_t count = plan->changes.size / sizeof(*changes);
    qsort(changes, count, sizeof(*changes), compare_changes);
    struct esk_committed *commits = esk_alloc(count * sizeof(*commits));
    size_t kept = 0;
    for (size_t i = 0; i < count; i++) {
        struct esk_committed commit = commit_of_item(plan, changes[i].item);
        commit.topic = changes[i].topic;
        commit.time_ms = time_ms;
        commit.retention_ms = plan->batch->retention_ms;
        if (plan->batch->rule == ESK_COMMIT_PLAIN && plan->batch->member.id.size > 0 &&
            plan->state != nullptr) {
            commit.metadata = eski_dismissal_keep_mark(
                esk_commits_find(&plan->state->commits, commit.topic, commit.partition), time_ms);
        }
        kept -= kept > 0 && esk_committed_compare(&commits[kept - 1], &commit) == 0;
        commits[kept++] = commit;
    }
    struct esk_block *payload = encode_commits(plan, commits, kept);
    free(commits);
    return payload;
}

static void on_committed(struct esk_submit *submit, enum esk_err err) {
    struct eski_commit_op *job = ESK_CONTAINER(submit, struct eski_commit_op, submit);
    job->group->commits_out--;
    struct eski_group_coordinator *coordinator = job->group->coordinator;
    coordinator->growing_bytes -= job->growing_bytes;
    if (coordinator->growing_bytes == 0) {
        eski_coordinator_ops_resume(&coordinator->suspended_commits);
    }
    const struct esk_consumer_group_state *state =
        err == ESK_OK ? eski_consumer_group_get_state(job->group) : nullptr;
    if (state != nullptr) {
        esk_consumer_group_note_committer((struct esk_consumer_group_state *)state,
                                          job->batch->committer);
    }
    if (state != nullptr && state->is_queue) {
        esk_log_watches_on_queue_change(coordinator->shard, esk_consumer_group_name(state));
    }
    if (state != nullptr && job->batch->rule == ESK_COMMIT_SEEK) {
        for (size_t i = 0; i < state->commits.count; i++) {
            state->commits.items[i].recent_offsets = 0; /* A seek consumes nothing. */
        }
    }
    if (err == ESK_OK && job->batch->rule == ESK_COMMIT_SEEK) {
        esk_rebalance_history_end_series(&job->group->history);
    }
    eski_consumer_group_release_if_idle(job->group);
    eski_coordinator_op_complete(&job->op, err);
}

static void submit_plan(struct eski_commit_op *job, struct plan *plan) {
    struct esk_partition *log = eski_offsets_log(plan->shard, job->op.partition);
    job->group =
        eski_consumer_group_obtain(plan->shard, job->batch->request.group, job->op.partition);
    job->group->commits_out++;
    job->growing_bytes = plan->added_bytes + (plan->state == nullptr ? NEW_GROUP_BYTES_MAX : 0);
    job->group->coordinator->growing_bytes += job->growing_bytes;
    job->submit = (struct esk_submit){
        .kind = ESK_ENTRY_OFFSETS,
        .strict = !ESK_MUTATED(COMMIT_BEFORE_DURABLE),
        .block = make_payload(plan, esk_partition_time_ms(log)),
        .done = on_committed,
    };
    const struct change *changes = (const void *)plan->changes.data; /* Sorted by now. */
    for (size_t i = 0; i < plan->changes.size / sizeof(*changes); i++) {
        if (job->batch->rule != ESK_COMMIT_REMOVAL &&
            (i == 0 || changes[i].topic != changes[i - 1].topic)) {
            eski_store_partition_count(job->group, changes[i].topic);
        }
    }
    esk_partition_submit(log, &job->submit);
    eski_coordinator_op_unblock(&job->op);
}

void eski_commit_batch_run(struct eski_coordinator_op *op) {
    struct eski_commit_op *job = ESK_CONTAINER(op, struct eski_commit_op, op);
    struct plan plan = {
        .shard = op->coordinator,
        .batch = job->batch,
        .state = eski_coordinator_op_group_state(op),
        .group = eski_consumer_group_find(op->coordinator, op->request->group),
    };
    if (job->batch->rule == ESK_COMMIT_SEEK && plan.group != nullptr &&
        plan.group->scan_waiters != nullptr) {
        eski_coordinator_op_suspend(op, plan.group->scan_waiters);
        return;
    }
    /* Validate the items first, so that they have their own errors even if the batch is
     * rejected. */
    enum esk_err items_err = plan_items(&plan);
    enum esk_err err = check_rule(&plan);
    if (err == ESK_OK) {
        err = items_err;
    }
    if (err == ESK_OK && (plan.awaits_room || plan.awaits_commits)) {
        eski_coordinator_op_suspend(op, &plan.shard->owned->coordinator->suspended_commits);
    } else if (err != ESK_OK || plan.changes.size == 0 || job->batch->is_dry_run) {
        eski_coordinator_op_complete(op, err);
    } else if (eski_coordinator_op_ensure_owner(op)) {
        submit_plan(job, &plan);
    }
    esk_u64_map_fini(&plan.read_topics);
    esk_buffer_fini(&plan.changes);
}

void esk_broker_commit_batch(struct esk_broker_shard *shard, struct esk_commit_batch *batch) {
    struct eski_commit_op *job = esk_alloc_zeroed(1, sizeof(*job));
    job->batch = batch;
    job->op.rpc.kind = &eski_commit_rpc;
    job->op.request = &batch->request;
    job->op.run = eski_commit_batch_run;
    eski_coordinator_op_send(shard, &job->op);
}
