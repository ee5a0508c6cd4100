/* SPDX-License-Identifier: Apache-2.0 */
/* A node's own data directory in a restore: lists its contents, serves its files to the collector,
 * and finally empties it. Until then no replica changes, so an interrupted restore can be repeated.
 */
#include "broker/lifecycle/copies/declare_private.h"

#include "base/hash.h"
#include "base/min_max.h"
#include "broker/cluster/integrity/node_state.h"
#include "broker/tier/place.h"
#include "catalogue/catalogue.h"
#include "journal/journal.h"

#include <stdcountof.h>
#include <stdlib.h>

#define GROUP_ID_DIGITS 16
/* The install_index of a replica that has deleted its segments, and awaits its leader's. */
#define SNAPSHOT_AWAITED UINT64_MAX

/* --- Listing the journals and the files --- */

struct listing {
    struct eski_declaring *declaring;
    struct esk_buffer members, replicas, files;
    const char *listed_folder; /* Relative to the data directory. */
    uint64_t listed_group;
    struct esk_error *error;
};

static enum esk_err note_entry(void *by_group, uint64_t group_id, const struct esk_entry *entry,
                               struct esk_error *) {
    struct eski_volume_replica *replica = esk_u64_map_get(by_group, group_id);
    if (replica != nullptr && entry->index > replica->last_index) {
        replica->last_term = entry->term;
        replica->last_index = entry->index;
        replica->may_be_salvaged = false;
    }
    return ESK_OK;
}

static enum esk_err add_replicas(struct listing *listing, struct esk_journal_recovery *recovery) {
    size_t count = esk_journal_recovery_count(recovery);
    struct eski_volume_replica *replicas = esk_alloc_zeroed(count + 1, sizeof(*replicas));
    struct esk_u64_map by_group;
    esk_u64_map_init(&by_group);
    for (size_t i = 0; i < count; i++) {
        const struct esk_raft_group_state *state = esk_journal_recovery_state(recovery, i);
        replicas[i] = (struct eski_volume_replica){.group_id = state->group_id,
                                                   .last_term = state->checkpoint.applied_term,
                                                   .last_index = state->checkpoint.applied_index,
                                                   .is_lost = state->voted_for == ESK_VOTE_LOST,
                                                   .awaits_snapshot =
                                                       state->install_index == SNAPSHOT_AWAITED};
        replicas[i].may_be_salvaged = esk_state_may_be_salvaged(state);
        replicas[i].voter_count = esk_configuration_voter_count(&state->configuration);
        esk_u64_map_put(&by_group, state->group_id, &replicas[i]);
    }
    const struct esk_raft_group_state *catalogue =
        esk_journal_recovery_find(recovery, ESK_CATALOGUE_GROUP);
    for (uint32_t i = 0; catalogue != nullptr && i < catalogue->configuration.count; i++) {
        uint32_t node = esk_replica_node(catalogue->configuration.replicas[i]);
        esk_buffer_append(&listing->members, &node, sizeof(node));
    }
    enum esk_err err =
        esk_journal_recovery_replay(recovery, UINT64_MAX, note_entry, &by_group, listing->error);
    esk_buffer_append(&listing->replicas, replicas, count * sizeof(*replicas));
    esk_u64_map_fini(&by_group);
    free(replicas);
    return err;
}

static enum esk_err add_path(struct listing *listing, const char *name) {
    struct eski_declaring *declaring = listing->declaring;
    struct eski_volume_file row = {.path = esk_arena_text(&declaring->arena, esk_slice_text(name)),
                                   .group_id = listing->listed_group};
    char *path = esk_text_format("%s/%s", declaring->folder, name);
    struct esk_file *file = nullptr;
    enum esk_err err =
        esk_file_open(declaring->platform, path, ESK_FILE_READ, &file, listing->error);
    if (err == ESK_OK) {
        err = esk_file_size(file, &row.size, listing->error);
    }
    esk_buffer_append(&listing->files, &row, sizeof(row));
    esk_file_close(file);
    free(path);
    return err;
}

static enum esk_err add_file(void *context, const char *name, bool is_folder) {
    struct listing *listing = context;
    if (is_folder || name[0] == '.' || strstr(name, ".spare") != nullptr) {
        return ESK_OK;
    }
    ESK_CLEANUP_FREE char *path = esk_text_format("%s/%s", listing->listed_folder, name);
    return add_path(listing, path);
}

static enum esk_err add_files_in(struct listing *listing, const char *path) {
    const struct eski_declaring *declaring = listing->declaring;
    listing->listed_folder = path + strlen(declaring->folder) + 1;
    return esk_folder_list(declaring->platform, path, add_file, listing, listing->error);
}

static enum esk_err add_journal(struct listing *listing, uint32_t shard) {
    const struct eski_declaring *declaring = listing->declaring;
    ESK_CLEANUP_FREE char *path =
        eski_layout_journal(declaring->folder, declaring->layout.layout, shard);
    const struct esk_journal_options options = {
        .platform = declaring->platform, .folder = path, .shard = shard};
    struct esk_journal_recovery *recovery;
    enum esk_err err = esk_journal_recover(&options, &recovery, listing->error);
    if (err == ESK_OK) {
        err = add_replicas(listing, recovery);
        if (esk_journal_recovery_is_new(recovery)) {
            err = esk_fail(listing->error, ESK_ERR_CORRUPT, "%s: the journal is missing", path);
        }
        esk_journal_recovery_destroy(recovery);
    }
    listing->declaring->has_damaged_journal = err == ESK_ERR_CORRUPT;
    return err != ESK_OK ? err : add_files_in(listing, path);
}

/* Adds a replica's folder, or the one in which it receives a snapshot. */
static enum esk_err add_group_folder(void *context, const char *name, bool is_folder) {
    struct listing *listing = context;
    if (!is_folder || strspn(name, "0123456789abcdef") != GROUP_ID_DIGITS) {
        return ESK_OK;
    }
    ESK_CLEANUP_FREE char *path = esk_text_format("%s/groups/%s", listing->declaring->folder, name);
    listing->listed_group = strtoull(name, nullptr, 16);
    return add_files_in(listing, path);
}

/* Encodes the inventory, and decodes it into the arena, as the collector will. */
static enum esk_err keep_inventory(const struct listing *listing) {
    struct eski_declaring *declaring = listing->declaring;
    struct esk_buffer *encoded = &declaring->encoded_inventory;
    struct eski_inventory inventory = {
        .members = (void *)listing->members.data,
        .replicas = (void *)listing->replicas.data,
        .files = (void *)listing->files.data,
        .member_count = listing->members.size / sizeof(*inventory.members),
        .replica_count = listing->replicas.size / sizeof(*inventory.replicas),
        .file_count = listing->files.size / sizeof(*inventory.files)};
    eski_inventory_serde(&(struct esk_serde){.out = encoded}, &inventory);
    declaring->port.own.inventory_crc = esk_crc32c(0, encoded->data, encoded->size);
    declaring->port.own.entry_count = ESKI_COPY_CAN_AUDIT;
    for (size_t i = 0; i < inventory.replica_count; i++) {
        declaring->port.own.entry_count += inventory.replicas[i].last_index;
    }
    struct esk_serde serde = {.in = esk_reader(esk_buffer_slice(encoded)),
                              .arena = &declaring->arena};
    if (!eski_inventory_serde(&serde, &declaring->inventory)) {
        return esk_fail(listing->error, ESK_ERR_CORRUPT,
                        "%s/groups has a directory that is not a Raft group", declaring->folder);
    }
    return ESK_OK;
}

enum esk_err eski_donor_take_inventory(struct eski_declaring *declaring, struct esk_error *error) {
    struct listing listing = {
        .declaring = declaring, .listed_group = ESKI_INVENTORY_ALL_GROUPS, .error = error};
    esk_progress_begin("reading its journals", 0);
    enum esk_err err = add_path(&listing, "esker.meta");
    for (uint32_t i = 0; i < declaring->layout.journal_count && err == ESK_OK; i++) {
        err = add_journal(&listing, i);
    }
    if (err == ESK_OK) {
        err = esk_folder_list(declaring->platform, declaring->groups_folder, add_group_folder,
                              &listing, error);
    }
    if (err == ESK_OK) {
        err = keep_inventory(&listing);
    }
    esk_progress_end();
    esk_buffer_fini(&listing.members);
    esk_buffer_fini(&listing.replicas);
    esk_buffer_fini(&listing.files);
    return err;
}

/* --- Serving the collector --- */

static const char *own_groups_folder(void *declaring, uint64_t) {
    return ((const struct eski_declaring *)declaring)->groups_folder;
}

enum esk_err eski_donor_audit_if_wanted(struct eski_declaring *declaring, struct esk_error *error) {
    const struct eski_audit_scope scope = {declaring->folder, own_groups_folder, declaring};
    struct eski_audits audits;
    if (!declaring->is_audit_wanted || declaring->encoded_audits.size > 0) {
        return ESK_OK;
    }
    esk_progress_begin("verifying its segments",
                       eski_inventory_segment_bytes(&declaring->inventory, &scope));
    enum esk_err err = eski_volume_audit(declaring, &scope, &audits, error);
    esk_progress_end();
    if (err == ESK_OK) {
        eski_audits_serde(&(struct esk_serde){.out = &declaring->encoded_audits}, &audits);
    }
    return err;
}

static enum esk_err append_from_file(const struct eski_declaring *declaring, const char *name,
                                     uint64_t position, size_t size, struct esk_buffer *payload,
                                     struct esk_error *error) {
    char *path = esk_text_format("%s/%s", declaring->folder, name);
    struct esk_file *file = nullptr;
    size_t old_size = payload->size;
    enum esk_err err = esk_file_open(declaring->platform, path, ESK_FILE_READ, &file, error);
    size_t got = 0;
    if (err == ESK_OK) { /* The collector repairs what cannot be read of a replica's files. */
        err = esk_file_read(file, esk_buffer_grow(payload, size), size, position,
                            strncmp(name, "groups/", 7) == 0 ? ESK_READ_FILL_UNREADABLE : 0, &got,
                            error);
    }
    if (err == ESK_OK && got < size) {
        err = esk_fail(error, ESK_ERR_CORRUPT, "%s has become shorter during the restore", path);
    }
    payload->size = old_size + (err == ESK_OK ? size : 0);
    esk_file_close(file);
    free(path);
    return err;
}

/* Journal files and active segments are allocated ahead, so most of their bytes may be zeros. */
static void drop_trailing_zeros(struct esk_buffer *payload) {
    static const uint8_t zeros[ESK_FILE_ALIGNMENT];
    while (payload->size >= sizeof(zeros) &&
           memcmp(payload->data + payload->size - sizeof(zeros), zeros, sizeof(zeros)) == 0) {
        payload->size -= sizeof(zeros);
    }
}

static enum esk_err read_range(const struct eski_declaring *declaring,
                               const struct eski_copy_request *request, struct esk_buffer *payload,
                               struct esk_error *error) {
    const struct eski_inventory *inventory = &declaring->inventory;
    enum esk_err err = ESK_OK;
    for (size_t i = 0; i < inventory->file_count && payload->size < request->size && !err; i++) {
        const struct eski_volume_file *file = &inventory->files[i];
        uint64_t position = request->position + payload->size - file->position;
        if (position < file->size) {
            size_t size = ESK_MIN(file->size - position, request->size - payload->size);
            err = append_from_file(declaring, file->path, position, size, payload, error);
        }
    }
    drop_trailing_zeros(payload);
    return err;
}

static enum esk_err read_run(const struct eski_declaring *declaring,
                             const struct eski_copy_request *request, struct esk_buffer *payload,
                             struct esk_error *error) {
    const struct esk_storage storage = {.platform = declaring->platform,
                                        .folder = declaring->groups_folder,
                                        .is_incoming = request->is_incoming};
    const struct esk_run part = {.kind = request->is_in_journal ? ESK_RUN_JOURNAL : ESK_RUN_SEGMENT,
                                 .segment_offset = request->segment_offset,
                                 .position = request->position,
                                 .bytes = request->size};
    return eski_volume_read(declaring, &storage, request->group_id, &part, payload, error);
}

static enum esk_err release(struct eski_declaring *declaring,
                            const struct eski_copy_request *request, struct esk_error *error) {
    enum esk_err err = eski_uncollected_store(declaring, request->uncollected, error);
    return err == ESK_OK ? eski_declaring_record(declaring, ESKI_RESTORE_DONATED, error) : err;
}

enum esk_err eski_donor_serve(struct eski_copy_port *port, const struct eski_copy_request *request,
                              struct esk_buffer *payload, struct esk_error *error) {
    struct eski_declaring *declaring = ESK_CONTAINER(port, struct eski_declaring, port);
    if (request->inventory_crc != port->own.inventory_crc ||
        port->own.stage == ESKI_RESTORE_COLLECTING) {
        return esk_fail(error, ESK_ERR_CONFLICT,
                        "its data has changed during the restore; begin again from the snapshots");
    }
    switch (request->verb) {
    case ESKI_COPY_READ:
        return read_range(declaring, request, payload, error);
    case ESKI_COPY_READ_RUN:
        return read_run(declaring, request, payload, error);
    case ESKI_COPY_RELEASE_EXCEPT:
        return release(declaring, request, error);
    case ESKI_COPY_BEGIN_AUDIT:
        declaring->is_audit_wanted = true;
        return ESK_OK;
    case ESKI_COPY_AUDIT:
        declaring->is_audit_wanted = true;
        esk_buffer_append(payload, declaring->encoded_audits.data, declaring->encoded_audits.size);
        return payload->size > 0 ? ESK_OK
                                 : esk_fail(error, ESK_ERR_AGAIN,
                                            "it is still verifying its segments; see its log");
    default:
        esk_buffer_append(payload, declaring->encoded_inventory.data,
                          declaring->encoded_inventory.size);
        return ESK_OK;
    }
}

/* --- Removing files --- */

struct removal {
    struct esk_platform *platform;
    const char *folder;
    struct esk_error *error;
};

static enum esk_err remove_entry(void *context, const char *name, bool is_folder);

/* Keeps the folder itself, which may be a link to another disk or a mount point. */
static enum esk_err remove_contents(const struct removal *parent, const char *name) {
    char *path = esk_text_format("%s/%s", parent->folder, name);
    struct removal removal = {parent->platform, path, parent->error};
    enum esk_err err =
        esk_folder_list(removal.platform, path, remove_entry, &removal, removal.error);
    free(path);
    return err == ESK_ERR_NOT_FOUND ? ESK_OK : err;
}

static enum esk_err remove_file(const struct removal *removal, const char *name) {
    char *path = esk_text_format("%s/%s", removal->folder, name);
    enum esk_err err = esk_path_remove(removal->platform, path, removal->error);
    free(path);
    return err == ESK_ERR_NOT_FOUND ? ESK_OK : err;
}

static enum esk_err remove_folder(const struct removal *removal, const char *name) {
    enum esk_err err = remove_contents(removal, name);
    if (err == ESK_OK) {
        err = remove_file(removal, name);
    }
    return err;
}

static enum esk_err remove_entry(void *context, const char *name, bool is_folder) {
    if (strcmp(name, "lost+found") == 0) {
        return ESK_OK;
    }
    if (is_folder) {
        return remove_folder(context, name);
    }
    return remove_file(context, name);
}

enum esk_err eski_declaring_remove_folder(const struct eski_declaring *declaring, const char *name,
                                          struct esk_error *error) {
    return remove_folder(&(struct removal){declaring->platform, declaring->folder, error}, name);
}

enum esk_err eski_donor_empty(const struct eski_declaring *declaring, struct esk_error *error) {
    static const char *const files[] = {"esker.meta", ESKI_NODE_STATE_NAME, ESKI_NODE_COPY_NAME,
                                        ESK_TIER_PLACE_FILE};
    static const char *const folders[] = {"groups", "journal"};
    const struct removal removal = {declaring->platform, declaring->folder, error};
    enum esk_err err = ESK_OK;
    ESK_LOG(declaring->port.options->log, ESK_LOG_INFO, "copy-rejoins",
            "the restored cluster runs, so this node deletes its old replicas and joins it");
    for (size_t i = 0; i < countof(files) && err == ESK_OK; i++) {
        err = remove_file(&removal, files[i]);
    }
    for (size_t i = 0; i < countof(folders) && err == ESK_OK; i++) {
        char *path = esk_text_format("%s/%s", declaring->folder, folders[i]);
        err = remove_contents(&removal, folders[i]);
        if (err == ESK_OK) {
            err = esk_path_sync_all(declaring->platform, path, error);
        }
        free(path);
    }
    return err == ESK_OK ? eski_uncollected_remove(declaring, error) : err;
}
