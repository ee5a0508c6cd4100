/* SPDX-License-Identifier: Apache-2.0 */
/* Verifies the files of a running journal, and replaces them if one is damaged. A running broker
 * never reads its journal, so it would otherwise notice damage only at the next start. It has every
 * needed entry and state in memory or in segments, so a replacement loses nothing.
 *
 * Life cycle: call esk_journal_check_init, _run and _repair once each in that order, then
 * esk_journal_check_result until the result is final, and then esk_journal_check_fini. */
#pragma once

#include "base/memory.h"
#include "journal/journal.h"

struct esk_journal_check {
    struct esk_disk_scheduler *scheduler;
    struct esk_platform *platform;
    const char *folder;      /* Borrowed from the journal. */
    struct esk_buffer files; /* The files to verify, and the result for each. */
};

/* Lists the journal's files and how far they are written. Call it in the journal's loop. */
void esk_journal_check_init(struct esk_journal_check *check, const struct esk_journal *journal);
/* Verifies the header and the written frames of each file. Blocks, and runs on a worker. */
void esk_journal_check_run(struct esk_journal_check *check);
/* If a file is damaged, logs that and makes the journal move to a new file and remove all older
 * files. Call it in the journal's loop, before esk_journal_close. */
void esk_journal_check_repair(const struct esk_journal_check *check, struct esk_journal *journal);
/* Returns ESK_ERR_CORRUPT while the journal still has a damaged file, and another error if a file
 * could not be verified, for example for lack of descriptors. Call it in the journal's loop. */
enum esk_err esk_journal_check_result(const struct esk_journal_check *check,
                                      const struct esk_journal *journal, struct esk_error *error);
void esk_journal_check_fini(struct esk_journal_check *check); /* Accepts a zeroed check. */
