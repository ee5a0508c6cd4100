/* SPDX-License-Identifier: Apache-2.0 */
/* The rules by which every recovery (esker recover and --restore) makes
 * committed offsets agree with logs that have lost their ends. Pure; one owner.
 *
 * Example: a log has kept offsets 0 to 9, and a group has committed 25. With a gap, the log resumes
 * at 25 + 2^32. Without a gap, it resumes at 10. In both cases the commit is set to the offset at
 * which the log resumes, so that the group receives every new record. */
#pragma once

#include "groups/offsets/commits.h"

/* Recovery skips this many producer ids, because ids that were issued after the recovered state may
 * be in records or in use by clients. */
#define ESK_RECOVERY_PRODUCER_ID_GAP (UINT64_C(1) << 32)

struct esk_recovered_log {
    uint64_t start_offset; /* The offset of the first record that was kept. */
    uint64_t end_offset;   /* The offset after the last record that was kept. */
    /* The highest end offset (exclusive) that a committed offset or tiered storage shows the log to
     * have reached. */
    uint64_t highest_offset;
    /* The offset after the last marker of an aborted transaction of which records were kept. New
     * records must not get such an offset even if the marker is lost, or they would count as
     * aborted. */
    uint64_t markers_end_offset;
    int32_t highest_epoch;  /* The highest leader epoch in any committed offset. */
    uint64_t resume_offset; /* The offset that the first new record gets. */
};

void esk_recovered_log_record_commit(struct esk_recovered_log *log,
                                     const struct esk_committed *commit);
/* Sets resume_offset. Call it after all committed offsets have been recorded. With has_gap, the log
 * resumes ESK_RESTORE_GAP after the highest known offset, and otherwise at end_offset or
 * markers_end_offset. */
void esk_recovered_log_choose_resume(struct esk_recovered_log *log, bool has_gap);
/* Moves a commit that refers to lost records to resume_offset. Returns whether it changed. */
bool esk_recovered_log_fit_commit(const struct esk_recovered_log *log,
                                  struct esk_committed *commit);
