/* SPDX-License-Identifier: Apache-2.0 */
/* Refuses a conditional append whose expected offset is not the end of the log.
 *
 * The leader compares the offset at the moment at which it would assign the batch's offsets, so the
 * end includes all entries in flight. The refusal reports that end, which makes it a read. To be
 * linearizable, the refusal therefore waits for two things:
 *
 * - The entries in flight are applied. A new leader could otherwise discard them, and the reported
 *   end would never have existed.
 * - A read barrier completes. A deposed leader could otherwise report an end that is out of date.
 *
 * If leadership is lost first, the submit fails with an error that allows a retry at the new
 * leader. */
#include "partition/log/raft/raft.h"

#include <stdlib.h>

struct mismatch {
    struct esk_submit *submit;
    struct esk_submit last_record; /* Waits like a duplicate of the last record in flight. */
    struct esk_read_barrier read_barrier;
    unsigned waiting;
    enum esk_err err;
};

static void end_wait(struct mismatch *mismatch, enum esk_err err) {
    mismatch->err = err != ESK_OK ? err : mismatch->err;
    if (--mismatch->waiting == 0) {
        struct esk_submit *submit = mismatch->submit;
        err = mismatch->err;
        free(mismatch);
        submit->done(submit, err);
    }
}

static void on_confirmed(struct esk_read_barrier *read_barrier, enum esk_err err) {
    end_wait(ESK_CONTAINER(read_barrier, struct mismatch, read_barrier), err);
}

/* The outcome of the awaited record may be unknown, but the refused batch is never written. */
static void on_applied(struct esk_submit *last_record, enum esk_err err) {
    err = err == ESK_ERR_OUTCOME_UNKNOWN ? ESK_ERR_NOT_LEADER : err;
    err = err == ESK_ERR_AGAIN ? ESK_ERR_NO_SPACE : err;
    end_wait(ESK_CONTAINER(last_record, struct mismatch, last_record), err);
}

void eski_condition_refuse(struct esk_submit *submit) {
    struct esk_partition *partition = submit->partition;
    struct mismatch *mismatch = esk_alloc(sizeof(*mismatch));
    *mismatch = (struct mismatch){.submit = submit,
                                  .last_record = {.partition = partition, .done = on_applied},
                                  .read_barrier.done = on_confirmed,
                                  .waiting = 1,
                                  .err = ESK_ERR_OFFSET_MISMATCH};
    submit->base_offset = partition->submit.offset;
    eski_tail_bytes_release(partition->shard, submit->block->size);
    esk_block_release(submit->block);
    submit->block = nullptr;
    if (partition->next_offset < partition->submit.offset) {
        mismatch->waiting++;
        mismatch->last_record.base_offset = partition->submit.offset - 1;
        eski_await_original(&mismatch->last_record);
    }
    esk_partition_read_barrier(partition, &mismatch->read_barrier);
    if (submit->sequences != nullptr) {
        esk_sequences_unlock(submit->sequences);
    }
}
