/* SPDX-License-Identifier: Apache-2.0 */
/* Replaces the collector's replicas in `groups` with the chosen ones. The donors' journals go into
 * parts, from which merge.c replays the chosen replicas' last entries.
 *
 * A file gets its name only when it is whole and synced, so a resumed restore keeps it. */
#include "broker/lifecycle/copies/collector_private.h"

#include "base/min_max.h"

#include <inttypes.h>
#include <stdlib.h>

/* --- Making room --- */

static enum esk_err hold_own_replica(const struct eski_collector *collector,
                                     const struct eski_choice *choice) {
    const struct eski_declaring *declaring = collector->declaring;
    const struct esk_replica_audit *own = choice->audits[ESKI_OWN];
    char *from = esk_text_format("%s/%016" PRIx64 "%s", declaring->groups_folder, choice->group_id,
                                 own != nullptr && own->is_incoming ? ".incoming" : "");
    char *to = esk_text_format("%s/%016" PRIx64, declaring->held_folder, choice->group_id);
    enum esk_err err = eski_collector_make_folders(collector, to);
    if (err == ESK_OK && !eski_collector_has_folder(collector, to)) {
        err = esk_path_rename(declaring->platform, from, to, collector->error);
    }
    if (err == ESK_ERR_NOT_FOUND) { /* All its records are in the journal. */
        err = esk_folder_make(declaring->platform, to, collector->error);
    }
    free(from);
    free(to);
    return err;
}

static enum esk_err remove_outdated_replicas(const struct eski_collector *collector) {
    const struct eski_source *own = &collector->sources[ESKI_OWN];
    enum esk_err err = ESK_OK;
    for (size_t i = 0; i < own->inventory.file_count && err == ESK_OK; i++) {
        if (!eski_is_chosen(collector, own, own->inventory.files[i].group_id)) {
            char *folder = esk_folder_of(own->inventory.files[i].path);
            err = eski_declaring_remove_folder(collector->declaring, folder, collector->error);
            free(folder);
        }
    }
    return err;
}

enum esk_err eski_own_replicas_clear(struct eski_collector *collector) {
    const struct eski_declaring *declaring = collector->declaring;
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
    char *mark = esk_text_format(ESKI_CLEARED_FOLDER, declaring->folder);
    err = err == ESK_OK ? remove_outdated_replicas(collector) : err;
    if (err == ESK_OK) {
        err = esk_path_sync_all(declaring->platform, declaring->folder, collector->error);
    }
    err = err == ESK_OK ? eski_collector_make_folders(collector, mark) : err;
    if (err == ESK_OK) { /* Otherwise a fetched file could later pass for the collector's own. */
        err = esk_path_sync_all(declaring->platform, declaring->folder, collector->error);
    }
    free(mark);
    return err;
}

/* --- Fetching the files --- */

/* Reads from `position` in the file `index` on, and through the following files if they are
 * needed too. */
static void read_ahead(struct eski_collector *collector, struct eski_source *source, size_t index,
                       uint64_t position) {
    const struct eski_volume_file *files = source->inventory.files;
    struct eski_copy_request request = {.verb = ESKI_COPY_READ, .position = position};
    for (; index < source->inventory.file_count && request.size < ESKI_COPY_READ_BYTES_MAX &&
           eski_is_chosen(collector, source, files[index].group_id);
         index++) {
        request.size = ESK_MIN(files[index].position + files[index].size - position,
                               (uint64_t)ESKI_COPY_READ_BYTES_MAX);
    }
    source->read_bytes = eski_collector_call(collector, source->peer, request);
    source->read_position = position;
    source->read_end = position + request.size;
}

static enum esk_err fill_file(struct eski_collector *collector, struct eski_source *source,
                              size_t index, struct esk_file *file) {
    const struct eski_volume_file *row = &source->inventory.files[index];
    uint64_t end = row->position + row->size;
    enum esk_err err = esk_file_truncate(file, 0, collector->error);
    err = err == ESK_OK ? esk_file_truncate(file, row->size, collector->error) : err;
    for (uint64_t at = row->position; at < end && err == ESK_OK; at = source->read_end) {
        if (at >= source->read_end) {
            read_ahead(collector, source, index, at);
        }
        uint64_t skipped = at - source->read_position;
        if (skipped < source->read_bytes.size) {
            const struct esk_slice bytes = {source->read_bytes.data + skipped,
                                            ESK_MIN(source->read_bytes.size - skipped, end - at)};
            err = esk_file_write(file, &bytes, 1, at - row->position, collector->error);
        }
        esk_progress_advance(ESK_MIN(source->read_end, end) - at);
    }
    if (err == ESK_OK) {
        err = esk_file_sync(file, collector->error);
    }
    return err;
}

static bool is_fetched(struct esk_platform *platform, const char *path) {
    struct esk_file *file = nullptr;
    bool is_there = esk_file_open(platform, path, ESK_FILE_READ, &file, nullptr) == ESK_OK;
    esk_file_close(file);
    return is_there;
}

static enum esk_err fetch_file(struct eski_collector *collector, struct eski_source *source,
                               size_t index, const char *part) {
    const struct eski_declaring *declaring = collector->declaring;
    const struct eski_volume_file *row = &source->inventory.files[index];
    ESK_CLEANUP_FREE char *path = esk_text_format(
        "%s/%s", row->group_id == ESKI_INVENTORY_ALL_GROUPS ? part : declaring->folder, row->path);
    if (collector->is_cleared && is_fetched(declaring->platform, path)) {
        esk_progress_advance(row->size);
        return ESK_OK;
    }
    ESK_CLEANUP_FREE char *temporary = esk_text_format("%s.fetched" ESK_FILE_TEMP_SUFFIX, path);
    struct esk_file *file = nullptr;
    enum esk_err err = eski_collector_make_folders(collector, path);
    if (err == ESK_OK) {
        err = esk_file_open(declaring->platform, temporary, ESK_FILE_WRITE | ESK_FILE_CREATE, &file,
                            collector->error);
    }
    err = err == ESK_OK ? fill_file(collector, source, index, file) : err;
    esk_file_close(file);
    return err != ESK_OK ? err
                         : esk_path_rename(declaring->platform, temporary, path, collector->error);
}

char *eski_part_folder(const struct eski_collector *collector, const struct eski_source *source) {
    const struct eski_declaring *declaring = collector->declaring;
    return esk_text_format("%s/" ESKI_COLLECTED_PARTS_FOLDER "/%" PRIu64 "/%u", declaring->folder,
                           declaring->layout.layout, source->node);
}

static enum esk_err make_part(struct eski_collector *collector, struct eski_source *source) {
    const struct eski_declaring *declaring = collector->declaring;
    const struct eski_inventory *inventory = &source->inventory;
    char *part = eski_part_folder(collector, source);
    enum esk_err err = ESK_OK;
    for (size_t i = 0; i < inventory->replica_count && err == ESK_OK; i++) {
        uint64_t group_id = inventory->replicas[i].group_id;
        if (eski_is_chosen(collector, source, group_id)) {
            char *path = esk_text_format("%s/groups/%016" PRIx64 "/", part, group_id);
            err = eski_collector_make_folders(collector, path);
            free(path);
        }
    }
    if (err == ESK_OK && source->peer == nullptr) {
        err = eski_layout_store(declaring->platform, part, &declaring->layout, collector->error);
    }
    for (size_t i = 0; source->peer != nullptr && i < inventory->file_count && err == ESK_OK; i++) {
        if (eski_is_chosen(collector, source, inventory->files[i].group_id)) {
            err = fetch_file(collector, source, i, part);
        }
    }
    free(part);
    return err;
}

enum esk_err eski_parts_fetch(struct eski_collector *collector) {
    enum esk_err err = ESK_OK;
    esk_progress_begin("fetching replicas from the other volumes", collector->fetched_bytes);
    for (size_t i = 0; i < collector->source_count && err == ESK_OK; i++) {
        if (collector->sources[i].chosen_count > 0) {
            err = make_part(collector, &collector->sources[i]);
        }
    }
    esk_progress_end();
    return err;
}
