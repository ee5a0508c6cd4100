/* SPDX-License-Identifier: Apache-2.0 */
/* Retries the removals that have failed (storage/space/leftovers.h). Each retention pass calls both
 * functions in the shard's loop, and the shard's writer thread does the work. */
#pragma once

#include "partition/cleaning/cleaning.h"

void eski_leftovers_retry_pool(struct esk_log_shard *shard);
void eski_leftovers_retry_partition(struct esk_partition *partition);
