/* SPDX-License-Identifier: Apache-2.0 */
/* Repairs a snapshot file from the state in memory. If that state is unchanged since the snapshot,
 * the file is written again. Otherwise the next checkpoint replaces the file. The terms are defined
 * in repair_private.h. */
#include "partition/repair/repair_private.h"

#include "storage/repair/unopenable.h"

#include <stdlib.h>

enum esk_err eski_snapshot_verify(const struct esk_storage *storage, struct eski_file_name file,
                                  uint64_t *bytes, struct esk_error *error) {
    uint8_t *payload = nullptr;
    size_t size = 0;
    enum esk_err err =
        esk_snapshot_load(storage, file.group_id, file.number, &payload, &size, error);
    if (err == ESK_OK) {
        free(payload);
        *bytes = size;
    }
    return eski_is_damage(err) ? ESK_ERR_CORRUPT : err;
}

static enum esk_err verify_file(struct eski_repair_attempt *attempt) {
    uint64_t bytes = 0;
    return eski_snapshot_verify(attempt->storage, attempt->file, &bytes, &attempt->error);
}

static enum esk_err store_file(struct eski_repair_attempt *attempt) {
    enum esk_err err = esk_unopenable_snapshot_set_aside(attempt->storage, attempt->file.group_id,
                                                         attempt->file.number, &attempt->error);
    if (err != ESK_OK) {
        return err;
    }
    return esk_snapshot_store(attempt->storage, attempt->file.group_id, attempt->file.number,
                              attempt->snapshot_term, esk_buffer_slice(&attempt->snapshot),
                              &attempt->error);
}

static void file_stored(struct eski_repair_attempt *attempt) {
    eski_attempt_end(attempt, attempt->err == ESK_OK ? ESKI_REPAIR_DONE : ESKI_REPAIR_FAILED);
}

static void file_verified(struct eski_repair_attempt *attempt) {
    struct esk_partition *partition = attempt->partition;
    if (attempt->err == ESK_OK || partition->checkpoint.snapshot_index != attempt->file.number) {
        eski_attempt_end(attempt, ESKI_REPAIR_NOT_NEEDED);
        return;
    }
    if (attempt->err != ESK_ERR_CORRUPT || !eski_is_serving(partition)) {
        eski_attempt_end(attempt, ESKI_REPAIR_FAILED);
        return;
    }
    eski_damage_confirm(partition->shard, attempt->damage, attempt->error.text);
    bool has_changed =
        partition->machine != nullptr ? partition->machine_changed : partition->producers.changed;
    if (has_changed || eski_file_lock_has(partition, ESKI_USE_ANY_FLUSH | ESKI_USE_CHECKPOINT)) {
        eski_segment_writer_request_checkpoint(partition);
        eski_attempt_fail(attempt, "the next checkpoint replaces the snapshot");
        return;
    }
    attempt->snapshot_term = partition->checkpoint.applied_term;
    eski_applied_encode(partition, &attempt->snapshot);
    eski_attempt_run(attempt, store_file, file_stored);
}

void eski_snapshot_repair(struct eski_repair_attempt *attempt) {
    eski_attempt_run(attempt, verify_file, file_verified);
}
