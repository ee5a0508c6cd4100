/* SPDX-License-Identifier: Apache-2.0 */
/* Frees space when a write finds the disk full: first the pool is emptied, then the ballast is
 * spent, and then the write is tried a last time. All storage writes use this sequence. */
#pragma once

#include "storage/segment/segment.h"

/* Frees space after a failed write on a worker, and returns true if the write should be retried.
 * Acts only if *err is ESK_ERR_NO_SPACE. *tries starts at 0. A failure to free space replaces *err.
 * Journals use this too, because their overwrites can fail on a full copy-on-write file system. */
bool esk_storage_retry_no_space(const struct esk_storage *storage, unsigned *tries,
                                enum esk_err *err, struct esk_error *error);

/* Returns how much can be written in this way, by the account's last measurement of the disk. */
uint64_t esk_storage_writable_bytes(const struct esk_storage *storage);

/* Calls esk_ballast_grow on a worker and returns its errors. On a full disk it empties the pool and
 * retries, so that pooled files never cause produce requests to be rejected. */
enum esk_err esk_storage_grow_ballast(const struct esk_storage *storage, uint64_t more,
                                      struct esk_error *error);
