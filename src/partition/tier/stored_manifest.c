/* SPDX-License-Identifier: Apache-2.0 */
/* A partition that has continued after a loss may have a manifest that lacks uploaded objects. The
 * copy in the object store is then the only list of those objects. Before the leader of such a
 * partition writes anything to the object store, it saves that copy under another name. */
#include "partition/log/gaps.h"
#include "partition/tier/archiver_private.h"

#include <inttypes.h>
#include <stdlib.h>

struct check {
    struct eski_archiver_job job;
    struct esk_remote_path path;
    uint64_t serial;
    struct esk_buffer bytes;
    struct esk_uploaded_manifest stored;
};

static void end_check(struct check *check) {
    esk_manifest_destroy(check->stored.manifest);
    esk_buffer_fini(&check->bytes);
    free(check);
}

static void mark_checked(struct eski_archiver *archiver) {
    archiver->is_stored_manifest_safe = true;
}

/* Removes the pending uploads from the manifest without deleting their objects, which the saved
 * copy may list: they become orphans, and two SWEPT entries remove an orphan. */
static void forget_pending_uploads(struct eski_archiver *archiver,
                                   struct esk_partition *partition) {
    const struct esk_manifest *own = eski_manifest_of(partition);
    if (own == nullptr || own->begun_count == 0) {
        mark_checked(archiver);
        return;
    }
    struct esk_manifest_entry swept = {.verb = ESK_MANIFEST_SWEPT,
                                       .time_ms = esk_tier_stamp_ms(archiver->tier),
                                       .name_count = own->begun_count};
    memcpy(swept.names, own->begun, sizeof(swept.names));
    eski_archiver_submit(
        archiver, partition,
        (struct esk_manifest_entry){.verb = ESK_MANIFEST_BEGIN, .owner = archiver->config.owner},
        nullptr);
    eski_archiver_submit(archiver, partition, swept, nullptr);
    eski_archiver_submit(archiver, partition, swept, mark_checked);
}

static enum esk_err save_copy(struct eski_archiver_job *job) {
    struct check *check = (struct check *)job;
    return esk_remote_put_manifest(&job->location, check->path, check->serial,
                                   esk_buffer_slice(&check->bytes), &job->error);
}

static void complete_saving(struct eski_archiver_job *job, struct esk_partition *partition) {
    struct check *check = (struct check *)job;
    if (job->err == ESK_OK && partition != nullptr) {
        ESK_LOG(job->location.tier->log, ESK_LOG_WARN, "tier-manifest-saved",
                "the object store has records that this recovered partition lacks; their manifest "
                "is saved, and they are neither served nor deleted",
                esk_field_text("topic", job->archiver->topic_name),
                esk_field_u64("partition", job->location.owner.partition),
                esk_field_text("object", check->path.text));
        forget_pending_uploads(job->archiver, partition);
    }
    end_check(check);
}

static enum esk_err fetch_copy(struct eski_archiver_job *job) {
    struct check *check = (struct check *)job;
    enum esk_err err = esk_tier_get_manifest(job->location.tier, check->path, &check->serial,
                                             &check->bytes, &job->error);
    err = err ? err
              : esk_uploaded_manifest_decode(esk_buffer_slice(&check->bytes), &check->stored,
                                             &job->error);
    if (err == ESK_ERR_NOT_FOUND || err == ESK_ERR_CORRUPT) { /* There is nothing to save. */
        esk_manifest_destroy(check->stored.manifest);
        check->stored.manifest = nullptr;
        return ESK_OK;
    }
    return err;
}

static void complete_fetching(struct eski_archiver_job *job, struct esk_partition *partition) {
    struct check *check = (struct check *)job;
    if (job->err != ESK_OK || partition == nullptr) {
        end_check(check);
    } else if (check->stored.manifest == nullptr ||
               esk_manifest_first_unknown(&check->stored, eski_manifest_of(partition)) == nullptr) {
        mark_checked(job->archiver);
        end_check(check);
    } else {
        esk_remote_path_append(&check->path, "-%" PRIu64 "-%" PRIu64,
                               check->stored.manifest->end_offset, check->serial);
        job->work = save_copy;
        job->complete = complete_saving;
        eski_archiver_start_job(job->archiver, job, nullptr);
    }
}

bool eski_archiver_must_check_store(const struct eski_archiver *archiver) {
    /* Every recovery raises the term by at least this much. */
    return archiver->term >= ESKI_EPOCH_GAP && !archiver->is_stored_manifest_safe;
}

void eski_archiver_task_check_store(struct eski_archiver *archiver, struct esk_partition *) {
    if (eski_archiver_must_check_store(archiver)) {
        struct check *check = esk_alloc(sizeof(*check));
        *check = (struct check){
            .job = {.work = fetch_copy, .complete = complete_fetching},
            .path = esk_remote_manifest_path(archiver->config.cluster, &archiver->config.owner),
        };
        eski_archiver_start_job(archiver, &check->job, nullptr);
    }
}
