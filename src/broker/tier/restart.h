/* SPDX-License-Identifier: Apache-2.0 */
/* Restarts a partition from the records that it had uploaded to tiered storage, because no live
 * replica has as many. It continues after a gap in its offsets, as after other recoveries. These
 * are operations as described in broker.h, and work on any node of a cluster. */
#pragma once

#include "broker/cluster/integrity/accept_loss.h"

struct esk_restart {
    struct esk_partition_loss loss;    /* Inspected. Its `done` ends the operation. */
    uint64_t start_offset, end_offset; /* Output: the uploaded offsets. */
    uint64_t stale_count; /* Output of a plan: so many last offsets of the survivor are stale. */
    struct esk_offset_set gaps; /* Output of a plan. The caller frees it. */
};

/* Reads the partition's stored manifest, and changes nothing but `restart`. A survivor gives way to
 * a restart if the uploads are newer and have its records, and a lost one gets loss.uploads. A
 * restart gets the offsets of lost objects as loss.damaged. Fails with ESK_ERR_CONFLICT if the
 * partition cannot restart and must, and with ESK_ERR_COLD_STORAGE. */
void esk_broker_plan_restart(struct esk_broker_shard *shard, struct esk_restart *restart);
/* Applies ESK_LOSS_RESTART. If it fails halfway, the next plan completes it. */
void esk_broker_restart(struct esk_broker_shard *shard, struct esk_restart *restart);
