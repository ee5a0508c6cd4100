/* SPDX-License-Identifier: Apache-2.0 */
/* Encodes the difference between two encoded windows (window.h), so that an acquisition or an
 * acknowledgement writes only the runs that it changed.
 *
 * A patch is a list of edits. An edit is three varints followed by new bytes: the number of bytes
 * to copy from the old window, the number of old bytes to skip after that, and the number of new
 * bytes. The rest of the old window after the last edit is dropped. */
#pragma once

#include "queues/window.h"

/* Appends the patch that turns `old` into `next`. Both must be valid windows with at least one run.
 * Unchanged blocks of the old window's index are skipped without being decoded. */
void esk_queue_patch_make(const struct esk_queue_encoded *old, uint64_t next_start,
                          struct esk_slice next, struct esk_buffer *patch);

/* Appends the patched window, which the caller must still validate. Returns false if the patch is
 * malformed. */
bool esk_queue_patch_apply(struct esk_slice old, struct esk_slice patch, struct esk_buffer *next);
