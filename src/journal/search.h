/* SPDX-License-Identifier: Apache-2.0 */
/* Lets a recovery from damage read the entries that a replay leaves out. */
#pragma once

#include "journal/journal.h"

/* Like esk_journal_recovery_replay, but reads all files, and also yields the group's entries at and
 * below its checkpoint. Their indexes may have gaps. */
enum esk_err esk_journal_recovery_search(struct esk_journal_recovery *recovery, uint64_t group_id,
                                         enum esk_err (*visit)(void *context, uint64_t group_id,
                                                               const struct esk_entry *entry,
                                                               struct esk_error *error),
                                         void *context, struct esk_error *error);
