/* SPDX-License-Identifier: Apache-2.0 */
/* Implements disk_queue_private.h. */
#include "platform/disk_queue_private.h"

#include "base/align.h"
#include "base/list.h"
#include "base/min_max.h"
#include "base/mutation.h"

/* The disk is saturated after this many periods in a row in which a thread waited on average. */
#define SATURATED_PERIODS 8
/* That finding lasts, because the readers' remedy, the page cache, removes the waits. */
#define SATURATED_NS (5 * ESK_NS_PER_S)

void eski_disk_queue_init(struct eski_disk_queue *queue, uint64_t unit_bytes) {
    *queue = (struct eski_disk_queue){.window = esk_disk_window_idle(unit_bytes)};
    esk_deadlines_init(&queue->requests);
}

void eski_disk_queue_fini(struct eski_disk_queue *queue) {
    esk_deadlines_fini(&queue->requests);
}

/* --- Measurements --- */

bool eski_disk_queue_set_time(struct eski_disk_queue *queue, uint64_t now_ns) {
    queue->now_ns = ESK_MAX(queue->now_ns, now_ns);
    return queue->now_ns >= queue->period_began_ns + ESKI_DISK_PERIOD_NS;
}

void eski_disk_queue_end_period(struct eski_disk_queue *queue, bool has_only_bulk_producers) {
    queue->period.duration_ns = queue->now_ns - queue->period_began_ns;
    queue->period.has_only_bulk_producers = has_only_bulk_producers;
    esk_disk_window_adapt(&queue->window, &queue->period);
    bool has_waited = queue->waited_ns - queue->waited_before_ns >= queue->period.duration_ns;
    queue->waiting_periods = has_waited ? queue->waiting_periods + 1 : 0;
    if (queue->waiting_periods >= SATURATED_PERIODS) {
        queue->saturated_until_ns = queue->now_ns + SATURATED_NS;
    }
    queue->waited_before_ns = queue->waited_ns;
    queue->period = (struct esk_disk_period){0};
    queue->period_began_ns = queue->now_ns;
}

void eski_disk_queue_note_flush(struct eski_disk_queue *queue, uint64_t bytes,
                                uint64_t duration_ns) {
    queue->bounded_until_ns = queue->now_ns + ESKI_DISK_BOUNDED_NS;
    queue->period.bytes += bytes;
    queue->period.flush_bytes += bytes;
    queue->period.flush_count++;
    queue->period.flush_ns += duration_ns;
}

/* --- Permits --- */

static bool is_bounded(const struct eski_disk_queue *queue) {
    return queue->now_ns < queue->bounded_until_ns;
}

void eski_disk_queue_push(struct eski_disk_queue *queue, struct eski_disk_request *request,
                          enum esk_disk_work work, size_t wanted_bytes, bool prefers_whole) {
    const struct esk_disk_window *window = &queue->window;
    *request = (struct eski_disk_request){
        .permit = {.bytes = wanted_bytes, .is_bounded = is_bounded(queue)},
        .counted_ns = queue->now_ns};
    /* With two transfers in the window, the disk works while the next one is prepared. */
    uint64_t part_bytes = ESK_MAX(window->bytes / 2 / window->unit_bytes, 1) * window->unit_bytes;
    part_bytes = ESK_ALIGN_UP(part_bytes, (uint64_t)ESK_FILE_ALIGNMENT);
    if (is_bounded(queue) &&
        wanted_bytes > ESK_MAX(part_bytes, prefers_whole ? window->bytes : 0)) {
        ESK_REACHED(TRANSFER_SPLIT);
        request->permit.bytes = part_bytes;
    }
    esk_deadlines_push(&queue->requests, &request->turn,
                       queue->virtual_time + request->permit.bytes / (size_t)work + 1);
}

struct eski_disk_request *eski_disk_queue_grant(struct eski_disk_queue *queue) {
    struct esk_deadline *turn = esk_deadlines_min(&queue->requests);
    if (turn == nullptr) {
        return nullptr;
    }
    struct eski_disk_request *request = ESK_CONTAINER(turn, struct eski_disk_request, turn);
    if (is_bounded(queue) && queue->used_bytes > 0 &&
        queue->used_bytes + request->permit.bytes > queue->window.bytes) {
        return nullptr;
    }
    queue->virtual_time = turn->due_ns;
    esk_deadlines_remove(&queue->requests, turn);
    queue->used_bytes += request->permit.bytes;
    queue->progress_ns = queue->now_ns;
    request->permit.generation = queue->generation;
    return request;
}

void eski_disk_queue_note_wait(struct eski_disk_queue *queue, struct eski_disk_request *request) {
    ESK_REACHED(PERMIT_AWAITED);
    queue->waited_ns += queue->now_ns - request->counted_ns;
    request->counted_ns = queue->now_ns;
    if (esk_deadline_queued(&request->turn) &&
        queue->now_ns >= queue->progress_ns + ESKI_DISK_HUNG_NS) {
        ESK_REACHED(PERMITS_HUNG);
        queue->generation++;
        queue->used_bytes = 0;
    }
}

void eski_disk_queue_release(struct eski_disk_queue *queue, struct esk_disk_permit permit) {
    queue->used_bytes -= permit.generation == queue->generation ? permit.bytes : 0;
    queue->period.bytes += permit.bytes;
    queue->bulk_bytes += permit.bytes;
}
