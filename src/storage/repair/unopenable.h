/* SPDX-License-Identifier: Apache-2.0 */
/* Treats a file that cannot be opened as damaged. This applies to ESK_ERR_IO, which
 * stands for EISDIR, ELOOP, EIO, EUCLEAN and the like. A lack of descriptors, memory or permission
 * has another error code, and says nothing about the file. */
#pragma once

#include "storage/segment/segment.h"

/* Turns ESK_ERR_IO into ESK_ERR_CORRUPT unless keeps_io_errors is set, and returns other codes
 * unchanged. `err` must not come from a sync, whose failure is fatal. */
enum esk_err eski_io_error_as_damage(const struct esk_storage *storage, enum esk_err err,
                                     struct esk_error *error);

/* Returns whether opening `path` fails with ESK_ERR_IO. `cause` may be nullptr. Blocks. */
bool eski_is_unopenable(const struct esk_storage *storage, const char *path,
                        struct esk_error *cause);

/* If the file at `path` cannot be opened, moves it to <data-dir>/lost/<group>-<time>, so that a new
 * file can take its name. Returns ESK_ERR_CORRUPT if the file cannot be moved either, and
 * ESK_ERR_IO only for a failed sync. Blocks. */
enum esk_err eski_unopenable_set_aside(const struct esk_storage *storage, uint64_t group_id,
                                       const char *path, struct esk_error *error);

/* Works like eski_unopenable_set_aside for a file that belongs to no Raft group, and moves it to
 * <data-dir>/lost/<label>-<time>, also if its first block cannot be read. Returns the file system's
 * error if the file cannot be moved. */
enum esk_err esk_unopenable_file_set_aside(struct esk_platform *platform, const struct esk_log *log,
                                           const char *data_folder, const char *label,
                                           const char *path, bool *was_moved,
                                           struct esk_error *error);

/* Call eski_unopenable_set_aside for an index file and for a snapshot file. */
enum esk_err eski_unopenable_index_set_aside(const struct esk_storage *storage, uint64_t group_id,
                                             uint64_t base_offset, struct esk_error *error);
enum esk_err esk_unopenable_snapshot_set_aside(const struct esk_storage *storage, uint64_t group_id,
                                               uint64_t index, struct esk_error *error);
