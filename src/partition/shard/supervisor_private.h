/* SPDX-License-Identifier: Apache-2.0 */
/* To whom the parts of a shard report. */
#ifndef ESK_PARTITION_SHARD_SUPERVISOR_PRIVATE_H
#define ESK_PARTITION_SHARD_SUPERVISOR_PRIVATE_H

#include "partition/log/log.h"

extern const struct eski_supervisor eski_supervisor;

#endif
