/* SPDX-License-Identifier: Apache-2.0 */
/* How many bytes of catch-up may be in flight on the link between two nodes.
 *
 * The bytes travel in pieces. The time until a piece is on the follower's disk includes the queues
 * of the link and the disks, in which clients' writes wait too. The shortest such time is taken for
 * that of empty queues, and the goal is a little more. Each piece shows which window would have met
 * the goal: if it took 90 ms with 900 kB in flight, and the goal is 45 ms, that is 450 kB. The
 * window follows the best piece of each round trip, so that one slow partition does not shrink it.
 * The functions are pure. */
#pragma once

#include <stdint.h>

#define ESKI_WINDOW_BYTES_MIN (32u << 10)
#define ESKI_WINDOW_BYTES_MAX (64u << 20)

struct eski_piece {
    uint64_t bytes;
    uint64_t flight_bytes; /* What was in flight when the piece began, including the piece. */
    uint64_t begun_ns;
};

/* Initially zeroed. */
struct eski_link_window {
    uint64_t bytes;   /* The window's size. */
    uint64_t base_ns; /* The time of a piece that meets empty queues. */
    /* A round ends when a piece that began in it is acknowledged. */
    uint64_t round_begun_ns;
    uint64_t round_bytes; /* The largest size that a piece of this round has called for. */
    uint32_t rounds;      /* The number of paced rounds. */
    uint64_t drained_ns;  /* When the window was last reduced in order to empty the queues. */
};

/* Prepares a window that has nothing in flight. Forgets measurements that are too old. */
void eski_link_window_refresh(struct eski_link_window *window, uint64_t now_ns);
/* Returns whether a piece of `bytes` may begin. A piece of any size may travel alone. */
bool eski_link_window_admits(const struct eski_link_window *window, uint64_t flight_bytes,
                             uint64_t bytes);
/* Returns the size of a piece that occupies the link only briefly. It may exceed the window. */
uint64_t eski_link_window_piece_bytes(const struct eski_link_window *window);
/* Records that a piece is written. is_paced is false if no client's latency needs protection. */
void eski_link_window_record(struct eski_link_window *window, const struct eski_piece *piece,
                             uint64_t now_ns, bool is_paced);
