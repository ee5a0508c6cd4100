/* SPDX-License-Identifier: Apache-2.0 */
/* Deletes a group with two entries: one removes the group from its offset partition, and the other
 * removes its owner from the catalogue. Coordinator ops wait until both are done, so that nothing
 * is written to a group that is about to lose its owner. */
#include "broker/groups/server_assigned_private.h"

#include "broker/metadata/change_batch.h"
#include "broker/watches/log_watch.h"

#include <stdlib.h>

struct deletion {
    struct eski_consumer_group *group;
    struct eski_member_job *job;
    struct esk_submit submit;
    struct esk_change change;
};

static void deletion_end(struct deletion *deletion, enum esk_err err) {
    struct eski_consumer_group *group = deletion->group;
    struct eski_member_job *job = deletion->job;
    free(deletion);
    group->deleting = false;
    eski_consumer_group_resume_ops(group);
    eski_member_sessions_sync(group);
    eski_member_answer(job, err);
    eski_consumer_group_run_next(group);
}

static void on_owner_released(struct esk_change *change, enum esk_err err) {
    struct deletion *deletion = ESK_CONTAINER(change, struct deletion, change);
    deletion->job->error = change->error;
    deletion_end(deletion, err);
}

static enum esk_err decide_release(struct esk_change *change, const struct esk_catalogue *catalogue,
                                   struct esk_catalogue_change *entry, struct esk_error *) {
    struct esk_slice name =
        eski_consumer_group_name(ESK_CONTAINER(change, struct deletion, change)->group);
    if (!esk_change_claim(change, ESK_CLAIM_GROUP, name)) {
        return ESK_ERR_AGAIN;
    }
    if (esk_owners_has_row(&catalogue->owners, name)) {
        entry->kind = ESK_CATALOGUE_GROUP_RELEASED;
        entry->group_released = (struct esk_catalogue_group_released){name};
    }
    return ESK_OK;
}

static void release_owner(struct deletion *deletion) {
    struct esk_broker_shard *shard = deletion->group->coordinator->shard;
    if (!esk_owners_has_row(&shard->catalogue.owners, eski_consumer_group_name(deletion->group))) {
        deletion_end(deletion, ESK_OK);
        return;
    }
    deletion->change = (struct esk_change){
        .decide = decide_release, .done = on_owner_released, .may_batch = true, .frees_room = true};
    esk_change_submit(shard, &deletion->change);
}

static void on_state_deleted(struct esk_submit *submit, enum esk_err err) {
    struct deletion *deletion = ESK_CONTAINER(submit, struct deletion, submit);
    if (err != ESK_OK) {
        deletion_end(deletion, err);
        return;
    }
    /* A waiting worker must start the queue again now. If it waited for the next append, a start
     * at the log's end would skip that job. */
    esk_log_watches_on_queue_change(deletion->group->coordinator->shard,
                                    eski_consumer_group_name(deletion->group));
    release_owner(deletion);
}

bool eski_can_purge_staged(const struct esk_broker_shard *shard, struct esk_slice group) {
    uint32_t partition = esk_offsets_partition(group, shard->broker->options.offset_partitions);
    return esk_staged_has_group(&shard->owned->offsets[partition]->staged, group);
}

static enum esk_err check_deletion(const struct eski_consumer_group *group,
                                   struct eski_member_job *job) {
    const struct esk_broker_shard *shard = group->coordinator->shard;
    const struct esk_consumer_group_state *state = eski_consumer_group_get_state(group);
    if (!eski_consumer_group_is_coordinated(group)) {
        return ESK_ERR_NOT_LEADER;
    }
    if (eski_consumer_group_authorize(shard, job->group, job->owner, job->admin, &job->error) !=
            ESK_OK ||
        eski_consumer_group_authorize_control(shard, job->group, job->owner, job->admin,
                                              &job->error) != ESK_OK) {
        return ESK_ERR_FORBIDDEN;
    }
    if (state != nullptr && state->membership.member_count > 0) {
        return esk_fail(&job->error, ESK_ERR_CONFLICT, "the group has %u members; stop them first",
                        state->membership.member_count);
    }
    if (group->queue_members != nullptr) {
        return esk_fail(
            &job->error, ESK_ERR_CONFLICT,
            "the share group has members or requests in progress; stop its workers first");
    }
    if (eski_has_classic_members(group)) {
        return eski_classic_conflict(&job->error);
    }
    if (state == nullptr && group->classic == nullptr &&
        !eski_can_purge_staged(shard, job->group) &&
        !esk_owners_has_row(&shard->catalogue.owners, job->group)) {
        return eski_unknown_group_error(job->group, &job->error);
    }
    return ESK_OK;
}

void eski_consumer_group_delete_start(struct eski_consumer_group *group) {
    struct esk_link *link = esk_list_first(&group->queue);
    struct eski_member_job *job = ESK_CONTAINER(link, struct eski_member_job, link);
    esk_list_remove(link);
    enum esk_err err = ESK_OK;
    if (job->operation != nullptr) {
        err = check_deletion(group, job);
    }
    if (err != ESK_OK) {
        eski_member_answer(job, err);
        eski_consumer_group_run_next(group);
        return;
    }
    struct deletion *deletion = esk_alloc_zeroed(1, sizeof(*deletion));
    deletion->group = group;
    deletion->job = job;
    group->deleting = true;
    eski_classic_retire(group);
    const struct esk_broker_shard *shard = group->coordinator->shard;
    struct esk_slice name = eski_consumer_group_name(group);
    /* Staged offsets survive the expiry of a group, but not its deletion by a client. */
    bool purges = job->operation != nullptr;
    if (eski_consumer_group_get_state(group) == nullptr &&
        !(purges && eski_can_purge_staged(shard, name))) {
        release_owner(deletion);
        return;
    }
    deletion->submit = (struct esk_submit){
        .kind = ESK_ENTRY_OFFSETS,
        .strict = true,
        .frees_room = true,
        .done = on_state_deleted,
    };
    if (purges) {
        deletion->submit.block = esk_offsets_purge_payload(name);
    } else {
        deletion->submit.block = esk_offsets_delete_payload(name);
    }
    esk_coordinator_term_submit(group->coordinator->shard, group->partition, &deletion->submit);
}
