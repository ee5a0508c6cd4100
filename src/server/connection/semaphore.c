/* SPDX-License-Identifier: Apache-2.0 */
/* A released permit passes straight to the first waiter, so a new request cannot overtake it. */
#include "server/connection/semaphore.h"

void esk_semaphore_init(struct esk_semaphore *semaphore, struct esk_executor *loop,
                        uint32_t count) {
    semaphore->loop = loop;
    semaphore->available = count;
    esk_list_init(&semaphore->waiters);
}

bool esk_semaphore_acquire(struct esk_semaphore *semaphore, struct esk_permit *permit,
                           void (*granted)(struct esk_mail *mail)) {
    permit->semaphore = semaphore;
    if (semaphore->available > 0) {
        semaphore->available--;
        return true;
    }
    permit->granted.run = granted;
    esk_list_append(&semaphore->waiters, &permit->link);
    return false;
}

bool esk_permit_cancel(struct esk_permit *permit) {
    if (esk_list_empty(&permit->link)) {
        return false;
    }
    esk_list_remove(&permit->link);
    permit->semaphore = nullptr;
    return true;
}

void esk_permit_release(struct esk_permit *permit) {
    struct esk_semaphore *semaphore = permit->semaphore;
    if (semaphore == nullptr) {
        return;
    }
    permit->semaphore = nullptr;
    struct esk_link *first = esk_list_first(&semaphore->waiters);
    if (first == nullptr) {
        semaphore->available++;
        return;
    }
    esk_list_remove(first);
    esk_post(semaphore->loop, &ESK_CONTAINER(first, struct esk_permit, link)->granted);
}
