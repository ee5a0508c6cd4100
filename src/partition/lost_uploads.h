/* SPDX-License-Identifier: Apache-2.0 */
/* Gives a lost replica the uploads that only the stored manifest still lists, before an accepted
 * plan lets it continue alone. Until then no other replica follows its state, so the change needs
 * no log entry. The functions run in the shard's loop. */
#pragma once

#include "model/offset_set.h"
#include "partition/partition.h"

struct esk_uploaded_manifest;

struct esk_replica_extent {
    uint64_t start_offset;           /* The log start. */
    uint64_t local_offset;           /* The base offset of the first segment. */
    struct esk_offset_range missing; /* What a lost replica has in neither files nor objects. */
    uint64_t uploaded_end; /* The stored manifest decides all transactions that begin below it. */
};

/* Returns what the replica would have after it has taken `stored`, which may be nullptr. Removes
 * the objects from `stored` that reach beyond the log. */
struct esk_replica_extent esk_partition_extent(const struct esk_partition *partition,
                                               struct esk_uploaded_manifest *stored);
/* Takes stored->manifest if a lost replica lacks some of its objects. Returns false if the call
 * must be repeated, because the replica is busy or the change is not durable yet. */
bool esk_partition_regain_uploads(struct esk_partition *partition,
                                  struct esk_uploaded_manifest *stored);
