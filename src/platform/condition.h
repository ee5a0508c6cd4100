/* SPDX-License-Identifier: Apache-2.0 */
/* Lets a worker wait for another thread. The simulation replaces both functions, and waits in
 * virtual time. It switches threads at every call into the platform, even a read of the clock, so
 * the holder of a mutex must make no such call. */
#pragma once

#include <pthread.h>
#include <stdint.h>

#define ESK_WAIT_FOREVER UINT64_MAX

/* Releases the mutex, blocks until a wake-up or the timeout, and takes the mutex again. It may also
 * return without a reason. It is for workers only. */
void esk_condition_wait(pthread_cond_t *condition, pthread_mutex_t *mutex, uint64_t timeout_ns);
/* Wakes all waiting threads. The caller holds the mutex. */
void esk_condition_wake(pthread_cond_t *condition);
