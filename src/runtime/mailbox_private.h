/* SPDX-License-Identifier: Apache-2.0 */
/* A loop's mailbox, with many senders and one receiver. It is a lock-free stack that the receiver
 * takes as a whole and reverses, so each sender's mails stay in order. The mails are the stack's
 * nodes, so the mailbox is never full. */
#pragma once

#include "platform/executor.h"

#include <stdatomic.h>

struct eski_mailbox {
    _Atomic(struct esk_mail *) newest; /* The top of the stack. `next` leads to older mails. */
};

/* Pushes a mail from any thread. The sender's earlier writes are visible to the thread that takes
 * the mail. The push is sequentially consistent, as is eski_mailbox_empty. */
void eski_mailbox_push(struct eski_mailbox *mailbox, struct esk_mail *mail);
bool eski_mailbox_empty(const struct eski_mailbox *mailbox);
/* Removes all mails and returns them oldest first, or nullptr if there are none. Sets *last to the
 * newest mail. Only the receiver may call this. */
struct esk_mail *eski_mailbox_take(struct eski_mailbox *mailbox, struct esk_mail **last);
