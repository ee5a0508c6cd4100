/* SPDX-License-Identifier: Apache-2.0 */
#include "groups/offsets/recovered_logs.h"

#include "base/min_max.h"
#include "model/offset_gaps.h"

/* Clients may commit any number. A commit above this bound cannot be the offset of a record, and
 * must not use up the partition's offsets. */
#define PLAUSIBLE_OFFSET_MAX (UINT64_C(1) << 52)
#define PLAUSIBLE_EPOCH_MAX (1 << 30)

void esk_recovered_log_record_commit(struct esk_recovered_log *log,
                                     const struct esk_committed *commit) {
    if (commit->offset > log->highest_offset && commit->offset <= PLAUSIBLE_OFFSET_MAX) {
        log->highest_offset = commit->offset;
    }
    if (commit->leader_epoch > log->highest_epoch && commit->leader_epoch <= PLAUSIBLE_EPOCH_MAX) {
        log->highest_epoch = commit->leader_epoch;
    }
}

void esk_recovered_log_choose_resume(struct esk_recovered_log *log, bool has_gap) {
    uint64_t known = ESK_MAX(log->highest_offset, log->end_offset);
    log->resume_offset = has_gap ? known + ESK_RESTORE_GAP : log->end_offset;
    if (log->resume_offset < log->markers_end_offset) {
        log->resume_offset = log->markers_end_offset;
    }
}

bool esk_recovered_log_fit_commit(const struct esk_recovered_log *log,
                                  struct esk_committed *commit) {
    /* Every non-negative commit of an empty log is moved, because that log may start at
     * resume_offset. A Kafka consumer whose commit is below the log start follows
     * auto.offset.reset, which skips to the end by default. */
    bool is_empty = log->start_offset == log->end_offset;
    if (commit->negative_offset < 0 || (commit->offset <= log->end_offset && !is_empty)) {
        return false;
    }
    bool changes = commit->offset != log->resume_offset || commit->leader_epoch != -1;
    commit->offset = log->resume_offset;
    commit->leader_epoch = -1;
    return changes;
}
