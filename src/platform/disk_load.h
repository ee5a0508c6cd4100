/* SPDX-License-Identifier: Apache-2.0 */
/* Decides whether a disk has bandwidth to spend on latency. The journal then fills its files under
 * any load (journal/prepare.c), and takes larger batches (partition/log/write/direct_writer.c).
 *
 * The measure is the backlog: the bytes of all batches that are accepted but not yet durable. A
 * producer that waits for its responses has the same backlog however its batches are written, so
 * the decision does not undo its own cause. Any other producer's backlog grows as soon as the disk
 * cannot keep up.
 *
 * The limits follow from the break-even size, which the disk writes twice in the time of a direct
 * write's flushes. Bandwidth becomes short when the backlog exceeds 2.25 times that size, or the
 * size itself while the disk is at its limit. It stays short until the backlog has been below that
 * size for a second. The disk is assumed to write 125 MB/s, unless it has lately shown a lower
 * limit.
 *
 * On a fast disk, only a backlog of up to one unit is worth writing twice to save a flush. While
 * the journals are compressed, the break-even size is the largest on any disk.
 *
 * The disk's latency is that of its fastest recent flushes. Time is divided into intervals of at
 * least 5 s, and the median of the last seven intervals' fastest flushes counts. So a few seconds
 * of another speed change nothing, and a lasting change shows after 25 s. The estimate rises only
 * by half or more, so that it does not oscillate on a disk near a limit. An interval lasts until it
 * has 16 flushes that the broker's own load has not delayed, or a busy disk would pass for a slow
 * one.
 *
 * Any thread may call the functions, which take no lock. Flushes and periods come one at a time. */
#pragma once

#include "platform/disk_compression.h"
#include "platform/disk_throttle.h"
#include "platform/disk_window.h"

#include <stdatomic.h>
#include <stdint.h>

/* A disk counts as fast until this many flushes were slow, because a busy processor delays some. */
#define ESK_DISK_LOAD_FLUSHES_MIN 32
#define ESK_DISK_LOAD_INTERVALS 7

struct esk_disk_load {
    uint64_t unit_bytes;                   /* See struct esk_disk_sizes. */
    atomic_uint_fast64_t fastest_flush_ns; /* 0 until the first flush. */
    atomic_uint flush_count;               /* It stops at ESK_DISK_LOAD_FLUSHES_MIN. */
    /* The fastest flushes of the last intervals, as a ring, and the number of ended intervals. */
    uint32_t past_fastest_ns[ESK_DISK_LOAD_INTERVALS];
    uint64_t interval_count;
    /* The current interval: its beginning, its fastest flush, and the flushes that count. */
    uint64_t interval_begun_ns, interval_flush_count;
    uint32_t interval_fastest_ns;
    atomic_uint_fast64_t backlog_bytes, short_until_ns, heavy_until_ns;
    /* The latest periods in a row in which flushes have waited behind many other bytes. */
    uint64_t queued_ns, queued_bytes;
    atomic_bool is_at_limit;
    atomic_uint_fast64_t low_mb_per_second; /* The lower limit, or 0. */
    uint64_t low_until_ns;
    atomic_uint_fast64_t accepted_bytes; /* What has joined the backlog in this period. */
    /* Smoothed, in MB/s: the accepted batches, all transfers, and their highest rate. */
    double accepted_rate, rate, rate_max;
    /* Batches arrive at more than half of the disk's rate, so not all can be written twice. */
    atomic_uint_fast64_t above_half_until_ns;
    struct esk_disk_throttle throttle;
    struct esk_disk_compression compression;
};

/* queued_bytes are those of the flush and of the bulk work that is in flight. */
void esk_disk_load_note_flush(struct esk_disk_load *load, uint64_t duration_ns,
                              uint64_t queued_bytes, uint64_t now_ns);
void esk_disk_load_note_period(struct esk_disk_load *load, const struct esk_disk_period *period,
                               uint64_t now_ns);
/* Reports that one shard's part of the backlog has changed. */
void esk_disk_load_note_backlog(struct esk_disk_load *load, uint64_t before_bytes, uint64_t bytes,
                                uint64_t now_ns);
/* Returns whether the disk is not slow, the journals are not compressed, and the backlog has lately
 * been at most one unit. */
bool esk_disk_load_is_fast_and_light(const struct esk_disk_load *load, uint64_t now_ns);
/* Returns false on a disk so fast that the processor limits a producer, and not the latency. */
bool esk_disk_load_favours_latency(const struct esk_disk_load *load, uint64_t now_ns);
/* Returns whether bandwidth is short because of the load itself, and not after a mere stall. */
bool esk_disk_load_needs_single_writes(const struct esk_disk_load *load, uint64_t now_ns);
/* Returns the size of compressed frames in percent of their content, if the disk is slow and has
 * the bandwidth to write as many zeros before them. Otherwise it returns 0. */
unsigned esk_disk_load_compressed_zeros_percent(const struct esk_disk_load *load);
uint64_t esk_disk_load_break_even_bytes(const struct esk_disk_load *load);
