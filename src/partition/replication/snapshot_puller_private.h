/* SPDX-License-Identifier: Apache-2.0 */
/* Requests a snapshot's bytes from the leader, as fast as the link's window and the replication
 * throttle allow, and collects them in order. All functions run in the shard's loop. */
#pragma once

#include "partition/replication/flow_private.h"
#include "partition/replication/replication_private.h"

/* This many pullers of a shard divide the memory for batches. State machines do not count. */
#define ESKI_PULLERS_MAX 4

struct eski_snapshot_puller {
    /* The owner sets these members, and zeroes the others. */
    struct esk_partition *partition;
    uint64_t leader, session;
    bool is_urgent; /* The copy is not paced. */
    /* Called repeatedly once the leader has sent nothing for 9 s. May free the puller. */
    void (*timed_out)(struct eski_snapshot_puller *puller);

    struct esk_buffer arrived; /* The received bytes that the owner has not taken yet. */
    uint64_t written, received, requested; /* Positions in the snapshot, in ascending order. */
    uint64_t bytes;        /* The snapshot's size; 0 while its description is being pulled. */
    bool is_unthrottled;   /* The puller counts in the shard's unthrottled_copies. */
    bool is_pipelined;     /* Several requests may be in flight. */
    bool is_small;         /* All batches fit into one write, and into the puller's memory. */
    struct eski_flow flow; /* Open while batches are pulled. Each request is a piece. */
    uint64_t leader_load;  /* An enum eski_leader_load. */
    unsigned repeats;      /* How often the request was repeated since the last chunk. */
    bool has_rewound;      /* The leader was asked to send again from `received`. */
    struct esk_timer repeat_timer;
    uint32_t granted_bytes; /* What is left of the replication throttle's last grant. */
    bool is_paused;         /* pause_timer runs. */
    struct esk_timer pause_timer;
};

/* Requests the next part of the description. */
void eski_puller_request_description(struct eski_snapshot_puller *puller);
/* Begins to request the batch_bytes that follow the description. */
void eski_puller_request_batches(struct eski_snapshot_puller *puller, uint64_t batch_bytes);
/* Appends the chunk to `arrived` and returns true, if it is the next one. */
bool eski_puller_receive(struct eski_snapshot_puller *puller,
                         const struct eski_replica_message *chunk);
/* Returns whether the arrived batches should wait for the rest of a small snapshot, so that all are
 * written at once. If so, they leave the link's window, and further ones are requested. */
bool eski_puller_try_gather(struct eski_snapshot_puller *puller);
/* Records that `bytes` more batch bytes are on disk, and requests further ones. */
void eski_puller_advance(struct eski_snapshot_puller *puller, uint64_t bytes);
/* Records that the whole snapshot is on disk, and stops the puller. */
void eski_puller_finish(struct eski_snapshot_puller *puller);
/* Ends all requests. May be called repeatedly. The owner frees `arrived`. */
void eski_puller_stop(struct eski_snapshot_puller *puller);
