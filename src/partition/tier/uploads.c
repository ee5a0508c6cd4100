/* SPDX-License-Identifier: Apache-2.0 */
/* Uploads segments and manifest pages. One BEGIN entry names a few objects or one page. They are
 * uploaded concurrently, and their DONE entries are submitted in order. A failed upload is retried
 * under the same name, so a long outage of the object store adds no entries to the log. Only
 * checkpointed segments below the last stable offset are uploaded. */
#include "partition/tier/archiver_private.h"

#include "base/mutation.h"
#include "partition/cleaning/cleaning.h"
#include "partition/transactions.h"

#include <stdlib.h>

#define SOURCES_MAX 4096 /* The most segments in one object. */

struct eski_pending_upload {
    struct eski_archiver_job job;
    struct esk_remote_upload upload;
    struct esk_buffer page; /* The encoded page, if the upload is a manifest page. */
    bool has_arrived;
};

void eski_pending_uploads_drop(struct eski_archiver *archiver, size_t count) {
    for (size_t i = 0; i < archiver->upload_count; i++) {
        struct eski_pending_upload *pending = archiver->uploads[i];
        if (i >= count) {
            archiver->uploads[i - count] = pending;
            continue;
        }
        free(pending->upload.sources);
        esk_buffer_fini(&pending->upload.aborted);
        esk_buffer_fini(&pending->upload.frame);
        esk_buffer_fini(&pending->page);
        free(pending);
    }
    archiver->upload_count -= count;
}

static enum esk_err send_upload(struct eski_archiver_job *job) {
    struct eski_pending_upload *pending = (struct eski_pending_upload *)job;
    const struct esk_manifest_item *item = &pending->upload.item;
    struct esk_tier *tier = job->location.tier;
    if (item->name.is_page) {
        return esk_remote_put(&job->location,
                              esk_remote_path(&job->location.owner, &item->name).text,
                              esk_buffer_slice(&pending->page), &job->error);
    }
    enum esk_err err = esk_remote_upload(&job->location, &pending->upload, &job->error);
    if (err == ESK_OK) {
        esk_tier_count(&tier->metrics.uploads, 1);
        esk_tier_count(&tier->metrics.uploaded_bytes, item->size);
    }
    return err;
}

static void submit_done(struct eski_pending_upload *pending, struct esk_partition *partition) {
    const struct esk_manifest_entry done = {.verb = ESK_MANIFEST_DONE,
                                            .item = pending->upload.item};
    eski_archiver_submit(pending->job.archiver, partition, done, nullptr);
}

static void complete_upload(struct eski_archiver_job *job, struct esk_partition *partition) {
    struct eski_archiver *archiver = job->archiver;
    ((struct eski_pending_upload *)job)->has_arrived = job->err == ESK_OK && partition != nullptr;
    const struct esk_remote_upload *upload = &((struct eski_pending_upload *)job)->upload;
    for (size_t i = 0;
         partition != nullptr && job->err == ESK_ERR_CORRUPT && i < upload->source_count; i++) {
        partition->shard->repairer->suspect(partition, upload->sources[i].base_offset);
    }
    if (ESK_MUTATED(TIER_DONE_ANYWHERE) && ((struct eski_pending_upload *)job)->has_arrived) {
        submit_done((struct eski_pending_upload *)job, partition);
    }
    while (partition != nullptr && archiver->upload_count > 0 &&
           archiver->uploads[0]->has_arrived) {
        submit_done(archiver->uploads[0], partition);
        eski_pending_uploads_drop(archiver, 1);
    }
}

static void send_missing(struct eski_archiver *archiver) {
    for (size_t i = 0; i < archiver->upload_count; i++) {
        if (!archiver->uploads[i]->has_arrived) {
            eski_archiver_start_job(archiver, &archiver->uploads[i]->job, nullptr);
        }
    }
}

/* --- Choosing the segments and manifest pages to upload --- */

static struct eski_pending_upload *add_upload(struct eski_archiver *archiver,
                                              uint64_t base_offset) {
    struct eski_pending_upload *pending = esk_alloc(sizeof(*pending));
    *pending = (struct eski_pending_upload){
        .job = {.work = send_upload, .complete = complete_upload},
        .upload = {.topic_name = archiver->topic_name,
                   .item.name = {.origin = archiver->config.cluster,
                                 .claim = atomic_load(&archiver->tier->claim),
                                 .base_offset = base_offset}},
    };
    esk_random_bytes(archiver->tier->platform, &pending->upload.item.name.id, sizeof(uint64_t));
    return archiver->uploads[archiver->upload_count++] = pending;
}

/* A page gets the oldest run of objects that is long enough, and has none that a hole will drop. */
static void plan_page(struct eski_archiver *archiver, const struct esk_partition *partition) {
    const struct esk_manifest *manifest = eski_manifest_of(partition);
    const size_t count = archiver->tier->options.page_items;
    if (manifest == nullptr || manifest->items.count < count || ESK_MUTATED(TIER_NO_PAGES)) {
        return;
    }
    struct esk_manifest_items objects = {manifest->items.at, 0};
    for (size_t i = 0; i < manifest->items.count && objects.count < count; i++) {
        struct esk_manifest_item *item = &manifest->items.at[i];
        objects.count++;
        if (item->name.is_page || esk_offset_set_covers(&partition->producers.holes,
                                                        item->name.base_offset, item->end_offset)) {
            objects = (struct esk_manifest_items){item + 1, 0};
        }
    }
    if (objects.count == count) {
        struct eski_pending_upload *pending = add_upload(archiver, objects.at[0].name.base_offset);
        pending->upload.item.name.is_page = true;
        esk_manifest_page_encode(&objects, &pending->upload.item, &pending->page);
    }
}

/* Returns the segment that holds `offset` if it can be uploaded, and nullptr otherwise. */
static const struct eski_segment *ready_segment(const struct esk_partition *partition,
                                                uint64_t offset) {
    const struct eski_segment *segment = eski_segment_at(partition, offset);
    bool is_ready = eski_segment_is_checkpointed(partition, segment) && !segment->compacting &&
                    segment->end_offset <= esk_partition_stable_offset(partition);
    return is_ready ? segment : nullptr;
}

/* Plans one object of the segments from offset `from` on. Returns the offset after the object's
 * last record. */
static uint64_t plan_object(struct eski_archiver *archiver, const struct esk_partition *partition,
                            uint64_t from) {
    struct esk_remote_upload *upload = &add_upload(archiver, from)->upload;
    struct esk_manifest_item *item = &upload->item;
    const struct eski_segment *segment;
    uint64_t bytes = 0;
    item->end_offset = from;
    while (upload->source_count < SOURCES_MAX &&
           (segment = ready_segment(partition, item->end_offset)) != nullptr &&
           (bytes == 0 || bytes + segment->bytes <= archiver->tier->options.object_bytes)) {
        /* A gap gets an object of its own, so that the manifest shows its position. */
        if (upload->source_count > 0 && segment->end_offset - from >= ESK_RESTORE_GAP) {
            break;
        }
        upload->sources =
            esk_realloc(upload->sources, ++upload->source_count * sizeof(*upload->sources));
        upload->sources[upload->source_count - 1] =
            (struct esk_upload_source){.base_offset = segment->base_offset,
                                       .bytes = segment->bytes,
                                       .revision = segment->revision};
        bytes += segment->bytes;
        item->end_offset = segment->end_offset;
        item->newest.own_ms = esk_tier_later_ms(item->newest.own_ms, segment->timestamp_ms);
    }
    int64_t age_ms = esk_partition_time_ms(partition) - item->newest.own_ms;
    int64_t now_ms = esk_tier_stamp_ms(archiver->tier);
    struct esk_time_bounds confirmed;
    if (eski_cluster_time(partition->shard, &confirmed) &&
        now_ms > confirmed.latest_ms + ESK_TIER_SKEW_MS_MAX) {
        now_ms = confirmed.latest_ms; /* A clock that is ahead would delay the object's expiry. */
    }
    item->newest.wall_ms = now_ms - esk_tier_later_ms(0, age_ms);
    eski_remote_aborted(partition, from, item->end_offset, &upload->aborted);
    return item->end_offset;
}

/* Returns the offset at which the next upload begins: the end of the uploaded data, or the base of
 * the segment that holds the log start if that is later. */
static uint64_t next_remote_offset(const struct esk_partition *partition) {
    const struct esk_manifest *manifest = eski_manifest_of(partition);
    uint64_t first = eski_segment_at(partition, partition->log_start)->base_offset;
    return manifest != nullptr && manifest->end_offset > first ? manifest->end_offset : first;
}

/* Returns whether a hole has rewritten a segment since its upload was planned. */
static bool has_replaced_source(const struct eski_archiver *archiver,
                                const struct esk_partition *partition) {
    for (size_t i = 0; i < archiver->upload_count; i++) {
        const struct esk_remote_upload *upload = &archiver->uploads[i]->upload;
        for (size_t j = 0; j < upload->source_count; j++) {
            if (eski_segment_at(partition, upload->sources[j].base_offset)->revision !=
                upload->sources[j].revision) {
                return true;
            }
        }
    }
    return false;
}

/* Returns whether the remaining uploads of the last BEGIN entry are still valid. */
static bool can_go_on(const struct eski_archiver *archiver, const struct esk_partition *partition) {
    const struct esk_manifest *manifest = eski_manifest_of(partition);
    if (manifest == nullptr || archiver->upload_count == 0 ||
        manifest->begun_count != archiver->upload_count) {
        return false;
    }
    const struct esk_remote_name *name = &archiver->uploads[0]->upload.item.name;
    bool is_begun = false;
    for (size_t i = 0; i < manifest->begun_count; i++) {
        is_begun |= manifest->begun[i].id == name->id;
    }
    return is_begun && (name->is_page || (eski_partition_uploads(partition) &&
                                          name->base_offset == next_remote_offset(partition) &&
                                          !has_replaced_source(archiver, partition)));
}

void eski_archiver_task_upload(struct eski_archiver *archiver, struct esk_partition *partition) {
    const struct esk_manifest *manifest = eski_manifest_of(partition);
    if (can_go_on(archiver, partition)) {
        ESK_REACHED(TIER_SENT_AGAIN);
        send_missing(archiver);
        return;
    }
    struct esk_manifest_entry begin = {.verb = ESK_MANIFEST_BEGIN,
                                       .owner = archiver->config.owner,
                                       .offset = next_remote_offset(partition)};
    uint64_t from = begin.offset;
    if (from > partition->log_start) {
        /* The BEGIN entry must not record this offset, because an in-flight FORGOTTEN entry may
         * still move the end of the uploaded data back. */
        begin.offset = 0;
    }
    eski_pending_uploads_drop(archiver, archiver->upload_count);
    plan_page(archiver, partition);
    if (archiver->upload_count == 0 && eski_partition_uploads(partition)) {
        while (archiver->upload_count < ESK_MANIFEST_BEGUN_MAX && ready_segment(partition, from)) {
            from = plan_object(archiver, partition, from);
        }
        const struct eski_segment *next = eski_segment_at(partition, from);
        if (next->sealed && !eski_segment_is_checkpointed(partition, next)) {
            eski_segment_writer_request_checkpoint(partition);
        }
    }
    for (; begin.name_count < archiver->upload_count; begin.name_count++) {
        begin.names[begin.name_count] = archiver->uploads[begin.name_count]->upload.item.name;
    }
    if (begin.name_count > 0 || (manifest != nullptr && manifest->begun_count > 0)) {
        eski_archiver_submit(archiver, partition, begin, send_missing);
    }
}
