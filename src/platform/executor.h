/* SPDX-License-Identifier: Apache-2.0 */
/* Executors run code, and mails are the messages that give them work.
 *
 * There are two kinds of executor. A loop is a shard's event loop thread, and never blocks. A
 * worker is a set of helper or flusher threads, and may block in platform/file.h. A mail is a small
 * intrusive message that carries the function to run on the receiver. The mail is embedded in the
 * request that sends it, so posting needs no allocation and cannot fail. The limits on requests
 * (memory budget, outstanding requests) also bound the queues.
 *
 * Mails to one receiver arrive in causal order: one sender's mails arrive in order, and a mail
 * never overtakes an earlier mail that it depends on through a chain of mails. There is no other
 * ordering between senders, and mails to the sender itself have only the guarantee that esk_post
 * states. The simulation delivers mails in any order that these rules allow. */
#pragma once

#include "base/deadlines.h"

#include <stddef.h>
#include <stdint.h>

struct esk_mail {
    struct esk_mail *next; /* Used by the receiver's queue from posting until the mail runs. */
    /* Runs on the receiver, and may free the mail or post it again. */
    void (*run)(struct esk_mail *mail);
};

struct esk_executor;
struct esk_executor_ops {
    void (*post)(struct esk_executor *to, struct esk_mail *mail);
    bool (*is_current)(const struct esk_executor *executor);
};
struct esk_executor {
    const struct esk_executor_ops *ops;
};

/* Posts a mail, which belongs to the receiver until it runs. Any executor's thread may call this. A
 * mail that an executor posts to itself runs after all mails that have already arrived. */
static inline void esk_post(struct esk_executor *to, struct esk_mail *mail) {
    to->ops->post(to, mail);
}

/* Returns whether the caller is running on this executor. It is meant for assertions. */
static inline bool esk_executor_is_current(const struct esk_executor *executor) {
    return executor->ops->is_current(executor);
}

/* A one-shot timer of one loop. `run` is called on the loop at or after the due time. Timers with
 * equal due times run in the order in which they were started. The caller owns the struct, and must
 * stop the timer before freeing it. */
struct esk_timer {
    /* Managed by the loop. It must be zeroed before the first start. */
    struct esk_deadline deadline;
    void (*run)(struct esk_timer *timer);
};

struct esk_loop;
struct esk_loop_ops {
    uint64_t (*now_ns)(struct esk_loop *loop);
    void (*timer_start)(struct esk_loop *loop, struct esk_timer *timer, uint64_t due_ns);
    void (*timer_stop)(struct esk_loop *loop, struct esk_timer *timer);
};
struct esk_loop {
    struct esk_executor executor;
    const struct esk_loop_ops *ops;
};

/* Returns the monotonic time of the current loop iteration in nanoseconds. Only the loop's thread
 * may call this function and the timer functions. */
static inline uint64_t esk_loop_now_ns(struct esk_loop *loop) {
    return loop->ops->now_ns(loop);
}

/* Starts the timer, or reschedules it if it is already running. */
static inline void esk_timer_start(struct esk_loop *loop, struct esk_timer *timer,
                                   uint64_t due_ns) {
    loop->ops->timer_start(loop, timer, due_ns);
}

/* Stops the timer. Does nothing if it is not running. */
static inline void esk_timer_stop(struct esk_loop *loop, struct esk_timer *timer) {
    loop->ops->timer_stop(loop, timer);
}
