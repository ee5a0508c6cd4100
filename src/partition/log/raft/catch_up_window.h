/* SPDX-License-Identifier: Apache-2.0 */
/* How many chunks of snapshots a shard may have requested from one node and not yet written.
 *
 * The time from a request until its bytes are on disk includes the queues of the leader's disk, the
 * link and the follower's disk, in which clients' writes wait too. The shortest such time is taken
 * for that of empty queues. The window grows while requests take little longer than that, and
 * shrinks when they do, as in TCP Vegas. The functions are pure. */
#ifndef ESK_PARTITION_LOG_RAFT_CATCH_UP_WINDOW_H
#define ESK_PARTITION_LOG_RAFT_CATCH_UP_WINDOW_H

#include <stdbool.h>
#include <stdint.h>

#define ESKI_WINDOW_CHUNKS_MAX 32

/* Initially zeroed. */
struct eski_catch_up_window {
    uint32_t users;   /* The installations that share the window. */
    uint32_t chunks;  /* The window's size. */
    uint64_t base_ns; /* The time of a request that meets empty queues. */
    /* The size changes after each round, which has as many requests as the window has chunks. */
    uint64_t round_begun_ns, round_fastest_ns;
    uint32_t round_requests;
};

/* Adds a user, which later decrements `users`. Forgets measurements that are too old. */
void eski_catch_up_window_join(struct eski_catch_up_window *window, uint64_t now_ns);
/* Records that a request's bytes are written. is_paced is false if no client's latency needs to be
 * protected. Returns how long the user must pause, because even the smallest window is too large.
 */
uint64_t eski_catch_up_window_record(struct eski_catch_up_window *window, uint64_t requested_ns,
                                     uint64_t now_ns, bool is_paced);

#endif
