/* SPDX-License-Identifier: Apache-2.0 */
/* Maintains the copies of the manifest outside the log. The object store has a copy for restores.
 * Manifest pages are kept in local files, so that a remote read need not download them. A local
 * page file is only ever a copy of the page in the object store. */
#include "base/time_units.h"
#include "partition/tier/archiver_private.h"

#include <stdlib.h>

/* An unchanged manifest is uploaded once more after a wait, in case an earlier leader's late upload
 * has overwritten it. The wait is the delete delay divided by this value, or an hour by default. */
#define REPEATS_PER_DELAY 24

/* --- Uploading the copy of the manifest to the object store --- */

struct copying {
    struct eski_archiver_job job;
    struct esk_remote_path path;
    uint64_t serial;
    struct esk_buffer bytes;
    struct eski_uploaded_manifest state;
};

static enum esk_err send_copy(struct eski_archiver_job *job) {
    struct copying *copying = (struct copying *)job;
    return esk_remote_put_manifest(&job->location, copying->path, copying->serial,
                                   esk_buffer_slice(&copying->bytes), &job->error);
}

/* Tells the other replicas what the uploaded copy lists. A later leader cannot find that out while
 * the object store fails, which is when its disk fills. Returns true if it submits an entry. */
static bool replicate_listed_offset(struct eski_archiver *archiver,
                                    struct esk_partition *partition) {
    const struct esk_manifest *manifest = eski_manifest_of(partition);
    if (manifest->copied_offset <= manifest->listed_offset) {
        return false;
    }
    const struct esk_manifest_entry listed = {.verb = ESK_MANIFEST_LISTED,
                                              .offset = manifest->copied_offset};
    eski_archiver_submit(archiver, partition, listed, nullptr);
    return true;
}

static void complete_copy(struct eski_archiver_job *job, struct esk_partition *partition) {
    struct copying *copying = (struct copying *)job;
    struct eski_archiver *archiver = job->archiver;
    if (partition != nullptr) {
        struct esk_manifest *manifest = eski_manifest_of(partition);
        archiver->copy_changed_ns = esk_loop_now_ns(partition->shard->loop);
        archiver->stats_version = 0;
        manifest->has_copy_failed = job->err != ESK_OK;
        if (job->err == ESK_OK) {
            archiver->copied = copying->state;
            /* The manifest's end is lower if the remote data was given up meanwhile. */
            manifest->copied_offset = ESK_MIN(copying->state.end_offset, manifest->end_offset);
            (void)replicate_listed_offset(archiver, partition);
        }
    }
    esk_buffer_fini(&copying->bytes);
    free(copying);
}

/* Uploads the manifest after new objects as soon as the store allows, and at most once an interval
 * after a change of the log start. Repeats the upload once when nothing changes, because a late
 * upload by an earlier leader may have overwritten it. */
void eski_archiver_task_copy(struct eski_archiver *archiver, struct esk_partition *partition) {
    const struct esk_tier_options *options = &archiver->tier->options;
    const struct esk_manifest *manifest = eski_manifest_of(partition);
    const struct eski_uploaded_manifest *last = &archiver->copied;
    struct eski_uploaded_manifest now = {.start_offset = partition->log_start,
                                         .end_offset = manifest->end_offset,
                                         .item_count = manifest->items.count,
                                         .time_ns = esk_loop_now_ns(partition->shard->loop)};
    uint64_t age_ms = (now.time_ns - last->time_ns) / ESK_NS_PER_MS;
    if (replicate_listed_offset(archiver, partition) ||
        now.time_ns < archiver->copy_changed_ns + esk_tier_rewrite_pause_ns(archiver->tier)) {
        return;
    }
    if (last->time_ns > 0 && !last->is_outdated && !manifest->has_copy_failed &&
        now.end_offset == manifest->copied_offset && now.item_count == last->item_count) {
        now.is_repeated = now.start_offset == last->start_offset;
        if (age_ms < options->interval_ms ||
            (now.is_repeated &&
             (last->is_repeated || age_ms < options->delete_delay_ms / REPEATS_PER_DELAY))) {
            return;
        }
    }
    struct copying *copying = esk_alloc(sizeof(*copying));
    *copying = (struct copying){
        .job = {.work = send_copy, .complete = complete_copy},
        .path = esk_remote_manifest_path(archiver->config.cluster, &archiver->config.owner),
        .serial = partition->applied_index,
        .state = now,
    };
    const bool with_aborted = true;
    esk_partition_encode_manifest(partition, with_aborted, &copying->bytes);
    eski_archiver_start_job(archiver, &copying->job, nullptr);
}

/* --- Loading manifest pages and keeping them in local files --- */

struct paging {
    struct eski_archiver_job job;
    struct esk_manifest_item head;
    struct esk_manifest_items objects;
    struct esk_buffer fetched; /* The downloaded manifest page, to be written to its local file. */
};

static void begin_paging(struct eski_archiver *archiver, const struct esk_manifest_item *head,
                         enum esk_err (*work)(struct eski_archiver_job *job),
                         void (*complete)(struct eski_archiver_job *job,
                                          struct esk_partition *partition)) {
    struct paging *paging = esk_alloc(sizeof(*paging));
    *paging = (struct paging){.job = {.work = work, .complete = complete}, .head = *head};
    eski_archiver_start_job(archiver, &paging->job, nullptr);
}

static void end_paging(struct eski_archiver_job *job, struct esk_partition *) {
    struct paging *paging = (struct paging *)job;
    esk_manifest_items_fini(&paging->objects);
    esk_buffer_fini(&paging->fetched);
    free(paging);
}

static enum esk_err load_page(struct eski_archiver_job *job) {
    struct paging *paging = (struct paging *)job;
    return esk_remote_get_page(&job->location, &paging->head, &paging->objects, &paging->fetched,
                               &job->error);
}

static void keep_open(struct eski_archiver_job *job, struct esk_partition *partition) {
    struct paging *paging = (struct paging *)job;
    struct esk_manifest *manifest = partition != nullptr ? eski_manifest_of(partition) : nullptr;
    /* An empty manifest means that the remote data was given up meanwhile. */
    if (job->err == ESK_OK && manifest != nullptr && manifest->items.count > 0) {
        esk_manifest_items_fini(&manifest->open_page);
        manifest->open_page = paging->objects;
        paging->objects = (struct esk_manifest_items){0};
        job->archiver->stats_version = 0;
    }
    end_paging(job, partition);
}

void eski_archiver_task_open_page(struct eski_archiver *archiver, struct esk_partition *partition) {
    const struct esk_manifest_item *first =
        esk_manifest_item_at(eski_manifest_of(partition), partition->log_start);
    if (first != nullptr && first->name.is_page && esk_partition_leads(partition)) {
        begin_paging(archiver, first, load_page, keep_open);
    }
}

static enum esk_err load_unless_here(struct eski_archiver_job *job) {
    char *path = esk_manifest_page_file(&job->location, ((struct paging *)job)->head.name.id);
    struct esk_file *file = nullptr;
    enum esk_err err =
        esk_file_open(job->location.storage->platform, path, ESK_FILE_READ, &file, nullptr);
    esk_file_close(file);
    free(path);
    return err == ESK_OK ? ESK_OK : load_page(job);
}

static enum esk_err write_page_file(struct eski_archiver_job *job) {
    struct paging *paging = (struct paging *)job;
    const struct esk_slice bytes = esk_buffer_slice(&paging->fetched);
    char *path = esk_manifest_page_file(&job->location, paging->head.name.id);
    struct esk_replacement replacement = {.path = path, .slices = &bytes, .count = 1};
    enum esk_err err = esk_file_replace(job->location.storage->platform, &replacement, &job->error);
    paging->fetched.size = 0;
    free(path);
    return err;
}

static enum esk_err remove_page_file(struct eski_archiver_job *job) {
    char *path = esk_manifest_page_file(&job->location, ((struct paging *)job)->head.name.id);
    (void)esk_path_remove(job->location.storage->platform, path, nullptr);
    free(path);
    return ESK_OK;
}

/* Writes the manifest page's local file on the shard's writer thread, because that thread also
 * removes the partition's folder. */
static void complete_mirror(struct eski_archiver_job *job, struct esk_partition *partition) {
    struct paging *paging = (struct paging *)job;
    if (job->err == ESK_OK && partition != nullptr && paging->fetched.size > 0) {
        job->work = write_page_file;
        eski_archiver_start_job(job->archiver, job, partition->shard->writer);
        return;
    }
    if (job->err == ESK_OK && partition != nullptr) {
        esk_manifest_items_append(&job->archiver->mirrored, &paging->head, 1);
    }
    end_paging(job, partition);
}

void eski_archiver_task_mirror(struct eski_archiver *archiver, struct esk_partition *partition) {
    const struct esk_manifest_items *items = &eski_manifest_of(partition)->items;
    struct esk_manifest_items *mirrored = &archiver->mirrored;
    size_t first = esk_manifest_items_find(items, partition->log_start);
    size_t next = first + mirrored->count;
    if (mirrored->count > 0 &&
        (first == items->count || items->at[first].name.id != mirrored->at[0].name.id)) {
        begin_paging(archiver, &mirrored->at[0], remove_page_file, end_paging);
        esk_manifest_items_remove(mirrored, 0, 1);
        /* The next branch needs the partition's folder, which exists once it has a snapshot. */
    } else if (next < items->count && items->at[next].name.is_page &&
               partition->checkpoint.snapshot_index > 0) {
        begin_paging(archiver, &items->at[next], load_unless_here, complete_mirror);
    }
}
