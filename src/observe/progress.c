/* SPDX-License-Identifier: Apache-2.0 */
/* Keeps the progress of a start; see progress.h. A reader may see figures of two adjacent steps. */
#include "observe/progress.h"

#include <stdatomic.h>
#include <stddef.h>

static struct {
    atomic_bool is_starting, has_waited_for_nodes;
    const char *_Atomic step;
    _Atomic uint64_t done_bytes, total_bytes, operations, read_bytes, written_bytes;
} progress;

void esk_progress_set_starting(bool is_starting) {
    atomic_store(&progress.is_starting, is_starting);
}

void esk_progress_count(uint64_t read_bytes, uint64_t written_bytes) {
    if (atomic_load_explicit(&progress.is_starting, memory_order_relaxed)) {
        atomic_fetch_add_explicit(&progress.operations, 1, memory_order_relaxed);
        atomic_fetch_add_explicit(&progress.read_bytes, read_bytes, memory_order_relaxed);
        atomic_fetch_add_explicit(&progress.written_bytes, written_bytes, memory_order_relaxed);
    }
}

void esk_progress_wait_for_nodes(void) {
    atomic_store(&progress.has_waited_for_nodes, true);
}

void esk_progress_begin(const char *step, uint64_t total_bytes) {
    atomic_store(&progress.done_bytes, 0);
    atomic_store(&progress.total_bytes, total_bytes);
    atomic_store(&progress.step, step);
}

void esk_progress_advance(uint64_t bytes) {
    atomic_fetch_add(&progress.done_bytes, bytes);
}

void esk_progress_end(void) {
    esk_progress_begin(nullptr, 0);
}

struct esk_progress esk_progress_read(void) {
    return (struct esk_progress){.is_starting = atomic_load(&progress.is_starting),
                                 .has_waited_for_nodes =
                                     atomic_load(&progress.has_waited_for_nodes),
                                 .step = atomic_load(&progress.step),
                                 .done_bytes = atomic_load(&progress.done_bytes),
                                 .total_bytes = atomic_load(&progress.total_bytes),
                                 .operations = atomic_load(&progress.operations),
                                 .read_bytes = atomic_load(&progress.read_bytes),
                                 .written_bytes = atomic_load(&progress.written_bytes)};
}
