/* SPDX-License-Identifier: Apache-2.0 */
/* Lets appends for which nobody waits share a write. Only the journal's loop may call the
 * functions, and none blocks.
 *
 * The journal builds no frame while all queued appends are *deferred*. The deferral ends after at
 * most 2 ms, once the appends are large enough for a write of their own, or as soon as any other
 * append is queued. It changes nothing else: appends keep their order and their callbacks. */
#pragma once

#include "journal/journal.h"

/* Defers an append, which may happen once for each. The call has no effect if the append is already
 * in a frame, or if the journal does not have it yet and its position is 0. */
void esk_journal_defer(struct esk_journal *journal, const struct esk_journal_append *append);
/* Ends the deferral of all queued appends. */
void esk_journal_expedite(struct esk_journal *journal);
/* Returns whether the queued appends wait because all of them are deferred. */
bool esk_journal_is_deferring(const struct esk_journal *journal);
