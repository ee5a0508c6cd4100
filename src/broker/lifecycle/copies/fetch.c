/* SPDX-License-Identifier: Apache-2.0 */
/* Replaces the collector's replicas in `groups` with the chosen ones. The other journals go into
 * parts, from which merge.c replays the chosen replicas' last entries.
 *
 * A file gets its name only when it is whole and synced, so a resumed recovery keeps it. */
#include "broker/lifecycle/copies/collector_private.h"

#include "backup/cluster.h"
#include "platform/overlay.h"

#include <inttypes.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>

#define COPY_BYTES (1u << 20)

/* --- Making room --- */

static enum esk_err hold_own_replica(const struct eski_collector *collector,
                                     const struct eski_choice *choice) {
    const struct esk_replica_audit *own = choice->audits[ESKI_OWN];
    char *from = esk_text_format("%s/%016" PRIx64 "%s", collector->groups_folder, choice->group_id,
                                 own != nullptr && own->is_incoming ? ".incoming" : "");
    char *to = esk_text_format("%s/%016" PRIx64, collector->held_folder, choice->group_id);
    enum esk_err err = eski_collector_make_folders(collector, to);
    if (err == ESK_OK && !eski_has_folder(collector->platform, to)) {
        err = esk_path_rename(collector->platform, from, to, collector->error);
    }
    if (err == ESK_ERR_NOT_FOUND) { /* All its records are in the journal. */
        err = esk_folder_make(collector->platform, to, collector->error);
    }
    free(from);
    free(to);
    return err;
}

static enum esk_err remove_outdated_replicas(const struct eski_collector *collector) {
    const struct eski_source *own = &collector->sources[ESKI_OWN];
    enum esk_err err = ESK_OK;
    for (size_t i = 0; i < own->inventory.file_count && err == ESK_OK; i++) {
        const struct eski_choice *choice =
            esk_u64_map_get(&collector->choices, own->inventory.files[i].group_id);
        if (choice != nullptr && choice->chosen != ESKI_OWN) {
            char *folder = esk_folder_of(own->inventory.files[i].path);
            err = eski_collector_remove_folder(collector, folder);
            free(folder);
        }
    }
    return err;
}

enum esk_err eski_own_replicas_clear(struct eski_collector *collector) {
    enum esk_err err = ESK_OK;
    ESKI_CHOICES_EACH (choice, collector) {
        if (choice->holds_own && !collector->is_cleared && err == ESK_OK) {
            err = hold_own_replica(collector, choice);
        } else if (!choice->holds_own && choice->chosen != ESKI_OWN) {
            choice->audits[ESKI_OWN] = nullptr;
        }
    }
    if (collector->is_cleared) {
        return ESK_OK;
    }
    char *mark = esk_text_format(ESKI_CLEARED_FOLDER, collector->folder);
    err = err == ESK_OK ? remove_outdated_replicas(collector) : err;
    if (err == ESK_OK) {
        err = esk_path_sync_all(collector->platform, collector->folder, collector->error);
    }
    err = err == ESK_OK ? eski_collector_make_folders(collector, mark) : err;
    if (err == ESK_OK) { /* Otherwise a fetched file could later pass for the collector's own. */
        err = esk_path_sync_all(collector->platform, collector->folder, collector->error);
    }
    free(mark);
    return err;
}

enum esk_err eski_held_replicas_set_aside(const struct eski_collector *collector) {
    const struct esk_storage storage = {.platform = collector->platform,
                                        .folder = collector->held_folder};
    ESK_CLEANUP_FREE uint64_t *ids = nullptr;
    size_t count = 0;
    if (!eski_has_folder(collector->platform, collector->held_folder)) {
        return ESK_OK;
    }
    enum esk_err err =
        esk_raft_group_files_list(&storage, &ids, &count, nullptr, nullptr, collector->error);
    for (size_t i = 0; i < count && err == ESK_OK; i++) {
        err = esk_raft_group_files_set_aside(&storage, ids[i], collector->error);
    }
    return err ? err : eski_collector_remove_folder(collector, ESKI_HELD_FOLDER);
}

/* --- Fetching the files --- */

/* Journal files and active segments are allocated ahead, so most of their bytes may be zeros. What
 * cannot be read is repaired like other damage. */
static enum esk_err copy_bytes(struct esk_file *from, struct esk_file *to,
                               struct esk_error *error) {
    ESK_CLEANUP_FREE uint8_t *block = esk_alloc_uninitialized(COPY_BYTES);
    uint64_t size = 0;
    size_t got = 1;
    enum esk_err err = esk_file_size(from, &size, error);
    err = err ? err : esk_file_truncate(to, 0, error);
    err = err ? err : esk_file_truncate(to, size, error);
    for (uint64_t at = 0; at < size && got > 0 && err == ESK_OK; at += got) {
        err = esk_file_read(from, block, COPY_BYTES, at, ESK_READ_FILL_UNREADABLE, &got, error);
        if (err == ESK_OK && got > 0 && (block[0] != 0 || memcmp(block, block + 1, got - 1) != 0)) {
            err = esk_file_write(to, &(struct esk_slice){block, got}, 1, at, error);
        }
        esk_progress_advance(got);
    }
    return err ? err : esk_file_sync(to, error);
}

enum esk_err eski_file_fetch(const struct eski_collector *collector, const char *from, char *to) {
    struct esk_platform *platform = collector->platform;
    struct esk_error *error = collector->error;
    enum esk_err err = eski_collector_make_folders(collector, to);
    if (err != ESK_OK || collector->options.only_plans) {
        return err ? err : esk_overlay_copy(platform, from, to, error);
    }
    ESK_CLEANUP_FREE char *temporary = esk_text_format("%s.fetched" ESK_FILE_TEMP_SUFFIX, to);
    struct esk_file *original = nullptr, *copy = nullptr;
    err = esk_file_open(platform, from, ESK_FILE_READ, &original, error);
    err = err ? err
              : esk_file_open(platform, temporary, ESK_FILE_WRITE | ESK_FILE_CREATE, &copy, error);
    err = err ? err : copy_bytes(original, copy, error);
    esk_file_close(original);
    esk_file_close(copy);
    return err ? err : esk_path_rename(platform, temporary, to, error);
}

char *eski_parts_path(const struct eski_collector *collector, const char *name, ...) {
    char text[64];
    va_list arguments;
    va_start(arguments, name);
    vsnprintf(text, sizeof(text), name, arguments);
    va_end(arguments);
    return esk_text_format("%s/" ESKI_COLLECTED_PARTS_FOLDER "/%" PRIu64 "/%s", collector->folder,
                           collector->sources[ESKI_OWN].layout.layout, text);
}

static enum esk_err fetch_listed(const struct eski_collector *collector, size_t index,
                                 const struct eski_volume_file *row, const char *part) {
    ESK_CLEANUP_FREE char *from =
        esk_text_format("%s/%s", collector->sources[index].folder, row->path);
    ESK_CLEANUP_FREE char *to = esk_text_format(
        "%s/%s", row->group_id == ESKI_INVENTORY_ALL_GROUPS ? part : collector->folder, row->path);
    if (collector->is_cleared && eski_has_file(collector->platform, to)) {
        esk_progress_advance(row->size);
        return ESK_OK;
    }
    return eski_file_fetch(collector, from, to);
}

static enum esk_err make_part(struct eski_collector *collector, size_t index) {
    const struct eski_source *source = &collector->sources[index];
    const struct eski_inventory *inventory = &source->inventory;
    ESK_CLEANUP_FREE char *part = eski_parts_path(collector, "%zu", index);
    enum esk_err err = ESK_OK;
    for (size_t i = 0; i < inventory->replica_count && err == ESK_OK; i++) {
        uint64_t group_id = inventory->replicas[i].group_id;
        if (eski_is_chosen(collector, index, group_id)) {
            char *path = esk_text_format("%s/groups/%016" PRIx64 "/", part, group_id);
            err = eski_collector_make_folders(collector, path);
            free(path);
        }
    }
    err =
        err ? err : eski_layout_store(collector->platform, part, &source->layout, collector->error);
    for (size_t i = 0; index != ESKI_OWN && i < inventory->file_count && err == ESK_OK; i++) {
        if (eski_is_chosen(collector, index, inventory->files[i].group_id)) {
            err = fetch_listed(collector, index, &inventory->files[i], part);
        }
    }
    return err;
}

/* Returns the best replica that the journals in the newest backup show, or nullptr. They were
 * copied just after its offset partitions. */
static const struct eski_volume_replica *find_backed_up(const struct eski_collector *collector,
                                                        uint64_t group_id) {
    const struct eski_volume_replica *best = nullptr;
    for (size_t s = 0; s < collector->source_count; s++) {
        const struct eski_source *source = &collector->sources[s];
        const bool is_newest = source->is_part && strncmp(source->folder, collector->offsets_folder,
                                                          strlen(collector->offsets_folder)) == 0;
        for (size_t i = 0; is_newest && i < source->inventory.replica_count; i++) {
            const struct eski_volume_replica *replica = &source->inventory.replicas[i];
            if (replica->group_id == group_id && !replica->is_lost && replica->last_index > 0 &&
                (best == nullptr || eski_volume_replica_is_better(replica, best))) {
                best = replica;
            }
        }
    }
    return best;
}

/* A cluster's backup has no replicas of the offset partitions, but only their contents. If terms
 * and indexes do not show whether those are newer than the chosen replica, merge.c decides. */
static enum esk_err fetch_offsets(const struct eski_collector *collector, uint64_t group_id) {
    const struct eski_choice *choice = esk_u64_map_get(&collector->choices, group_id);
    const struct eski_volume_replica *chosen =
        choice != nullptr ? choice->replicas[choice->chosen] : nullptr;
    const struct eski_volume_replica *backed_up = find_backed_up(collector, group_id);
    const bool is_comparable =
        chosen != nullptr && !chosen->may_be_salvaged && backed_up != nullptr;
    if (is_comparable && eski_volume_replica_is_better(chosen, backed_up)) {
        return ESK_OK;
    }
    ESK_CLEANUP_FREE char *from = esk_text_format("%s/" ESK_BACKUP_OFFSETS_PREFIX "%" PRIu64,
                                                  collector->offsets_folder, group_id);
    ESK_CLEANUP_FREE char *to =
        eski_parts_path(collector, ESK_BACKUP_OFFSETS_PREFIX "%" PRIu64, group_id);
    ESK_CLEANUP_FREE char *mark = eski_parts_path(
        collector, ESKI_COMPLETIONS_FOLDER "/%016" PRIx64 ESKI_OUTDATED_SUFFIX "/", group_id);
    enum esk_err err = is_comparable && eski_volume_replica_is_better(backed_up, chosen)
                           ? eski_collector_make_folders(collector, mark)
                           : ESK_OK;
    return err || !eski_has_file(collector->platform, from) ? err
                                                            : eski_file_fetch(collector, from, to);
}

enum esk_err eski_parts_fetch(struct eski_collector *collector) {
    const uint32_t offset_partitions = collector->sources[ESKI_OWN].layout.offset_partitions;
    enum esk_err err = ESK_OK;
    esk_progress_begin("fetching replicas from its sources", collector->fetched_bytes);
    for (size_t i = 0; i < collector->source_count && err == ESK_OK; i++) {
        err = collector->sources[i].chosen_count > 0 ? make_part(collector, i) : ESK_OK;
    }
    for (uint32_t i = 0; collector->offsets_folder != nullptr && i < offset_partitions && !err;
         i++) {
        err = fetch_offsets(collector, ESK_FIRST_OFFSET_GROUP + (uint64_t)i);
    }
    return err;
}
