/* SPDX-License-Identifier: Apache-2.0 */
/* The replication calls that a shard uses to start and stop. partition/replicas.h has the rest. */
#pragma once

#include "partition/log/raft/raft.h"

void eski_replication_init(struct esk_log_shard *shard);
/* Call before the shard's partitions are destroyed. */
void eski_replication_fini(struct esk_log_shard *shard);
/* Schedules the first election for a new replica whose initial state was appended to the
 * journal. */
void eski_replication_bootstrap(struct esk_partition *partition, bool campaigns_first);
/* Ends replication for a partition that is removed or whose shard stops. The caller must hold a
 * reference to the partition. */
void eski_replication_end(struct esk_partition *partition);
/* Ends replication for a stopping shard, which then sends and accepts no more messages. */
void eski_replication_stop(struct esk_log_shard *shard);
