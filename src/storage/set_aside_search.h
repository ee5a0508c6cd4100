/* SPDX-License-Identifier: Apache-2.0 */
/* Finds the files of a Raft group that this node has moved to <data-dir>/lost. Such files may hold
 * records that were never committed, and these functions do not validate them. All calls block and
 * change nothing. */
#pragma once

#include "base/bytes.h"
#include "storage/segment/segment.h"

/* Calls `visit` for each file in lost/ that has this segment's file name, until `visit` returns
 * true. `bytes` starts at `position` and holds one batch and up to 4 MiB more. */
void esk_set_aside_read(const struct esk_segment *segment, uint64_t position,
                        bool (*visit)(void *context, struct esk_slice bytes), void *context);

/* Returns a glob pattern for the Raft group's folders in lost/, or nullptr if there are none. The
 * caller frees it. */
char *esk_set_aside_pattern(const struct esk_storage *storage, uint64_t group_id);
