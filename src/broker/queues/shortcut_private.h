/* SPDX-License-Identifier: Apache-2.0 */
/* Busy workers mostly accept jobs and take new ones. Only the first such call of a call batch
 * passes over a window's runs. If it leaves no job available, the later calls rely on that, and so
 * cost only as much as their own jobs. A shortcut ends with its batch, within which no time passes.
 */
#pragma once

#include "broker/queues/call.h"

struct eski_shortcut {
    bool is_valid;      /* No job of the window is available or due. */
    uint64_t room;      /* A lower bound, which acceptances do not raise. */
    uint64_t log_start; /* The jobs below it have been dropped. */
};

/* Returns whether the shortcuts of the windows that the call names stay valid. */
bool eski_call_keeps_shortcuts(const struct esk_queue_call *call);
/* Works like esk_queue_window_acquire, and renews the shortcut if needed. */
void eski_shortcut_acquire(struct eski_shortcut *shortcut, struct esk_queue_window *window,
                           const struct esk_queue_limits *rules, uint64_t log_start,
                           uint64_t log_end, struct esk_queue_acquisition *acquisition,
                           struct esk_buffer *ranges);
