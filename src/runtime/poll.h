/* SPDX-License-Identifier: Apache-2.0 */
/* Watches descriptors in a loop's epoll set. Only the loop may call these functions, or any
 * thread while the loop is not running. None of them blocks. */
#pragma once

#include "platform/executor.h"

#include <sys/epoll.h>

/* The watch of one descriptor. Its owner sets `ready`, and zeroes the other members. */
struct esk_poll {
    /* The I/O callback. `events` are epoll's flags, and may always include EPOLLERR or EPOLLHUP. */
    void (*ready)(struct esk_poll *poll, uint32_t events);
    int fd;
    uint32_t events; /* The flags that are watched; 0 while the poll is stopped. */
    uint64_t id;     /* Names the poll in its events. Each start of a stopped poll gets a new id. */
};

/* Watches `fd` for epoll's `events`, or changes the events of a poll that already watches `fd`.
 * Returns 0 or an errno value. */
int esk_poll_start(struct esk_loop *loop, struct esk_poll *poll, int fd, uint32_t events);
/* Stops the poll, if it was started. `ready` is not called again, so the poll may be freed at once.
 * Closing the descriptor would not be enough, because a child process holds a copy of it between
 * fork and exec. */
void esk_poll_stop(struct esk_loop *loop, struct esk_poll *poll);

/* Runs the mail after the last I/O callback of this iteration, and before all other mails. Only an
 * I/O callback may call this function. */
void esk_loop_post_after_polls(struct esk_loop *loop, struct esk_mail *mail);
