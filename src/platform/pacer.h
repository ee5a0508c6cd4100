/* SPDX-License-Identifier: Apache-2.0 */
/* Gathers work for one loop, so that it runs together, once in each interval, and shares a disk
 * write. Work that joins other waiting work does not wake the loop.
 *
 * Work never waits unless other work has already run in the same interval, so a light load is not
 * delayed. The intervals are multiples of the monotonic clock. All loops therefore release their
 * work at the same time, and a request for several loops waits only once. One sender's mails run in
 * the order in which they were given. A pacer without work needs no cleanup.
 *
 * The interval is a few times the duration of a write, up to a limit. A fast disk and an idle
 * processor therefore cause short waits. A slow disk, a busy processor and replication, which all
 * gain more by fewer writes, cause longer waits. */
#pragma once

#include "platform/executor.h"

#include <pthread.h>
#include <stdatomic.h>

/* Work of this size is released at once. Cloud volumes count a larger write as several. */
#define ESK_PACER_BYTES_MAX (256u << 10)

/* What the pacers of all loops share, so that their intervals agree. */
struct esk_pace {
    uint32_t interval_ms_min, interval_ms_max; /* With a maximum of 0, no work waits. */
    atomic_uint_fast64_t write_ns;             /* The smoothed duration of a write. */
};

/* How long a mail may wait. */
enum esk_pacer_wait {
    ESK_WAIT_NOT,          /* It runs at once, and so do all waiting mails. */
    ESK_WAIT_FOR_INTERVAL, /* It runs by the end of the interval. */
    ESK_WAIT_FOR_NEXT, /* Its sender's next mail is about to follow, and it waits 1 ms for that. */
};

enum esk_pacer_state {
    ESK_PACER_IDLE,   /* All mails have run. */
    ESK_PACER_ACTIVE, /* The pacer's own mail is posted or running. */
    ESK_PACER_TIMED,  /* Mails wait for the timer. */
};

struct esk_pacer {
    struct esk_loop *loop;
    struct esk_pace *pace;
    bool needs_duration;       /* No write was reported since work was last released. */
    uint64_t due_ns;           /* The end of the interval in which work was last released. */
    uint64_t latest_ns;        /* When the waiting mails must run at the latest; 0 if none waits. */
    struct esk_mail *released; /* The mails that are about to run. */
    struct esk_timer timer;
    struct esk_mail mail;
    pthread_mutex_t mutex; /* Protects the members that follow. */
    enum esk_pacer_state state;
    struct esk_mail *first, *last;
    uint64_t bytes;
    bool is_urgent;
    bool expects_next; /* A mail with ESK_WAIT_FOR_NEXT has come since the loop last looked. */
};

void esk_pacer_init(struct esk_pacer *pacer, struct esk_loop *loop, struct esk_pace *pace);
/* Reports how long a mail's write took from its release. Runs in the pacer's loop. */
void esk_pacer_report(struct esk_pacer *pacer, uint64_t write_ns);

/* Runs the mail, which will write `bytes`, in the pacer's loop. Any loop may call this. If the
 * pacer's loop does, the mail may run during the call. */
void esk_pacer_run(struct esk_pacer *pacer, struct esk_mail *mail, uint64_t bytes,
                   enum esk_pacer_wait wait);
