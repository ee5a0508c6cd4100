/* SPDX-License-Identifier: Apache-2.0 */
/* Handles damage found during a start. A node with peers keeps what is left, marks the replicas as
 * lost and has them rebuilt. A standalone broker has nothing to rebuild from, so it refuses to
 * start until `esker recover` has run. Everything blocks and runs in the starting thread. */
#include "base/hash.h"
#include "broker/cluster/integrity/integrity_private.h"
#include "broker/lifecycle/start_private.h"

#include <stdlib.h>

#define META_BYTES_MAX 4096
/* The placement serial given to a replica of which only the folder was found. */
#define UNKNOWN_SERIAL 0

/* --- Loading esker.node, and restoring a damaged esker.meta from it --- */

static enum esk_err restore_layout(struct esk_broker *broker, const struct eski_node_state *state,
                                   struct eski_layout *layout, struct esk_error *error) {
    ESK_LOG(broker->options.log, ESK_LOG_ERROR, "meta-restored",
            "esker.meta is missing or damaged, and is restored from its copy in esker.node",
            esk_field_text("data", broker->data_folder));
    *layout = (struct eski_layout){.layout = state->layout,
                                   .journal_count = state->journal_count,
                                   .offset_partitions = state->offset_partitions,
                                   .node = state->node,
                                   .cluster = state->cluster,
                                   .catalogue_replica = state->catalogue_replica};
    return eski_layout_store(broker->options.platform, broker->data_folder, layout, error);
}

static enum esk_err ignore_name(void *context, const char *name, bool is_folder) {
    (void)context, (void)name, (void)is_folder;
    return ESK_OK;
}

/* Returns whether the layout named in esker.node has journals. Restoring an earlier layout number
 * would cause the current journals to be removed. */
static bool has_journals(const struct esk_broker *broker, const struct eski_node_state *state) {
    enum esk_err err = ESK_ERR_NOT_FOUND;
    for (uint32_t shard = 0; shard < state->journal_count && err != ESK_OK; shard++) {
        char *folder = eski_layout_journal(broker->data_folder, state->layout, shard);
        err = esk_folder_list(broker->options.platform, folder, ignore_name, nullptr, nullptr);
        free(folder);
    }
    return err == ESK_OK;
}

static enum esk_err note_folder(void *has_folder, const char *, bool is_folder) {
    *(bool *)has_folder |= is_folder;
    return ESK_OK;
}

static bool has_lost_all_journals(const struct esk_broker *broker) {
    bool has_folder = false;
    char *folder = esk_text_format("%s/journal", broker->data_folder);
    enum esk_err err =
        esk_folder_list(broker->options.platform, folder, note_folder, &has_folder, nullptr);
    free(folder);
    return err == ESK_ERR_NOT_FOUND || (err == ESK_OK && !has_folder);
}

/* An unknown version with a wrong checksum is a flipped bit, not a newer release. */
bool eski_meta_is_damaged(struct esk_platform *platform, const char *folder, enum esk_err err) {
    if (err != ESK_ERR_VERSION) {
        return err == ESK_ERR_CORRUPT || err == ESK_ERR_NOT_FOUND || err == ESK_ERR_TOO_LARGE;
    }
    ESK_CLEANUP_FREE char *path = esk_text_format("%s/esker.meta", folder);
    ESK_CLEANUP_FREE uint8_t *bytes = nullptr;
    size_t size = 0;
    return esk_file_load(platform, path, META_BYTES_MAX, &bytes, &size, nullptr) == ESK_OK &&
           size > 4 && esk_load_u32(bytes + size - 4) != esk_crc32c(0, bytes, size - 4);
}

enum esk_err eski_layout_load_or_restore(struct esk_broker *broker, struct eski_layout *layout,
                                         struct esk_error *error) {
    struct esk_platform *platform = broker->options.platform;
    struct eski_node_state state;
    struct esk_error why;
    bool is_from_copy;
    enum esk_err loaded =
        eski_node_state_load(platform, broker->data_folder, &state, &is_from_copy, &why);
    if (loaded == ESK_OK && has_journals(broker, &state)) {
        loaded = eski_unopenable_node_files_set_aside(broker, &why);
    }
    if (loaded != ESK_OK && loaded != ESK_ERR_NOT_FOUND) {
        *error = why;
        return loaded;
    }
    enum esk_err err = eski_layout_load(platform, broker->data_folder, layout, error);
    if (loaded == ESK_OK && eski_meta_is_damaged(platform, broker->data_folder, err) &&
        (has_journals(broker, &state) ||
         (err != ESK_ERR_NOT_FOUND && has_lost_all_journals(broker)))) {
        err = restore_layout(broker, &state, layout, error);
    }
    if (broker->options.network == nullptr && !broker->options.salvages_source) {
        return err;
    }
    struct eski_integrity *integrity = broker->integrity = esk_alloc_zeroed(1, sizeof(*integrity));
    integrity->broker = broker;
    if (err == ESK_OK && loaded == ESK_OK && state.node == layout->node &&
        memcmp(&state.cluster, &layout->cluster, sizeof(state.cluster)) == 0) {
        integrity->has_file = true;
        integrity->state = integrity->stored = state;
        integrity->is_muted = true;
        if (is_from_copy) {
            ESK_LOG(broker->options.log, ESK_LOG_ERROR, "node-file-restored",
                    "esker.node is missing or damaged, and is restored from node.copy",
                    esk_field_text("data", broker->data_folder));
            eski_counters_begin_anew(integrity);
        }
    }
    return err;
}

enum esk_err eski_node_state_renew(struct esk_broker *broker, struct esk_error *error) {
    struct eski_integrity *integrity = broker->integrity;
    if (broker->is_refounding) {
        return eski_node_state_remove(broker->options.platform, broker->data_folder, error);
    }
    if (integrity == nullptr || !integrity->has_file) {
        return ESK_OK;
    }
    eski_node_state_identify(integrity);
    enum esk_err err = eski_node_state_store(broker->options.platform, broker->data_folder,
                                             &integrity->state, nullptr, error);
    if (err == ESK_OK) {
        integrity->stored = integrity->state;
        integrity->has_stored = true;
    }
    integrity->is_dirty = err != ESK_OK;
    return err == ESK_ERR_NO_SPACE ? ESK_OK : err;
}

/* --- Recovering a damaged data directory --- */

bool eski_damage_is_tolerated(const struct esk_broker *broker, struct esk_salvage *salvage) {
    const struct eski_integrity *integrity = broker->integrity;
    bool has_peers = integrity != nullptr && eski_node_state_peer_count(&integrity->state) > 0;
    salvage->accepts_loss = !has_peers && !broker->options.salvages_source;
    salvage->keeps_all = broker->options.plan != nullptr;
    /* A member that cannot be rebuilt must not continue either, because it would vote with
     * incomplete data. */
    return has_peers || salvage->keeps_all || broker->options.is_partial_backup;
}

enum esk_err eski_damage_explain(const struct esk_broker *broker, struct esk_error *error) {
    const struct esk_error cause = *error;
    return esk_fail(error, ESK_ERR_CORRUPT, "%s; %s", cause.text,
                    broker->options.plan != nullptr
                        ? "see docs/guides/recovery.md"
                        : "put the file back, or run esker recover (docs/guides/recovery.md)");
}

bool eski_is_marked_lost(const struct esk_broker *broker, uint64_t group_id) {
    uint32_t flags = broker->integrity != nullptr ? broker->integrity->state.flags : 0;
    return (flags & (group_id == ESK_CATALOGUE_GROUP ? ESKI_CATALOGUE_LOST : ESKI_ALL_LOST)) != 0;
}

bool eski_catalogue_check_trust(struct esk_broker *broker) {
    if (broker->integrity == nullptr || !esk_partition_is_lost(esk_log_shard_find(
                                            broker->shards[0].owned->log, ESK_CATALOGUE_GROUP))) {
        return true;
    }
    broker->integrity->state.flags |= ESKI_CATALOGUE_LOST;
    atomic_store(&broker->integrity->trust, ESKI_CATALOGUE_UNTRUSTED);
    return false;
}

/* Recovers a replica without the catalogue. The topic's settings are unknown, so retention is
 * off. */
static enum esk_err recover_unplaced(struct esk_broker *broker, uint64_t group_id, uint64_t replica,
                                     const struct esk_raft_group_state *carried,
                                     struct esk_error *error) {
    struct esk_broker_shard *owner = eski_owner(broker, group_id);
    uint64_t offset_partition = group_id - ESK_FIRST_OFFSET_GROUP;
    if (esk_log_shard_find(owner->owned->log, group_id) != nullptr) {
        return ESK_OK;
    }
    struct esk_partition_spec spec = {
        .group_id = group_id, .replica = replica, .is_lost = eski_is_marked_lost(broker, group_id)};
    esk_topic_config_init(&spec.settings);
    spec.settings.retention_ms = spec.settings.retention_bytes = -1;
    if (offset_partition < broker->options.offset_partitions) {
        spec.machine = &owner->owned->offsets[offset_partition]->machine;
    }
    return esk_log_shard_recover_partition(owner->owned->log, &spec, carried, nullptr, error);
}

enum esk_err eski_recover_without_catalogue(struct esk_broker *broker,
                                            const struct esk_raft_group_state *carried,
                                            size_t carried_count, struct esk_error *error) {
    enum esk_err err = ESK_OK;
    for (size_t i = 0; i < carried_count && err == ESK_OK; i++) {
        err = recover_unplaced(broker, carried[i].group_id, carried[i].replica, &carried[i], error);
    }
    for (uint32_t s = 0; s < broker->journal_count; s++) {
        const struct esk_log_shard *log = broker->shards[s].owned->log;
        uint64_t id;
        for (size_t i = 0; err == ESK_OK && esk_log_shard_stored_group(log, i, &id); i++) {
            err =
                recover_unplaced(broker, id, esk_log_shard_stored_replica(log, id), nullptr, error);
        }
    }
    uint64_t *ids = nullptr;
    size_t count = 0;
    if (err == ESK_OK) {
        err = esk_raft_group_files_list(&broker->storage, &ids, &count, nullptr, nullptr, error);
    }
    for (size_t i = 0; i < count && err == ESK_OK; i++) {
        if (esk_log_shard_is_salvaged(eski_owner(broker, ids[i])->owned->log)) {
            err = recover_unplaced(broker, ids[i], esk_replica_id(broker->node, UNKNOWN_SERIAL),
                                   nullptr, error);
        }
    }
    free(ids);
    return err;
}

static enum esk_err note_journal_file(void *has_any, const char *name, bool is_folder) {
    *(bool *)has_any |= !is_folder && strstr(name, ".journal") != nullptr;
    return ESK_OK;
}

static void report_preserved(const struct esk_broker *broker, const char *folder) {
    bool has_any = false;
    if (esk_folder_list(broker->options.platform, folder, note_journal_file, &has_any, nullptr) ==
            ESK_OK &&
        has_any) {
        ESK_LOG(broker->options.log, ESK_LOG_WARN, "journal-preserved",
                "this copy of a journal may have acknowledged records that no log has any longer; "
                "read its .journal files with esk admin read-segment before you delete it",
                esk_field_text("directory", folder));
    }
}

/* A disk that has no room for the copies does not keep the node from starting. */
enum esk_err eski_journals_preserve(struct esk_broker *broker, struct esk_error *error) {
    struct esk_platform *platform = broker->options.platform;
    enum esk_err err = ESK_OK;
    for (uint32_t i = 0; i < broker->journal_count && err == ESK_OK; i++) {
        if (!esk_log_shard_drops_entries(broker->shards[i].owned->log) ||
            broker->options.only_plans) {
            continue;
        }
        char *lost = esk_text_format("%s/lost", broker->data_folder);
        char *target =
            esk_text_format("%s/journal-%u-%lld", lost, i, (long long)esk_wall_ms(platform));
        err = esk_folder_make(platform, lost, error);
        err = err == ESK_OK ? esk_folder_sync(platform, broker->data_folder, error) : err;
        err = err == ESK_OK
                  ? esk_log_shard_preserve_journal(broker->shards[i].owned->log, target, error)
                  : err;
        if (err == ESK_OK) {
            report_preserved(broker, target);
        } else if (err == ESK_ERR_NO_SPACE) {
            ESK_LOG(broker->options.log, ESK_LOG_WARN, "journal-not-preserved",
                    "the disk has no room for a copy of the damaged journal",
                    esk_field_u64("shard", i));
            err = ESK_OK;
        }
        free(target);
        free(lost);
    }
    return err;
}
