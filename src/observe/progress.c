/* SPDX-License-Identifier: Apache-2.0 */
/* Keeps the progress of a start; see progress.h. A reader may see figures of two adjacent steps. */
#include "observe/progress.h"

#include <stdatomic.h>
#include <stddef.h>

static struct {
    const char *_Atomic step;
    _Atomic uint64_t done_bytes, total_bytes;
} progress;

void esk_progress_begin(const char *step, uint64_t total_bytes) {
    atomic_store(&progress.done_bytes, 0);
    atomic_store(&progress.total_bytes, total_bytes);
    atomic_store(&progress.step, step);
}

void esk_progress_advance(uint64_t bytes) {
    atomic_fetch_add(&progress.done_bytes, bytes);
}

void esk_progress_end(void) {
    esk_progress_begin(NULL, 0);
}

struct esk_progress esk_progress_read(void) {
    return (struct esk_progress){.step = atomic_load(&progress.step),
                                 .done_bytes = atomic_load(&progress.done_bytes),
                                 .total_bytes = atomic_load(&progress.total_bytes)};
}
