/* SPDX-License-Identifier: Apache-2.0 */
/* Native AIO through raw system calls, because glibc has no wrappers and its aio_write uses a
 * thread pool. With RWF_NOWAIT, a write that would wait for a lock or for room in the device's
 * queue fails with EAGAIN instead of blocking the loop.
 *
 * That flag does not cover the update of the file's modification time, for which ext4 waits while
 * it commits its own journal. Such commits are frequent while segments are synced. So when
 * submissions block for too much of the time, worker threads make the writes for a while.
 *
 * Threads need more CPU time, so a rare short block must not start a pause. Any load has some: if a
 * write ends before io_submit returns, as after a preemption, the kernel flushes it in that call.
 */
#include "runtime/aio.h"

#include "base/assert.h"
#include "base/list.h"
#include "base/min_max.h"
#include "base/time_units.h"
#include "runtime/runtime_private.h"

#include <errno.h>
#include <linux/aio_abi.h>
#include <sys/resource.h>
#include <sys/syscall.h>
#include <sys/uio.h>
#include <unistd.h>

#define EVENTS_MAX 32 /* The most writes in flight per loop. A journal has at most 4. */
#define BLOCKED_NS ESK_NS_PER_MS
/* A block costs this many times its duration, so blocks take at most 0.5 % of the time. The time
 * that has passed since earlier blocks pays for it, up to CREDIT_NS, and a pause for the rest. */
#define BLOCK_COST 200
#define CREDIT_NS ESK_NS_PER_S
#define PAUSE_NS_MAX (2 * ESK_NS_PER_S)

void eski_aio_init(struct eski_aio *aio, int event_fd) {
    aio_context_t context = 0;
    *aio = (struct eski_aio){.event_fd = event_fd};
    if (syscall(SYS_io_setup, EVENTS_MAX, &context) == 0) {
        aio->context = context;
    }
}

void eski_aio_fini(struct eski_aio *aio) {
    ESK_ASSERT(aio->out == 0);
    if (aio->context) {
        (void)syscall(SYS_io_destroy, aio->context);
    }
}

/* Returns how often this thread has slept. A thread that is merely preempted does not sleep. */
static long count_sleeps(void) {
    struct rusage usage = {0};
    (void)getrusage(RUSAGE_THREAD, &usage);
    return usage.ru_nvcsw;
}

bool eski_aio_write(struct eski_aio *aio, int fd, struct esk_write *write) {
    uint64_t began_ns = eski_monotonic_ns();
    if (!aio->context || aio->is_refused || aio->out == EVENTS_MAX ||
        began_ns < aio->paused_until_ns) {
        return false;
    }
    /* The kernel copies the call, but Valgrind reads it again when the write has ended. */
    static thread_local struct iocb call;
    call = (struct iocb){
        .aio_data = (uintptr_t)write,
        .aio_lio_opcode = IOCB_CMD_PWRITE,
        .aio_rw_flags = RWF_NOWAIT,
        .aio_fildes = (uint32_t)fd,
        .aio_buf = (uintptr_t)write->bytes.data,
        .aio_nbytes = write->bytes.size,
        .aio_offset = (int64_t)write->position,
        .aio_flags = IOCB_FLAG_RESFD,
        .aio_resfd = (uint32_t)aio->event_fd,
    };
    struct iocb *calls[] = {&call};
    long sleeps = count_sleeps();
    bool begun = syscall(SYS_io_submit, aio->context, 1, calls) == 1;
    aio->out += begun;
    aio->is_refused = !begun && errno != EAGAIN && errno != ENOMEM;
    uint64_t now_ns = eski_monotonic_ns();
    if (now_ns - began_ns > BLOCKED_NS && count_sleeps() != sleeps) {
        uint64_t paid_ns = ESK_MAX(aio->paused_until_ns + CREDIT_NS, now_ns) - CREDIT_NS;
        aio->paused_until_ns =
            ESK_MIN(paid_ns + BLOCK_COST * (now_ns - began_ns), now_ns + PAUSE_NS_MAX);
    }
    return begun;
}

void eski_aio_reap(struct eski_aio *aio) {
    struct io_event events[EVENTS_MAX];
    if (aio->out == 0) {
        return;
    }
    long count = syscall(SYS_io_getevents, aio->context, 0, EVENTS_MAX, events, nullptr);
    for (long i = 0; i < count; i++) {
        struct esk_write *write = (struct esk_write *)(uintptr_t)events[i].data;
        aio->out--;
        aio->is_refused |= events[i].res == -EOPNOTSUPP;
        eski_file_write_ended(write, events[i].res);
        esk_post(&write->loop->executor, &write->mail);
    }
}
