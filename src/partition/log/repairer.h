/* SPDX-License-Identifier: Apache-2.0 */
/* The callbacks through which the log, cleaning and replication reach repair (partition/repair),
 * which is a higher layer. They run in the shard's event loop. */
#pragma once

#include "partition/partition.h"

struct eski_replica_message;
struct eski_segment;

struct eski_repairer {
    /* Reports that the segment containing `offset` may be damaged. The segment is verified, and
     * repaired if necessary. */
    void (*suspect)(struct esk_partition *partition, uint64_t offset);
    /* Returns whether the segment is known to be damaged. */
    bool (*is_damaged)(const struct esk_partition *partition, const struct eski_segment *segment);
    /* Continues a read that hit damage at its next offset, as described in read->error, with
     * batches from another replica or from tiered storage. Returns false if there is no other
     * copy. */
    bool (*read_other_copy)(struct esk_read *read);
    /* Reports that compaction has released a partition's files, so that a repair can begin. */
    void (*compaction_ended)(struct esk_log_shard *shard);
    /* Handles another replica's request for batches, or its response to such a request. */
    void (*receive)(struct esk_partition *partition, const struct eski_replica_message *message);
};

/* Returns whether this error from opening or reading a segment file indicates damage. */
static inline bool eski_is_damage(enum esk_err err) {
    return err == ESK_ERR_CORRUPT || err == ESK_ERR_VERSION || err == ESK_ERR_NOT_FOUND ||
           err == ESK_ERR_IO;
}
