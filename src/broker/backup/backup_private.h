/* SPDX-License-Identifier: Apache-2.0 */
/* Declarations shared by the files of broker/backup. */
#pragma once

#include "broker/backup/backup.h"
#include "broker/core/broker_private.h"

/* --- Reporting the partitions that a backup lacks (backup.c) --- */

/* Appends the line TOPIC/PARTITION for a Raft group, unless its topic has been deleted. */
void eski_missing_add(struct esk_buffer *lines, const struct esk_catalogue *catalogue,
                      uint64_t group_id);
/* Returns `err` with a message that names the first few partitions in `lines` and gives the
 * reason. */
enum esk_err eski_missing_refuse(const struct esk_buffer *lines, enum esk_err err,
                                 const char *reason, struct esk_error *error);
/* Like eski_missing_refuse(), for a node that fails during the backup. The message recommends a
 * retry, because --partial does not help in that case. */
enum esk_err eski_missing_interrupt(const struct esk_buffer *lines, const char *reason,
                                    struct esk_error *error);
enum esk_err eski_refuse_damaged_catalogue(struct esk_error *error);

/* --- The backup of one data directory (folder.c) --- */

/* Creates a backup of this node's data directory. */
struct esk_backup *eski_folder_backup_create(struct esk_broker_shard *home, bool is_partial,
                                             void (*done)(void *context), void *context);

/* --- The backup of a whole cluster (stream.c) --- */

struct esk_backup *eski_cluster_backup_create(struct esk_broker_shard *home, bool is_partial,
                                              void (*done)(void *context), void *context);
