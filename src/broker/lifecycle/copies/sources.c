/* SPDX-License-Identifier: Apache-2.0 */
/* Opens the sources of a recovery, lists their replicas and files, and audits them. A source whose
 * journal is damaged is first salvaged, as by its node's start. The overlay keeps that from the
 * disk of any source but the data directory itself. */
#include "broker/lifecycle/copies/collector_private.h"

#include "backup/cluster.h"
#include "backup/mount.h"
#include "broker/lifecycle/start.h"
#include "catalogue/catalogue.h"
#include "journal/journal.h"
#include "platform/overlay.h"
#include "tier/tier.h"

#include <inttypes.h>
#include <stdlib.h>

#define GROUP_ID_DIGITS 16
/* The install_index of a replica that has deleted its segments, and awaits its leader's. */
#define SNAPSHOT_AWAITED UINT64_MAX

static const char *join(struct eski_collector *collector, const char *folder, const char *name) {
    ESK_CLEANUP_FREE char *path = esk_text_format("%s/%s", folder, name);
    return esk_arena_text(&collector->arena, esk_slice_text(path));
}

/* Moves the buffer's contents into the arena. */
static void *keep(struct eski_collector *collector, struct esk_buffer *buffer) {
    void *kept = esk_arena_alloc(&collector->arena, buffer->size);
    if (buffer->size > 0) {
        memcpy(kept, buffer->data, buffer->size);
    }
    esk_buffer_fini(buffer);
    return kept;
}

/* --- Listing a source's journals and files --- */

struct listing {
    struct eski_collector *collector;
    struct eski_source *source;
    struct esk_buffer members, replicas, files;
    const char *listed_folder; /* Relative to the source. */
    uint64_t listed_group;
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

static bool has_replica(const struct listing *listing, uint64_t group_id) {
    ESK_CLEANUP_FREE char *path =
        esk_text_format("%s/%016" PRIx64, listing->source->groups_folder, group_id);
    return !listing->source->is_part || eski_has_folder(listing->collector->platform, path);
}

static enum esk_err add_replicas(struct listing *listing, struct esk_journal_recovery *recovery) {
    const size_t count = esk_journal_recovery_count(recovery);
    struct eski_volume_replica *replicas = esk_alloc_zeroed(count + 1, sizeof(*replicas));
    struct esk_u64_map by_group;
    esk_u64_map_init(&by_group);
    for (size_t i = 0; i < count; i++) {
        const struct esk_raft_group_state *state = esk_journal_recovery_state(recovery, i);
        replicas[i] = (struct eski_volume_replica){
            .group_id = state->group_id,
            .last_term = state->checkpoint.applied_term,
            .last_index = state->checkpoint.applied_index,
            .is_lost = state->voted_for == ESK_VOTE_LOST,
            .is_left_out = !has_replica(listing, state->group_id),
            .awaits_snapshot = state->install_index == SNAPSHOT_AWAITED,
            .may_be_salvaged = esk_state_may_be_salvaged(state),
            .voter_count = esk_configuration_voter_count(&state->configuration)};
        esk_u64_map_put(&by_group, state->group_id, &replicas[i]);
    }
    const struct esk_raft_group_state *catalogue =
        esk_journal_recovery_find(recovery, ESK_CATALOGUE_GROUP);
    for (uint32_t i = 0; catalogue != nullptr && i < catalogue->configuration.count; i++) {
        uint32_t node = esk_replica_node(catalogue->configuration.replicas[i]);
        esk_buffer_append(&listing->members, &node, sizeof(node));
    }
    enum esk_err err = esk_journal_recovery_replay(recovery, UINT64_MAX, note_entry, &by_group,
                                                   listing->collector->error);
    esk_buffer_append(&listing->replicas, replicas, count * sizeof(*replicas));
    esk_u64_map_fini(&by_group);
    free(replicas);
    return err;
}

/* A file that cannot be opened counts as missing. */
static enum esk_err add_file(void *context, const char *name, bool is_folder) {
    struct listing *listing = context;
    struct eski_collector *collector = listing->collector;
    if (is_folder || name[0] == '.' || strstr(name, ".spare") != nullptr) {
        return ESK_OK;
    }
    struct eski_volume_file row = {.path = join(collector, listing->listed_folder, name),
                                   .group_id = listing->listed_group};
    ESK_CLEANUP_FREE char *path = esk_text_format("%s/%s", listing->source->folder, row.path);
    struct esk_file *file = nullptr;
    enum esk_err err =
        esk_file_open(collector->platform, path, ESK_FILE_READ, &file, collector->error);
    err = err ? err : esk_file_size(file, &row.size, collector->error);
    esk_buffer_append(&listing->files, &row, err == ESK_OK ? sizeof(row) : 0);
    esk_file_close(file);
    return err == ESK_ERR_IO ? ESK_OK : err;
}

static enum esk_err add_files_in(struct listing *listing, const char *path) {
    listing->listed_folder = path + strlen(listing->source->folder) + 1;
    return esk_folder_list(listing->collector->platform, path, add_file, listing,
                           listing->collector->error);
}

static enum esk_err apply_entry(void *catalogue, uint64_t, const struct esk_entry *entry,
                                struct esk_error *error) {
    return entry->kind == ESK_ENTRY_CATALOGUE
               ? esk_catalogue_apply(catalogue, entry->payload, nullptr, error)
               : ESK_OK;
}

/* A single broker has its id only in its catalogue. The id stays unset if that is damaged. */
static void find_cluster(const struct listing *listing, struct esk_journal_recovery *recovery) {
    const struct esk_raft_group_state *state =
        esk_journal_recovery_find(recovery, ESK_CATALOGUE_GROUP);
    const struct esk_storage storage = {.platform = listing->collector->platform,
                                        .folder = listing->source->groups_folder};
    struct esk_catalogue catalogue;
    struct esk_error ignored;
    ESK_CLEANUP_FREE uint8_t *bytes = nullptr;
    size_t size = 0;
    esk_catalogue_init(&catalogue, ESK_FIRST_OFFSET_GROUP +
                                       (uint64_t)listing->source->layout.offset_partitions);
    enum esk_err err =
        state->checkpoint.snapshot_index == 0
            ? ESK_OK
            : esk_snapshot_load(&storage, ESK_CATALOGUE_GROUP, state->checkpoint.snapshot_index,
                                &bytes, &size, &ignored);
    for (struct esk_reader reader = esk_reader(esk_slice(bytes, size));
         err == ESK_OK && esk_reader_left(&reader) > 0;) {
        err = esk_catalogue_apply(&catalogue, esk_read_bytes(&reader, esk_read_u32(&reader)),
                                  nullptr, &ignored);
    }
    if (err == ESK_OK && esk_uuid_is_none(catalogue.uuid.bytes)) {
        (void)esk_journal_recovery_replay(recovery, ESK_CATALOGUE_GROUP, apply_entry, &catalogue,
                                          &ignored);
    }
    listing->source->inventory.cluster = catalogue.uuid;
    esk_catalogue_fini(&catalogue);
}

static enum esk_err add_journal(struct listing *listing, uint32_t shard) {
    const struct eski_collector *collector = listing->collector;
    const struct eski_source *source = listing->source;
    ESK_CLEANUP_FREE char *path = eski_layout_journal(source->folder, source->layout.layout, shard);
    const struct esk_journal_options options = {
        .platform = collector->platform, .folder = path, .shard = shard};
    struct esk_journal_recovery *recovery;
    enum esk_err err = esk_journal_recover(&options, &recovery, collector->error);
    if (err != ESK_OK) {
        return err;
    }
    const bool is_missing = esk_journal_recovery_is_new(recovery);
    err = add_replicas(listing, recovery);
    if (esk_uuid_is_none(source->layout.cluster.bytes) &&
        esk_journal_recovery_find(recovery, ESK_CATALOGUE_GROUP) != nullptr) {
        find_cluster(listing, recovery);
    }
    esk_journal_recovery_destroy(recovery);
    if (is_missing) { /* An earlier attempt may have begun with an empty data directory. */
        return collector->is_resumed && source == &collector->sources[ESKI_OWN]
                   ? ESK_OK
                   : esk_fail(collector->error, ESK_ERR_CORRUPT, "%s: the journal is missing",
                              path);
    }
    return err ? err : add_files_in(listing, path);
}

/* Adds a replica's folder, or the one in which it receives a snapshot. */
static enum esk_err add_group_folder(void *context, const char *name, bool is_folder) {
    struct listing *listing = context;
    if (!is_folder || strspn(name, "0123456789abcdef") != GROUP_ID_DIGITS) {
        return ESK_OK;
    }
    ESK_CLEANUP_FREE char *path = esk_text_format("%s/%s", listing->source->groups_folder, name);
    listing->listed_group = strtoull(name, nullptr, 16);
    return add_files_in(listing, path);
}

static enum esk_err take_inventory(struct eski_collector *collector, struct eski_source *source) {
    struct listing listing = {collector, source, .listed_group = ESKI_INVENTORY_ALL_GROUPS};
    struct eski_inventory *inventory = &source->inventory;
    enum esk_err err =
        eski_layout_load(collector->platform, source->folder, &source->layout, collector->error);
    inventory->cluster = source->layout.cluster;
    for (uint32_t i = 0; i < source->layout.journal_count && err == ESK_OK; i++) {
        err = add_journal(&listing, i);
    }
    if (err == ESK_OK && eski_has_folder(collector->platform, source->groups_folder)) {
        err = esk_folder_list(collector->platform, source->groups_folder, add_group_folder,
                              &listing, collector->error);
    }
    inventory->member_count = listing.members.size / sizeof(*inventory->members);
    inventory->replica_count = listing.replicas.size / sizeof(*inventory->replicas);
    inventory->file_count = listing.files.size / sizeof(*inventory->files);
    inventory->members = keep(collector, &listing.members);
    inventory->replicas = keep(collector, &listing.replicas);
    inventory->files = keep(collector, &listing.files);
    return err;
}

/* --- Opening the sources --- */

static enum esk_err salvage(struct eski_collector *collector, const struct eski_source *source) {
    struct esk_broker_options options = collector->options;
    options.data_folder = source->folder;
    options.only_plans = false;
    options.salvages_source = true;
    options.tier = nullptr;
    options.log = source == &collector->sources[ESKI_OWN] ? options.log : nullptr;
    esk_plan_note(options.plan, "%s is damaged, and gives what is left of it.", source->folder);
    return esk_broker_salvage(&options, collector->error);
}

static enum esk_err add_source(struct eski_collector *collector, const char *folder, bool is_part) {
    if (collector->source_count == ESK_NODES_MAX) {
        return esk_fail(collector->error, ESK_ERR_LIMIT,
                        "a recovery reads at most %d directories, and a backup has one for each "
                        "node; leave out the oldest",
                        ESK_NODES_MAX);
    }
    const bool is_own = collector->source_count == ESKI_OWN;
    struct eski_source *source = &collector->sources[collector->source_count++];
    source->folder = folder;
    source->groups_folder = join(collector, folder, "groups");
    source->is_part = is_part;
    esk_progress_begin("reading its journals", 0);
    enum esk_err err = take_inventory(collector, source);
    if (err == ESK_ERR_NOT_FOUND && source->layout.layout == 0) {
        return is_own
                   ? eski_layout_check_fresh(collector->platform, folder, collector->error)
                   : esk_fail(collector->error, ESK_ERR_INVALID,
                              "%s has no broker's data; mount its volume, or leave it out", folder);
    }
    if ((err == ESK_ERR_CORRUPT || err == ESK_ERR_IO) && !(is_own && collector->is_resumed)) {
        err = salvage(collector, source);
        err = err ? err : take_inventory(collector, source);
    }
    return err;
}

struct parts {
    struct eski_collector *collector;
    const char *folder;
};

static enum esk_err add_part(void *context, const char *name, bool is_folder) {
    const struct parts *parts = context;
    return is_folder
               ? add_source(parts->collector, join(parts->collector, parts->folder, name), true)
               : ESK_OK;
}

static enum esk_err add_backup(struct eski_collector *collector, const char *path) {
    struct parts parts = {collector, join(collector, path, ESK_BACKUP_PARTS_FOLDER)};
    int64_t time_ms = 0;
    esk_progress_begin("verifying a backup", 0);
    enum esk_err err = esk_backup_mount(collector->platform, path, &time_ms, collector->error);
    if (err != ESK_OK) {
        esk_wrap(collector->error, "%s", path);
        return err;
    }
    if (!eski_has_folder(collector->platform, parts.folder)) {
        return add_source(collector, path, false);
    }
    if (time_ms >= collector->offsets_ms) {
        collector->offsets_folder = parts.folder;
        collector->offsets_ms = time_ms;
    }
    return esk_folder_list(collector->platform, parts.folder, add_part, &parts, collector->error);
}

enum esk_err eski_source_lock(struct esk_platform *platform, const char *folder,
                              struct esk_file **lock, struct esk_error *error) {
    ESK_CLEANUP_FREE char *path = esk_text_format("%s/lock", folder);
    /* NFS locks only a file that is open for writing, which a read-only volume refuses. */
    enum esk_err err = esk_file_open(platform, path, ESK_FILE_READ | ESK_FILE_WRITE, lock, error);
    err =
        err == ESK_ERR_PERMISSION ? esk_file_open(platform, path, ESK_FILE_READ, lock, error) : err;
    if (err == ESK_OK && esk_file_lock(*lock, error) == ESK_ERR_CONFLICT) {
        return esk_fail(error, ESK_ERR_CONFLICT,
                        "%s is in use; stop its broker, and name each directory only once", folder);
    }
    return err == ESK_ERR_NOT_FOUND ? ESK_OK : err;
}

static enum esk_err ignore_name(void *, const char *, bool) {
    return ESK_OK;
}

static void note_rehearsal(const struct eski_collector *collector, const char *folder) {
    struct eski_declarations declarations;
    if (collector->options.tier != nullptr && !collector->options.tier->is_rehearsal &&
        eski_declarations_load(collector->platform, folder, &declarations,
                               &(struct esk_error){0}) == ESK_OK &&
        declarations.is_rehearsal) {
        esk_plan_note(collector->options.plan,
                      "The data of %s stops being a rehearsal, and takes over its original's "
                      "objects in tiered storage. To prevent that, keep --declare-copy.",
                      folder);
    }
}

static enum esk_err add_path(struct eski_collector *collector, const char *path) {
    struct esk_platform *disk = collector->platform->inner;
    struct esk_file *lock = nullptr;
    enum esk_err err = esk_folder_list(disk, path, ignore_name, nullptr, collector->error);
    if (err != ESK_OK) {
        return err == ESK_ERR_PERMISSION ? err : add_backup(collector, path);
    }
    err = eski_source_lock(disk, path, &lock, collector->error);
    if (collector->source_count < ESK_NODES_MAX) {
        collector->sources[collector->source_count].lock = lock;
    } else {
        esk_file_close(lock);
    }
    esk_overlay_cover(collector->platform, path, false);
    note_rehearsal(collector, path);
    err = err ? err : eski_lost_meta_rebuild(collector, path);
    return err ? err : add_source(collector, path, false);
}

static enum esk_err check_clusters(struct eski_collector *collector) {
    const struct eski_source *known = nullptr;
    for (size_t i = 0; i < collector->source_count; i++) {
        const struct eski_source *source = &collector->sources[i];
        if (esk_uuid_is_none(source->inventory.cluster.bytes)) {
            if (source->inventory.replica_count > 0) {
                esk_plan_note(collector->options.plan,
                              "%s has lost its cluster's id, so check that it is of this cluster.",
                              source->folder);
            }
        } else if (known == nullptr) {
            known = source;
        } else if (memcmp(&known->inventory.cluster, &source->inventory.cluster,
                          sizeof(struct esk_uuid)) != 0) {
            return esk_fail(collector->error, ESK_ERR_CONFLICT,
                            "%s and %s have the data of different clusters; leave one out",
                            known->folder, source->folder);
        }
    }
    return ESK_OK;
}

enum esk_err eski_sources_open(struct eski_collector *collector,
                               const struct esk_recover_request *request) {
    enum esk_err err = add_source(collector, collector->folder, false);
    for (size_t i = 0; i < request->source_count && err == ESK_OK; i++) {
        err = add_path(collector, request->sources[i]);
    }
    struct eski_layout *own = &collector->sources[ESKI_OWN].layout;
    if (own->layout == 0) {
        *own = collector->sources[ESKI_OWN + 1].layout;
    }
    return err ? err : check_clusters(collector);
}

/* --- Auditing a source --- */

static void advance(void *, uint64_t bytes) {
    esk_progress_advance(bytes);
}

enum esk_err eski_source_audit(struct eski_audit_scope scope, size_t index, const char *step) {
    struct eski_collector *collector = scope.collector;
    const struct eski_source *source = &collector->sources[scope.source];
    struct esk_buffer found = {0};
    enum esk_err err = ESK_OK;
    uint64_t bytes = 0;
    for (size_t i = 0; i < source->inventory.file_count; i++) {
        const struct eski_volume_file *file = &source->inventory.files[i];
        if (strstr(file->path, ".segment") != nullptr &&
            scope.groups_folder_of(&scope, file->group_id) != nullptr) {
            bytes += file->size;
        }
    }
    esk_progress_begin(step, bytes);
    for (uint32_t i = 0; i < source->layout.journal_count && err == ESK_OK; i++) {
        ESK_CLEANUP_FREE char *journal =
            eski_layout_journal(scope.folder, source->layout.layout, i);
        const struct esk_journal_audit request = {
            .journal = {.platform = collector->platform, .folder = journal, .shard = i},
            .first_topic_group =
                ESK_FIRST_OFFSET_GROUP + (uint64_t)source->layout.offset_partitions,
            .groups_folder_of = scope.groups_folder_of,
            .advance = advance,
            .context = &scope,
            .arena = &collector->arena};
        err = esk_journal_audit(&request, &found, collector->error);
    }
    const size_t count = found.size / sizeof(struct esk_replica_audit);
    const struct esk_replica_audit *audits = keep(collector, &found);
    for (size_t i = 0; i < count; i++) {
        struct eski_choice *choice = esk_u64_map_get(&collector->choices, audits[i].group_id);
        choice->audits[index] = &audits[i];
    }
    return err;
}
