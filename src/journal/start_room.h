/* SPDX-License-Identifier: Apache-2.0 */
/* Finds the disk space for a start. Each start continues a journal in a new file, which must hold
 * every group's state and new term, and then the entries that delete data. That file is allocated
 * before any journal opens, while the journals can still give their unused space to each other.
 *
 * All calls block, and come between esk_journal_recover and esk_journal_open. They never touch a
 * frame that recovery has accepted, and leave a new or salvaged journal alone. */
#pragma once

#include "journal/journal.h"

/* Returns the bytes that the start itself writes to the journal. */
uint64_t esk_journal_start_bytes(const struct esk_journal_recovery *recovery);
/* Allocates `bytes` for the first file, for which it reuses an old file if the disk is nearly full.
 * file_bytes is the journal's option. The call may be repeated after ESK_ERR_NO_SPACE. */
enum esk_err esk_journal_reserve_start(struct esk_journal_recovery *recovery, uint64_t file_bytes,
                                       uint64_t bytes, struct esk_error *error);
/* Frees up to `bytes` of a spare or of a file's unused end. It frees no more than that, because
 * another program may take whatever is free. Returns ESK_ERR_NO_SPACE if nothing is left. */
enum esk_err esk_journal_give_up_space(struct esk_journal_recovery *recovery, uint64_t bytes,
                                       struct esk_error *error);
/* Removes the evidence file if the first file could not even be created. The running journal writes
 * it again when there is an inode. Returns ESK_ERR_NO_SPACE if it removes nothing. */
enum esk_err esk_journal_give_up_inode(struct esk_journal_recovery *recovery,
                                       struct esk_error *error);
