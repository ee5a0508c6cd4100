/* SPDX-License-Identifier: Apache-2.0 */
/* Decides when the journals compress their frames.
 *
 * Above half of its bandwidth, a disk cannot write every batch twice. Zeros for new journal files
 * and checkpoints lower that limit to a third. Direct writes avoid it, but each takes several
 * operations, so a load on many partitions waits a tenth of a second or more for them. With
 * compressed journals, such a load fits the disk again, at the cost of CPU time.
 *
 * Compression begins by the rate, and not once batches wait. The direct writes that would come
 * first must create segments and write all memory tails, which takes up to a second. These must
 * hold:
 * - The disk is a network volume, or is throttled (disk_throttle.h).
 * - Batches arrive at more than 36 % of the disk's rate, on average or for two periods in a row. If
 *   they already wait long in many partitions, 30 % suffice.
 * - Most bytes are written twice, or many partitions wait. A few get their direct writes in time.
 * - Sample frames shrink by half or more, and the load would then fit.
 *
 * Compression ends when the load falls below a quarter of the disk's rate, or stops shrinking.
 * Short waits do not end it, because they are its own effect. It also ends if the waits stay as
 * long as those of direct writes or the load outgrows it, and is then not tried again for a minute,
 * because producers that wait for their responses would make it oscillate. A load above a usual
 * cloud volume's rate is never compressed, which bounds the CPU time.
 *
 * Periods come one at a time. Any thread may call the other functions, which take no lock. */
#pragma once

#include <stdatomic.h>
#include <stdint.h>

#define ESK_DISK_USUAL_MB_PER_SECOND 125

/* What is known about the disk at the end of a period. The rates are in MB/s. */
struct esk_disk_demand {
    uint64_t duration_ns;
    uint64_t backlog_bytes; /* The batches that are accepted but not yet durable. */
    double accepted_rate;
    double journal_rate; /* What the journals have written. */
    bool is_limited;     /* The disk is a network volume, or is throttled. */
    double limit_rate;   /* The highest rate seen, and at least the usual one. */
};

struct esk_disk_compression {
    atomic_bool is_on, wants_sample;
    atomic_bool has_many_waiting; /* The direct writers set this, and each period clears it. */
    atomic_uint_fast64_t offered_bytes, stored_bytes; /* The frames of this period. */
    /* The size of the latest compressed frames, relative to their content; 0 if it is unknown. */
    double stored_share;
    uint64_t sampled_ns;
    double rate, backlog_mb; /* The averages of the accepted rate and of the backlog. */
    double previous_rate;
    /* stored_share in percent, while the disk could write the compressed frames twice; else 0. */
    atomic_uint affordable_percent;
    uint64_t useless_ns; /* Rises while compression does not help, and falls otherwise. */
    uint64_t barred_until_ns;
};

void esk_disk_compression_note_period(struct esk_disk_compression *compression,
                                      const struct esk_disk_demand *demand, uint64_t now_ns);
/* Returns whether the caller should compress its next large frame, if only as a sample. */
bool esk_disk_compression_take_turn(struct esk_disk_compression *compression);
/* Reports what compression has made of a frame. */
void esk_disk_compression_note_frame(struct esk_disk_compression *compression,
                                     uint64_t offered_bytes, uint64_t stored_bytes);
