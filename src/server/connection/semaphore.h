/* SPDX-License-Identifier: Apache-2.0 */
/* Limits how many requests of one kind run at the same time in one loop. The other requests wait
 * without blocking the loop, and get their permits in order of arrival. */
#pragma once

#include "base/list.h"
#include "platform/executor.h"

struct esk_semaphore {
    struct esk_executor *loop;
    uint32_t available; /* The number of permits that no request holds. */
    struct esk_link waiters;
};

struct esk_permit {
    struct esk_semaphore *semaphore; /* nullptr unless the permit is held or awaited. */
    struct esk_link link;
    struct esk_mail granted;
};

void esk_semaphore_init(struct esk_semaphore *semaphore, struct esk_executor *loop, uint32_t count);
/* Returns true if the permit is granted at once. Otherwise the loop later calls `granted` with
 * &permit->granted. The permit must stay allocated until then, or until the wait is cancelled. */
bool esk_semaphore_acquire(struct esk_semaphore *semaphore, struct esk_permit *permit,
                           void (*granted)(struct esk_mail *mail));
/* Ends a wait. Returns false if it is too late, in which case `granted` is still called. */
bool esk_permit_cancel(struct esk_permit *permit);
/* Releases a granted permit. Does nothing for a zeroed or already released permit. */
void esk_permit_release(struct esk_permit *permit);
