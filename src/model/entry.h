/* SPDX-License-Identifier: Apache-2.0 */
/* The entries of a Raft group's log, which are replicated, journalled and applied. The numbers of
 * the kinds are stored on disk and sent between nodes, so a number must never be reused. The
 * journal defines how an entry is framed, and the code that applies a kind defines its payload. */
#pragma once

#include "base/bytes.h"
#include "model/limits.h"

enum esk_entry_kind : uint8_t {
    /* The empty entry with which a leader begins its term (Raft paper, 5.4.2). */
    ESK_ENTRY_TERM = 1,
    ESK_ENTRY_BATCH = 2, /* One RecordBatch v2, with its base offset and leader epoch filled in. */
    ESK_ENTRY_SEGMENT_ROLL = 3, /* Starts a new segment. The payload is its base offset (u64). */
    ESK_ENTRY_LOG_START = 4, /* Moves the log start. The payload is the new start offset (u64). */
    ESK_ENTRY_CATALOGUE = 5, /* One change to the catalogue; only in Raft group 0. */
    /* One change to committed offsets or group membership; only in offset partitions. */
    ESK_ENTRY_OFFSETS = 6,
    /* The Raft group's new configuration (model/raft_group_state.h). */
    ESK_ENTRY_CONFIGURATION = 7,
    ESK_ENTRY_SNAPSHOT = 8, /* Reserved for a snapshot file that replaces the earlier entries. */
    /* A batch from an idempotent HTTP or ES01 producer, followed by a trailer with the producer id
     * and the first sequence number. */
    ESK_ENTRY_PRODUCER = 9,
    /* A batch from an idempotent or transactional Kafka producer, whose header has the producer id,
     * epoch and sequence. A struct eski_producer_state_trailer follows the batch in encoded
     * form. */
    ESK_ENTRY_IDEMPOTENT_BATCH = 10,
    /* Expires the idempotent Kafka producers whose last entry is at or below the Raft index in the
     * payload (u64). */
    ESK_ENTRY_EXPIRE_PRODUCERS = 11,
    /* The payload is an offset (u64). At and above that offset, compaction does not treat a record
     * with an empty value as a tombstone. */
    ESK_ENTRY_KEEP_EMPTY_VALUES = 12,
    /* Says where a batch is in its segment file. It occurs only in journals, in place of an entry
     * whose batch was written directly to the segment. */
    ESK_ENTRY_BATCH_REFERENCE = 15,
    ESK_ENTRY_MANIFEST = 25, /* A change to the partition's tiered storage manifest. */
    /* A batch, followed by a trailer with its records' idempotency keys. */
    ESK_ENTRY_KEYED_BATCH = 85,
    /* Adds holes to the log (partition/holes.h). The payload is as in model/offset_set.h. */
    ESK_ENTRY_HOLES = 116,
    /* A batch of a mirror's source, followed by a trailer (partition/producers/mirrored_state.h).
     * It may have fewer records than offsets. */
    ESK_ENTRY_MIRRORED_BATCH = 190,
    ESK_ENTRY_MIRRORED_STATE = 191, /* A mirrored partition's new state (model/mirrored_state.h). */
};

/* Returns whether the payload begins with a RecordBatch for the partition's log. */
static inline bool esk_entry_has_batch(enum esk_entry_kind kind) {
    return kind == ESK_ENTRY_BATCH || kind == ESK_ENTRY_PRODUCER ||
           kind == ESK_ENTRY_IDEMPOTENT_BATCH || kind == ESK_ENTRY_MIRRORED_BATCH ||
           kind == ESK_ENTRY_KEYED_BATCH;
}

static inline uint32_t esk_entry_bytes_max(enum esk_entry_kind kind) {
    return esk_entry_has_batch(kind) ? ESK_BATCH_ENTRY_BYTES_MAX : ESK_ENTRY_BYTES_MAX;
}

struct esk_entry {
    uint64_t index;           /* The Raft log index, counted from 1 without gaps. */
    uint64_t term;            /* The term of the leader that created the entry; at least 1. */
    enum esk_entry_kind kind; /* An unknown kind is refused with ESK_ERR_VERSION. */
    struct esk_slice payload;
};
