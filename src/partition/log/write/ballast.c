/* SPDX-License-Identifier: Apache-2.0 */
/* A shard's requests to grow or shrink the ballast. They run one at a time on its writer thread. */
#include "partition/log/log.h"

#include "storage/space/ballast.h"
#include "storage/space/disk_full.h"

static void grow_done(struct esk_mail *mail) {
    struct esk_log_shard *shard = ESK_CONTAINER(mail, struct esk_log_shard, admission.grow_mail);
    shard->admission.growing = false;
    bool is_short =
        shard->admission.grow_err == ESK_ERR_NO_SPACE || shard->admission.grow_err == ESK_ERR_LIMIT;
    shard->admission.no_room_count += is_short;
    if (shard->admission.grow_err == ESK_OK || is_short) {
        shard->supervisor->room(shard);
        /* Below, ESK_ERR_AGAIN is no failure: the ballast is at its maximum, and flushes will
         * free space in it. */
    } else if (shard->admission.grow_err != ESK_ERR_AGAIN) {
        eski_shard_fail(shard, &shard->admission.grow_error);
    }
    eski_shard_step_stop(shard);
}

static void grow_run(struct esk_mail *mail) {
    struct esk_log_shard *shard = ESK_CONTAINER(mail, struct esk_log_shard, admission.grow_mail);
    const struct esk_storage *storage = shard->options.storage;
    shard->admission.grow_err =
        shard->admission.shrinking
            ? esk_ballast_shrink(storage->ballast, &shard->admission.grow_error)
            : esk_storage_grow_ballast(storage, shard->admission.grow_bytes,
                                       &shard->admission.grow_error);
    shard->admission.grow_mail.run = grow_done;
    esk_post(&shard->loop->executor, mail);
}

void eski_ballast_change(struct esk_log_shard *shard, bool shrink, uint64_t bytes) {
    if (shard->admission.growing || shard->closing) {
        return;
    }
    shard->admission.shrinking = shrink;
    shard->admission.grow_bytes = bytes;
    shard->admission.growing = true;
    shard->admission.grow_mail.run = grow_run;
    esk_post(shard->writer, &shard->admission.grow_mail);
}

void eski_ballast_begin(struct esk_log_shard *shard) {
    if (!shard->admission.ballast_begun) {
        shard->admission.ballast_begun = true;
        eski_ballast_change(shard, false, 0);
    }
}

void eski_ballast_shrink_if_idle(struct esk_log_shard *shard) {
    if (shard->admission.ballast_begun &&
        shard->admission.admitted == shard->admission.admitted_before) {
        eski_ballast_change(shard, true, 0);
    }
    shard->admission.admitted_before = shard->admission.admitted;
}
