/* SPDX-License-Identifier: Apache-2.0 */
/* The step that a starting broker is in, and how far it has come. The starting thread sets these,
 * and the program reports them (esker/progress_log.h). The state is global, like standard error.
 * Any thread may call these functions, and none blocks. */
#ifndef ESK_OBSERVE_PROGRESS_H
#define ESK_OBSERVE_PROGRESS_H

#include <stdint.h>

struct esk_progress {
    const char *step;                 /* NULL between steps, as while a node waits for others. */
    uint64_t done_bytes, total_bytes; /* The total is 0 if the step does not count its bytes. */
};

/* Ends the current step, and begins another. `step` is a literal that completes "the broker is". */
void esk_progress_begin(const char *step, uint64_t total_bytes);
void esk_progress_advance(uint64_t bytes);
void esk_progress_end(void);
struct esk_progress esk_progress_read(void);

#endif
