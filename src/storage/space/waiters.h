/* SPDX-License-Identifier: Apache-2.0 */
/* The shards whose writes wait for room. The ballast, the limit on proposals and the grants of
 * other nodes belong to the whole node, so one shard may free what another waits for. Any thread
 * may call these functions. */
#pragma once

#include "base/list.h"
#include "platform/executor.h"

#include <pthread.h>
#include <stdatomic.h>

struct esk_waiter {
    struct esk_link link;
    struct esk_executor *executor;
    struct esk_mail mail;
};

struct esk_waiters {
    pthread_mutex_t mutex;
    struct esk_link list;
    atomic_size_t count;
};

void esk_waiters_init(struct esk_waiters *waiters);
void esk_waiters_fini(struct esk_waiters *waiters);
/* Makes the next esk_waiters_wake post the waiter's mail, once. The caller must look for room again
 * after this call, because room that was freed before it wakes nobody. */
void esk_waiters_add(struct esk_waiters *waiters, struct esk_waiter *waiter);
/* Returns false if the waiter is in no list, for example because its mail is on its way. */
bool esk_waiters_remove(struct esk_waiters *waiters, struct esk_waiter *waiter);
/* Call it after room was freed. It costs one atomic load if nobody waits. */
void esk_waiters_wake(struct esk_waiters *waiters);
