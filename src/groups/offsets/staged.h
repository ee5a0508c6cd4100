/* SPDX-License-Identifier: Apache-2.0 */
/* Transactional offset commits (TxnOffsetCommit) that wait for their transaction to end, in one
 * offset partition. This is replicated state, which only applied entries change. Staged commits are
 * kept separately from the groups, so they survive if their group expires meanwhile. */
#pragma once

#include "base/counted_by.h"
#include "groups/offsets/commits.h"
#include "model/entries.h"
#include "model/participants.h"

/* A placeholder for an offset that an open transaction may still change. */
#define ESK_UNSTABLE_COMMIT (UINT64_MAX - 1)

/* A stage: the commits that one transaction of one producer has staged for one group. */
struct esk_staged_commits {
    struct esk_link link;
    uint64_t producer_id, serial;
    /* The stage comes from offsets_staged_in_order, so the earlier stages in the list were written
     * before it. A transaction has several such stages if others wrote in between. */
    bool is_in_order;
    struct esk_commits commits;
    size_t group_size;
    uint8_t group[] ESK_COUNTED_BY(group_size);
};

struct esk_staged {
    /* A plain list, which grows only with the number of open transactions. */
    struct esk_link stages;
    struct esk_participants ended;
    size_t bytes;
};
void esk_staged_init(struct esk_staged *staged);
void esk_staged_fini(struct esk_staged *staged);

/* Applies the entry offsets_staged or offsets_staged_in_order. */
enum esk_err esk_staged_add(struct esk_staged *staged, const struct esk_offsets_change *entry,
                            struct esk_error *error);
/* Applies a transaction marker by removing the producer's staged commits whose serial, which
 * numbers the producer's transactions, is at or below the marker's. If the marker commits, first
 * calls `commit` for each stage with exactly the marker's serial. */
void esk_staged_end(struct esk_staged *staged, const struct esk_offsets_offsets_marked *change,
                    void (*commit)(struct esk_staged *staged,
                                   const struct esk_staged_commits *stage));
void esk_staged_drop_topic(struct esk_staged *staged, uint64_t topic);
void esk_staged_drop_group(struct esk_staged *staged, struct esk_slice group);
/* Drops the group's staged commits for the partitions in `named`, which must be sorted. */
void esk_staged_drop_partitions(struct esk_staged *staged, struct esk_slice group,
                                const struct esk_committed *named, size_t count);
void esk_staged_snapshot(const struct esk_staged *staged,
                         void (*emit)(void *context, struct esk_slice payload), void *context);

bool esk_staged_has_group(const struct esk_staged *staged, struct esk_slice group);
/* Returns a copy of `commits` in which every partition with a staged commit has the offset
 * ESK_UNSTABLE_COMMIT, including partitions that had no commit. The caller owns the copy. */
struct esk_commits esk_staged_overlay(const struct esk_staged *staged, struct esk_slice group,
                                      const struct esk_commits *commits);

/* Both build the payload of a log entry. The caller owns the returned block. */
struct esk_block *esk_staged_payload(uint64_t producer_id, uint64_t serial, struct esk_slice group,
                                     const struct esk_committed *changes, size_t count,
                                     bool is_in_order);
struct esk_block *esk_staged_marker_payload(const struct esk_marker *marker, int64_t time_ms);
