/* SPDX-License-Identifier: Apache-2.0 */
/* Erases the payloads of existing Raft groups from a journal's files on request, in the same way as
 * those of a deleted group. Only the journal's loop may call the functions, and none blocks. */
#pragma once

#include "journal/journal.h"

/* Begins to remove all files that may have payloads of these or of deleted groups. Entries above a
 * checkpoint are kept, in segments or in later files. Returns the file number for
 * esk_journal_erasure_result. */
uint64_t esk_journal_erase(struct esk_journal *journal, const uint64_t *group_ids, size_t count);
/* Returns ESK_OK when the files are gone, and ESK_ERR_AGAIN before. ESK_ERR_NO_SPACE means that the
 * journal has no room for a new file, and ESK_ERR_CONFLICT that a file could not be removed. */
enum esk_err esk_journal_erasure_result(const struct esk_journal *journal, uint64_t last_file);
