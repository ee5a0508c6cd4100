/* SPDX-License-Identifier: Apache-2.0 */
/* Searches <data-dir>/lost for a Raft group's folders and segment files. */
#include "storage/set_aside_search.h"

#include "base/min_max.h"
#include "model/limits.h"
#include "model/record_batch.h"
#include "storage/repair/audit.h"
#include "storage/repair/patch.h"
#include "storage/segment/segment_private.h"

#include <stdcountof.h>
#include <stdlib.h>

#define FURTHER_BYTES (4u << 20)

struct search {
    struct esk_platform *platform;
    char *lost, *prefix;
    bool has_folder, is_done;
    /* If `examine` is set, it gets the path of this file in each folder until it returns true. */
    const char *file_name;
    bool (*examine)(struct search *search, const char *path);
};

static enum esk_err visit_folder(void *context, const char *name, bool is_folder) {
    struct search *search = context;
    if (!is_folder || strncmp(name, search->prefix, strlen(search->prefix)) != 0) {
        return ESK_OK;
    }
    search->has_folder = true;
    if (search->examine != nullptr && !search->is_done) {
        ESK_CLEANUP_FREE char *path =
            esk_text_format("%s/%s/%s", search->lost, name, search->file_name);
        search->is_done = search->examine(search, path);
    }
    return ESK_OK;
}

/* Searches lost/, and returns the same pattern as esk_set_aside_pattern. A folder that cannot be
 * listed counts as empty. */
static char *run_search(struct search *search, const struct esk_storage *storage,
                        uint64_t group_id) {
    char *data = esk_folder_of(storage->folder);
    search->platform = storage->platform;
    search->lost = esk_text_format("%s/lost", data);
    search->prefix = esk_text_format("%016" PRIx64 "-", group_id);
    (void)esk_folder_list(storage->platform, search->lost, visit_folder, search, nullptr);
    char *pattern =
        search->has_folder ? esk_text_format("%s/%s*", search->lost, search->prefix) : nullptr;
    free(search->prefix);
    free(search->lost);
    free(data);
    return pattern;
}

char *esk_set_aside_pattern(const struct esk_storage *storage, uint64_t group_id) {
    return run_search(&(struct search){0}, storage, group_id);
}

/* --- Reading the batches at a position --- */

struct reading {
    struct search search;
    uint64_t position;
    bool (*visit)(void *context, struct esk_slice bytes);
    void *context;
};

static bool visit_file(const struct reading *reading, struct esk_file *file) {
    uint64_t at = ESK_SEGMENT_HEADER_BYTES + reading->position;
    uint8_t first[ESK_BATCH_HEADER_BYTES];
    struct esk_batch_header header;
    if (esk_file_read_exactly(file, first, sizeof(first), at, nullptr) != ESK_OK ||
        esk_batch_parse_stored(first, ESK_BATCH_ENTRY_BYTES_MAX, &header) != nullptr) {
        return false;
    }
    size_t size = (size_t)header.size_bytes + FURTHER_BYTES;
    ESK_CLEANUP_FREE uint8_t *bytes = esk_alloc_uninitialized(size);
    return esk_file_read(file, bytes, size, at, 0, &size, nullptr) == ESK_OK &&
           reading->visit(reading->context, esk_slice(bytes, size));
}

static bool read_copy(struct search *search, const char *path) {
    struct esk_file *file = nullptr;
    const bool is_done =
        esk_file_open(search->platform, path, ESK_FILE_READ, &file, nullptr) == ESK_OK &&
        visit_file(ESK_CONTAINER(search, struct reading, search), file);
    esk_file_close(file);
    return is_done;
}

void esk_set_aside_read(const struct esk_segment *segment, uint64_t position,
                        bool (*visit)(void *context, struct esk_slice bytes), void *context) {
    struct reading reading = {{.file_name = strrchr(segment->path, '/') + 1, .examine = read_copy},
                              position,
                              visit,
                              context};
    free(run_search(&reading.search, segment->storage, segment->group_id));
}

/* --- Filling a segment's damage with the batches that fit --- */

struct filling {
    struct search search;
    struct esk_segment_audit own; /* Its runs are the log's, and then those taken from copies. */
    const struct esk_set_aside_fill *request;
    bool writes;
    struct esk_offset_set *found;
    enum esk_err err;
    struct esk_error *error;
};

static bool conflicts(const struct esk_buffer *log, const struct esk_run *run) {
    const struct esk_run *known = (const void *)log->data;
    for (size_t i = 0; i < log->size / sizeof(*known); i++) {
        if (esk_run_has_epoch(&known[i]) && esk_runs_conflict(&known[i], run)) {
            return true;
        }
    }
    return false;
}

static enum esk_err write_part(const struct filling *filling, const char *path,
                               const struct esk_run *part) {
    const struct esk_storage *storage = filling->own.storage;
    const uint64_t group_id = filling->own.group_id;
    ESK_CLEANUP_FREE uint8_t *bytes = esk_alloc_uninitialized(FURTHER_BYTES);
    struct esk_segment *segment = nullptr;
    struct esk_file *copy = nullptr;
    enum esk_err err = esk_segment_patch_header(storage, group_id, part->segment_offset, 0,
                                                &(bool){false}, filling->error);
    err = err ? err
              : esk_segment_open(storage, group_id, part->segment_offset, &segment, filling->error);
    err = err ? err : esk_file_open(storage->platform, path, ESK_FILE_READ, &copy, filling->error);
    for (uint64_t done = 0; err == ESK_OK && done < part->bytes; done += FURTHER_BYTES) {
        const size_t size = ESK_MIN(part->bytes - done, FURTHER_BYTES);
        const uint64_t at = part->position + done;
        /* ESK_ERR_IO would stand for a failed sync. */
        err =
            esk_file_read_exactly(copy, bytes, size, ESK_SEGMENT_HEADER_BYTES + at, filling->error)
                ? ESK_ERR_CORRUPT
                : esk_segment_patch(segment, at, esk_slice(bytes, size), filling->error);
    }
    esk_file_close(copy);
    esk_segment_release(segment);
    return err;
}

/* Takes the part of a copy's run that lies in the damage `hole`. */
static void take_run(struct filling *filling, const char *path, const struct esk_run *run,
                     const struct esk_run hole) {
    struct esk_run part;
    if (hole.kind != ESK_RUN_HOLE || hole.segment_offset != run->segment_offset ||
        !esk_run_intersect(run, &hole, &part) ||
        (part.start_offset == hole.start_offset) != (part.position == hole.position) ||
        (part.end_offset == hole.end_offset) !=
            (part.position + part.bytes == hole.position + hole.bytes)) {
        return;
    }
    filling->err = filling->writes ? write_part(filling, path, &part) : ESK_OK;
    esk_offset_set_add(filling->found, part.start_offset, part.end_offset);
    esk_buffer_append(filling->own.runs, &part, sizeof(part));
}

static enum esk_err audit_log(struct filling *filling) {
    const struct esk_set_aside_fill *request = filling->request;
    enum esk_err err = esk_segment_audit(&filling->own, &request->segment, filling->error);
    for (size_t i = 0; err == ESK_OK && i < countof(request->neighbours); i++) {
        if (request->neighbours[i].bytes > 0) {
            err = esk_segment_audit(&filling->own, &request->neighbours[i], filling->error);
        }
    }
    return err;
}

/* Cuts the skipped batches out of a copy's runs, and all batches after a read error. */
static void drop_transactions(const struct filling *filling, const char *path,
                              struct esk_buffer *copy) {
    ESK_CLEANUP(esk_buffer_fini) struct esk_buffer all = *copy;
    const struct esk_run *runs = (const void *)all.data;
    struct esk_file *file = nullptr;
    uint8_t bytes[ESK_BATCH_HEADER_BYTES];
    struct esk_batch_header header = {};
    bool is_read = esk_file_open(filling->own.storage->platform, path, ESK_FILE_READ, &file,
                                 nullptr) == ESK_OK;
    *copy = (struct esk_buffer){};
    for (size_t i = 0; i < all.size / sizeof(*runs); i++) {
        const uint64_t end = esk_run_has_epoch(&runs[i]) ? runs[i].position + runs[i].bytes : 0;
        for (uint64_t at = runs[i].position; is_read && at < end; at += header.size_bytes) {
            is_read = esk_file_read_exactly(file, bytes, sizeof(bytes),
                                            ESK_SEGMENT_HEADER_BYTES + at, nullptr) == ESK_OK &&
                      esk_batch_parse_stored(bytes, end - at, &header) == nullptr;
            if (is_read && !esk_set_aside_skips(filling->request, &header)) {
                esk_runs_add_batch(copy, runs[i].kind, runs[i].segment_offset, at, &header);
            }
        }
    }
    esk_file_close(file);
}

static bool fill_from_copy(struct search *search, const char *path) {
    struct filling *filling = ESK_CONTAINER(search, struct filling, search);
    struct esk_buffer *log = filling->own.runs;
    ESK_CLEANUP(esk_buffer_fini) struct esk_buffer copy = {};
    const struct esk_segment_audit audit = {filling->own.storage, filling->own.group_id, &copy,
                                            .path = path};
    /* A copy that cannot be read counts as damaged. */
    (void)!esk_segment_audit(&audit, &filling->request->segment, &(struct esk_error){});
    if (filling->request->skips_transactions) {
        drop_transactions(filling, path, &copy);
    }
    const struct esk_run *runs = (const void *)copy.data;
    for (size_t i = 0; filling->err == ESK_OK && i < copy.size / sizeof(*runs); i++) {
        if (!esk_run_has_epoch(&runs[i])) {
            continue;
        }
        filling->err = log->size == 0 ? audit_log(filling) : ESK_OK;
        const size_t count = conflicts(log, &runs[i]) ? 0 : log->size / sizeof(*runs);
        for (size_t j = 0; filling->err == ESK_OK && j < count; j++) {
            take_run(filling, path, &runs[i], ((const struct esk_run *)log->data)[j]);
        }
    }
    return filling->err != ESK_OK;
}

enum esk_err esk_set_aside_fill(const struct esk_storage *storage, uint64_t group_id,
                                const struct esk_set_aside_fill *fill, bool writes,
                                struct esk_offset_set *found, struct esk_error *error) {
    ESK_CLEANUP(esk_buffer_fini) struct esk_buffer runs = {};
    ESK_CLEANUP_FREE char *path =
        eski_segment_path(storage, group_id, fill->segment.base_offset, 0);
    struct filling filling = {{.file_name = strrchr(path, '/') + 1, .examine = fill_from_copy},
                              {storage, group_id, .runs = &runs},
                              fill,
                              writes,
                              found,
                              .error = error};
    free(run_search(&filling.search, storage, group_id));
    return filling.err;
}
