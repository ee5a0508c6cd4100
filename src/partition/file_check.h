/* SPDX-License-Identifier: Apache-2.0 */
/* Checks quickly that a restart could load a shard's replicas from their files. A backup runs the
 * check before it copies the files, so the check also clears removed records out of them
 * (cleaning/residue_private.h). Call it in the shard's loop. */
#pragma once

#include "base/error.h"
#include "base/list.h"
#include "base/memory.h"

/* How long a check waits for damaged files to be repaired before it reports them. */
#define ESK_FILE_CHECK_REPAIR_MS 30000

struct esk_log_shard;

struct esk_damaged_replica {
    uint64_t group_id;
    bool is_loadable; /* Only batches are damaged, which does not prevent a start. */
};

/* A check reads the journal, snapshots, indexes, active segments, and the header and last byte of
 * each other segment. Beyond some thousand segments, it checks only their files' sizes. It then
 * waits for the repair of the files that failed, and of all files already known to be damaged. */
struct esk_file_check {
    /* Never called from within esk_log_shard_check_files. */
    void (*done)(struct esk_file_check *check);
    /* Output, owned by the caller: a struct esk_damaged_replica for each file that is still
     * damaged. */
    struct esk_buffer damaged;
    /* Output: the code is not ESK_OK if a journal file stays damaged or could not be verified. */
    struct esk_error journal_error;
    bool is_complete;     /* Output: false if the shard stopped first. */
    struct esk_link link; /* Internal. */
};
void esk_log_shard_check_files(struct esk_log_shard *shard, struct esk_file_check *check);
