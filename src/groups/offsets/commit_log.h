/* SPDX-License-Identifier: Apache-2.0 */
/* A compacted log in memory whose records have the format of Kafka's __consumer_offsets. It holds
 * the newest record of each key, and its last offset always has a record. One event loop owns a
 * log, and no function blocks or fails. */
#pragma once

#include "base/map.h"
#include "groups/offsets/commits.h"
#include "groups/offsets/tombstones.h"

struct esk_commit_log {
    uint64_t start_offset, end_offset;
    int32_t leader_epoch;
    /* Internal state: */
    struct esk_map by_key;
    struct esk_buffer slots; /* In offset order. */
    size_t tombstone_counts[ESK_TOMBSTONE_KINDS];
};

/* Begins the log with one record at `first_offset`: the tombstone of a group with an empty name.
 * Tools such as KMinion wait until they have read the record before a partition's end offset. */
void esk_commit_log_init(struct esk_commit_log *log, uint64_t first_offset, int32_t leader_epoch,
                         int64_t time_ms);
void esk_commit_log_fini(struct esk_commit_log *log);

/* Appends the commit, unless the log has the same one. `topic` is the name of commit->topic. */
void esk_commit_log_put(struct esk_commit_log *log, struct esk_slice group, struct esk_slice topic,
                        const struct esk_committed *commit);
/* Append a tombstone for one commit, for each commit on a topic id, or for a group's metadata. */
void esk_commit_log_remove(struct esk_commit_log *log, struct esk_slice group,
                           struct esk_slice topic, uint32_t partition, int64_t time_ms);
void esk_commit_log_remove_topic(struct esk_commit_log *log, uint64_t topic, int64_t time_ms);
void esk_commit_log_remove_group(struct esk_commit_log *log, struct esk_slice group,
                                 int64_t time_ms);
/* Appends the tombstone of an earlier deletion, unless the log has a record with its key. */
void esk_commit_log_restore(struct esk_commit_log *log,
                            const struct esk_offsets_tombstone_kept *kept, int64_t time_ms);

/* Returns record batches from `offset` on, which must be below the end offset. They exceed
 * `bytes_max` only if the first record does. The caller owns the block. */
struct esk_block *esk_commit_log_read(const struct esk_commit_log *log, uint64_t offset,
                                      size_t bytes_max);
/* Finds the first record whose timestamp is at least *time_ms, and sets both outputs from it.
 * Returns false and changes nothing if there is none. */
bool esk_commit_log_find_time(const struct esk_commit_log *log, int64_t *time_ms, uint64_t *offset);
int64_t esk_commit_log_largest_time_ms(const struct esk_commit_log *log);
