/* SPDX-License-Identifier: Apache-2.0 */
/* Implements shortcut_private.h. */
#include "broker/queues/shortcut_private.h"

static bool frees_no_job(enum esk_ack_type type) {
    return type == ESK_ACK_TYPE_NONE || type == ESK_ACK_TYPE_ACCEPT || type == ESK_ACK_TYPE_RENEW;
}

static bool items_free_no_job(const struct esk_queue_item *items, size_t count) {
    bool holds = true;
    for (size_t i = 0; i < count; i++) {
        for (uint32_t r = 0; r < items[i].range_count; r++) {
            holds &= frees_no_job(items[i].ranges[r].outcome);
        }
    }
    return holds;
}

bool eski_call_keeps_shortcuts(const struct esk_queue_call *call) {
    switch (call->action) {
    case ESK_QUEUE_ACQUIRE:
        return true;
    case ESK_QUEUE_ACK_AND_ACQUIRE:
        return items_free_no_job(call->acks, call->ack_count);
    case ESK_QUEUE_ACK_ALL:
    case ESK_QUEUE_ACK_EACH:
    case ESK_QUEUE_ACK_EXPLAINED:
        return frees_no_job(call->rest) && items_free_no_job(call->items, call->item_count);
    default:
        return false;
    }
}

void eski_shortcut_acquire(struct eski_shortcut *shortcut, struct esk_queue_window *window,
                           const struct esk_queue_limits *rules, uint64_t log_start,
                           uint64_t log_end, struct esk_queue_acquisition *acquisition,
                           struct esk_buffer *ranges) {
    const uint32_t wanted = acquisition->records_left;
    if (shortcut->is_valid && shortcut->room >= wanted && shortcut->log_start >= log_start) {
        esk_queue_window_acquire_new(window, rules, log_end, shortcut->room, acquisition, ranges);
        shortcut->room -= wanted - acquisition->records_left;
        return;
    }
    esk_queue_window_acquire(window, rules, log_start, log_end, acquisition, ranges);
    shortcut->is_valid =
        window->schedule.next.due_count == 0 && esk_queue_window_counts(window).available == 0;
    shortcut->room = shortcut->is_valid ? esk_queue_window_room(window, rules) : 0;
    shortcut->log_start = log_start;
}
