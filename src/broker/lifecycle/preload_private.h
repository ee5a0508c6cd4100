/* SPDX-License-Identifier: Apache-2.0 */
/* Reads the partitions' files into the page cache with many threads, while a start reads its
 * journals. The start then loads one partition after another without waiting for the disk, which
 * would take five or more operations in sequence for each. Only the main thread calls the
 * functions. */
#pragma once

#include "journal/journal.h"
#include "storage/segment/segment.h"

/* The caller sets the first three members, and zeroes the others. */
struct eski_preload {
    const struct esk_storage *storage;
    uint32_t open_files_max;
    uint64_t bytes_max; /* More might leave the page cache before the start uses it. */
    atomic_uint_fast64_t bytes;
    struct esk_executor *workers;
};

/* Begins to read the files of a journal's Raft groups. Borrows `journal` until the finish. */
void eski_preload_add_journal(struct eski_preload *preload,
                              const struct esk_journal_recovery *journal);
/* Waits until all reads have ended. */
void eski_preload_finish(struct eski_preload *preload);
