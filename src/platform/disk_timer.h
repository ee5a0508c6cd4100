/* SPDX-License-Identifier: Apache-2.0 */
/* A platform that forwards every call and times those that may wait for the disk.
 *
 * The timer has a coarse clock of its own, which its owner advances. A call therefore reads no
 * system clock, and the owner can leave out the time in which the process did not run. Any thread
 * may use the platform. The other functions are for the owner's thread, and never block. */
#pragma once

#include "platform/platform.h"

#define ESK_TIMED_FLUSHES 7 /* The number of recent flushes whose median is reported. */

/* A flush is a sync, or a write to a file with ESK_FILE_DSYNC. */
struct esk_disk_times {
    uint32_t oldest_ms; /* The age of the oldest blocking call in progress; 0 if there is none. */
    uint32_t flush_ms;  /* The median duration of the recent flushes. */
    uint64_t flushes;   /* The number of completed flushes. */
};

/* `inner` is borrowed until the timer is destroyed. */
struct esk_platform *esk_disk_timer_create(struct esk_platform *inner);
void esk_disk_timer_destroy(struct esk_platform *platform); /* Does nothing for nullptr. */
/* Advances the timer's clock by elapsed_ms, and returns the measurements. */
struct esk_disk_times esk_disk_timer_advance(struct esk_platform *platform, uint32_t elapsed_ms);
