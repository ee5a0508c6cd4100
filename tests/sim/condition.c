/* SPDX-License-Identifier: Apache-2.0 */
/* Replaces platform/condition.c at link time, so that a simulated thread waits in virtual time. */
#include "platform/condition.h"

#include "base/assert.h"
#include "base/list.h"
#include "world_private.h"

static struct sim_thread *current_thread(void) {
    ESK_ASSERT(sim_coroutine_current() != nullptr);
    return ESK_CONTAINER(sim_coroutine_current(), struct sim_thread, coroutine);
}

void esk_condition_wait(pthread_cond_t *condition, pthread_mutex_t *mutex, uint64_t timeout_ns) {
    struct sim_thread *thread = current_thread();
    ESK_ASSERT(thread->executor == nullptr || !thread->executor->is_loop);
    sim_trace(thread->world, "waits", "", timeout_ns, 0);
    thread->condition = condition;
    thread->due_ns =
        timeout_ns == ESK_WAIT_FOREVER ? UINT64_MAX : thread->world->now_ns + timeout_ns;
    pthread_mutex_unlock(mutex);
    sim_coroutine_yield();
    pthread_mutex_lock(mutex);
    thread->condition = nullptr;
}

void esk_condition_wake(pthread_cond_t *condition) {
    struct sim_world *world = current_thread()->world;
    for (size_t i = 0; i < world->thread_count; i++) {
        if (world->threads[i]->condition == condition) {
            world->threads[i]->due_ns = 0;
        }
    }
}
