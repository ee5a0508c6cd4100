/* SPDX-License-Identifier: Apache-2.0 */
/* Decides whether a disk has bandwidth to spend on latency. The journal then fills its files under
 * any load (journal/prepare.c), and takes larger batches (partition/log/write/direct_writer.c).
 *
 * The measure is the backlog: the bytes of all batches that are accepted but not yet durable. A
 * producer that waits for its responses has the same backlog however its batches are written, so
 * the decision does not undo its own cause. Any other producer's backlog grows as soon as the disk
 * cannot keep up.
 *
 * The limits follow from the break-even size, which a cloud volume writes twice in the time of a
 * direct write's flushes. Bandwidth is short once the backlog exceeds 2.25 times that size, and
 * until the backlog has stayed below that size for a second.
 *
 * Any thread may call the functions, which take no lock. */
#ifndef ESK_PLATFORM_DISK_LOAD_H
#define ESK_PLATFORM_DISK_LOAD_H

#include <stdatomic.h>
#include <stdbool.h>
#include <stdint.h>

/* A disk counts as fast until this many flushes were slow, because a busy processor delays some. */
#define ESK_DISK_LOAD_FLUSHES_MIN 32

struct esk_disk_load {
    uint64_t unit_bytes;                   /* See struct esk_disk_sizes. */
    atomic_uint_fast64_t fastest_flush_ns; /* 0 until the first flush. */
    atomic_uint flush_count;               /* It stops at ESK_DISK_LOAD_FLUSHES_MIN. */
    atomic_uint_fast64_t backlog_bytes, short_until_ns;
};

void esk_disk_load_note_flush(struct esk_disk_load *load, uint64_t duration_ns);
/* Reports that one shard's part of the backlog has changed. */
void esk_disk_load_note_backlog(struct esk_disk_load *load, uint64_t before_bytes, uint64_t bytes,
                                uint64_t now_ns);
/* Returns false on a disk so fast that the processor limits a producer, and not the latency. */
bool esk_disk_load_favours_latency(const struct esk_disk_load *load, uint64_t now_ns);
uint64_t esk_disk_load_break_even_bytes(const struct esk_disk_load *load);
/* Returns the backlog above which bandwidth becomes short. */
uint64_t esk_disk_load_backlog_bytes_max(const struct esk_disk_load *load);

#endif
