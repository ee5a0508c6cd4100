/* SPDX-License-Identifier: Apache-2.0 */
/* Asynchronous writes that a loop submits from its own thread, using Linux native AIO on O_DIRECT
 * files. No thread has to wait for such a write, which saves two wake-ups per small durable write.
 * io_uring would work too, but containers commonly forbid it. Only the loop's thread may call these
 * functions. */
#pragma once

#include "platform/file.h"

struct eski_aio {
    unsigned long context; /* The kernel's AIO context; 0 if none is available. */
    int event_fd;          /* An eventfd of the loop, signalled on each completion. */
    unsigned out;
    bool is_refused; /* The file system or device does not support these writes. */
    uint64_t paused_until_ns;
};

/* Creates the AIO context. If the kernel refuses, because of a limit or a system call filter,
 * eski_aio_write always returns false. */
void eski_aio_init(struct eski_aio *aio, int event_fd);
void eski_aio_fini(struct eski_aio *aio); /* No write may be in flight. */

/* Starts writing write->bytes to fd. Returns false if AIO is busy, is unsupported, or has lately
 * blocked the loop. */
bool eski_aio_write(struct eski_aio *aio, int fd, struct esk_write *write);
/* Calls eski_file_write_ended for each completed write, and then posts the write's mail. */
void eski_aio_reap(struct eski_aio *aio);
