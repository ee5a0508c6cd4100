/* SPDX-License-Identifier: Apache-2.0 */
/* A spill file is created in the pool's folder and unlinked before its first write. If the broker
 * crashes in between, the next start removes it like any file without the pool's mark. */
#include "storage/space/spill_file.h"

#include "storage/segment/segment_private.h"
#include "storage/space/account.h"
#include "storage/space/leftovers.h"

#include <stdlib.h>

/* This many times the space and the inodes of all spill files must stay free. */
#define FREE_FACTOR 3

static bool create(struct esk_spill_file *spill) {
    const struct esk_storage *storage = spill->storage;
    struct eski_open_files *files = eski_pool_open_files(storage->pool);
    const unsigned flags =
        ESK_FILE_READ | ESK_FILE_WRITE | ESK_FILE_CREATE | ESK_FILE_EXCLUSIVE | ESK_FILE_PRIVATE;
    if (!eski_open_files_add_spill(files)) {
        return false;
    }
    char *path = eski_pool_unused_path(storage->pool);
    if (esk_file_open(storage->platform, path, flags, &spill->file, nullptr) != ESK_OK) {
        spill->file = nullptr;
        eski_open_files_remove_spill(files);
    } else if (esk_path_remove(storage->platform, path, nullptr) != ESK_OK) {
        eski_leftovers_add(esk_pool_leftovers(storage->pool), path);
        esk_spill_file_close(spill);
    }
    free(path);
    return spill->file != nullptr;
}

bool esk_spill_file_append(struct esk_spill_file *spill, struct esk_slice bytes) {
    const struct esk_storage *storage = spill->storage;
    struct eski_open_files *files = eski_pool_open_files(storage->pool);
    const struct esk_space needed = {bytes.size, spill->file == nullptr};
    const struct esk_space room = esk_account_measure(storage);
    if (room.bytes / FREE_FACTOR < atomic_load(&files->spill_bytes) + needed.bytes ||
        room.inodes / FREE_FACTOR < atomic_load(&files->spill_count) + needed.inodes ||
        esk_account_try_claim(storage->account, needed) != ESK_OK) {
        return false;
    }
    bool is_written = (spill->file != nullptr || create(spill)) &&
                      esk_file_write(spill->file, &bytes, 1, spill->size, nullptr) == ESK_OK;
    esk_account_release(storage->account, needed);
    if (is_written) {
        spill->size += bytes.size;
        atomic_fetch_add(&files->spill_bytes, bytes.size);
    }
    return is_written;
}

void esk_spill_file_close(struct esk_spill_file *spill) {
    struct eski_open_files *files = eski_pool_open_files(spill->storage->pool);
    if (spill->file != nullptr) {
        esk_file_close(spill->file);
        eski_open_files_remove_spill(files);
        atomic_fetch_sub(&files->spill_bytes, spill->size);
    }
    *spill = (struct esk_spill_file){.storage = spill->storage};
}
