/* SPDX-License-Identifier: Apache-2.0 */
/* Restarts a partition that has no replica on a live node. It keeps the records that it had
 * uploaded to tiered storage, and continues after a gap in its offsets, as after other recoveries.
 * This is an operation as described in broker.h, and works on any node of a cluster. */
#pragma once

#include "broker/cluster/integrity/accept_loss.h"

/* acceptance->is_empty must be set. end_offset becomes the offset of the next record. Besides the
 * errors of esk_broker_accept_loss, `done` may receive ESK_ERR_COLD_STORAGE. A restart that has
 * failed can be requested again. */
void esk_broker_restart_empty(struct esk_broker_shard *shard,
                              struct esk_loss_acceptance *acceptance);
