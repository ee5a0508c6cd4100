/* SPDX-License-Identifier: Apache-2.0 */
/* The counters of start_progress.h. They are global, because a process starts only once. */
#include "observe/start_progress.h"

#include <stdatomic.h>

static atomic_bool is_counting, has_waited_for_nodes;
static atomic_uint_fast64_t operation_count, byte_count;

void esk_start_progress_count(bool is_on) {
    atomic_store(&is_counting, is_on);
}

void esk_start_progress_add(uint64_t bytes) {
    if (atomic_load_explicit(&is_counting, memory_order_relaxed)) {
        atomic_fetch_add_explicit(&operation_count, 1, memory_order_relaxed);
        atomic_fetch_add_explicit(&byte_count, bytes, memory_order_relaxed);
    }
}

void esk_start_progress_wait_for_nodes(void) {
    atomic_store(&has_waited_for_nodes, true);
}

struct esk_start_progress esk_start_progress_get(void) {
    return (struct esk_start_progress){atomic_load(&operation_count), atomic_load(&byte_count),
                                       atomic_load(&has_waited_for_nodes)};
}
