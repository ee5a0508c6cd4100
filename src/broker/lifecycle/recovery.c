/* SPDX-License-Identifier: Apache-2.0 */
/* Recovers the data directory into shards and their partitions. If the journal count has changed,
 * everything is first checkpointed into segments and snapshots, and then continues in the journals
 * of a new layout. The old journals stay valid until esker.meta names the new layout. */
#include "broker/cluster/integrity/integrity_private.h"
#include "broker/cluster/joining/cluster_file.h"
#include "broker/cluster/placement/leader_reconciler_private.h"
#include "broker/cluster/placement/replica_reconciler_private.h"
#include "broker/lifecycle/journal_count_private.h"
#include "broker/lifecycle/merge_private.h"
#include "broker/lifecycle/preload_private.h"
#include "broker/lifecycle/reconcile_private.h"
#include "broker/lifecycle/start_private.h"
#include "broker/progress/overtaken.h"
#include "broker/progress/retention_holds.h"

#include "backup/backup.h"
#include "base/min_max.h"
#include "base/mutation.h"
#include "broker/metadata/replica_set.h"
#include "observe/progress.h"
#include "platform/descriptors.h"
#include "storage/segment/readahead.h"
#include "storage/space/account.h"
#include "storage/space/disk_full.h"
#include "storage/space/pool.h"

#include <stdlib.h>
#include <string.h>

/* A memory tail of this size is written to its segment. A small memory budget lowers the
 * threshold. */
#define MOVE_BYTES (512u << 10)
/* The segments that the broker caches for each shard; the storage layer opens their files. */
#define OPEN_FILES_MAX 1024

/* The Raft group states taken over from the journals of another layout, sorted by group id. */
struct carried {
    struct esk_raft_group_state *states;
    size_t count;
    struct esk_buffer entries; /* The entries that are not known to be committed. */
};

static void shard_failed(void *context, const struct esk_error *error) {
    eski_broker_fail(context, "storage-failed", error);
}

static uint32_t journals_wanted(const struct esk_broker_options *options) {
    return ESK_MIN(options->journals_max, options->shard_count);
}

/* Sets journals_max if the operator has not. `stored_count` is 0 for a new folder. A backup may
 * come from any machine, so a restored folder counts as new. A folder that once ran on a single
 * core must not stay limited to one journal. */
static void resolve_journals(struct esk_broker_options *options, uint32_t stored_count) {
    if (options->journals_max == 0) {
        options->journals_max = stored_count > 0 && !options->is_restored
                                    ? ESK_MAX(stored_count, ESK_JOURNALS_USUAL)
                                    : eski_journal_count_choose(options);
    }
}

static bool make_room(void *context, unsigned *tries, enum esk_err *err, struct esk_error *error) {
    const struct esk_broker *broker = context;
    return esk_storage_retry_no_space(&broker->storage, tries, err, error);
}

/* A journal file takes at most an eighth of the space above the watermark, so that the journals
 * leave most of a small disk to the segments. */
static uint64_t claim_room(void *context, uint64_t bytes) {
    const struct esk_broker *broker = context;
    uint64_t share = esk_account_measure(&broker->storage).bytes / 8;
    const struct esk_space space = {ESK_MIN(bytes, share), 0};
    esk_account_claim(broker->storage.account, space);
    return space.bytes;
}

static void release_room(void *context, uint64_t bytes) {
    const struct esk_broker *broker = context;
    esk_account_release(broker->storage.account, (struct esk_space){bytes, 0});
}

static const char *topic_of(void *context, uint64_t group_id, uint32_t *partition) {
    const struct esk_broker_shard *shard = context;
    const struct esk_topic *topic = esk_catalogue_topic_of(&shard->catalogue, group_id);
    if (topic != nullptr) {
        esk_group_partition(&topic->groups, group_id, partition);
        return topic->name;
    }
    if (group_id == ESK_CATALOGUE_GROUP) {
        *partition = 0;
        return "$catalogue";
    }
    *partition = (uint32_t)(group_id - ESK_FIRST_OFFSET_GROUP);
    return group_id - ESK_FIRST_OFFSET_GROUP < shard->broker->options.offset_partitions ? "$offsets"
                                                                                        : nullptr;
}

static const char *node_name_of(void *shard, uint32_t node) {
    return esk_broker_node_name(shard, node);
}

void eski_shard_options(struct esk_broker *broker, uint32_t index, const char *journal,
                        struct esk_log_shard_options *options) {
    const struct esk_broker_options *given = &broker->options;
    const struct eski_budgets *budgets = &broker->budgets;
    *options = (struct esk_log_shard_options){
        .platform = given->platform,
        .loop = given->loops[index % given->shard_count],
        .helpers = broker->readers,
        .storage = &broker->storage,
        .node = broker->node,
        .start = broker->start,
        .journal =
            {
                .folder = journal,
                .shard = index,
                .file_bytes = given->journal_file_bytes,
                .held_bytes_max = budgets->journal_held_bytes,
                .replay_bytes_max = budgets->tail_bytes,
                .frame_bytes_max = given->journal_frame_bytes_max,
                .writes_max = given->journal_writes_max,
                .has_single_direct_writes = given->has_single_direct_writes,
                .compression = given->journal_compression,
                .flush_every_records = given->flush_every_records,
                .flush_interval_ms = given->flush_interval_ms,
                .log = given->log,
                .erase_interval_ms = given->journal_erase_interval_ms,
                .creates_evidence = true,
                .make_room = make_room,
                .claim_room = claim_room,
                .release_room = release_room,
                .room_context = broker,
            },
        .read_memory = broker->read_memory,
        .tail_bytes_max = budgets->tail_bytes,
        .producer_bytes_max = budgets->producer_bytes,
        .producer_expiry_ms = (int64_t)given->producer_id_expiry_ms,
        .tail_flush_bytes = ESK_MIN(MOVE_BYTES, budgets->tail_bytes / 8),
        .range_bytes_min = given->write_once_bytes,
        .adapts_range_bytes = given->adapts_write_once_bytes,
        .open_files_max = OPEN_FILES_MAX * broker->shard_count / broker->journal_count,
        .scrub_bytes_per_second =
            (given->scrub_bytes_per_second + broker->journal_count - 1) / broker->journal_count,
        .scrub_interval_ms = given->scrub_interval_ms,
        .active_ns = &broker->active_ns,
        .feature_level = &broker->feature_level,
        .index_bytes_max = budgets->index_bytes,
        .key_map_bytes = budgets->key_map_bytes,
        .spare_key_map_bytes = &broker->spare_key_map_bytes,
        .log = given->log,
        .failed = shard_failed,
        .context = broker,
        .peers = given->network != nullptr || given->salvages_source ? &eski_peer_ops : nullptr,
        .peers_context = &broker->shards[index],
        .links = broker->links,
        .topic_of = topic_of,
        .node_name_of = node_name_of,
        .records_removed = esk_broker_records_removed,
        .find_holds = esk_broker_find_holds,
    };
}

/* --- Recovering the local replicas from the journals --- */

static int compare_states(const void *a, const void *b) {
    const struct esk_raft_group_state *left = a;
    const struct esk_raft_group_state *right = b;
    return left->group_id < right->group_id ? -1 : left->group_id > right->group_id;
}

static const struct esk_raft_group_state *find_carried(const struct carried *carried,
                                                       uint64_t group_id) {
    const struct esk_raft_group_state key = {.group_id = group_id};
    return carried == nullptr
               ? nullptr
               : bsearch(&key, carried->states, carried->count, sizeof(key), compare_states);
}

static enum esk_err recover_replica(struct esk_broker *broker, struct esk_partition_spec *spec,
                                    const struct carried *carried, struct esk_error *error) {
    if (broker->is_refounding) {
        spec->survives_alone = true;
        spec->replica = 0;
    }
    spec->is_lost = eski_is_marked_lost(broker, spec->group_id);
    return esk_log_shard_recover_partition(eski_owner(broker, spec->group_id)->owned->log, spec,
                                           find_carried(carried, spec->group_id), nullptr, error);
}

static bool is_being_added(const struct esk_catalogue *catalogue, uint64_t group_id,
                           uint64_t replica) {
    const struct esk_placement placement = esk_catalogue_placement(catalogue, group_id);
    const struct esk_placed_replica *own = esk_placement_on(&placement, esk_replica_node(replica));
    return own != nullptr && own->is_adding;
}

/* Returns whether a replica is loaded even if the catalogue names another replica id. That applies
 * to a lost replica, which must be set aside first, and after an accepted loss. */
static bool is_kept(const struct esk_broker_shard *owner, const struct esk_catalogue *catalogue,
                    uint64_t group_id, const struct esk_raft_group_state *carried) {
    const struct esk_placement placement = esk_catalogue_placement(catalogue, group_id);
    bool is_kept = carried != nullptr ? carried->voted_for == ESK_VOTE_LOST
                                      : esk_log_shard_stores_lost(owner->owned->log, group_id);
    for (uint32_t i = 0; i < placement.count; i++) {
        is_kept |= placement.replicas[i].keeps_log;
    }
    return is_kept;
}

/* Recovers the group's local replica, if there is one. A replica that a move adds, or that replaces
 * another, is created after the start, when its predecessor's files are gone. */
static enum esk_err recover_group(struct esk_broker *broker, uint64_t group_id,
                                  const struct carried *carried, struct esk_error *error) {
    struct esk_broker_shard *owner = eski_owner(broker, group_id);
    const struct esk_raft_group_state *state = find_carried(carried, group_id);
    uint64_t stored = state != nullptr ? state->replica
                                       : esk_log_shard_stored_replica(owner->owned->log, group_id);
    struct esk_partition_spec spec;
    const struct esk_catalogue *catalogue = &broker->shards[0].catalogue;
    bool is_placed = eski_local_replica_spec(owner, catalogue, group_id, &spec);
    bool is_here = is_placed && (stored != 0 ? stored == spec.replica
                                             : !is_being_added(catalogue, group_id, spec.replica));
    /* A salvaged journal may have lost its beginning, so only the catalogue decides. */
    if (esk_log_shard_is_salvaged(owner->owned->log)) {
        is_here = is_placed;
    } else if (stored != 0 && is_kept(owner, catalogue, group_id, state)) {
        is_here = true;
        spec.replica = stored;
    }
    return is_here || broker->is_refounding ? recover_replica(broker, &spec, carried, error)
                                            : ESK_OK;
}

static enum esk_err recover_offsets(struct esk_broker *broker, const struct carried *carried,
                                    struct esk_error *error) {
    enum esk_err err = ESK_OK;
    for (uint32_t i = 0; i < broker->options.offset_partitions && err == ESK_OK; i++) {
        struct esk_broker_shard *owner = eski_owner(broker, ESK_FIRST_OFFSET_GROUP + i);
        owner->owned->offsets[i] = esk_alloc_zeroed(1, sizeof(struct esk_offsets));
        esk_offsets_init(owner->owned->offsets[i]);
        if (eski_trusts_catalogue(broker)) {
            err = recover_group(broker, ESK_FIRST_OFFSET_GROUP + i, carried, error);
        }
    }
    return err;
}

static enum esk_err recover_topic(struct esk_broker *broker, const struct esk_topic *topic,
                                  const struct carried *carried, struct esk_error *error) {
    enum esk_err err = ESK_OK;
    for (uint32_t i = 0; i < topic->partition_count && err == ESK_OK; i++) {
        err = recover_group(broker, esk_partition_group(&topic->groups, i), carried, error);
        if (err != ESK_OK) {
            esk_wrap(error, "topic %s, partition %u", topic->name, i);
        }
    }
    return err;
}

static enum esk_err recover_topics(struct esk_broker *broker, const struct carried *carried,
                                   struct esk_error *error) {
    struct esk_catalogue *catalogue = &broker->shards[0].catalogue;
    size_t position = 0;
    uint64_t id;
    void *value;
    enum esk_err err = ESK_OK;
    while (err == ESK_OK && esk_u64_map_next(&catalogue->by_id, &position, &id, &value)) {
        struct esk_topic *topic = value;
        esk_topic_serve(catalogue, topic, topic->groups.count);
        if (!topic->deleted && eski_trusts_catalogue(broker)) {
            err = recover_topic(broker, topic, carried, error);
        }
    }
    return err;
}

static enum esk_err replay_all(struct esk_broker *broker, uint64_t only_group,
                               struct esk_error *error) {
    enum esk_err err = ESK_OK;
    for (uint32_t i = 0; i < broker->journal_count && err == ESK_OK; i++) {
        if (only_group == UINT64_MAX || &broker->shards[i] == eski_owner(broker, only_group)) {
            err = esk_log_shard_replay(broker->shards[i].owned->log, only_group, error);
        }
    }
    return err;
}

static enum esk_err check_known(struct esk_broker *broker, uint64_t id, struct esk_error *error) {
    const struct esk_broker_shard *owner = eski_owner(broker, id);
    return esk_log_shard_knows(owner->owned->log, id) ||
                   esk_log_shard_is_salvaged(owner->owned->log) || eski_is_marked_lost(broker, id)
               ? ESK_OK
               : esk_fail(error, ESK_ERR_CORRUPT,
                          "%s: there is no state for Raft group %llu: the journal, or its "
                          "beginning, is missing",
                          owner->owned->journal_folder, (unsigned long long)id);
}

/* Checks that the journals contain every offset partition in which this node votes. Such a replica
 * was created with the data directory or caught up before it became a voter, so its absence means
 * that a journal is gone. */
static enum esk_err check_founded(struct esk_broker *broker, struct esk_error *error) {
    const struct esk_catalogue *catalogue = &broker->shards[0].catalogue;
    enum esk_err err = ESK_OK;
    for (uint64_t id = ESK_FIRST_OFFSET_GROUP; id < catalogue->first_topic_group && !err; id++) {
        const struct esk_placement placement = esk_catalogue_placement(catalogue, id);
        const struct esk_placed_replica *own = esk_placement_on(&placement, broker->node);
        if (own != nullptr && own->votes && !placement.is_moving) {
            err = check_known(broker, id, error);
        }
    }
    return err;
}

enum esk_err eski_report_lost(struct esk_broker *broker, const struct esk_catalogue *catalogue,
                              uint64_t group_id, const char *text, struct esk_error *error) {
    const struct esk_topic *topic = esk_catalogue_topic_of(catalogue, group_id);
    uint32_t partition = (uint32_t)(group_id - ESK_FIRST_OFFSET_GROUP);
    if (topic != nullptr) {
        esk_group_partition(&topic->groups, group_id, &partition);
    }
    ESK_LOG(broker->options.log, ESK_LOG_WARN, "partition-lost", text,
            esk_field_text("topic", topic != nullptr ? topic->name : "$offsets"),
            esk_field_u64("partition", partition));
    return eski_reconcile_record_lost(broker, group_id, error);
}

static enum esk_err report_missing_replicas(struct esk_broker *broker, struct esk_error *error) {
    const struct esk_catalogue *catalogue = &broker->shards[0].catalogue;
    enum esk_err err = ESK_OK;
    for (uint64_t id = 0; id != ESK_NO_GROUP && !err;
         id = esk_catalogue_next_group(catalogue, id)) {
        uint64_t stored = esk_log_shard_stored_replica(eski_owner(broker, id)->owned->log, id);
        if (id != ESK_CATALOGUE_GROUP && (stored == 0 || is_being_added(catalogue, id, stored))) {
            const char *text =
                stored == 0 ? "this node had no replica of a partition: it begins empty"
                            : "this node was still copying a partition: any part may be missing";
            err = eski_report_lost(broker, catalogue, id, text, error);
        }
    }
    return err;
}

static enum esk_err recover_catalogue(struct esk_broker *broker, const struct carried *carried,
                                      struct esk_error *error) {
    struct esk_catalogue *catalogue = &broker->shards[0].catalogue;
    struct esk_partition_spec spec = {.group_id = ESK_CATALOGUE_GROUP,
                                      .machine = &catalogue->machine,
                                      .applies_durably = !ESK_MUTATED(CATALOGUE_GOES_BACK),
                                      .replica = broker->catalogue_replica};
    enum esk_err err = recover_replica(broker, &spec, carried, error);
    if (err == ESK_OK) {
        err = replay_all(broker, ESK_CATALOGUE_GROUP, error);
    }
    eski_broker_update_level(broker);
    bool has_others = catalogue->nodes.count > 1 || err == ESK_ERR_VERSION;
    if (has_others && !esk_uuid_is_none(broker->uuid.bytes) && broker->options.network == nullptr &&
        !broker->is_refounding && !broker->options.salvages_source) {
        return esk_fail(error, ESK_ERR_CONFLICT,
                        "%s belongs to node %u of a cluster: start it with --cluster-bind, or, if "
                        "the other nodes are lost for good, run esker recover",
                        broker->data_folder, broker->node);
    }
    return err;
}

static uint32_t segment_files_max(const struct esk_broker_options *options) {
    return options->segment_files_max > 0
               ? options->segment_files_max
               : esk_descriptors_divide(esk_descriptors_limit(), options->shard_count).segments;
}

static enum esk_err read_journals(struct esk_broker *broker, bool founded,
                                  struct esk_salvage *salvage, struct esk_error *error) {
    struct eski_preload preload = {.storage = &broker->storage,
                                   .open_files_max = segment_files_max(&broker->options),
                                   .bytes_max = broker->options.memory_bytes};
    enum esk_err err = ESK_OK;
    for (uint32_t i = 0; i < broker->journal_count && err == ESK_OK; i++) {
        struct esk_log_shard_options options;
        struct esk_broker_shard *shard = &broker->shards[i];
        shard->owned->journal_folder = eski_layout_journal(broker->data_folder, broker->layout, i);
        eski_shard_options(broker, i, shard->owned->journal_folder, &options);
        options.salvage = salvage;
        options.has_journal = founded;
        err = esk_log_shard_recover(&options, &shard->owned->log, error);
        if (err == ESK_OK) {
            eski_preload_add_journal(&preload, esk_log_shard_journal_recovery(shard->owned->log));
        }
    }
    eski_preload_finish(&preload);
    return err;
}

/* Reads the shards' journals and recovers every partition. `founded` is true if an earlier start
 * has used this layout. */
static enum esk_err recover_once(struct esk_broker *broker, bool founded,
                                 const struct carried *carried, struct esk_salvage *salvage,
                                 struct esk_error *error) {
    if (salvage != nullptr) {
        salvage->naming_context = &broker->shards[0];
    }
    enum esk_err err = read_journals(broker, founded, salvage, error);
    if (err == ESK_OK && founded) {
        err = check_known(broker, ESK_CATALOGUE_GROUP, error);
    }
    if (err == ESK_OK) {
        err = recover_catalogue(broker, carried, error);
    }
    if (err != ESK_OK || (salvage != nullptr && salvage->needs_another_pass)) {
        return err;
    }
    err = eski_reconcile_catalogue(broker, error);
    if (err != ESK_OK) {
        return err;
    }
    bool trusts_catalogue = eski_catalogue_check_trust(broker);
    if (founded && broker->is_refounding) {
        err = report_missing_replicas(broker, error);
    } else if (founded && trusts_catalogue) {
        err = check_founded(broker, error);
    }
    if (err == ESK_OK) {
        err = recover_offsets(broker, carried, error);
    }
    if (err == ESK_OK) {
        err = recover_topics(broker, carried, error);
    }
    if (err == ESK_OK && !trusts_catalogue) {
        err = eski_recover_without_catalogue(broker, carried != nullptr ? carried->states : nullptr,
                                             carried != nullptr ? carried->count : 0, error);
    }
    if (err == ESK_OK) {
        eski_reconcile_clocks(broker);
        err = replay_all(broker, UINT64_MAX, error);
        esk_memory_trim(); /* The replay has freed its copies of the journals' frames. */
    }
    for (uint32_t i = 0; i < broker->journal_count && err == ESK_OK; i++) {
        err = esk_log_shard_verify(broker->shards[i].owned->log, error);
    }
    return err;
}

/* The shards refer to the zeroed `salvage` until they are opened. */
static enum esk_err recover(struct esk_broker *broker, bool founded, const struct carried *carried,
                            struct esk_salvage *salvage, struct esk_error *error) {
    bool salvages = founded && eski_damage_is_tolerated(broker, salvage);
    esk_u64_map_init(&salvage->failures);
    broker->storage.keeps_io_errors = !salvages;
    enum esk_err err = salvages ? eski_unopenable_journal_files_set_aside(broker, error) : ESK_OK;
    if (err == ESK_OK) {
        err = recover_once(broker, founded, carried, salvages ? salvage : nullptr, error);
    }
    while (err == ESK_OK && salvage->needs_another_pass) {
        uint32_t journal_count = broker->journal_count;
        salvage->needs_another_pass = false;
        eski_shards_destroy(broker);
        eski_shards_create(broker, journal_count);
        err = recover_once(broker, founded, carried, salvage, error);
    }
    esk_u64_map_fini(&salvage->failures);
    err = err == ESK_OK ? eski_journals_preserve(broker, error) : err;
    return err == ESK_OK && salvage->keeps_all ? eski_replicas_complete(broker, error) : err;
}

/* --- Checkpointing the old journals before the journal count changes --- */

static enum esk_err checkpoint_all(struct esk_broker *broker, struct carried *carried,
                                   struct esk_error *error) {
    enum esk_err err = ESK_OK;
    for (uint32_t i = 0; i < broker->journal_count && err == ESK_OK; i++) {
        struct esk_raft_group_state *states = nullptr;
        size_t count = 0;
        err = esk_log_shard_checkpoint_all(broker->shards[i].owned->log, &states, &count, error);
        if (err == ESK_OK) {
            carried->states =
                esk_realloc(carried->states, (carried->count + count + 1) * sizeof(*states));
            memcpy(carried->states + carried->count, states, count * sizeof(*states));
            carried->count += count;
            esk_log_shard_pack_open_entries(broker->shards[i].owned->log, &carried->entries);
        }
        free(states);
    }
    if (carried->count > 0) {
        qsort(carried->states, carried->count, sizeof(*carried->states), compare_states);
    }
    return err;
}

/* Checkpoints everything in the journals of `old` into files. The broker has no shards
 * afterwards. */
static enum esk_err checkpoint_layout(struct esk_broker *broker, const struct eski_layout *old,
                                      struct carried *carried, struct esk_error *error) {
    ESK_LOG(broker->options.log, ESK_LOG_INFO, "layout-changes",
            "redistributing partitions over a different number of journals",
            esk_field_u64("from", old->journal_count),
            esk_field_u64("to", journals_wanted(&broker->options)));
    ESK_REACHED(SHARDS_CHANGED);
    broker->layout = old->layout;
    eski_shards_create(broker, old->journal_count);
    struct esk_salvage salvage = {0};
    enum esk_err err = recover(broker, true, nullptr, &salvage, error);
    if (err == ESK_OK) {
        err = checkpoint_all(broker, carried, error);
    }
    eski_shards_destroy(broker);
    return err;
}

/* --- Handling Raft group folders without a replica, and opening the storage --- */

static void report_foreign(void *context, const char *name) {
    const struct esk_broker *broker = context;
    ESK_LOG(broker->options.log, ESK_LOG_WARN, "foreign-folder",
            "the directory groups/ has an entry that is not a Raft group; move it out of the data "
            "directory",
            esk_field_text("name", name));
}

/* Handles group folders that have no local replica. A deleted topic's folders are removed later,
 * the folders of replicas that this node gave up are removed now, and all others are set aside. */
static enum esk_err set_leftovers_aside(struct esk_broker *broker, struct esk_error *error) {
    uint64_t *ids = nullptr;
    size_t count = 0;
    const struct esk_catalogue *catalogue = &broker->shards[0].catalogue;
    enum esk_err err =
        esk_raft_group_files_list(&broker->storage, &ids, &count, report_foreign, broker, error);
    for (size_t i = 0; i < count && err == ESK_OK; i++) {
        bool deleted = false;
        size_t position = 0;
        uint64_t id;
        void *value;
        if (esk_log_shard_find(eski_owner(broker, ids[i])->owned->log, ids[i]) != nullptr) {
            continue;
        }
        while (!deleted && esk_u64_map_next(&catalogue->by_id, &position, &id, &value)) {
            const struct esk_topic *topic = value;
            uint32_t partition;
            deleted = topic->deleted && esk_group_partition(&topic->groups, ids[i], &partition);
        }
        if (!deleted && catalogue->nodes.count > 0 && ids[i] < catalogue->next_group) {
            err = esk_raft_group_files_remove(&broker->storage, ids[i], error);
        } else if (!deleted) {
            ESK_LOG(broker->options.log, ESK_LOG_WARN, "unknown-group",
                    "the directory of a Raft group that is not in the catalogue is moved to lost/",
                    esk_field_u64("group", ids[i]));
            eski_plan_unknown_group(broker, ids[i]);
            err = esk_raft_group_files_set_aside(&broker->storage, ids[i], error);
        }
    }
    free(ids);
    return err;
}

static bool end_backup(void *backups) {
    return esk_backups_give_way(backups);
}

static void create_ballast(struct esk_broker *broker) {
    const struct esk_broker_options *options = &broker->options;
    char *path = esk_text_format("%s/ballast", broker->data_folder);
    broker->storage.ballast = esk_ballast_create(
        options->platform, path, options->reserve_step_bytes, options->reserve_bytes_max);
    esk_ballast_keep_headroom(broker->storage.ballast);
    esk_ballast_adopt(broker->storage.ballast);
    free(path);
}

static enum esk_err open_storage(struct esk_broker *broker, struct esk_error *error) {
    const struct esk_broker_options *options = &broker->options;
    char *pool = esk_text_format("%s/pool", broker->data_folder);
    broker->groups_folder = esk_text_format("%s/groups", broker->data_folder);
    broker->storage.platform = options->platform;
    broker->storage.folder = broker->groups_folder;
    broker->storage.log = options->log;
    broker->storage.scheduler = options->scheduler;
    broker->storage.readahead =
        esk_readahead_create(&broker->storage, eski_budgets_divide(options, 1).readahead_bytes);
    broker->storage.account = esk_account_create(options->probe);
    broker->storage.reclaim = options->backups != nullptr ? end_backup : nullptr;
    broker->storage.reclaim_context = options->backups;
    create_ballast(broker);
    enum esk_err err = esk_folder_make(options->platform, broker->groups_folder, error);
    if (err == ESK_OK) {
        err = esk_folder_sync(options->platform, broker->data_folder, error);
    }
    if (err == ESK_OK) {
        err = esk_pool_create(options->platform, pool, options->pool_bytes_max,
                              &broker->storage.pool, error);
    }
    if (err == ESK_OK) {
        esk_pool_limit_files(broker->storage.pool, segment_files_max(options));
    }
    free(pool);
    return err;
}

/* --- Recovering the whole data directory --- */

/* Recovers everything into shards of this layout and opens their journals. */
static enum esk_err open_journals(struct esk_broker *broker, uint64_t layout, uint32_t count,
                                  bool founded, const struct carried *carried,
                                  struct esk_error *error) {
    broker->layout = layout;
    eski_shards_create(broker, count);
    struct esk_salvage salvage = {0};
    enum esk_err err = recover(broker, founded, carried, &salvage, error);
    if (err == ESK_OK) {
        err = eski_start_room_reserve(broker, error);
    }
    if (err == ESK_OK && eski_trusts_catalogue(broker)) {
        err = set_leftovers_aside(broker, error);
    }
    if (err == ESK_OK && !broker->options.salvages_source) {
        err = eski_reconcile_logs(broker, error);
    }
    for (uint32_t i = 0; i < broker->journal_count && !err && !broker->options.only_plans; i++) {
        if (carried != nullptr) {
            err = esk_log_shard_unpack_open_entries(broker->shards[i].owned->log,
                                                    esk_buffer_slice(&carried->entries), error);
        }
        err = err == ESK_OK ? esk_log_shard_open(broker->shards[i].owned->log, error) : err;
    }
    return err;
}

static enum esk_err open_layout(struct esk_broker *broker, uint64_t layout, bool founded,
                                const struct carried *carried, struct esk_error *error) {
    return open_journals(broker, layout, journals_wanted(&broker->options), founded, carried,
                         error);
}

static enum esk_err found_layout(struct esk_broker *broker, struct esk_error *error) {
    enum esk_err err = open_layout(broker, 1, false, nullptr, error);
    err = err == ESK_OK ? eski_node_identity_store(broker, error) : err;
    if (err == ESK_OK &&
        broker->options.network != nullptr) { /* esker.meta supersedes a promise. */
        err = eski_cluster_file_remove(broker->options.platform, broker->data_folder,
                                       ESKI_PROMISED_CLUSTER_FILE, error);
    }
    return err;
}

/* Goes on with the old journals after a change of layout has run out of space, as a start after a
 * crash at that point could. `error` holds the cause. */
static enum esk_err keep_layout(struct esk_broker *broker, const struct eski_layout *old,
                                struct esk_error *error) {
    struct eski_layout stored = {0};
    eski_shards_destroy(broker);
    esk_ballast_destroy(broker->storage.ballast); /* It still counts the tails of those shards. */
    create_ballast(broker);
    free(broker->integrity); /* The load creates it again. */
    broker->integrity = nullptr;
    if (eski_layout_load_or_restore(broker, &stored, &(struct esk_error){0}) != ESK_OK ||
        stored.layout != old->layout) {
        return ESK_ERR_NO_SPACE;
    }
    enum esk_err err =
        eski_layout_clean(broker->options.platform, broker->data_folder, old->layout, error);
    if (err != ESK_OK) {
        return err;
    }
    ESK_LOG(broker->options.log, ESK_LOG_WARN, "layout-kept",
            "the disk has no room to change the number of journals, so the broker keeps the old "
            "ones, each with a shard; free some space, and the next start tries again",
            esk_field_u64("journals", old->journal_count), esk_field_text("detail", error->text));
    if (old->journal_count <= broker->options.shard_count) {
        return open_journals(broker, old->layout, old->journal_count, true, nullptr, error);
    }
    if (broker->options.journals_kept != nullptr) {
        *broker->options.journals_kept = old->journal_count;
    }
    return esk_fail(error, ESK_ERR_NO_SPACE,
                    "%s has no room to convert its %u journals; free some space, and start again",
                    broker->data_folder, old->journal_count);
}

static enum esk_err change_layout(struct esk_broker *broker, const struct eski_layout *old,
                                  struct esk_error *error) {
    struct carried carried = {0};
    /* The checkpoints may use up the disk, and the old journals then need room for a file each. */
    uint64_t held_bytes = old->journal_count * broker->options.reserve_step_bytes / 16;
    enum esk_err err =
        eski_layout_hold_space(broker->options.platform, broker->data_folder, held_bytes, error);
    if (err == ESK_OK) {
        err = checkpoint_layout(broker, old, &carried, error);
    }
    if (err == ESK_OK) {
        err = open_layout(broker, old->layout + 1, false, &carried, error);
    }
    free(carried.states);
    esk_buffer_fini(&carried.entries);
    if (err == ESK_OK) {
        err = eski_node_identity_store(broker, error);
    }
    if (err == ESK_ERR_NO_SPACE) {
        return keep_layout(broker, old, error);
    }
    if (err == ESK_OK) { /* The old journals are obsolete now. */
        err =
            eski_layout_clean(broker->options.platform, broker->data_folder, broker->layout, error);
    }
    return err;
}

static enum esk_err restore_cluster(struct esk_broker *broker, const struct eski_layout *own,
                                    struct esk_error *error) {
    struct esk_buffer states = {0};
    enum esk_err err =
        eski_layout_clean(broker->options.platform, broker->data_folder, own->layout, error);
    if (err == ESK_OK) {
        err = open_storage(broker, error);
    }
    if (err == ESK_OK) {
        resolve_journals(&broker->options, 0);
        err = eski_merge_parts(broker, own, &states, error);
    }
    const struct carried carried = {.states = (void *)states.data,
                                    .count = states.size / sizeof(*carried.states)};
    if (err == ESK_OK) {
        const bool founded = false;
        err = open_layout(broker, own->layout + 1, founded, &carried, error);
    }
    esk_buffer_fini(&states);
    if (err != ESK_OK) {
        return err;
    }
    return eski_node_identity_store(broker, error);
}

enum esk_err eski_layout_recover(struct esk_broker *broker, struct esk_error *error) {
    struct eski_layout own;
    if (eski_merge_is_due(broker, &own)) {
        esk_progress_begin("replaying the restored journals", 0);
        return restore_cluster(broker, &own, error);
    }
    struct esk_platform *platform = broker->options.platform;
    struct eski_layout layout = {0};
    enum esk_err err = eski_layout_load_or_restore(broker, &layout, error);
    bool is_new = err == ESK_ERR_NOT_FOUND;
    if (is_new && broker->options.plan != nullptr && !broker->options.salvages_source) {
        return esk_fail(error, ESK_ERR_INVALID,
                        "%s has no broker's data; check --data-dir, or name a source",
                        broker->data_folder);
    }
    if (is_new) {
        err = eski_layout_check_fresh(platform, broker->data_folder, error);
    }
    if (err == ESK_OK) {
        err = eski_node_identity_load(broker, is_new ? nullptr : &layout, error);
    }
    if (err == ESK_OK) {
        err = eski_layout_clean(platform, broker->data_folder, layout.layout, error);
    }
    if (err == ESK_OK) {
        err = open_storage(broker, error);
    }
    if (err != ESK_OK) {
        return err;
    }
    resolve_journals(&broker->options, layout.journal_count);
    if (is_new) {
        return found_layout(broker, error);
    }
    /* A recovery leaves that change to the next start, which finds no damage. */
    if (layout.journal_count != journals_wanted(&broker->options) &&
        broker->options.plan == nullptr) {
        esk_progress_begin("changing the number of journals", 0);
        err = change_layout(broker, &layout, error);
    } else {
        const bool founded = true;
        esk_progress_begin("recovering its partitions", 0);
        err = open_journals(broker, layout.layout, layout.journal_count, founded, nullptr, error);
    }
    if (err == ESK_ERR_CORRUPT || err == ESK_ERR_NOT_FOUND) {
        return eski_damage_explain(broker, error);
    }
    if (err != ESK_OK) {
        return err;
    }
    err = eski_node_identity_raise_level(broker, &layout, error);
    return err != ESK_OK ? err : eski_node_state_renew(broker, error);
}
