/* SPDX-License-Identifier: Apache-2.0 */
/* Releases the local segments that are beyond their local retention. An object may have been
 * deleted or locked away since its upload, which makes the local files the last readable copy. So
 * the leader reads each object's index just before it releases the object's records.
 *
 * If the store cannot answer, the files stay until a replica's disk is full. The files of an object
 * that is known to be missing or damaged stay even then, and so do all later ones. */
#include "partition/cleaning/cleaning.h"
#include "partition/log/raft/raft.h"
#include "partition/tier/archiver_private.h"

#include <stdlib.h>

/* The most objects that one task reads, so that the partition's uploads get their turns. */
#define OBJECTS_PER_TASK 16

struct release {
    struct eski_archiver_job job;
    struct esk_manifest_items items; /* The objects and manifest pages that have the records. */
    uint64_t due_offset;
    uint64_t readable_offset; /* The objects below this offset have been read. */
    unsigned object_count;
};

static enum esk_err read_objects(struct release *release, const struct esk_manifest_items *items) {
    struct eski_archiver_job *job = &release->job;
    enum esk_err err = ESK_OK;
    for (size_t i = esk_manifest_items_find(items, release->readable_offset);
         i < items->count && err == ESK_OK && release->readable_offset < release->due_offset &&
         release->object_count < OBJECTS_PER_TASK;
         i++) {
        const struct esk_manifest_item *item = &items->at[i];
        if (item->name.base_offset >= release->due_offset) { /* Only a gap is left. */
            release->readable_offset = release->due_offset;
        } else if (item->name.is_page) {
            struct esk_manifest_items objects = {};
            err = esk_remote_get_page(&job->location, item, &objects, nullptr, &job->error);
            err = err ? err : read_objects(release, &objects);
            esk_manifest_items_fini(&objects);
        } else {
            const bool reads_all = false;
            err = esk_remote_verify(&job->location, item, reads_all, &job->error);
            release->readable_offset = err == ESK_OK ? item->end_offset : release->readable_offset;
            release->object_count++;
        }
    }
    return err;
}

static enum esk_err read_due_objects(struct eski_archiver_job *job) {
    struct release *release = (struct release *)job;
    enum esk_err err = read_objects(release, &release->items);
    if (err != ESK_OK) {
        esk_wrap(&job->error, "the local segments of %s stay", job->archiver->topic_name);
    }
    return err;
}

static void resume_retention(struct eski_archiver *archiver) {
    struct esk_partition *partition = eski_archiver_partition(archiver);
    if (partition != nullptr) {
        eski_retention_resume(partition);
    }
}

static void complete_release(struct eski_archiver_job *job, struct esk_partition *partition) {
    struct release *release = (struct release *)job;
    struct eski_archiver *archiver = job->archiver;
    const uint64_t readable_offset = release->readable_offset;
    const bool is_lost = job->err == ESK_ERR_NOT_FOUND || job->err == ESK_ERR_CORRUPT;
    archiver->has_release_failed = job->err != ESK_OK;
    if (job->err == ESK_OK || is_lost) {
        archiver->lost_end_offset = is_lost ? readable_offset + 1 : 0;
    }
    esk_manifest_items_fini(&release->items);
    free(release);
    if (partition == nullptr) {
        return;
    }
    /* The settings may have changed meanwhile. */
    const struct esk_manifest_entry released = {
        .verb = ESK_MANIFEST_RELEASED,
        .offset = ESK_MIN(readable_offset, eski_local_retention_offset(partition))};
    if (released.offset > eski_files_start(partition)) {
        eski_archiver_submit(archiver, partition, released, resume_retention);
    } else {
        eski_retention_resume(partition);
    }
}

void eski_archiver_task_release(struct eski_archiver *archiver, struct esk_partition *partition) {
    const uint64_t start = eski_files_start(partition);
    const uint64_t due = archiver->wants_release ? eski_local_retention_offset(partition) : 0;
    if (due <= start) {
        archiver->wants_release = archiver->has_release_failed = false;
        return;
    }
    const struct esk_manifest_items *items = &eski_manifest_of(partition)->items;
    const size_t first = esk_manifest_items_find(items, start);
    struct release *release = esk_alloc(sizeof(*release));
    *release = (struct release){
        .job = {.work = read_due_objects, .complete = complete_release},
        .due_offset = due,
        .readable_offset = first < items->count ? start : due, /* A gap has no object. */
    };
    if (first < items->count) {
        esk_manifest_items_append(&release->items, items->at + first,
                                  ESK_MIN(items->count - first, OBJECTS_PER_TASK));
    }
    eski_archiver_start_job(archiver, &release->job, nullptr);
}

static bool is_any_replica_full(const struct esk_partition *partition) {
    const struct eski_replica *replica = partition->replica;
    bool is_full = esk_counter_get(&partition->shard->metrics.is_full) != 0;
    for (uint32_t i = 0; replica != nullptr && i < replica->peer_count; i++) {
        const struct esk_node_health health =
            eski_replica_health(partition->shard, replica->peers[i].replica);
        is_full |= health.is_alive && health.is_full;
    }
    return is_full;
}

/* Returns whether the store fails, and nothing is known against this partition's objects. */
static bool is_mere_outage(const struct eski_archiver *archiver,
                           const struct esk_partition *partition) {
    const struct esk_tier *tier = archiver->tier;
    bool fails = archiver->has_release_failed ||
                 atomic_load(&tier->has_failed[ESK_TIER_DUTY_LIST_CLAIMS]) ||
                 atomic_load(&tier->has_failed[ESK_TIER_DUTY_WRITE_CLAIM]);
    enum esk_tier_claim_state claim_state = atomic_load(&tier->claim_state);
    return fails && archiver->lost_end_offset <= eski_files_start(partition) &&
           (claim_state == ESK_TIER_UNCHECKED || claim_state == ESK_TIER_INQUIRING ||
            esk_tier_is_writable(tier));
}

enum eski_release_verdict eski_archiver_request_release(struct eski_archiver *archiver,
                                                        const struct esk_partition *partition) {
    if (is_any_replica_full(partition) && is_mere_outage(archiver, partition)) {
        return ESKI_RELEASE_NOW;
    }
    archiver->wants_release = true;
    return esk_tier_is_writable(archiver->tier) && archiver->config.is_listed &&
                   !archiver->has_release_failed
               ? ESKI_RELEASE_SOON
               : ESKI_RELEASE_LATER;
}
