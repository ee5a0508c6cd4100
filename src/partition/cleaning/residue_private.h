/* SPDX-License-Identifier: Apache-2.0 */
/* The residue of a shard is what its files still hold of records that a trim, retention, compaction
 * or a topic's deletion has removed: old entries in the journal, and the old ends of reused segment
 * files. A backup copies whole files, so it first has the residue cleared.
 *
 * Unlike an erasure, this submits no entry, so it needs no other node. It cannot fail: on a full or
 * slow disk it gives up, and logs that. Use it in the shard's loop, within a pass. */
#pragma once

#include "partition/cleaning/pass_private.h"

/* The caller sets `done`, and zeroes the rest. */
struct eski_residue {
    void (*done)(struct eski_residue *residue); /* May be called from within eski_residue_clear. */
    /* Internal state: */
    struct eski_job job;
    struct esk_timer timer;
    uint64_t deadline_ns;
    uint64_t last_journal_file;
    uint64_t pool_number_end;
    bool is_pool_clear;
};

void eski_residue_clear(struct eski_residue *residue, struct esk_log_shard *shard);
/* Requests the checkpoints that trim the shard's files that came from the pool. */
void eski_reused_files_trim(struct esk_log_shard *shard);
