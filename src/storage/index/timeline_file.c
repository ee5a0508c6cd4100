/* SPDX-License-Identifier: Apache-2.0 */
/* Implements timeline_file.h. */
#include "storage/index/timeline_file.h"

#include "storage/segment/segment_private.h"

#include <stdlib.h>

#define FILE_BYTES_MAX 4096 /* A full timeline has at most 3,400 bytes. */

static char *timeline_path(const struct esk_storage *storage, uint64_t group_id) {
    ESK_CLEANUP_FREE char *folder = eski_raft_group_path(storage, group_id);
    return esk_text_format("%s/timeline", folder);
}

static enum esk_err skip_sync(struct esk_file *file, const char *path, struct esk_error *error) {
    (void)file, (void)path, (void)error;
    return ESK_OK;
}

void esk_timeline_file_store(const struct esk_storage *storage, uint64_t group_id,
                             struct esk_slice bytes) {
    struct esk_error error;
    char *path = timeline_path(storage, group_id);
    struct esk_replacement file = {.path = path, .slices = &bytes, .count = 1, .sync = skip_sync};
    (void)esk_file_replace(storage->platform, &file, &error);
    free(path);
}

struct esk_timeline esk_timeline_file_load(const struct esk_storage *storage, uint64_t group_id) {
    struct esk_timeline timeline = {0};
    char *path = timeline_path(storage, group_id);
    uint8_t *bytes = nullptr;
    size_t size = 0;
    if (esk_file_load(storage->platform, path, FILE_BYTES_MAX, &bytes, &size, nullptr) == ESK_OK) {
        timeline = esk_timeline_decode(esk_slice(bytes, size), group_id);
    }
    free(bytes);
    free(path);
    return timeline;
}
