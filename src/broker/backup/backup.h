/* SPDX-License-Identifier: Apache-2.0 */
/* Serves a client's backup request on any node (docs/guides/backup.md). */
#pragma once

#include "backup/backup.h"
#include "broker/core/shards.h"

/* Creates a backup, which the caller owns. Call it on the shard's loop, where `done` runs after
 * each read. If a partition is unavailable, the first read fails and names the
 * partition. With is_partial, the backup lists the partition as missing instead. */
struct esk_backup *esk_broker_backup_create(struct esk_broker_shard *shard, bool is_partial,
                                            void (*done)(void *context), void *context);

/* Call init before the shard's loop runs, stop on the loop during shutdown, and fini after the loop
 * has ended. */
void esk_broker_backup_init(struct esk_broker_shard *shard);
void esk_broker_backup_stop(struct esk_broker_shard *shard);
void esk_broker_backup_fini(struct esk_broker_shard *shard);
