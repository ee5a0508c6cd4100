/* SPDX-License-Identifier: Apache-2.0 */
/* Deletes objects from the object store. Only objects that the manifest has dropped or marked as
 * orphans are deleted, never objects found by listing, and only after the claim on the bucket has
 * been renewed. An object that the store refuses to delete stays in the manifest and is tried
 * again, while the deletions go on past it. */
#include "partition/tier/archiver_private.h"

#include "base/assert.h"
#include "base/min_max.h"
#include "base/mutation.h"
#include "base/time_units.h"

#include <stdlib.h>

#define MARKS_PER_DELAY (ESK_MANIFEST_MARKS_MAX / 2)
/* The most objects deleted in one task, because the partition's uploads wait meanwhile. */
#define DELETIONS_MAX 128

struct deleting {
    struct eski_archiver_job job;
    /* The manifest's items from start_offset on: either objects or one manifest page. */
    struct esk_manifest_items items;
    uint64_t start_offset, due_offset;
    uint64_t tried_offset;           /* The end of the last object or page that was tried. */
    size_t orphan_count;             /* How many of the entry's names were deleted. */
    struct esk_manifest_entry entry; /* The manifest entry that will record the deletions. */
};

void eski_archiver_task_adopt(struct eski_archiver *archiver, struct esk_partition *partition) {
    if (eski_manifest_of(partition)->is_borrowed && archiver->config.is_adopted) {
        eski_archiver_submit(archiver, partition,
                             (struct esk_manifest_entry){.verb = ESK_MANIFEST_ADOPTED}, nullptr);
    }
}

void eski_archiver_task_mark(struct eski_archiver *archiver, struct esk_partition *partition) {
    const struct esk_manifest *manifest = eski_manifest_of(partition);
    struct esk_manifest_mark last = {manifest->gone_offset, INT64_MIN};
    last = manifest->mark_count > 0 ? manifest->marks[manifest->mark_count - 1] : last;
    uint64_t start = archiver->copied.start_offset;
    if (start > last.offset && manifest->items.count > 0 && !manifest->is_borrowed &&
        last.time_ms < esk_tier_horizon_ms(archiver->tier, archiver->tier->options.delete_delay_ms /
                                                               MARKS_PER_DELAY)) {
        const struct esk_manifest_entry copied = {.verb = ESK_MANIFEST_COPIED,
                                                  .offset = start,
                                                  .time_ms = esk_tier_stamp_ms(archiver->tier)};
        eski_archiver_submit(archiver, partition, copied, nullptr);
    }
}

static bool has_waited(const struct eski_archiver *archiver, int64_t since_ms) {
    return since_ms <= esk_tier_horizon_ms(archiver->tier, archiver->tier->options.delete_delay_ms);
}

/* Requests a renewal of the cluster's claim on the object store. Returns true, which permits
 * deletions, once the claim is renewed and until interval_ms after the request. */
static bool obtain_claim(struct eski_archiver *archiver) {
    struct esk_tier *tier = archiver->tier;
    uint64_t now_ns = esk_monotonic_ns(tier->platform);
    if (atomic_load(&tier->is_objected_to)) {
        archiver->claim_asked_ns = 0;
        return false;
    }
    if (archiver->claim_asked_ns == 0 && now_ns >= archiver->deletes_until_ns) {
        archiver->claim_asked_ns = now_ns;
    }
    if (atomic_load(&tier->claimed_ns) < archiver->claim_asked_ns) {
        atomic_store(&tier->wants_claim, true);
        return false;
    }
    if (archiver->claim_asked_ns > 0) {
        archiver->deletes_until_ns =
            archiver->claim_asked_ns + tier->options.interval_ms * ESK_NS_PER_MS;
        archiver->claim_asked_ns = 0;
    }
    return !atomic_load(&tier->is_objected_to); /* The renewal may just have found an objection. */
}

static enum esk_err delete_named(struct eski_archiver_job *job,
                                 const struct esk_remote_name *name) {
    struct esk_tier *tier = job->location.tier;
    if (!esk_tier_is_writable(tier)) {
        return esk_fail(&job->error, ESK_ERR_UNAVAILABLE, "the claim on the object store was lost");
    }
    enum esk_err err =
        esk_tier_delete(tier, esk_remote_path(&job->location.owner, name).text, &job->error);
    esk_tier_count(&tier->metrics.deletions, err == ESK_OK);
    return err;
}

/* Submits the entry if has_progressed, and frees the job. */
static void end_deleting(struct deleting *deleting, struct esk_partition *partition,
                         bool has_progressed) {
    if (partition != nullptr && has_progressed) {
        deleting->entry.time_ms = esk_tier_stamp_ms(deleting->job.location.tier);
        eski_archiver_submit(deleting->job.archiver, partition, deleting->entry, nullptr);
    }
    esk_manifest_items_fini(&deleting->items);
    free(deleting);
}

/* --- Deleting objects below the log start --- */

static enum esk_err delete_dropped(struct eski_archiver_job *job) {
    struct deleting *deleting = (struct deleting *)job;
    struct esk_manifest_items *items = &deleting->items;
    uint64_t *gone_offset = &deleting->entry.offset;
    enum esk_err err = ESK_OK;
    if (items->at[0].name.is_page) {
        const struct esk_manifest_item head = items->at[0];
        deleting->tried_offset = ESK_MIN(head.end_offset, deleting->due_offset);
        esk_manifest_items_fini(items);
        err = esk_remote_get_page(&job->location, &head, items, nullptr, &job->error);
        if (err == ESK_ERR_NOT_FOUND && head.end_offset <= deleting->due_offset) {
            /* The cluster from which this one was restored has deleted the manifest page. */
            *gone_offset = head.end_offset;
            return ESK_OK;
        }
    }
    size_t first = esk_manifest_items_find(items, *gone_offset);
    for (size_t i = first; i < items->count && i < first + DELETIONS_MAX && err == ESK_OK &&
                           !items->at[i].name.is_page;
         i++) {
        if (items->at[i].end_offset > deleting->due_offset) {
            *gone_offset = deleting->due_offset;
            break;
        }
        ESK_REACHED(TIER_DELETED);
        deleting->tried_offset = items->at[i].end_offset;
        err = delete_named(job, &items->at[i].name);
        *gone_offset = err == ESK_OK ? items->at[i].end_offset : *gone_offset;
    }
    return err;
}

/* A GONE entry covers all objects below its offset, so only the archiver remembers the deletions
 * beyond a failed one. */
static void complete_dropped(struct eski_archiver_job *job, struct esk_partition *partition) {
    struct deleting *deleting = (struct deleting *)job;
    bool is_first =
        partition != nullptr && deleting->start_offset == eski_manifest_of(partition)->gone_offset;
    uint64_t offset = job->err == ESK_OK ? deleting->entry.offset : deleting->tried_offset;
    if (partition != nullptr && (job->err != ESK_OK || !is_first)) {
        job->archiver->passed_offset = ESK_MAX(job->archiver->passed_offset, offset);
    }
    end_deleting(deleting, partition, is_first && deleting->entry.offset > deleting->start_offset);
}

/* Returns where the deletions continue: past the failed ones if more objects are due there, and
 * otherwise at the first failed one. Once a day, all objects after that one are tried again. */
static uint64_t next_deletion_offset(struct eski_archiver *archiver,
                                     const struct esk_manifest *manifest, uint64_t due_offset) {
    uint64_t now_ns = esk_monotonic_ns(archiver->tier->platform);
    if (archiver->passed_offset <= manifest->gone_offset) {
        archiver->passed_since_ns = now_ns;
    } else if (archiver->passed_offset < due_offset &&
               esk_manifest_item_at(manifest, archiver->passed_offset) != nullptr) {
        return archiver->passed_offset;
    } else if ((now_ns - archiver->passed_since_ns) / ESK_NS_PER_MS >
               archiver->tier->options.delete_delay_ms) {
        archiver->passed_since_ns = now_ns;
        archiver->passed_offset = manifest->gone_offset + 1;
    }
    return manifest->gone_offset;
}

void eski_archiver_task_delete(struct eski_archiver *archiver, struct esk_partition *partition) {
    const struct esk_manifest *manifest = eski_manifest_of(partition);
    uint64_t due_offset = ESK_MUTATED(TIER_DELETED_AT_ONCE) ? partition->log_start : 0;
    for (size_t i = 0; i < manifest->mark_count && has_waited(archiver, manifest->marks[i].time_ms);
         i++) {
        due_offset = manifest->marks[i].offset;
    }
    if (due_offset <= manifest->gone_offset || manifest->items.count == 0) {
        archiver->passed_offset = 0;
        return;
    }
    if (!obtain_claim(archiver)) {
        return;
    }
    ESK_ASSERT(due_offset <= partition->log_start);
    uint64_t start_offset = next_deletion_offset(archiver, manifest, due_offset);
    size_t first = start_offset > manifest->gone_offset
                       ? esk_manifest_items_find(&manifest->items, start_offset)
                       : 0;
    struct deleting *deleting = esk_alloc(sizeof(*deleting));
    *deleting = (struct deleting){
        .job = {.work = delete_dropped, .complete = complete_dropped},
        .start_offset = start_offset,
        .due_offset = due_offset,
        .entry = {.verb = ESK_MANIFEST_GONE, .offset = start_offset},
    };
    esk_manifest_items_append(&deleting->items, manifest->items.at + first,
                              ESK_MIN(manifest->items.count - first, DELETIONS_MAX));
    eski_archiver_start_job(archiver, &deleting->job, nullptr);
}

/* --- Deleting orphans, the objects of abandoned uploads --- */

static enum esk_err delete_orphans(struct eski_archiver_job *job) {
    struct deleting *deleting = (struct deleting *)job;
    enum esk_err err = ESK_OK;
    for (size_t i = 0; i < deleting->entry.name_count && err == ESK_OK; i++) {
        err = delete_named(job, &deleting->entry.names[i]);
        deleting->orphan_count += err == ESK_OK;
    }
    return err;
}

static void complete_orphans(struct eski_archiver_job *job, struct esk_partition *partition) {
    struct deleting *deleting = (struct deleting *)job;
    job->archiver->next_orphan += job->err != ESK_OK;
    deleting->entry.name_count = deleting->orphan_count;
    end_deleting(deleting, partition, deleting->orphan_count > 0);
}

/* Returns whether the manifest refers readers to this object or manifest page. */
static bool is_listed(const struct esk_manifest *manifest, const struct esk_remote_name *name) {
    size_t at = esk_manifest_items_find(&manifest->items, name->base_offset);
    return at < manifest->items.count && manifest->items.at[at].name.id == name->id &&
           manifest->items.at[at].name.base_offset == name->base_offset &&
           manifest->items.at[at].name.is_page == name->is_page;
}

void eski_archiver_task_sweep(struct eski_archiver *archiver, struct esk_partition *partition) {
    const struct esk_manifest *manifest = eski_manifest_of(partition);
    if (manifest->orphan_count == 0 || manifest->is_borrowed) {
        return;
    }
    struct esk_manifest_entry swept = {.verb = ESK_MANIFEST_SWEPT};
    int64_t horizon_ms =
        esk_tier_horizon_ms(archiver->tier, archiver->tier->options.delete_delay_ms);
    /* An older copy of the manifest may list the objects of a hole. */
    const bool is_copy_current = archiver->copied.time_ns > 0 && !archiver->copied.is_outdated;
    size_t first = archiver->next_orphan;
    for (size_t i = 0; i < manifest->orphan_count && swept.name_count < ESK_MANIFEST_BEGUN_MAX;
         i++) {
        size_t at = (first + i) % manifest->orphan_count;
        const int64_t deleted_ms = manifest->orphans[at].deleted_ms;
        if (deleted_ms == 0 || (deleted_ms <= horizon_ms && is_copy_current)) {
            ESK_ASSERT(!is_listed(manifest, &manifest->orphans[at].name));
            archiver->next_orphan = swept.name_count == 0 ? at : archiver->next_orphan;
            swept.names[swept.name_count++] = manifest->orphans[at].name;
        }
    }
    if (swept.name_count > 0 && obtain_claim(archiver)) {
        struct deleting *deleting = esk_alloc(sizeof(*deleting));
        *deleting = (struct deleting){.job = {.work = delete_orphans, .complete = complete_orphans},
                                      .entry = swept};
        eski_archiver_start_job(archiver, &deleting->job, nullptr);
    }
}
