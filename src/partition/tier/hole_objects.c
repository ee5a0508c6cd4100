/* SPDX-License-Identifier: Apache-2.0 */
/* Drops the objects that lie in a hole (partition/holes.h) from the manifest. They become orphans,
 * which are deleted after the usual delay. A manifest page cannot change, so a page that lists such
 * an object is first replaced by its objects. */
#include "partition/tier/archiver_private.h"

#include <stdlib.h>

struct unfolding {
    struct eski_archiver_job job;
    struct esk_manifest_item page;
    struct esk_manifest_items objects;
};

static uint64_t offsets_in_holes(const struct esk_partition *partition,
                                 const struct esk_manifest_item *item) {
    return esk_offset_set_count_in(&partition->producers.holes, item->name.base_offset,
                                   item->end_offset);
}

static bool lies_in_hole(const struct esk_partition *partition,
                         const struct esk_manifest_item *item) {
    return item->end_offset > partition->log_start &&
           esk_offset_set_covers(&partition->producers.holes,
                                 ESK_MAX(item->name.base_offset, partition->log_start),
                                 item->end_offset);
}

static void submit_change(struct eski_archiver *archiver, struct esk_partition *partition,
                          struct esk_manifest_entry entry) {
    entry.time_ms = esk_tier_stamp_ms(archiver->tier);
    archiver->copied.is_outdated = true;
    eski_archiver_submit(archiver, partition, entry, nullptr);
}

static enum esk_err load_page(struct eski_archiver_job *job) {
    struct unfolding *unfolding = (struct unfolding *)job;
    return esk_remote_get_page(&job->location, &unfolding->page, &unfolding->objects, nullptr,
                               &job->error);
}

static void unfold(struct eski_archiver_job *job, struct esk_partition *partition) {
    struct unfolding *unfolding = (struct unfolding *)job;
    bool is_worthwhile = partition != nullptr && job->err == ESK_ERR_NOT_FOUND &&
                         lies_in_hole(partition, &unfolding->page);
    for (size_t i = 0; partition != nullptr && i < unfolding->objects.count; i++) {
        is_worthwhile |= lies_in_hole(partition, &unfolding->objects.at[i]);
    }
    if (is_worthwhile) {
        ESK_CLEANUP(esk_buffer_fini) struct esk_buffer bytes = {0};
        esk_manifest_items_serde(&(struct esk_serde){.out = &bytes}, &unfolding->objects);
        submit_change(job->archiver, partition,
                      (struct esk_manifest_entry){.verb = ESK_MANIFEST_UNFOLDED,
                                                  .names = {unfolding->page.name},
                                                  .name_count = 1,
                                                  .bytes = esk_buffer_slice(&bytes)});
    } else if (partition != nullptr && job->err == ESK_OK) {
        esk_u64_map_put(&job->archiver->kept_pages, unfolding->page.name.id,
                        (void *)(uintptr_t)offsets_in_holes(partition, &unfolding->page));
    }
    esk_manifest_items_fini(&unfolding->objects);
    free(unfolding);
}

void eski_archiver_task_drop(struct eski_archiver *archiver, struct esk_partition *partition) {
    const struct esk_manifest *manifest = eski_manifest_of(partition);
    const struct esk_manifest_items *items = &manifest->items;
    const struct esk_manifest_item *page = nullptr;
    struct esk_manifest_entry dropped = {.verb = ESK_MANIFEST_DROPPED};
    if (partition->producers.holes.count == 0 || manifest->is_borrowed ||
        manifest->orphan_count >= ESK_MANIFEST_ORPHANS_MAX / 4 * 3) {
        return;
    }
    for (size_t i = 0; i < items->count && dropped.name_count < ESK_MANIFEST_BEGUN_MAX; i++) {
        const struct esk_manifest_item *item = &items->at[i];
        if (!item->name.is_page && lies_in_hole(partition, item)) {
            dropped.names[dropped.name_count++] = item->name;
        } else if (item->name.is_page && page == nullptr &&
                   offsets_in_holes(partition, item) >
                       (uintptr_t)esk_u64_map_get(&archiver->kept_pages, item->name.id)) {
            page = item;
        }
    }
    if (dropped.name_count > 0) {
        submit_change(archiver, partition, dropped);
    } else if (page != nullptr) {
        struct unfolding *unfolding = esk_alloc(sizeof(*unfolding));
        *unfolding =
            (struct unfolding){.job = {.work = load_page, .complete = unfold}, .page = *page};
        eski_archiver_start_job(archiver, &unfolding->job, nullptr);
    }
}
