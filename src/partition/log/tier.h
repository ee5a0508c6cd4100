/* SPDX-License-Identifier: Apache-2.0 */
/* The log's use of tiered storage. The log start and the manifest are replicated. The local start
 * is different on each replica, and lies at or below eski_files_start:
 *
 *   log start       local start      released     remote end      end
 *   |-- object store only --|-- object store and files --|-- files --|
 */
#pragma once

#include "partition/log/log.h"
#include "partition/replicas.h"
#include "partition/tier.h"
#include "tier/cache.h"

/* Returns the manifest, or nullptr if the partition has never used tiered storage. */
static inline struct esk_manifest *eski_manifest_of(const struct esk_partition *partition) {
    return partition->producers.manifest;
}
/* Returns the offset at and above which every replica has the records in local files. */
static inline uint64_t eski_files_start(const struct esk_partition *partition) {
    const struct esk_manifest *manifest = eski_manifest_of(partition);
    return manifest != nullptr && manifest->released_offset > partition->log_start
               ? manifest->released_offset
               : partition->log_start;
}
/* Returns whether an offset, which is at or above the log start, exists only in tiered storage. */
static inline bool eski_is_remote(const struct esk_partition *partition, uint64_t offset) {
    return offset < partition->segments[0]->base_offset;
}
static inline bool eski_partition_uploads(const struct esk_partition *partition) {
    return partition->settings.tiered && !partition->settings.remote_log_copy_disable;
}

/* --- tier.c: applying manifest entries and describing remote objects --- */

enum esk_err eski_manifest_apply(struct esk_partition *partition, const struct esk_entry *entry,
                                 struct esk_error *error);
/* Appends the aborted transactions that overlap [from, to), in the format of remote objects. */
void eski_remote_aborted(const struct esk_partition *partition, uint64_t from, uint64_t to,
                         struct esk_buffer *out);
/* Gets an uploaded object's first and last leader epoch as clients see them. Records restored from
 * an earlier cluster have epoch 0. */
void eski_remote_epochs(const struct esk_partition *partition, const struct esk_manifest_item *item,
                        int32_t *first, int32_t *last);

/* --- read/read_remote.c: reading from tiered storage --- */

/* Performs one step of a read from tiered storage. Returns true if the read can continue now. */
bool eski_read_remote(struct esk_read *read);
void eski_remote_wake(struct esk_tier_cache_waiters *waiters);
