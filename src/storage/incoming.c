/* SPDX-License-Identifier: Apache-2.0 */
/* Discards or activates the incoming folder of a snapshot installation. */
#include "storage/incoming.h"

#include "base/mutation.h"
#include "storage/segment/segment_private.h"
#include "storage/space/disk_full.h"

#include <stdlib.h>

struct esk_storage esk_incoming_storage(const struct esk_storage *storage) {
    struct esk_storage incoming = *storage;
    incoming.is_incoming = true;
    return incoming;
}

static enum esk_err pass_over(void *, const char *, bool) {
    return ESK_OK;
}

enum esk_err esk_incoming_discard(const struct esk_storage *storage, uint64_t group_id,
                                  struct esk_error *error) {
    const struct esk_storage incoming = esk_incoming_storage(storage);
    char *folder = eski_raft_group_path(&incoming, group_id);
    enum esk_err err = esk_folder_list(storage->platform, folder, pass_over, nullptr, nullptr);
    free(folder);
    return err == ESK_ERR_NOT_FOUND ? ESK_OK
                                    : esk_raft_group_files_remove(&incoming, group_id, error);
}

enum esk_err esk_incoming_switch(const struct esk_storage *storage, uint64_t group_id,
                                 struct esk_error *error) {
    const struct esk_storage incoming = esk_incoming_storage(storage);
    enum esk_err err = esk_raft_group_files_remove(storage, group_id, error);
    if (err != ESK_OK) {
        return err;
    }
    char *from = eski_raft_group_path(&incoming, group_id);
    char *to = eski_raft_group_path(storage, group_id);
    unsigned tries = 0;
    do {
        err = esk_path_rename(storage->platform, from, to, error);
    } while (esk_storage_retry_no_space(storage, &tries, &err, error));
    free(from);
    free(to);
    return err == ESK_OK ? eski_storage_folder_sync(storage->platform, storage->folder, error)
                         : err;
}

enum esk_err esk_incoming_recover(const struct esk_storage *storage, uint64_t group_id,
                                  uint64_t install_index, struct esk_error *error) {
    const struct esk_storage incoming = esk_incoming_storage(storage);
    uint64_t index = 0;
    enum esk_err err =
        install_index == 0 ? ESK_OK : esk_snapshot_newest(&incoming, group_id, &index, error);
    if (err != ESK_OK) {
        return err;
    }
    return index != 0 && index == install_index && !ESK_MUTATED(INSTALL_NOT_FINISHED)
               ? esk_incoming_switch(storage, group_id, error)
               : esk_incoming_discard(storage, group_id, error);
}
