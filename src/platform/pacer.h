/* SPDX-License-Identifier: Apache-2.0 */
/* Gathers work so that it runs together, once in each interval, and shares a disk write.
 *
 * Work never waits unless other work has already run in the same interval, so a light load is not
 * delayed. The intervals are multiples of the monotonic clock. All loops therefore release their
 * work at the same time, and a request for several loops waits only once. Mails run in the order in
 * which they were given. Only the pacer's loop may use a pacer. */
#ifndef ESK_PLATFORM_PACER_H
#define ESK_PLATFORM_PACER_H

#include "platform/executor.h"

/* Work of this size is released at once. Cloud volumes count a larger write as several. */
#define ESK_PACER_BYTES_MAX (256u << 10)

struct esk_pacer {
    struct esk_loop *loop;
    uint64_t interval_ns;
    uint64_t released_ns; /* The time of the loop iteration in which work last ran. */
    struct esk_mail *first, *last;
    uint64_t bytes;
    struct esk_timer timer; /* Runs only while mails wait, so an empty pacer needs no cleanup. */
};

/* With an interval of 0, no work waits. */
void esk_pacer_init(struct esk_pacer *pacer, struct esk_loop *loop, uint32_t interval_ms);

/* Runs the mail, which will write `bytes`, during this call or at the end of the interval. A mail
 * that may not wait also releases all waiting mails. */
void esk_pacer_run(struct esk_pacer *pacer, struct esk_mail *mail, uint64_t bytes, bool may_wait);

#endif
