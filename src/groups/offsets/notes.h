/* SPDX-License-Identifier: Apache-2.0 */
/* What a group's coordinator has observed in each of the group's partitions. Notes are neither
 * replicated nor stored, and nothing but reports, rates, limits and the choice of batches depends
 * on them. They belong to the offset partition's event loop. */
#pragma once

#include "groups/offsets/offsets.h"
#include "queues/window.h"

/* All times are by the offset partition's clock. */
struct esk_partition_note {
    /* The end of the last deletion that passed the group's commit; 0 if there was none. */
    uint64_t removed_end_offset;
    /* The unread offsets that were deleted without a long pause, and when the last one was. */
    uint64_t removed_count;
    int64_t removed_ms;
    /* Likewise for jobs that reached the delivery limit without a dead letter, with the lowest of
     * their offsets. */
    uint64_t given_up_count, given_up_offset;
    int64_t given_up_ms;
    uint64_t accepted_count, released_count; /* The totals of a share group's workers. */
    /* When a share group's workers last asked for records and last got some, as of the coordinator
     * with this epoch. */
    int64_t asked_ms, delivered_ms;
    uint32_t epoch;
    /* See struct esk_queue_acquisition. */
    uint32_t accepted_suspects;
    struct esk_queue_turn turn;
    bool has_caught_up; /* A search for delayed jobs has reached the log's end since a seek. */
    /* Delayed jobs have been seen since the share group last had no unfinished job. */
    bool has_delays;
    /* Workers have yet to take due_count of the jobs that were available at counted_ms. Those that
     * were available at served_ms have been taken. */
    uint32_t due_count;
    int64_t counted_ms, served_ms;
};

/* Returns nullptr if there is no note. A note stays valid until its topic or group is deleted. */
const struct esk_partition_note *
esk_partition_note_find(const struct esk_consumer_group_state *group, uint64_t topic,
                        uint32_t partition);
/* Adds a zeroed note if there is none. */
struct esk_partition_note *esk_partition_note_obtain(struct esk_consumer_group_state *group,
                                                     uint64_t topic, uint32_t partition);
void esk_partition_note_removal(struct esk_partition_note *note, uint64_t count, int64_t now_ms);
void esk_partition_note_given_up(struct esk_partition_note *note, uint64_t count,
                                 uint64_t first_offset, int64_t now_ms);

/* Keeps the esk_client_key of the last clients that committed without being members, newest first.
 * The key 0 stands for any other commit, and ends the list. */
void esk_consumer_group_note_committer(struct esk_consumer_group_state *group, uint64_t key);

/* Works like esk_commits_change on the group's commits, but leaves deleted offsets that a commit
 * jumps over out of its rate. */
void esk_consumer_group_advance(struct esk_consumer_group_state *group,
                                const struct esk_committed *changes, size_t count);
