/* SPDX-License-Identifier: Apache-2.0 */
/* The steps of a restart:
 *
 *   1. Check that the topic can restart. A plan then only reads the manifest.
 *   2. Read the partition's committed offsets and its manifest, and choose the resume offset.
 *   3. Place an empty replica on a live node. It serves no client while its log ends at 0. If an
 *      old replica returns, it is set aside as after any accepted loss.
 *   4. Move the commits that refer to lost records to the resume offset.
 *   5. Submit the manifest, even an empty one, which moves the log's end to the resume offset.
 *
 * Nothing changes before step 3, and clients see nothing before step 5. The placement stores the
 * resume offset. A repeated or overlapping request skips step 3 and uses that offset, and a later
 * restart leaves its gap above it. */
#include "broker/tier/restart.h"

#include "base/min_max.h"
#include "broker/metadata/changes.h"
#include "broker/tier/manifest_rebuild.h"
#include "broker/tier/tier_manager_private.h"
#include "partition/salvage.h"
#include "tier/lost_objects.h"

#include <stdlib.h>

/* A group's commit in the partition. Both point into the job's arena. */
struct group_commit {
    struct esk_slice group;
    struct esk_committed commit;
};

struct entry {
    uint64_t group_id;
    struct esk_block *payload;
};

struct job {
    struct esk_broker_shard *home;
    struct esk_restart *restart;
    struct esk_partition_loss *loss;
    bool is_plan;
    struct esk_remote_owner owner;
    uint64_t topic_id, group_id;
    bool has_uploads;
    struct esk_offset_set lost_objects;
    struct esk_arena arena;
    struct esk_buffer commits; /* An array of struct group_commit. */
    struct esk_buffer manifest_bytes;
    struct esk_uploaded_manifest copy;
    struct esk_recovered_log log;
    struct esk_buffer entries; /* An array of struct entry, for steps 4 and 5. */
    size_t next;               /* The next offset partition to read, or entry to submit. */
    struct eski_tier_rpc rpc;
    struct esk_change change;
    struct esk_mail mail;
    enum esk_err err;
};

static void answer(struct esk_mail *mail) {
    struct job *job = ESK_CONTAINER(mail, struct job, mail);
    struct esk_partition_loss *loss = job->loss;
    const struct entry *entries = (void *)job->entries.data;
    enum esk_err err = job->err;
    for (size_t i = 0; i < job->entries.size / sizeof(*entries); i++) {
        esk_block_release(entries[i].payload);
    }
    esk_buffer_fini(&job->entries);
    esk_offset_set_fini(&job->lost_objects);
    esk_buffer_fini(&job->commits);
    esk_buffer_fini(&job->manifest_bytes);
    esk_manifest_destroy(job->copy.manifest);
    esk_arena_fini(&job->arena);
    eski_operation_end(job->home);
    free(job);
    loss->done(loss, err);
}

static void finish(struct job *job, enum esk_err err) {
    job->err = err;
    eski_post(job->home, &job->mail, answer);
}

/* --- Steps 4 and 5: submitting the entries, one after another --- */

static void submit_next(struct job *job);

static void on_submitted(struct esk_rpc *rpc, enum esk_err err) {
    struct job *job = ESK_CONTAINER(rpc, struct job, rpc.rpc);
    if (err == ESK_OK) {
        submit_next(job);
        return;
    }
    job->loss->error = rpc->error;
    esk_wrap(&job->loss->error, "it serves no clients until a new plan has been applied");
    finish(job, err);
}

static void submit_next(struct job *job) {
    const struct entry *entries = (void *)job->entries.data;
    if (job->next == job->entries.size / sizeof(*entries)) {
        ESK_LOG(job->home->broker->options.log, ESK_LOG_WARN, "partition-restarted",
                "a lost partition has started again, with only its records in tiered storage",
                esk_field_u64("group", job->group_id),
                esk_field_u64("end_offset", job->log.resume_offset));
        finish(job, ESK_OK);
        return;
    }
    const struct entry *entry = &entries[job->next++];
    job->rpc = (struct eski_tier_rpc){.rpc = {.kind = &esk_tier_rpc,
                                              .group_id = entry->group_id,
                                              .arena = &job->arena,
                                              .done = on_submitted},
                                      .request = entry->group_id == job->group_id
                                                     ? ESKI_TIER_RPC_SUBMIT
                                                     : ESKI_TIER_RPC_SET_COMMITS,
                                      .bytes = {entry->payload->data, entry->payload->size}};
    esk_rpc_send(job->home, &job->rpc.rpc);
}

/* --- Step 3: placing the empty replica --- */

static enum esk_err decide_placement(struct esk_change *change,
                                     const struct esk_catalogue *catalogue,
                                     struct esk_catalogue_change *, struct esk_error *error) {
    const struct job *job = ESK_CONTAINER(change, struct job, change);
    const struct esk_placement old = esk_catalogue_placement(catalogue, job->group_id);
    if (old.count == 0 || old.serial != job->loss->placement.serial) {
        return esk_fail(error, ESK_ERR_UNAVAILABLE,
                        "its replicas have changed meanwhile; read the plan again");
    }
    const struct esk_placement next = {
        .group_id = old.group_id,
        .serial = old.serial + 1,
        .is_initial = true,
        .replication_factor = old.replication_factor,
        .restart_epoch =
            ESK_MAX((uint32_t)job->log.highest_epoch, old.restart_epoch) + ESK_TERM_GAP,
        .restart_offset = job->log.resume_offset,
        .count = 1,
        .replicas = {{job->loss->node, old.serial + 1, .votes = true, .keeps_log = true}}};
    esk_placement_write(&next, change->placements);
    return ESK_OK;
}

static void on_placed(struct esk_change *change, enum esk_err err) {
    struct job *job = ESK_CONTAINER(change, struct job, change);
    job->loss->error = change->error;
#ifdef ESK_TEST_HOOKS
    if (err == ESK_OK && getenv("ESKER_INTERRUPT_RESTART") != nullptr) {
        err = esk_fail(&job->loss->error, ESK_ERR_UNAVAILABLE, "interrupted for a test");
    }
#endif
    if (err == ESK_OK) {
        submit_next(job);
    } else {
        finish(job, err);
    }
}

/* Prefers a live node without a replica, and this node unless it is leaving the cluster. Otherwise
 * the survivor's node sets its replica aside, which an older release would not do. May return 0. */
static uint32_t choose_node(const struct job *job) {
    const struct esk_nodes *nodes = &job->home->catalogue.nodes;
    const uint32_t self = esk_broker_node(job->home);
    uint32_t chosen = esk_placement_on(&job->loss->placement, self) == nullptr ? self : 0;
    for (uint32_t i = 0; i < nodes->count; i++) {
        const struct esk_node *node = &nodes->all[i];
        if (node->state == ESK_NODE_ACTIVE &&
            esk_placement_on(&job->loss->placement, node->id) == nullptr &&
            esk_broker_status(job->home, node->id).liveness != ESK_NODE_DEAD) {
            chosen = node->id;
            if (chosen == self) {
                break;
            }
        }
    }
    return chosen == 0 && esk_broker_has_level(job->home->broker, ESK_LEVEL_HOLES) ? job->loss->node
                                                                                   : chosen;
}

/* --- Step 2: choosing the resume offset, and preparing the entries --- */

static enum esk_err add_manifest_entry(void *context, struct esk_block *payload) {
    struct job *job = context;
    esk_buffer_append(&job->entries, &(struct entry){job->group_id, payload}, sizeof(struct entry));
    return ESK_OK;
}

/* Returns whether another request has already placed the empty replica. */
static bool is_repeated(const struct job *job) {
    return job->loss->awaits_gap;
}

static enum esk_err choose_resume(struct job *job, struct esk_error *error) {
    struct esk_recovered_log *log = &job->log;
    if (!is_repeated(job)) {
        log->highest_offset =
            ESK_MAX(log->highest_offset, esk_placement_gap_end(&job->loss->placement));
        esk_recovered_log_choose_resume(log, true);
        return ESK_OK;
    }
    log->resume_offset = esk_placement_gap_end(&job->loss->placement);
    return ESK_MAX(log->end_offset, log->markers_end_offset) <= log->resume_offset
               ? ESK_OK
               : esk_fail(
                     error, ESK_ERR_CONFLICT,
                     "another request has restarted the partition; check the partition's state");
}

static enum esk_err make_entries(struct job *job, struct esk_error *error) {
    struct group_commit *commits = (void *)job->commits.data;
    enum esk_err err = choose_resume(job, error);
    if (err != ESK_OK) {
        return err;
    }
    for (size_t i = 0; i < job->commits.size / sizeof(*commits); i++) {
        /* An overlapping request may have finished, and the group may have read new records. */
        uint64_t offset = commits[i].commit.offset, resume = job->log.resume_offset;
        bool is_new = offset >= resume && offset - resume < ESK_RESTORE_GAP;
        if (!is_new && esk_recovered_log_fit_commit(&job->log, &commits[i].commit)) {
            const struct entry entry = {
                ESK_FIRST_OFFSET_GROUP +
                    esk_offsets_partition(commits[i].group,
                                          job->home->broker->options.offset_partitions),
                esk_offsets_override_payload(commits[i].group, &commits[i].commit, 1)};
            esk_buffer_append(&job->entries, &entry, sizeof(entry));
        }
    }
    job->copy.manifest->owner = job->owner;
    err = esk_manifest_inherit(&job->copy, job->log.resume_offset, error);
    return err ? err : esk_manifest_entries(job->copy, add_manifest_entry, job, error);
}

/* Keeps the manifest for a survivor that may have lost its own. */
static enum esk_err keep_uploads(struct job *job) {
    struct esk_partition_loss *loss = job->loss;
    job->copy.manifest->owner = job->owner;
    job->copy.manifest->is_borrowed |= job->home->catalogue.tier_state.phase != ESK_TIER_STATE_OWN;
    esk_uploaded_manifest_encode(&job->copy, &loss->uploads);
    if (loss->uploads.size <= ESK_ENTRY_BYTES_MAX / 2) {
        return ESK_OK;
    }
    loss->uploads.size = 0;
    return loss->without_uploads
               ? ESK_OK
               : esk_fail(&loss->error, ESK_ERR_CONFLICT,
                          "its stored manifest is too long for a message; run esker recover, or "
                          "give the uploads up with --without-uploads");
}

/* Returns whether the item ends with a later epoch than the survivor's log. The epochs of an
 * earlier cluster do not count. */
static bool has_later_epoch(const struct job *job, const struct esk_manifest_item *item) {
    return item->end_offset > job->copy.manifest->restored_offset && job->loss->last_term > 0 &&
           item->last_epoch > (int64_t)job->loss->last_term;
}

/* Returns whether the uploads reach beyond the survivor's log, or have a later epoch. The rest of
 * that log was then never acknowledged. */
static bool are_uploads_newer(const struct job *job) {
    const struct esk_manifest_items *items = &job->copy.manifest->items;
    return job->copy.manifest->end_offset > job->loss->end_offset ||
           (items->count > 0 && has_later_epoch(job, &items->at[items->count - 1]));
}

/* Returns an offset from which on the survivor's records were never acknowledged, because a later
 * leader has uploaded others there, or else the survivor's end. Earlier ones may be stale too. */
static uint64_t find_stale_offset(const struct job *job) {
    const struct esk_manifest *manifest = job->copy.manifest;
    for (size_t i = 0; i < manifest->items.count; i++) {
        if (has_later_epoch(job, &manifest->items.at[i])) {
            return ESK_MIN(manifest->items.at[i].end_offset - 1, job->loss->end_offset);
        }
    }
    return job->loss->end_offset;
}

/* Decides between the survivor and the uploads, which replace it only if they have its records. */
static void complete_plan(struct job *job) {
    struct esk_partition_loss *loss = job->loss;
    const uint64_t start = job->restart->start_offset, end = job->restart->end_offset;
    const bool takes_uploads = start < end && !loss->without_uploads;
    const uint64_t stale_offset = find_stale_offset(job);
    const bool has_last_copies =
        loss->extent.local_offset < stale_offset &&
        esk_offset_set_count_in(&job->lost_objects, loss->extent.local_offset, stale_offset) > 0;
    if (loss->remedy == ESK_LOSS_SURVIVOR && !loss->awaits_gap && takes_uploads &&
        are_uploads_newer(job) && !has_last_copies && choose_node(job) != 0) {
        loss->remedy = ESK_LOSS_RESTART;
    }
    if (loss->remedy == ESK_LOSS_RESTART) {
        loss->node = is_repeated(job) ? loss->node : choose_node(job);
        loss->extent = (struct esk_replica_extent){start, end, .uploaded_end = end};
        loss->end_offset = takes_uploads ? end : start;
        esk_offset_set_remove(&loss->damaged, 0, UINT64_MAX);
        esk_offset_set_add_all(&loss->damaged, &job->lost_objects);
        loss->transactions.size = 0; /* Only decided transactions are uploaded. */
    } else {
        job->restart->stale_count = loss->end_offset - stale_offset;
    }
    esk_manifest_find_gaps(job->copy.manifest, &job->restart->gaps);
    const bool may_lack_uploads = loss->remedy == ESK_LOSS_SURVIVOR && loss->is_node_lost &&
                                  start < end &&
                                  esk_broker_has_level(job->home->broker, ESK_LEVEL_HOLES);
    finish(job, may_lack_uploads ? keep_uploads(job) : ESK_OK);
}

/* The new offsets still begin above those of the uploads. */
static void leave_uploads_out(struct job *job) {
    struct esk_recovered_log *log = &job->log;
    log->highest_offset = ESK_MAX(log->highest_offset, log->end_offset);
    log->start_offset = log->end_offset = 0;
    esk_manifest_destroy(job->copy.manifest);
    job->copy = (struct esk_uploaded_manifest){
        .manifest = esk_alloc_zeroed(1, sizeof(*job->copy.manifest))};
}

static void on_manifest(struct esk_mail *mail) {
    struct job *job = ESK_CONTAINER(mail, struct job, mail);
    if (job->copy.manifest == nullptr) {
        job->copy = (struct esk_uploaded_manifest){
            .manifest = esk_alloc_zeroed(1, sizeof(*job->copy.manifest))};
    }
    esk_manifest_describe(&job->copy, &job->log);
    job->restart->start_offset = job->log.start_offset;
    job->restart->end_offset = job->log.end_offset;
    if (job->is_plan && job->err == ESK_OK) {
        complete_plan(job);
        return;
    }
    if (job->loss->without_uploads) {
        leave_uploads_out(job);
    }
    enum esk_err err = job->err ? job->err : make_entries(job, &job->loss->error);
    job->next = 0;
    if (err != ESK_OK) {
        finish(job, err);
    } else if (is_repeated(job)) {
        submit_next(job);
    } else {
        job->change =
            (struct esk_change){.decide = decide_placement, .done = on_placed, .frees_room = true};
        esk_change_submit(job->home, &job->change);
    }
}

/* A plan finds the lost objects that a restart would give up. The restart then drops only those. */
static enum esk_err find_lost_objects(struct job *job, struct esk_tier *tier) {
    struct esk_partition_loss *loss = job->loss;
    struct esk_manifest *manifest = job->copy.manifest;
    const struct esk_remote_location location = {.tier = tier, .owner = job->owner};
    enum esk_err err = ESK_OK;
    if (job->is_plan && !loss->without_uploads &&
        (loss->remedy == ESK_LOSS_RESTART || are_uploads_newer(job))) {
        ESK_CLEANUP(esk_manifest_items_fini) struct esk_manifest_items items = {};
        esk_manifest_items_append(&items, manifest->items.at, manifest->items.count);
        err = esk_remote_remove_lost(&location, &items,
                                     (struct esk_offset_range){job->copy.start_offset, UINT64_MAX},
                                     &job->lost_objects, &loss->error);
    }
    for (size_t i = 0; !job->is_plan && i < loss->damaged.count && err == ESK_OK; i++) {
        ESK_CLEANUP(esk_offset_set_fini) struct esk_offset_set lost = {};
        err = esk_remote_remove_lost(&location, &manifest->items, loss->damaged.at[i], &lost,
                                     &loss->error);
    }
    return err;
}

/* Runs in a thread of the tier manager. */
static void fetch_manifest(struct esk_mail *mail) {
    struct job *job = ESK_CONTAINER(mail, struct job, mail);
    struct eski_tier_manager *tier_manager = job->home->broker->tier_manager;
    struct eski_catalogue_view view = eski_tier_manager_view(tier_manager);
    enum esk_err err = esk_manifest_fetch(tier_manager->tier, &view.tier_state, &job->owner,
                                          &job->manifest_bytes, &job->copy, &job->loss->error);
    eski_catalogue_view_fini(&view);
    err = err ? err : find_lost_objects(job, tier_manager->tier);
    if (err != ESK_OK && err != ESK_ERR_NOT_FOUND && !job->loss->without_uploads) {
        esk_wrap(&job->loss->error, "its manifest cannot be read; repair the object store, or give "
                                    "the uploads up with --without-uploads");
        job->err = job->loss->error.code = ESK_ERR_COLD_STORAGE;
    }
    eski_post(job->home, mail, on_manifest);
}

/* Keeps the partition's commit if the entry has one. */
static void keep_commit(struct job *job, struct esk_slice payload) {
    struct esk_offsets_change entry;
    struct esk_committed *commits = nullptr;
    struct esk_error error;
    size_t count = 0;
    if (esk_offsets_decode(payload, &entry, &error) != ESK_OK ||
        entry.kind != ESK_OFFSETS_OFFSETS_COMMITTED ||
        esk_commits_decode(entry.offsets_committed.commits, &commits, &count, &error) != ESK_OK) {
        return;
    }
    for (size_t i = 0; i < count; i++) {
        if (commits[i].topic == job->topic_id && commits[i].partition == job->owner.partition) {
            const struct group_commit kept = {entry.offsets_committed.group, commits[i]};
            esk_recovered_log_record_commit(&job->log, &commits[i]);
            esk_buffer_append(&job->commits, &kept, sizeof(kept));
        }
    }
    free(commits);
}

static void read_next_commits(struct job *job);

static void on_commits(struct esk_rpc *rpc, enum esk_err err) {
    struct job *job = ESK_CONTAINER(rpc, struct job, rpc.rpc);
    if (err != ESK_OK) {
        job->loss->error = rpc->error;
        esk_wrap(&job->loss->error,
                 "read its groups' commits in partition %zu of $offsets (if that has lost its "
                 "majority, accept the loss of $offsets first, or name no topic)",
                 job->next - 1);
        finish(job, err);
        return;
    }
    for (struct esk_reader reader = esk_reader(job->rpc.answer);
         esk_reader_left(&reader) > 0 && !reader.failed;) {
        keep_commit(job, esk_read_bytes(&reader, esk_read_u32(&reader)));
    }
    read_next_commits(job);
}

static void read_next_commits(struct job *job) {
    const struct esk_broker *broker = job->home->broker;
    if (!job->is_plan && job->next < broker->options.offset_partitions) {
        job->rpc = (struct eski_tier_rpc){.rpc = {.kind = &esk_tier_rpc,
                                                  .group_id = ESK_FIRST_OFFSET_GROUP + job->next++,
                                                  .arena = &job->arena,
                                                  .done = on_commits},
                                          .request = ESKI_TIER_RPC_COMMITS};
        esk_rpc_send(job->home, &job->rpc.rpc);
    } else if (job->has_uploads) {
        job->mail.run = fetch_manifest;
        esk_post(broker->tier_manager->query_workers, &job->mail);
    } else {
        on_manifest(&job->mail);
    }
}

/* --- Step 1: checking the request --- */

static enum esk_err check_topic(struct job *job, struct esk_error *error) {
    const struct esk_broker_shard *home = job->home;
    const struct esk_topic *topic = esk_catalogue_topic_of(&home->catalogue, job->group_id);
    if (topic == nullptr || esk_topic_is_following(topic)) {
        return job->loss->remedy == ESK_LOSS_SURVIVOR
                   ? ESK_OK
                   : esk_fail(error, ESK_ERR_CONFLICT, "no live node has a replica; %s",
                              topic == nullptr ? "start one of its nodes"
                                               : "delete the topic, or fail its mirror over first");
    }
    job->topic_id = topic->topic_id;
    job->owner.topic = topic->uuid;
    esk_group_partition(&topic->groups, job->group_id, &job->owner.partition);
    job->has_uploads = esk_tier_state_find(&home->catalogue.tier_state, topic->uuid) != nullptr;
    job->log.highest_epoch =
        ESK_MAX(esk_broker_replica_set(home, job->group_id).epoch, (int32_t)job->loss->term);
    if (job->has_uploads && home->broker->tier_manager == nullptr) {
        job->has_uploads = false;
        if (!job->loss->without_uploads) {
            return esk_fail(error, ESK_ERR_CONFLICT,
                            "it has records in tiered storage; ask a node that runs with --tier, "
                            "or give them up with --without-uploads");
        }
    }
    return ESK_OK;
}

static void begin(struct esk_broker_shard *shard, struct esk_restart *restart, bool is_plan) {
    struct job *job = esk_alloc(sizeof(*job));
    *job = (struct job){.home = shard,
                        .restart = restart,
                        .loss = &restart->loss,
                        .is_plan = is_plan,
                        .group_id = restart->loss.group_id};
    eski_operation_begin(shard);
    enum esk_err err = check_topic(job, &job->loss->error);
    if (err == ESK_OK) {
        read_next_commits(job);
    } else {
        finish(job, err);
    }
}

void esk_broker_plan_restart(struct esk_broker_shard *shard, struct esk_restart *restart) {
    const bool is_plan = true;
    begin(shard, restart, is_plan);
}

void esk_broker_restart(struct esk_broker_shard *shard, struct esk_restart *restart) {
    const bool is_plan = false;
    begin(shard, restart, is_plan);
}
