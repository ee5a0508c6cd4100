/* SPDX-License-Identifier: Apache-2.0 */
/* Reads into the page cache what a start needs of a Raft group's files. It only saves time: it
 * changes no file and ignores all errors, which the start then finds by itself. */
#pragma once

#include "model/raft_group_state.h"
#include "storage/segment/segment.h"

/* Returns about how many bytes it has added to the page cache. Blocks, and has one file open at a
 * time. Any thread may call it. */
uint64_t esk_raft_group_files_preload(const struct esk_storage *storage, uint64_t group_id,
                                      const struct esk_checkpoint *checkpoint);
