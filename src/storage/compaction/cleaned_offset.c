/* SPDX-License-Identifier: Apache-2.0 */
/* Stores the offset below which a log is compacted, and the history of that offset on all replicas,
 * in a file that is replaced atomically. The file is written after the compaction that it records.
 * Without it, the whole log counts as uncompacted, and the retention of tombstones begins again. */
#include "storage/segment/segment_private.h"

#include "base/hash.h"
#include "storage/compaction/cleaned_history.h"

#include <stdlib.h>

/* Magic (8), version (4), CRC-32C of the rest (4), group id (8), offset (8), unused (8). Version 2
 * continues with the steps of the history: offset (8), time (8). */
#define HEADER_BYTES 40
#define STEP_BYTES 16
#define FILE_BYTES_MAX (HEADER_BYTES + ESK_CLEANED_STEPS_MAX * STEP_BYTES)

static const uint8_t magic[8] = {'E', 'S', 'K', 'C', 'L', 'E', 'A', 'N'};

static uint32_t version_of(size_t size) {
    return size > HEADER_BYTES ? 2 : 1;
}

static char *cleaned_path(const struct esk_storage *storage, uint64_t group_id) {
    ESK_CLEANUP_FREE char *folder = eski_raft_group_path(storage, group_id);
    return esk_text_format("%s/%s", folder, ESKI_CLEANED_NAME);
}

enum esk_err esk_cleaned_store(const struct esk_storage *storage, uint64_t group_id,
                               uint64_t offset, const struct esk_cleaned_history *history,
                               struct esk_error *error) {
    uint8_t bytes[FILE_BYTES_MAX] = {0};
    size_t size = HEADER_BYTES;
    for (size_t i = 0; history != nullptr && i < history->count; i++, size += STEP_BYTES) {
        esk_store_u64(bytes + size, history->steps[i].offset);
        esk_store_u64(bytes + size + 8, (uint64_t)history->steps[i].time_ms);
    }
    memcpy(bytes, magic, sizeof(magic));
    esk_store_u32(bytes + 8, version_of(size));
    esk_store_u64(bytes + 16, group_id);
    esk_store_u64(bytes + 24, offset);
    esk_store_u32(bytes + 12, esk_crc32c(0, bytes + ESKI_PREFIX_BYTES, size - ESKI_PREFIX_BYTES));
    const struct esk_slice slice = esk_slice(bytes, size);
    ESK_CLEANUP_FREE char *path = cleaned_path(storage, group_id);
    return eski_file_replace(storage, group_id, path, &slice, 1, error);
}

enum esk_err esk_cleaned_load(const struct esk_storage *storage, uint64_t group_id,
                              uint64_t *offset, struct esk_cleaned_history *history,
                              struct esk_error *error) {
    char *path = cleaned_path(storage, group_id);
    uint8_t *bytes = nullptr;
    size_t size = 0;
    struct esk_cleaned_history loaded = {0};
    *offset = 0;
    enum esk_err err = esk_file_load(storage->platform, path, FILE_BYTES_MAX, &bytes, &size, error);
    if (err == ESK_ERR_IO) { /* Only a file that fails twice counts as damaged. */
        err = esk_file_load(storage->platform, path, FILE_BYTES_MAX, &bytes, &size, error);
    }
    if (err == ESK_OK && size >= HEADER_BYTES && memcmp(bytes, magic, sizeof(magic)) == 0 &&
        esk_load_u32(bytes + 8) == version_of(size) && esk_load_u64(bytes + 16) == group_id &&
        esk_load_u32(bytes + 12) ==
            esk_crc32c(0, bytes + ESKI_PREFIX_BYTES, size - ESKI_PREFIX_BYTES)) {
        *offset = esk_load_u64(bytes + 24);
        for (size_t at = HEADER_BYTES; at + STEP_BYTES <= size; at += STEP_BYTES) {
            loaded.steps[loaded.count++] = (struct esk_cleaned_step){
                esk_load_u64(bytes + at), (int64_t)esk_load_u64(bytes + at + 8)};
        }
    }
    if (history != nullptr) {
        *history = loaded;
    }
    free(bytes);
    free(path);
    return err == ESK_ERR_NOT_FOUND || err == ESK_ERR_TOO_LARGE || err == ESK_ERR_IO ? ESK_OK : err;
}
