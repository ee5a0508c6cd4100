/* SPDX-License-Identifier: Apache-2.0 */
/* A restore fills an empty cluster from the metadata copies of a lost cluster, using ordinary log
 * entries. The new cluster keeps its own id and writes only under that id. It reads the old objects
 * in place.
 *
 * Topics are hidden from the restore's first entry to its last, so that no client writes to a topic
 * without its manifests or reads a topic without its committed offsets. Every step is idempotent,
 * so an interrupted restore can simply be requested again, and then skips the finished partitions.
 */
#include "broker/tier/restore_private.h"

#include <stdlib.h>

static enum esk_err check_empty(void *context, const struct esk_catalogue *catalogue,
                                struct esk_catalogue_change *entry, struct esk_error *error) {
    const struct esk_tier_state *tier_state = &catalogue->tier_state;
    (void)context, (void)entry;
    if (tier_state->phase != ESK_TIER_STATE_RESTORING &&
        (catalogue->by_name.count > 0 || catalogue->schemas.next_id > 1 ||
         eski_tier_state_cluster_count(tier_state) > 1)) {
        return esk_fail(error, ESK_ERR_CONFLICT,
                        "a restore needs an empty broker: this one has topics or schemas, or was "
                        "restored already; start one with a new --data-dir and the same --tier");
    }
    return ESK_OK;
}

static enum esk_err decide_beginning(void *context, const struct esk_catalogue *catalogue,
                                     struct esk_catalogue_change *entry, struct esk_error *error) {
    struct eski_restore *restore = context;
    const struct esk_buffer *forebears = &restore->source.tier_state.clusters;
    if (catalogue->tier_state.phase == ESK_TIER_STATE_RESTORING) {
        return esk_tier_same_uuid(eski_tier_state_cluster(&catalogue->tier_state, 1),
                                  restore->operation->cluster)
                   ? ESK_OK
                   : esk_fail(error, ESK_ERR_CONFLICT,
                              "a restore from another cluster has already begun; resume that "
                              "restore, or restore into an empty cluster");
    }
    restore->clusters.size = 0;
    esk_buffer_append(&restore->clusters, catalogue->uuid.bytes, ESK_UUID_BYTES);
    esk_buffer_append(&restore->clusters, forebears->data, forebears->size);
    *entry = (struct esk_catalogue_change){
        .kind = ESK_CATALOGUE_TIER_STATE,
        .tier_state = {ESK_TIER_STATE_RESTORING, esk_buffer_slice(&restore->clusters)}};
    return check_empty(context, catalogue, entry, error);
}

enum esk_err eski_restore_submit(struct eski_restore *restore, uint64_t group_id,
                                 enum eski_tier_rpc_type request, struct esk_block *payload) {
    struct eski_tier_rpc rpc = {
        .rpc.group_id = group_id, .request = request, .bytes = {payload->data, payload->size}};
    enum esk_err err = eski_tier_manager_call(restore->tier_manager, &rpc, restore->error);
    esk_block_release(payload);
    return err;
}

/* --- Restoring topics and their partitions' manifests --- */

/* Returns the recovery state of a source partition, creating it if needed. Returns nullptr if the
 * source has no such partition. */
static struct esk_recovered_log *obtain_log(struct eski_restore *restore,
                                            const struct esk_topic *old, uint32_t partition) {
    if (old == nullptr || old->deleted || partition >= old->groups.count) {
        return nullptr;
    }
    uint64_t old_group_id = esk_partition_group(&old->groups, partition);
    struct esk_recovered_log *log = esk_u64_map_get(&restore->logs, old_group_id);
    if (log == nullptr) {
        log = esk_alloc_zeroed(1, sizeof(*log));
        esk_u64_map_put(&restore->logs, old_group_id, log);
    }
    return log;
}

/* Creates the topic, and adds its partitions to those to visit. */
static enum esk_err restore_topic(struct eski_restore *restore, const struct esk_topic *old) {
    struct esk_topic_config_change config = {0};
    const struct esk_topic_operation creation = {.name = esk_slice_text(old->name),
                                                 .partition_count = old->groups.count,
                                                 .config = &config,
                                                 .uuid = old->uuid,
                                                 .is_automatic = old->is_automatic,
                                                 .is_restored = true};
    struct esk_topic_view topic = {0};
    ESK_ASSERT(esk_setting_values_read(esk_topic_stored_settings(old), &config.values, nullptr) ==
               ESK_OK);
    enum esk_err err =
        eski_tier_manager_create_topic(restore->tier_manager, &creation, restore->error);
    if (err == ESK_OK || err == ESK_ERR_CONFLICT) {
        err = eski_tier_manager_find_topic(restore->tier_manager, creation.name, &topic,
                                           restore->error);
    }
    if (err == ESK_OK &&
        (!esk_tier_same_uuid(topic.uuid, old->uuid) || topic.groups.count != old->groups.count)) {
        err = esk_fail(restore->error, ESK_ERR_CONFLICT,
                       "the topic was created again or got partitions since this restore began; "
                       "restore into an empty cluster");
    }
    bool has_lists = eski_restore_has_manifests(restore, old);
    if (err == ESK_OK && has_lists) {
        const struct esk_tier_topic row = {old->uuid, ESK_TIERED_TOPIC_LISTED, 0};
        err = eski_tier_manager_set_row(restore->tier_manager, row, restore->error);
    }
    for (uint32_t i = 0; i < old->groups.count && err == ESK_OK; i++) {
        const struct eski_restored_partition row = {old, i, esk_partition_group(&topic.groups, i),
                                                    obtain_log(restore, old, i)};
        esk_buffer_append(&restore->partitions, &row, sizeof(row));
    }
    if (err != ESK_OK) {
        esk_wrap(restore->error, "topic %s", old->name);
        return err;
    }
    restore->operation->topic_count++;
    esk_u64_map_put(&restore->topic_ids, old->topic_id, (void *)(uintptr_t)topic.groups.first);
    return ESK_OK;
}

/* --- Restoring the consumer groups' committed offsets --- */

static int compare_commits(const void *one, const void *other) {
    return esk_committed_compare(one, other);
}

static enum esk_err submit_to_group(struct eski_restore *restore, struct esk_slice group,
                                    struct esk_block *payload) {
    uint32_t partition = esk_offsets_partition(
        group, restore->tier_manager->shard0->broker->options.offset_partitions);
    return eski_restore_submit(restore, ESK_FIRST_OFFSET_GROUP + partition,
                               ESKI_TIER_RPC_SET_COMMITS, payload);
}

static struct esk_recovered_log *log_of(struct eski_restore *restore,
                                        const struct esk_committed *commit) {
    return obtain_log(restore, esk_catalogue_topic(&restore->source, commit->topic),
                      commit->partition);
}

static enum esk_err record_commits(struct eski_restore *restore, struct esk_slice payload) {
    struct esk_offsets_change entry;
    struct esk_committed *commits = nullptr;
    size_t count = 0;
    enum esk_err err = esk_offsets_decode(payload, &entry, restore->error);
    if (err == ESK_OK && entry.kind == ESK_OFFSETS_OFFSETS_COMMITTED) {
        err = esk_commits_decode(entry.offsets_committed.commits, &commits, &count, restore->error);
    }
    for (size_t i = 0; i < count && err == ESK_OK; i++) {
        struct esk_recovered_log *log = log_of(restore, &commits[i]);
        if (log != nullptr) {
            esk_recovered_log_record_commit(log, &commits[i]);
        }
    }
    free(commits);
    return err;
}

/* Restores one entry of a consumer group's committed offsets. Leader epochs are cleared, and the
 * time to expiry restarts. */
static enum esk_err restore_group(struct eski_restore *restore, struct esk_slice payload) {
    struct esk_offsets_change entry;
    struct esk_committed *commits = nullptr;
    size_t count = 0, kept = 0;
    enum esk_err err = esk_offsets_decode(payload, &entry, restore->error);
    if (err != ESK_OK || !esk_offsets_kinds[entry.kind].is_restored) {
        return err;
    }
    /* An entry that only creates a share group has no offsets to adjust, so it is submitted as it
     * is. */
    if (entry.kind == ESK_OFFSETS_QUEUE_STORED) {
        return submit_to_group(restore, entry.queue_stored.group, esk_block_copy(payload));
    }
    ESK_ASSERT(entry.kind == ESK_OFFSETS_OFFSETS_COMMITTED); /* Each restored kind needs a step. */
    const struct esk_slice group = entry.offsets_committed.group;
    err = esk_commits_decode(entry.offsets_committed.commits, &commits, &count, restore->error);
    for (size_t i = 0; i < count && err == ESK_OK; i++) {
        struct esk_committed commit = commits[i];
        const struct esk_recovered_log *log = log_of(restore, &commit);
        commit.topic = (uintptr_t)esk_u64_map_get(&restore->topic_ids, commit.topic);
        commit.leader_epoch = -1;
        commit.time_ms = esk_tier_stamp_ms(restore->tier_manager->tier);
        if (commit.topic != 0 && log != nullptr) {
            (void)esk_recovered_log_fit_commit(log, &commit);
            commits[kept++] = commit;
        }
    }
    if (kept > 0) {
        qsort(commits, kept, sizeof(*commits), compare_commits);
        err = submit_to_group(restore, group, esk_offsets_commit_payload(group, commits, kept));
    }
    free(commits);
    return err;
}

static enum esk_err visit_commits(struct eski_restore *restore,
                                  enum esk_err (*visit)(struct eski_restore *restore,
                                                        struct esk_slice payload)) {
    struct esk_reader reader = esk_reader(esk_buffer_slice(&restore->commits));
    enum esk_err err = ESK_OK;
    while (err == ESK_OK && esk_reader_left(&reader) > 0) {
        err = visit(restore, esk_read_bytes(&reader, esk_read_u32(&reader)));
    }
    return err;
}

/* Reads the committed offsets. This precedes the partitions, whose new offsets must start above the
 * committed ones. */
static enum esk_err read_commits(struct eski_restore *restore) {
    uint64_t time_ms;
    enum esk_err err = esk_tier_get_manifest(
        restore->tier_manager->tier,
        esk_remote_cluster_path(restore->operation->cluster, ESK_REMOTE_COMMITS), &time_ms,
        &restore->commits, restore->error);
    return err && err != ESK_ERR_NOT_FOUND ? err : visit_commits(restore, record_commits);
}

/* --- Running the steps of a restore, and checking it before its adoption --- */

static uint64_t count_partitions(const struct esk_catalogue *source) {
    uint64_t count = 0;
    size_t position = 0;
    for (void *topic; esk_map_next(&source->by_name, &position, nullptr, &topic);) {
        count += ((const struct esk_topic *)topic)->groups.count;
    }
    return count;
}

/* A node that has just joined may still wait for a peer's answer to its inquiry. */
static enum esk_err await_claim(struct eski_tier_manager *tier_manager, struct esk_error *error) {
    const struct esk_tier *tier = tier_manager->tier;
    for (;;) {
        enum esk_err err = eski_tier_manager_claim(tier_manager, ESKI_CLAIM_CHECK, error);
        if (err != ESK_ERR_AGAIN || esk_tier_is_closing(tier)) {
            return err;
        }
        esk_pause(tier->platform, esk_tier_tick_ns(tier));
    }
}

static enum esk_err restore_from_source(struct eski_restore *restore) {
    struct eski_tier_manager *tier_manager = restore->tier_manager;
    enum esk_err err = eski_tier_manager_change(tier_manager, check_empty, nullptr, restore->error);
    if (err == ESK_OK) {
        err = await_claim(tier_manager, restore->error);
    }
    if (err == ESK_OK) {
        err = eski_restore_read_source(restore);
    }
    if (err == ESK_OK) {
        err = eski_tier_manager_change(tier_manager, decide_beginning, restore, restore->error);
    }
    if (err == ESK_OK) {
        err = eski_restore_registry(restore);
    }
    if (err == ESK_OK) {
        err = read_commits(restore);
    }
    atomic_store(&tier_manager->restored_partitions, 0);
    atomic_store(&tier_manager->restoring_partitions, count_partitions(&restore->source));
    size_t position = 0;
    for (void *topic; !err && esk_map_next(&restore->source.by_name, &position, nullptr, &topic);) {
        err = restore_topic(restore, topic);
    }
    if (err == ESK_OK) {
        err = eski_restore_visit_partitions(restore, eski_restore_partition);
    }
    if (err == ESK_OK) {
        err = visit_commits(restore, restore_group);
    }
    if (err != ESK_OK) {
        return err;
    }
    return eski_tier_manager_set_phase(tier_manager, ESK_TIER_STATE_RESTORING,
                                       ESK_TIER_STATE_BORROWED, restore->error);
}

static void restore_init(struct eski_restore *restore, struct eski_tier_manager *tier_manager,
                         struct esk_tier_operation *operation, size_t ancestor) {
    *restore = (struct eski_restore){.tier_manager = tier_manager,
                                     .operation = operation,
                                     .error = &operation->error,
                                     .catalogue_view = eski_tier_manager_view(tier_manager),
                                     .ancestor = ancestor};
    esk_catalogue_init(&restore->source, ESK_FIRST_OFFSET_GROUP);
    esk_u64_map_init(&restore->topic_ids);
    esk_u64_map_init(&restore->logs);
}

static void restore_fini(struct eski_restore *restore) {
    size_t position = 0;
    for (void *log; esk_u64_map_next(&restore->logs, &position, nullptr, &log);) {
        free(log);
    }
    esk_u64_map_fini(&restore->logs);
    esk_buffer_fini(&restore->commits);
    esk_buffer_fini(&restore->partitions);
    esk_u64_map_fini(&restore->topic_ids);
    esk_catalogue_fini(&restore->source);
    esk_tier_state_fini(&restore->lineage);
    esk_buffer_fini(&restore->entries);
    esk_buffer_fini(&restore->clusters);
    eski_catalogue_view_fini(&restore->catalogue_view);
}

enum esk_err eski_tier_restore(struct eski_tier_manager *tier_manager,
                               struct esk_tier_operation *operation) {
    struct eski_restore restore;
    restore_init(&restore, tier_manager, operation, 1);
    enum esk_err err = restore_from_source(&restore);
    restore_fini(&restore);
    atomic_store(&tier_manager->restoring_partitions, 0);
    return err;
}

/* An adoption fences every ancestor. If the source is itself an unadopted restore, such as a
 * rehearsal, the cluster before it still owns the objects and may have uploaded more. An ancestor
 * without a catalogue copy was already fenced by an adoption. */
enum esk_err eski_tier_check_restored(struct eski_tier_manager *tier_manager,
                                      struct esk_tier_operation *operation) {
    enum esk_err err = ESK_OK;
    bool is_last = false;
    for (size_t ancestor = 1; !is_last && err == ESK_OK; ancestor++) {
        struct eski_restore restore;
        restore_init(&restore, tier_manager, operation, ancestor);
        is_last = ancestor + 1 >= eski_tier_state_cluster_count(&restore.catalogue_view.tier_state);
        err = eski_restore_read_source(&restore);
        if (err == ESK_OK) {
            is_last |= restore.source.tier_state.phase == ESK_TIER_STATE_OWN;
            err = eski_restore_check_manifests(&restore);
        } else if (err == ESK_ERR_NOT_FOUND) {
            err = ESK_OK;
        }
        restore_fini(&restore);
    }
    return err;
}
