/* SPDX-License-Identifier: Apache-2.0 */
/* Implements condition.h for real threads. */
#include "platform/condition.h"

#include "base/time_units.h"

#include <time.h>

void esk_condition_wait(pthread_cond_t *condition, pthread_mutex_t *mutex, uint64_t timeout_ns) {
    if (timeout_ns == ESK_WAIT_FOREVER) {
        pthread_cond_wait(condition, mutex);
        return;
    }
    struct timespec due;
    clock_gettime(CLOCK_MONOTONIC, &due);
    uint64_t ns = (uint64_t)due.tv_nsec + timeout_ns;
    due = (struct timespec){due.tv_sec + (time_t)(ns / ESK_NS_PER_S), (long)(ns % ESK_NS_PER_S)};
    (void)pthread_cond_clockwait(condition, mutex, CLOCK_MONOTONIC, &due);
}

void esk_condition_wake(pthread_cond_t *condition) {
    pthread_cond_broadcast(condition);
}
