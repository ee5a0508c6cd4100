/* SPDX-License-Identifier: Apache-2.0 */
/* The records on a node's own volume in a restore: audits them, reads them for a repair, and sets
 * aside those that the restore has not taken over. The collector is a donor too in this respect. */
#include "broker/lifecycle/copies/declare_private.h"

#include "base/min_max.h"
#include "base/time_units.h"
#include "catalogue/catalogue.h"

#include <inttypes.h>
#include <stdlib.h>

#define UNCOLLECTED "%s/uncollected"
#define UNCOLLECTED_BYTES_MAX ESK_FRAME_BYTES_MAX
#define ANSWER_INTERVAL_NS (100 * ESK_NS_PER_MS)

/* --- Auditing and reading --- */

struct auditing {
    struct eski_declaring *declaring;
    const struct eski_audit_scope *scope;
    uint64_t answer_ns;
};

static const char *groups_folder_of(void *context, uint64_t group_id) {
    const struct auditing *auditing = context;
    return auditing->scope->groups_folder_of(auditing->scope->context, group_id);
}

/* An audit may take hours, and the other nodes must not take this one for dead meanwhile. */
static void advance(void *context, uint64_t bytes) {
    struct auditing *auditing = context;
    struct eski_declaring *declaring = auditing->declaring;
    esk_progress_advance(bytes);
    if (declaring->is_port_open && declaring->port.join_port != nullptr &&
        esk_monotonic_ns(declaring->platform) >= auditing->answer_ns) {
        esk_join_port_wait(declaring->port.join_port, 1);
        auditing->answer_ns = esk_monotonic_ns(declaring->platform) + ANSWER_INTERVAL_NS;
    }
}

enum esk_err eski_volume_audit(struct eski_declaring *declaring,
                               const struct eski_audit_scope *scope, struct eski_audits *audits,
                               struct esk_error *error) {
    struct auditing auditing = {declaring, scope, 0};
    struct esk_buffer found = {0};
    struct eski_layout layout;
    enum esk_err err = eski_layout_load(declaring->platform, scope->folder, &layout, error);
    for (uint32_t i = 0; err == ESK_OK && i < layout.journal_count; i++) {
        char *journal = eski_layout_journal(scope->folder, layout.layout, i);
        const struct esk_journal_audit request = {
            .journal = {.platform = declaring->platform, .folder = journal, .shard = i},
            .first_topic_group = ESK_FIRST_OFFSET_GROUP + (uint64_t)layout.offset_partitions,
            .groups_folder_of = groups_folder_of,
            .advance = advance,
            .context = &auditing,
            .arena = &declaring->arena};
        err = esk_journal_audit(&request, &found, error);
        free(journal);
    }
    audits->count = found.size / sizeof(*audits->items);
    audits->items = esk_arena_alloc_array(&declaring->arena, 1, found.size);
    if (found.size > 0) {
        memcpy(audits->items, found.data, found.size);
    }
    esk_buffer_fini(&found);
    return err;
}

uint64_t eski_inventory_segment_bytes(const struct eski_inventory *inventory,
                                      const struct eski_audit_scope *scope) {
    uint64_t bytes = 0;
    for (size_t i = 0; i < inventory->file_count; i++) {
        const struct eski_volume_file *file = &inventory->files[i];
        if (strstr(file->path, ".segment") != nullptr &&
            scope->groups_folder_of(scope->context, file->group_id) != nullptr) {
            bytes += file->size;
        }
    }
    return bytes;
}

enum esk_err eski_volume_read(const struct eski_declaring *declaring,
                              const struct esk_storage *storage, uint64_t group_id,
                              const struct esk_run *part, struct esk_buffer *out,
                              struct esk_error *error) {
    uint32_t shard = (uint32_t)(group_id % declaring->layout.journal_count);
    ESK_CLEANUP_FREE char *folder =
        eski_layout_journal(declaring->folder, declaring->layout.layout, shard);
    const struct esk_journal_options journal = {
        .platform = declaring->platform, .folder = folder, .shard = shard};
    return esk_run_read(&journal, storage, group_id, part, out, error);
}

/* --- The list of the records that were not taken over --- */

enum esk_err eski_uncollected_store(const struct eski_declaring *declaring, struct esk_slice bytes,
                                    struct esk_error *error) {
    ESK_CLEANUP_FREE char *path = esk_text_format(UNCOLLECTED, declaring->folder);
    return esk_file_store(declaring->platform, path, bytes, error);
}

enum esk_err eski_uncollected_remove(const struct eski_declaring *declaring,
                                     struct esk_error *error) {
    char *path = esk_text_format(UNCOLLECTED, declaring->folder);
    enum esk_err err = esk_path_remove(declaring->platform, path, error);
    free(path);
    return err == ESK_OK || err == ESK_ERR_NOT_FOUND
               ? esk_folder_sync(declaring->platform, declaring->folder, error)
               : err;
}

static enum esk_err load_uncollected(struct eski_declaring *declaring,
                                     struct eski_uncollected *uncollected,
                                     struct esk_error *error) {
    char *path = esk_text_format(UNCOLLECTED, declaring->folder);
    uint8_t *bytes = nullptr;
    size_t size = 0;
    enum esk_err err =
        esk_file_load(declaring->platform, path, UNCOLLECTED_BYTES_MAX, &bytes, &size, error);
    if (err == ESK_OK &&
        !eski_uncollected_decode(esk_slice(bytes, size), &declaring->arena, uncollected)) {
        err = ESK_ERR_CORRUPT;
    }
    free(bytes);
    free(path);
    return err;
}

/* --- Setting records aside --- */

struct setting_aside {
    struct eski_declaring *declaring;
    struct esk_storage storage;
    struct eski_uncollected uncollected;
    bool takes_all;
    struct esk_error *error;
};

/* Narrows *range to the first and the last of its offsets that were not taken over. Returns false
 * if there are none. */
static bool narrow_to_uncollected(const struct setting_aside *work,
                                  struct eski_record_range *range) {
    uint64_t start = UINT64_MAX, end = 0;
    if (work->takes_all) {
        return true;
    }
    for (size_t i = 0; i < work->uncollected.count; i++) {
        const struct eski_record_range *left = &work->uncollected.ranges[i];
        if (left->group_id == range->group_id && left->start_offset < range->end_offset &&
            left->end_offset > range->start_offset) {
            start = ESK_MIN(start, ESK_MAX(left->start_offset, range->start_offset));
            end = ESK_MAX(end, ESK_MIN(left->end_offset, range->end_offset));
        }
    }
    *range = (struct eski_record_range){range->group_id, start, end};
    return start < end;
}

static const char *folder_if_listed(void *context, uint64_t group_id) {
    const struct setting_aside *work = context;
    return narrow_to_uncollected(work, &(struct eski_record_range){group_id, 0, UINT64_MAX})
               ? work->storage.folder
               : nullptr;
}

static enum esk_err make_lost_folder(const struct setting_aside *work, const char *folder) {
    struct esk_platform *platform = work->storage.platform;
    char *lost = esk_folder_of(folder);
    enum esk_err err = esk_folder_make(platform, lost, work->error);
    err = err == ESK_OK ? esk_folder_make(platform, folder, work->error) : err;
    err = err == ESK_OK ? esk_folder_sync(platform, work->declaring->folder, work->error) : err;
    err = err == ESK_OK ? esk_folder_sync(platform, lost, work->error) : err;
    free(lost);
    return err;
}

/* An earlier run, or an interrupted attempt, may have moved the file already. */
static enum esk_err move_segment(const struct setting_aside *work, uint64_t group_id,
                                 const struct esk_run *run, const char *folder) {
    char *from = esk_run_path(&work->storage, group_id, run);
    char *to = esk_text_format("%s%s", folder, strrchr(from, '/'));
    enum esk_err err = esk_path_rename(work->storage.platform, from, to, work->error);
    free(from);
    free(to);
    return err == ESK_OK || err == ESK_ERR_NOT_FOUND
               ? esk_folder_sync(work->storage.platform, folder, work->error)
               : err;
}

static enum esk_err copy_from_journal(const struct setting_aside *work, uint64_t group_id,
                                      const struct esk_run *run, const char *folder) {
    ESK_CLEANUP(esk_buffer_fini) struct esk_buffer batches = {0};
    enum esk_err err =
        eski_volume_read(work->declaring, &work->storage, group_id, run, &batches, work->error);
    return err != ESK_OK ? err
                         : esk_batches_store(work->storage.platform, folder, group_id,
                                             esk_buffer_slice(&batches), work->error);
}

static enum esk_err set_run_aside(const struct setting_aside *work, uint64_t group_id,
                                  const struct esk_run *run) {
    struct eski_record_range range = {group_id, run->start_offset, run->end_offset};
    bool is_in_journal = run->kind == ESK_RUN_JOURNAL;
    if (run->kind == ESK_RUN_HOLE || !narrow_to_uncollected(work, &range)) {
        return ESK_OK;
    }
    /* The journal's batches get a folder of their own, because a segment may have their name. */
    char *folder = esk_text_format("%s/lost/%016" PRIx64 "-%" PRId64, work->declaring->folder,
                                   group_id, work->uncollected.time_ms + is_in_journal);
    enum esk_err err = make_lost_folder(work, folder);
    if (err == ESK_OK) {
        ESK_LOG(work->declaring->port.options->log, ESK_LOG_ERROR, "copy-set-aside",
                work->takes_all
                    ? "this node was not told which of its records the restore has taken over, so "
                      "it keeps them in lost/; delete them once esk admin scrub finds no damage"
                    : "the restore could not take over these records, so this node keeps them in "
                      "lost/; read them with esk admin read-segment",
                esk_field_u64("group", group_id), esk_field_u64("start", range.start_offset),
                esk_field_u64("end", range.end_offset), esk_field_text("directory", folder));
        err = is_in_journal ? copy_from_journal(work, group_id, run, folder)
                            : move_segment(work, group_id, run, folder);
    }
    free(folder);
    return err;
}

enum esk_err eski_volume_set_aside(struct eski_declaring *declaring, const char *groups_folder,
                                   bool needs_list, struct esk_error *error) {
    struct setting_aside work = {
        .declaring = declaring,
        .storage = {.platform = declaring->platform, .folder = groups_folder},
        .error = error};
    const struct eski_audit_scope scope = {declaring->folder, folder_if_listed, &work};
    struct eski_audits audits = {0};
    enum esk_err err = load_uncollected(declaring, &work.uncollected, error);
    if (err == ESK_ERR_NOT_FOUND && !needs_list) {
        return ESK_OK;
    }
    if (err == ESK_ERR_NOT_FOUND || err == ESK_ERR_CORRUPT) {
        work.uncollected = (struct eski_uncollected){.time_ms = esk_wall_ms(declaring->platform)};
        work.takes_all = true;
        err = ESK_OK;
    }
    if (err != ESK_OK || (work.uncollected.count == 0 && !work.takes_all)) {
        return err;
    }
    esk_progress_begin("setting records aside", 0);
    err = eski_volume_audit(declaring, &scope, &audits, error);
    for (size_t i = 0; i < audits.count && err == ESK_OK; i++) {
        const struct esk_replica_audit *audit = &audits.items[i];
        work.storage.is_incoming = audit->is_incoming;
        for (size_t r = 0; r < audit->run_count && err == ESK_OK; r++) {
            err = set_run_aside(&work, audit->group_id, &audit->runs[r]);
        }
    }
    esk_progress_end();
    return err;
}
