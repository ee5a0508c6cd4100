/* SPDX-License-Identifier: Apache-2.0 */
/* Searches <data-dir>/lost for a Raft group's folders and segment files. */
#include "storage/set_aside_search.h"

#include "model/limits.h"
#include "model/record_batch.h"
#include "storage/segment/segment_private.h"

#include <stdlib.h>

#define FURTHER_BYTES (4u << 20)

struct search {
    struct esk_platform *platform;
    char *lost, *prefix;
    bool has_folder, is_done;
    /* The remaining members are set only by esk_set_aside_read. */
    const char *file_name;
    uint64_t position;
    bool (*visit)(void *context, struct esk_slice bytes);
    void *context;
};

static bool visit_file(const struct search *search, struct esk_file *file) {
    uint64_t at = ESK_SEGMENT_HEADER_BYTES + search->position;
    uint8_t first[ESK_BATCH_HEADER_BYTES];
    struct esk_batch_header header;
    if (esk_file_read_exactly(file, first, sizeof(first), at, nullptr) != ESK_OK ||
        esk_batch_parse_stored(first, ESK_BATCH_ENTRY_BYTES_MAX, &header) != nullptr) {
        return false;
    }
    size_t size = (size_t)header.size_bytes + FURTHER_BYTES;
    ESK_CLEANUP_FREE uint8_t *bytes = esk_alloc_uninitialized(size);
    return esk_file_read(file, bytes, size, at, 0, &size, nullptr) == ESK_OK &&
           search->visit(search->context, esk_slice(bytes, size));
}

static enum esk_err visit_folder(void *context, const char *name, bool is_folder) {
    struct search *search = context;
    if (!is_folder || strncmp(name, search->prefix, strlen(search->prefix)) != 0) {
        return ESK_OK;
    }
    search->has_folder = true;
    if (search->visit != nullptr && !search->is_done) {
        char *path = esk_text_format("%s/%s/%s", search->lost, name, search->file_name);
        struct esk_file *file = nullptr;
        if (esk_file_open(search->platform, path, ESK_FILE_READ, &file, nullptr) == ESK_OK) {
            search->is_done = visit_file(search, file);
            esk_file_close(file);
        }
        free(path);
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

void esk_set_aside_read(const struct esk_segment *segment, uint64_t position,
                        bool (*visit)(void *context, struct esk_slice bytes), void *context) {
    struct search search = {.file_name = strrchr(segment->path, '/') + 1,
                            .position = position,
                            .visit = visit,
                            .context = context};
    free(run_search(&search, segment->storage, segment->group_id));
}

char *esk_set_aside_pattern(const struct esk_storage *storage, uint64_t group_id) {
    return run_search(&(struct search){0}, storage, group_id);
}
