/* SPDX-License-Identifier: Apache-2.0 */
/* Finds and repairs damaged files of a shard's partitions (docs/reference/failures.md). The shard
 * uses this interface, while the log, cleaning and replication use log/repairer.h. Call all
 * functions in the shard's loop. */
#pragma once

#include "partition/log/log.h"

void eski_repairs_init(struct esk_log_shard *shard);
void eski_repairs_fini(struct esk_log_shard *shard);
/* Schedules the first background scrub. */
void eski_repairs_start(struct esk_log_shard *shard);
/* Stops repairs when the shard stops or has failed. No new work starts, and running work ends soon.
 * May be called repeatedly. */
void eski_repairs_stop(struct esk_log_shard *shard);
