/* SPDX-License-Identifier: Apache-2.0 */
/* A shard's state for write admission (admission.c, submit.c): waiting submits, the ballast, and
 * the detection of a full disk. */
#ifndef ESK_PARTITION_LOG_WRITE_ADMISSION_H
#define ESK_PARTITION_LOG_WRITE_ADMISSION_H

#include "base/list.h"
#include "platform/platform.h"

struct eski_write_admission {
    struct esk_link waiting; /* The submits that wait for space. */
    uint64_t tail_bytes;     /* The bytes that are admitted but not yet in segments. */
    uint64_t reserved_bytes; /* The part of tail_bytes that is reserved in the ballast. */
    /* When a follower on this shard last refused an entry for lack of space. */
    uint64_t refused_leader_ns;

    size_t in_journal; /* The journal appends that are not yet durable. */
    /* The count of persisted entries, now and at the last stall check. */
    uint64_t persisted, persisted_before;
    struct esk_timer stall_timer;
    bool stall_armed;
    bool was_stalled; /* The result of the last stall check. */

    bool growing;       /* The ballast is being resized, in either direction. */
    bool shrinking;     /* That resize is a shrink. */
    bool ballast_begun; /* The creation of the ballast file has been requested. */
    /* The count of admitted submits, now and at the last retention pass. */
    uint64_t admitted, admitted_before;
    struct esk_mail grow_mail;
    uint64_t grow_bytes;
    enum esk_err grow_err;
    struct esk_error grow_error;
    struct esk_timer room_timer;
    struct esk_timer full_timer;
    uint64_t no_room_count; /* The ballast resizes and flushes that failed for lack of space. */
    /* The count of such failures, including the journal's, at the last poll. */
    uint64_t no_room_seen;
    uint64_t no_space_logged_ns; /* The earliest time for the next warning about a full disk. */
};

#endif
