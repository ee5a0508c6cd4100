/* SPDX-License-Identifier: Apache-2.0 */
/* The steps of a restart:
 *
 *   1. Check that no live node has a replica (accept_loss.c).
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
    struct esk_loss_acceptance *acceptance;
    struct esk_loss_acceptance check;
    struct esk_remote_owner owner;
    uint64_t topic_id, group_id;
    bool has_uploads;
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
    struct esk_loss_acceptance *acceptance = job->acceptance;
    const struct entry *entries = (void *)job->entries.data;
    enum esk_err err = job->err;
    for (size_t i = 0; i < job->entries.size / sizeof(*entries); i++) {
        esk_block_release(entries[i].payload);
    }
    esk_buffer_fini(&job->entries);
    esk_buffer_fini(&job->commits);
    esk_buffer_fini(&job->manifest_bytes);
    esk_manifest_destroy(job->copy.manifest);
    esk_arena_fini(&job->arena);
    eski_operation_end(job->home);
    free(job);
    acceptance->done(acceptance, err);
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
    job->acceptance->error = rpc->error;
    esk_wrap(&job->acceptance->error,
             "the partition serves no clients until this request is repeated and succeeds");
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
    if (old.count == 0 || old.serial != job->check.placement_serial) {
        return esk_fail(error, ESK_ERR_UNAVAILABLE,
                        "the partition's replicas have changed meanwhile; try again");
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
        .replicas = {{job->acceptance->node, old.serial + 1, .votes = true, .keeps_log = true}}};
    esk_placement_write(&next, change->placements);
    return ESK_OK;
}

static void on_placed(struct esk_change *change, enum esk_err err) {
    struct job *job = ESK_CONTAINER(change, struct job, change);
    job->acceptance->error = change->error;
#ifdef ESK_TEST_HOOKS
    if (err == ESK_OK && getenv("ESKER_INTERRUPT_RESTART") != nullptr) {
        err = esk_fail(&job->acceptance->error, ESK_ERR_UNAVAILABLE, "interrupted for a test");
    }
#endif
    if (err == ESK_OK) {
        submit_next(job);
    } else {
        finish(job, err);
    }
}

/* Returns this node, unless it is leaving the cluster and another live node is not. */
static uint32_t choose_node(const struct esk_broker_shard *home) {
    const struct esk_nodes *nodes = &home->catalogue.nodes;
    uint32_t self = esk_broker_node(home), chosen = self;
    for (uint32_t i = 0; i < nodes->count; i++) {
        const struct esk_node *node = &nodes->all[i];
        if (node->state == ESK_NODE_ACTIVE &&
            esk_broker_status(home, node->id).liveness != ESK_NODE_DEAD) {
            chosen = node->id;
            if (chosen == self) {
                break;
            }
        }
    }
    return chosen;
}

/* --- Step 2: choosing the resume offset, and preparing the entries --- */

static enum esk_err add_manifest_entry(void *context, struct esk_block *payload) {
    struct job *job = context;
    esk_buffer_append(&job->entries, &(struct entry){job->group_id, payload}, sizeof(struct entry));
    return ESK_OK;
}

/* Returns whether another request has already placed the empty replica. */
static bool is_repeated(const struct job *job) {
    return job->check.node != 0;
}

static enum esk_err choose_resume(struct job *job, struct esk_error *error) {
    struct esk_recovered_log *log = &job->log;
    esk_manifest_describe(&job->copy, log);
    if (!is_repeated(job)) {
        log->highest_offset = ESK_MAX(log->highest_offset, job->check.restart_offset);
        esk_recovered_log_choose_resume(log, true);
        return ESK_OK;
    }
    log->resume_offset = job->check.restart_offset;
    return ESK_MAX(log->end_offset, log->markers_end_offset) <= log->resume_offset
               ? ESK_OK
               : esk_fail(
                     error, ESK_ERR_CONFLICT,
                     "another request has restarted the partition; check the partition's state");
}

static enum esk_err make_entries(struct job *job, struct esk_error *error) {
    const struct esk_manifest_items *items = &job->copy.manifest->items;
    struct group_commit *commits = (void *)job->commits.data;
    if (items->count > 0) {
        job->log.highest_epoch =
            ESK_MAX(job->log.highest_epoch, items->at[items->count - 1].last_epoch);
    }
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

static void on_manifest(struct esk_mail *mail) {
    struct job *job = ESK_CONTAINER(mail, struct job, mail);
    struct esk_loss_acceptance *acceptance = job->acceptance;
    if (job->copy.manifest == nullptr) {
        job->copy.manifest = esk_alloc_zeroed(1, sizeof(*job->copy.manifest));
    }
    enum esk_err err = job->err ? job->err : make_entries(job, &acceptance->error);
    acceptance->node = is_repeated(job) ? job->check.node : choose_node(job->home);
    acceptance->end_offset = job->log.resume_offset;
    acceptance->kept_offsets =
        esk_offset_distance_estimate(job->log.start_offset, job->log.end_offset);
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

/* Runs in a thread of the tier manager. */
static void fetch_manifest(struct esk_mail *mail) {
    struct job *job = ESK_CONTAINER(mail, struct job, mail);
    struct eski_tier_manager *tier_manager = job->home->broker->tier_manager;
    struct eski_catalogue_view view = eski_tier_manager_view(tier_manager);
    enum esk_err err =
        esk_manifest_fetch(tier_manager->tier, &view.tier_state, &job->owner, &job->manifest_bytes,
                           &job->copy, &job->acceptance->error);
    eski_catalogue_view_fini(&view);
    if (err != ESK_OK && err != ESK_ERR_NOT_FOUND) {
        esk_wrap(&job->acceptance->error, "read the partition's manifest");
        job->err = job->acceptance->error.code = ESK_ERR_COLD_STORAGE;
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
        job->acceptance->error = rpc->error;
        esk_wrap(&job->acceptance->error, "read the committed offsets in partition %zu of $offsets",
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
    if (job->next < broker->options.offset_partitions) {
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
    const struct esk_topic *topic = eski_serving_topic(home, job->check.topic);
    if (topic == nullptr) {
        return esk_fail(error, ESK_ERR_CONFLICT, "only a partition of a topic can start empty");
    }
    if (esk_topic_is_following(topic)) {
        return esk_fail(
            error, ESK_ERR_CONFLICT,
            "topic '%s' is mirrored, so its offsets must match its source's: delete the "
            "topic, or fail the mirror over first",
            topic->name);
    }
    job->topic_id = topic->topic_id;
    job->group_id = esk_partition_group(&topic->groups, job->check.partition);
    job->owner = (struct esk_remote_owner){topic->uuid, job->check.partition};
    job->has_uploads = esk_tier_state_find(&home->catalogue.tier_state, topic->uuid) != nullptr;
    job->log.highest_epoch = ESK_MAX(esk_broker_replica_set(home, job->group_id).epoch, 0);
    if (job->has_uploads && home->broker->tier_manager == nullptr) {
        return esk_fail(
            error, ESK_ERR_CONFLICT,
            "topic '%s' has records in tiered storage: use a node that runs with --tier",
            topic->name);
    }
    return ESK_OK;
}

static void on_checked(struct esk_loss_acceptance *check, enum esk_err err) {
    struct job *job = ESK_CONTAINER(check, struct job, check);
    job->acceptance->error = check->error;
    err = err ? err : check_topic(job, &job->acceptance->error);
    if (err == ESK_OK) {
        read_next_commits(job);
    } else {
        finish(job, err);
    }
}

void esk_broker_restart_empty(struct esk_broker_shard *shard,
                              struct esk_loss_acceptance *acceptance) {
    struct job *job = esk_alloc_zeroed(1, sizeof(*job));
    job->home = shard;
    job->acceptance = acceptance;
    job->check = *acceptance;
    job->check.done = on_checked;
    esk_arena_init(&job->arena, 0);
    eski_operation_begin(shard);
    esk_broker_accept_loss(shard, &job->check);
}
