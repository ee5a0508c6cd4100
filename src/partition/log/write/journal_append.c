/* SPDX-License-Identifier: Apache-2.0 */
/* Tracks appends to the journal, and detects when they stall because the disk became full during a
 * write. */
#include "partition/log/raft/raft.h"

#include <stdlib.h>

/* After 2 s in which the journal has had no disk space and made no progress, pending submits get
 * their `late` callback, or else `done` with ESK_ERR_AGAIN. */
#define STALL_NS UINT64_C(2000000000)

void eski_pending_answer(struct eski_pending_entry *pending, enum esk_err err) {
    struct esk_submit *submit = pending->submit;
    ESK_ASSERT(err != ESK_OK || pending->applied); /* Only an applied entry is acknowledged. */
    pending->submit = nullptr;
    if (submit != nullptr) {
        submit->base_offset = pending->entry.base_offset;
        submit->done(submit, err);
    }
}

static void watch_for_stall(struct esk_log_shard *shard) {
    if (!shard->admission.stall_armed) {
        shard->admission.stall_armed = true;
        esk_timer_start(shard->loop, &shard->admission.stall_timer,
                        esk_loop_now_ns(shard->loop) + STALL_NS);
    }
}

void eski_partition_append(struct esk_partition *partition, struct esk_journal_append *append) {
    partition->shard->admission.in_journal++;
    watch_for_stall(partition->shard);
    eski_partition_retain(partition);
    esk_journal_append(partition->shard->journal, append);
}

/* A link of the shard's list precedes the caller's bytes. */
void *eski_state_write_alloc(struct esk_log_shard *shard, size_t size) {
    struct esk_link *link = esk_alloc(sizeof *link + size);
    esk_list_append(&shard->admission.state_writes, link);
    return link + 1;
}

void eski_state_write_free(void *write) {
    struct esk_link *link = (struct esk_link *)write - 1;
    esk_list_remove(link);
    free(link);
}

void eski_state_writes_fini(struct esk_log_shard *shard) {
    struct esk_link *head = &shard->admission.state_writes;
    for (struct esk_link *link = head->next, *next; link != head; link = next) {
        next = link->next;
        free(link);
    }
}

/* Notifies the submitters of all unapplied entries, so that none waits for space indefinitely. */
static void notify_late(struct esk_partition *partition) {
    for (struct esk_link *link = partition->unapplied;
         link != nullptr && link != &partition->pending; link = link->next) {
        struct eski_pending_entry *pending = ESK_CONTAINER(link, struct eski_pending_entry, link);
        struct esk_submit *submit = pending->submit;
        if (submit != nullptr && submit->late == nullptr) {
            eski_pending_answer(pending, ESK_ERR_AGAIN);
        } else if (submit != nullptr) {
            void (*late)(struct esk_submit *) = submit->late;
            submit->late = nullptr;
            late(submit);
        }
    }
    eski_awaits_end(partition, ESK_ERR_AGAIN);
}

bool eski_journal_is_stalled(const struct esk_log_shard *shard) {
    return shard->admission.was_stalled &&
           shard->admission.persisted == shard->admission.persisted_before;
}

void eski_stall_check(struct esk_timer *timer) {
    struct esk_log_shard *shard = ESK_CONTAINER(timer, struct esk_log_shard, admission.stall_timer);
    enum esk_err err;
    bool stalled = shard->admission.persisted == shard->admission.persisted_before &&
                   !shard->failed && !esk_journal_has_room(shard->journal, &err) &&
                   err == ESK_ERR_NO_SPACE;
    size_t position = 0;
    uint64_t group_id;
    void *partition;
    while (stalled && esk_u64_map_next(&shard->partitions, &position, &group_id, &partition)) {
        notify_late(partition);
        eski_partition_mark_ready(partition); /* A stalled leader transfers its leadership. */
    }
    shard->admission.was_stalled = stalled;
    shard->admission.persisted_before = shard->admission.persisted;
    shard->admission.stall_armed = false;
    if (shard->admission.in_journal > 0) {
        watch_for_stall(shard);
    }
    eski_shard_step_stop(shard); /* A stop does not wait for disk space. */
}
