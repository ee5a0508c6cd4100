/* SPDX-License-Identifier: Apache-2.0 */
/* Chooses the disk scheduler's window, which is the most bytes of bulk work in flight.
 *
 * A journal write waits behind the bytes in the device's queue. The window therefore shrinks while
 * the journals' latency is above a goal, and grows otherwise. The goal is 2.5 times the latency of
 * the undisturbed disk, and at least 5 ms, so a full window still keeps the disk busy.
 *
 * While only bulk producers write, whose latency is that of their own backlog, the goal is higher.
 *
 * A cloud volume allows short bursts far above its rate. So the window grows no further than the
 * rate of the last period justifies. Busy processors raise the latency too. So the window does not
 * shrink below what the disk has lately been seen to transfer within the goal.
 *
 * While the journals are compressed, every batch passes through them, and its copy to a segment
 * must keep up. Both windows are then fixed, because a smaller one would only postpone that work.
 *
 * The functions are pure. */
#pragma once

#include <stdint.h>

/* A window has at least one unit. A cloud volume transfers the idle window's 1 MiB in 8 ms. */
#define ESK_DISK_WINDOW_UNITS_IDLE 4
#define ESK_DISK_WINDOW_UNITS_MAX 1024
#define ESK_JOURNAL_WINDOW_DIVISOR 4
#define ESK_DISK_BASE_SAMPLES 8

/* What the disk has completed in a period. */
struct esk_disk_period {
    uint64_t duration_ns;
    uint64_t bytes;                 /* Of the bulk work and the journals. */
    uint64_t flush_count, flush_ns; /* The journals' flushes, and the sum of their durations. */
    uint64_t flush_bytes;
    bool has_only_bulk_producers;
    bool has_compressed_journals; /* See disk_compression.h. */
};

struct esk_disk_window {
    uint64_t unit_bytes; /* See struct esk_disk_sizes. */
    uint64_t bytes;
    uint64_t journal_bytes; /* What each journal may have to write. */
    uint64_t base_ns;       /* The latency of the undisturbed disk; 0 until it is measured. */
    uint64_t base_samples_ns[ESK_DISK_BASE_SAMPLES]; /* The newest is first. */
    /* In bytes per nanosecond: the last two rates, and the fading peak of three periods in a row.
     */
    double rates[2], peak_rate;
};

struct esk_disk_window esk_disk_window_idle(uint64_t unit_bytes);
void esk_disk_window_adapt(struct esk_disk_window *window, const struct esk_disk_period *period);
