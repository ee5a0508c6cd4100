/* SPDX-License-Identifier: Apache-2.0 */
/* A one-line progress display on a terminal for long commands. Only one can be shown at a time. */
#pragma once

#include <stdint.h>

/* The progress of a command. `total` and `before` count work in a unit that the caller chooses. */
struct esk_progress {
    bool is_shown;
    uint64_t total;  /* 0: not known */
    uint64_t before; /* The work that an earlier run completed. */
    uint64_t began_ms;
    uint64_t shown_ms;
};

struct esk_progress esk_progress_begin(bool is_shown, uint64_t before, uint64_t total);
/* Shows a line such as "42%, 1200 records, 85.0 MiB/s, 3s left", at most a few times per second.
 * `bytes` counts only this run. A `records` of 0 is omitted. */
void esk_progress_show(struct esk_progress *progress, uint64_t done, uint64_t records,
                       uint64_t bytes);
/* Erases the progress line, if one is shown. */
void esk_progress_clear(void);
