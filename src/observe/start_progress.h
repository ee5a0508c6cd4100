/* SPDX-License-Identifier: Apache-2.0 */
/* Tells whether the process's start advances, or waits for other nodes. The file layer and the
 * object store report their work, so a new kind of recovery needs no calls of its own. Any thread
 * may call these functions, and none blocks. */
#ifndef ESK_OBSERVE_START_PROGRESS_H
#define ESK_OBSERVE_START_PROGRESS_H

#include <stdbool.h>
#include <stdint.h>

struct esk_start_progress {
    uint64_t operations, bytes; /* The successful operations on files and objects so far. */
    bool has_waited_for_nodes;
};

/* Turns counting on or off. It is off at first, and then costs the callers no shared write. */
void esk_start_progress_count(bool is_on);
/* Counts one operation that has read or written `bytes`, which may be 0. */
void esk_start_progress_add(uint64_t bytes);
/* Records that the start cannot go on until other nodes run. */
void esk_start_progress_wait_for_nodes(void);
struct esk_start_progress esk_start_progress_get(void);

#endif
