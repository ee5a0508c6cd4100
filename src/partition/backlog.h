/* SPDX-License-Identifier: Apache-2.0 */
/* Describes the records that consumers have yet to read, from memory and on any replica. */
#pragma once

#include "model/timeline.h"
#include "partition/partition.h"

/* Returns the backlog from `offset` on, which the caller frees with free(). Runs in the shard's
 * loop, and never waits. If the partition does not know where its last record is, the backlog
 * includes the offsets in doubt, and a search in the background corrects later backlogs. */
struct esk_backlog *esk_partition_backlog(struct esk_partition *partition, uint64_t offset);
