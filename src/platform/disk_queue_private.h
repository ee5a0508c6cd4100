/* SPDX-License-Identifier: Apache-2.0 */
/* The decisions of the disk scheduler (disk_scheduler.h): how large a permit is, which request gets
 * the next one, and whether the disk is saturated. The functions are pure: they read no clock, take
 * no lock and never wait. */
#pragma once

#include "base/time_units.h"
#include "platform/disk_scheduler.h"
#include "platform/disk_window.h"

#define ESKI_DISK_PERIOD_NS (100 * ESK_NS_PER_MS)
/* The window is bounded for this long after a journal's flush. */
#define ESKI_DISK_BOUNDED_NS (10 * ESK_NS_PER_S)
/* The permits in use stop counting if no request was granted for this long. */
#define ESKI_DISK_HUNG_NS (250 * ESK_NS_PER_MS)

struct eski_disk_request {
    struct esk_deadline turn; /* Ordered by virtual time. Not queued once the permit is granted. */
    struct esk_disk_permit permit;
    uint64_t counted_ns; /* The request's wait up to this time is part of waited_ns. */
};

struct eski_disk_queue {
    uint64_t now_ns;
    struct esk_disk_window window;
    struct esk_disk_period period;
    uint64_t period_began_ns, bounded_until_ns, saturated_until_ns, progress_ns;
    uint64_t used_bytes, generation; /* Only the permits of this generation count as used. */
    struct esk_deadlines requests;
    uint64_t virtual_time; /* The turn of the request that was granted last. */
    uint64_t bulk_bytes, waited_ns, waited_before_ns;
    unsigned waiting_periods;
};

void eski_disk_queue_init(struct eski_disk_queue *queue, uint64_t unit_bytes);
void eski_disk_queue_fini(struct eski_disk_queue *queue);

/* Sets the time for the following calls, unless it is already later. Returns whether the period is
 * over, in which case the caller ends it. */
bool eski_disk_queue_set_time(struct eski_disk_queue *queue, uint64_t now_ns);
/* Adapts the window, and decides whether the disk is saturated. */
void eski_disk_queue_end_period(struct eski_disk_queue *queue, bool has_only_bulk_producers);
void eski_disk_queue_note_flush(struct eski_disk_queue *queue, uint64_t bytes,
                                uint64_t duration_ns);

/* Chooses the size of the request's permit, and queues the request. */
void eski_disk_queue_push(struct eski_disk_queue *queue, struct eski_disk_request *request,
                          enum esk_disk_work work, size_t wanted_bytes, bool prefers_whole);
/* Grants and returns the next request, or returns nullptr if that one does not fit in the window.
 * Repeat it after a push, a release or a wait. */
struct eski_disk_request *eski_disk_queue_grant(struct eski_disk_queue *queue);
/* Counts the time that the request has waited. Call it when the request is granted after a wait,
 * and every ESKI_DISK_HUNG_NS until then. */
void eski_disk_queue_note_wait(struct eski_disk_queue *queue, struct eski_disk_request *request);
void eski_disk_queue_release(struct eski_disk_queue *queue, struct esk_disk_permit permit);
