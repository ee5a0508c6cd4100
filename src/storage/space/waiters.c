/* SPDX-License-Identifier: Apache-2.0 */
/* Implements waiters.h. A waiter raises `count` and then looks for room, and a waker frees room and
 * then reads `count`. At least one of the two therefore sees the other's change. */
#include "storage/space/waiters.h"

void esk_waiters_init(struct esk_waiters *waiters) {
    pthread_mutex_init(&waiters->mutex, nullptr);
    esk_list_init(&waiters->list);
    atomic_init(&waiters->count, 0);
}

void esk_waiters_fini(struct esk_waiters *waiters) {
    pthread_mutex_destroy(&waiters->mutex);
}

void esk_waiters_add(struct esk_waiters *waiters, struct esk_waiter *waiter) {
    pthread_mutex_lock(&waiters->mutex);
    esk_list_append(&waiters->list, &waiter->link);
    atomic_fetch_add(&waiters->count, 1);
    pthread_mutex_unlock(&waiters->mutex);
}

bool esk_waiters_remove(struct esk_waiters *waiters, struct esk_waiter *waiter) {
    pthread_mutex_lock(&waiters->mutex);
    bool is_listed = !esk_list_empty(&waiter->link);
    esk_list_remove(&waiter->link);
    atomic_fetch_sub(&waiters->count, is_listed);
    pthread_mutex_unlock(&waiters->mutex);
    return is_listed;
}

/* A woken shard may join the list again at once, so only the present number of waiters is taken. */
void esk_waiters_wake(struct esk_waiters *waiters) {
    for (size_t left = atomic_load(&waiters->count); left > 0; left--) {
        pthread_mutex_lock(&waiters->mutex);
        struct esk_link *link = esk_list_first(&waiters->list);
        if (link != nullptr) {
            esk_list_remove(link);
            atomic_fetch_sub(&waiters->count, 1);
        }
        pthread_mutex_unlock(&waiters->mutex);
        if (link != nullptr) {
            struct esk_waiter *waiter = ESK_CONTAINER(link, struct esk_waiter, link);
            esk_post(waiter->executor, &waiter->mail);
        }
    }
}
