/* SPDX-License-Identifier: Apache-2.0 */
/* An erasure removes a compacted topic's superseded, aborted and trimmed records from every file of
 * a node. The caller repeats one call in each shard, which begins the next step and says what it
 * waits for. Nothing is stored: after a restart, the same calls repeat the steps that are needed.
 */
#pragma once

#include "model/topic_groups.h"

struct esk_log_shard;

enum esk_erasure_reason {
    ESK_ERASURE_COMPACTION,
    ESK_ERASURE_JOURNAL,
    ESK_ERASURE_FILES,
    /* The remaining reasons are obstacles, which the erasure itself does not end. */
    ESK_ERASURE_FIRST_BLOCKING,
    ESK_ERASURE_NODE_STOPPING = ESK_ERASURE_FIRST_BLOCKING,
    ESK_ERASURE_REPLICA_BEHIND,
    ESK_ERASURE_REPLICA_COPY,
    ESK_ERASURE_NOT_SEALED,
    ESK_ERASURE_OPEN_TRANSACTION,
    ESK_ERASURE_COMPACTION_LAG,
    ESK_ERASURE_COMPACTION_FAILED,
    ESK_ERASURE_DISK_FULL,
    ESK_ERASURE_JOURNAL_STUCK,
    ESK_ERASURE_OBSOLETE_FILE,
    ESK_ERASURE_REUSED_FILE,
    ESK_ERASURE_LOST_FILE,
    ESK_ERASURE_BACKUP,
    ESK_ERASURE_TIERED,
    ESK_ERASURE_REASON_COUNT,
};

#define ESK_ERASURE_SUBJECT_BYTES 320

/* For each reason, how often it applies, and to which partition or file it first applied. */
struct esk_erasure_waits {
    uint32_t counts[ESK_ERASURE_REASON_COUNT];
    char subjects[ESK_ERASURE_REASON_COUNT][ESK_ERASURE_SUBJECT_BYTES];
};

struct esk_erasure_scope {
    uint64_t run; /* Calls with different numbers share no progress. */
    struct esk_topic_groups groups;
    uint64_t *offsets; /* For each of groups.count partitions, the offset to compact up to. */
    /* The log starts that the search saw. A follower that lacks a trim would keep its records. */
    uint64_t *start_offsets;
};

enum esk_erasure_place {
    ESK_ERASURE_OTHER_SHARD,
    ESK_ERASURE_OTHER_NODE, /* This shard would own a replica, but none is assigned to the node. */
    ESK_ERASURE_HERE,
};

/* Advances the erasure, and adds to `waits` unless the shard's part is complete. `places` has an
 * entry for each partition. Call it in the shard's loop. It does not block. */
void esk_log_shard_erase(struct esk_log_shard *shard, const struct esk_erasure_scope *scope,
                         const enum esk_erasure_place *places, struct esk_erasure_waits *waits);
