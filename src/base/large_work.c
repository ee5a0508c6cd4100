/* SPDX-License-Identifier: Apache-2.0 */
/* The turns of large_work.h, as a ticket lock that admits several holders. */
#include "base/large_work.h"

#include <pthread.h>
#include <stdint.h>

static struct esk_large_work_options limits = {1, SIZE_MAX, SIZE_MAX};
static pthread_mutex_t mutex = PTHREAD_MUTEX_INITIALIZER;
static pthread_cond_t turn_ended = PTHREAD_COND_INITIALIZER;
static uint64_t tickets, ended_count;
static thread_local bool needs_turn, has_turn;

void esk_large_work_configure(const struct esk_large_work_options *options) {
    limits = *options;
}

size_t esk_large_work_batch_bytes_max(void) {
    return limits.batch_bytes_max;
}

void esk_large_work_enlist(void) {
    needs_turn = true;
}

size_t esk_large_work_allowance(void) {
    return needs_turn && !has_turn ? limits.small_bytes : SIZE_MAX;
}

void esk_large_work_begin(size_t bytes) {
    if (bytes > esk_large_work_allowance()) {
        pthread_mutex_lock(&mutex);
        for (uint64_t ticket = tickets++; ticket >= ended_count + limits.turns;) {
            pthread_cond_wait(&turn_ended, &mutex);
        }
        pthread_mutex_unlock(&mutex);
        has_turn = true;
    }
}

void esk_large_work_end(void) {
    if (has_turn) {
        has_turn = false;
        pthread_mutex_lock(&mutex);
        ended_count++;
        pthread_cond_broadcast(&turn_ended);
        pthread_mutex_unlock(&mutex);
    }
}
