/* SPDX-License-Identifier: Apache-2.0 */
/* Recognizes a disk that flushes as quickly as a local SSD, but has only about the bandwidth of a
 * usual cloud volume. A cgroup or a hypervisor can impose such a limit, which shows only once it is
 * reached.
 *
 * The disk counts as throttled for ten minutes after its flushes have queued for a few periods.
 * Three other causes of slow flushes are ruled out:
 * - A fast disk under a heavy load delivers more than such a volume can.
 * - A disk that stalls, or that another program uses, delivers less than it has lately.
 * - A shortage of CPU time, as under a container's quota, delays the shards' timers as well.
 *   Compression would make that shortage worse.
 *
 * Periods come one at a time. Any thread may call the other functions, which take no lock. */
#pragma once

#include "platform/disk_window.h"

#include <stdatomic.h>
#include <stdint.h>

struct esk_disk_throttle {
    /* The load could reach a limit, so the shards should run timers and report their lateness. */
    atomic_bool wants_timers;
    atomic_uint_fast64_t timer_count, late_ns; /* Of this period. */
    double recent_timers, recent_late_ns;      /* Fading sums of those two. */
    double peak_rate;                          /* The fading peak of the smoothed rate. */
    uint64_t queued_ns;                        /* Rises while flushes queue, and falls otherwise. */
    uint64_t throttled_until_ns;
};

/* smoothed_rate is what the disk has delivered in about the last second, in MB/s. */
void esk_disk_throttle_note_period(struct esk_disk_throttle *throttle,
                                   const struct esk_disk_period *period, double smoothed_rate,
                                   uint64_t now_ns);
/* Reports how long after its due time a shard's timer has run. */
void esk_disk_throttle_note_timer(struct esk_disk_throttle *throttle, uint64_t late_ns);
/* Only the caller of esk_disk_throttle_note_period may ask. */
bool esk_disk_is_throttled(const struct esk_disk_throttle *throttle, uint64_t now_ns);
