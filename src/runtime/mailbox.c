/* SPDX-License-Identifier: Apache-2.0 */
/* The stack's head pointer uses C11 atomics, which give the same ordering on every processor and
 * which the thread sanitizer can check.
 *
 * The push and the emptiness check are sequentially consistent. A sender pushes and then reads
 * whether the loop sleeps, and the loop announces that it sleeps and then checks the mailbox, so at
 * least one of them sees the other's write. */
#include "runtime/mailbox_private.h"

#include "base/assert.h"

#include <stddef.h>

void eski_mailbox_push(struct eski_mailbox *mailbox, struct esk_mail *mail) {
    struct esk_mail *before = atomic_load_explicit(&mailbox->newest, memory_order_relaxed);
    do {
        mail->next = before;
    } while (!atomic_compare_exchange_weak(&mailbox->newest, &before, mail));
}

bool eski_mailbox_empty(const struct eski_mailbox *mailbox) {
    return atomic_load(&mailbox->newest) == nullptr;
}

struct esk_mail *eski_mailbox_take(struct eski_mailbox *mailbox, struct esk_mail **last) {
    if (eski_mailbox_empty(mailbox)) {
        return nullptr;
    }
    struct esk_mail *newest =
        atomic_exchange_explicit(&mailbox->newest, nullptr, memory_order_acquire);
    struct esk_mail *first = nullptr;
    *last = newest;
    while (newest) {
        struct esk_mail *next = newest->next;
        /* A mail that was pushed twice forms a cycle, which leads the reversal back to its start.
         */
        ESK_ASSERT(next != *last);
        newest->next = first;
        first = newest;
        newest = next;
    }
    return first;
}
