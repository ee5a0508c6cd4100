/* SPDX-License-Identifier: Apache-2.0 */
/* Applies log entries to a partition's manifest, and answers queries about it. */
#include "tier/manifest.h"

#include "base/assert.h"
#include "base/min_max.h"
#include "base/mutation.h"
#include "tier/object.h"

#include <stdlib.h>

void esk_manifest_destroy(struct esk_manifest *manifest) {
    if (manifest != nullptr) {
        esk_manifest_items_fini(&manifest->items);
        esk_manifest_items_fini(&manifest->open_page);
        free(manifest->orphans);
        free(manifest);
    }
}

uint64_t esk_manifest_restorable_offset(const struct esk_manifest *manifest) {
    return ESK_MAX(manifest->listed_offset, manifest->copied_offset);
}

const struct esk_manifest_item *esk_manifest_item_at(const struct esk_manifest *manifest,
                                                     uint64_t offset) {
    const struct esk_manifest_items *open = &manifest->open_page;
    size_t position = esk_manifest_items_find(&manifest->items, offset);
    if (position == manifest->items.count) {
        return nullptr;
    }
    const struct esk_manifest_item *item = &manifest->items.at[position];
    bool is_open = open->count > 0 && open->at[open->count - 1].end_offset == item->end_offset;
    return is_open ? &open->at[esk_manifest_items_find(open, offset)] : item;
}

static bool knows_item(const struct esk_manifest *manifest, const struct esk_manifest_item *item) {
    if (manifest == nullptr) {
        return false;
    }
    const struct esk_manifest_item *found = esk_manifest_item_at(manifest, item->end_offset - 1);
    if (item->end_offset <= manifest->gone_offset) {
        return true;
    }
    return found != nullptr && found->name.base_offset < item->end_offset &&
           (found->name.is_page || item->name.is_page || found->name.id == item->name.id);
}

const struct esk_manifest_item *esk_manifest_first_unknown(const struct esk_uploaded_manifest *copy,
                                                           const struct esk_manifest *other) {
    const struct esk_manifest_items *items = &copy->manifest->items;
    size_t known = esk_manifest_items_find(items, copy->start_offset);
    while (known < items->count && knows_item(other, &items->at[known])) {
        known++;
    }
    return known < items->count ? &items->at[known] : nullptr;
}

void esk_manifest_sum(const struct esk_manifest *manifest, uint64_t offset, uint64_t *batch_bytes,
                      uint64_t *object_count) {
    const struct esk_manifest_items *items = &manifest->items, *open = &manifest->open_page;
    size_t first = esk_manifest_items_find(items, offset);
    *batch_bytes = *object_count = 0;
    for (size_t i = first; i < items->count; i++) {
        *batch_bytes += items->at[i].batch_bytes;
        *object_count += items->at[i].object_count;
    }
    if (first < items->count && esk_manifest_item_at(manifest, offset) != &items->at[first]) {
        for (size_t i = 0; open->at[i].end_offset <= offset; i++) {
            *batch_bytes -= open->at[i].batch_bytes;
            *object_count -= 1;
        }
    }
}

size_t esk_manifest_aborted_count(struct esk_slice aborted) {
    return aborted.size / ESK_OBJECT_ABORTED_BYTES;
}

struct esk_aborted_range esk_manifest_aborted_at(struct esk_slice aborted, size_t position) {
    const uint8_t *at = aborted.data + position * ESK_OBJECT_ABORTED_BYTES;
    return (struct esk_aborted_range){esk_load_u64(at), esk_load_u64(at + 8), esk_load_u64(at + 16),
                                      esk_load_u64(at + 24)};
}

/* --- Applying log entries to the manifest --- */

static void remove_orphan(struct esk_manifest *manifest, size_t position) {
    memmove(manifest->orphans + position, manifest->orphans + position + 1,
            (--manifest->orphan_count - position) * sizeof(*manifest->orphans));
}

static void give_up(struct esk_manifest *manifest, const struct esk_remote_name *name) {
    if (manifest->orphan_count >= ESK_MANIFEST_ORPHANS_MAX) {
        remove_orphan(manifest, 0);
    }
    manifest->orphans =
        esk_realloc(manifest->orphans, ++manifest->orphan_count * sizeof(*manifest->orphans));
    manifest->orphans[manifest->orphan_count - 1] = (struct esk_manifest_orphan){.name = *name};
}

static void apply_begin(struct esk_manifest *manifest, const struct esk_manifest_entry *entry) {
    for (size_t i = 0; i < manifest->begun_count; i++) {
        ESK_REACHED(TIER_GIVEN_UP);
        give_up(manifest, &manifest->begun[i]);
    }
    memcpy(manifest->begun, entry->names, sizeof(manifest->begun));
    manifest->begun_count = entry->name_count;
    manifest->owner = entry->owner;
    manifest->end_offset = ESK_MAX(entry->offset, manifest->end_offset);
}

/* Replaces the objects of a manifest page with the page's summary `head`.
 * Returns false if the summary does not match them. */
static bool fold_page(struct esk_manifest *manifest, const struct esk_manifest_item *head) {
    struct esk_manifest_items *items = &manifest->items;
    size_t first = esk_manifest_items_find(items, head->name.base_offset);
    if (head->object_count == 0 || head->object_count > items->count - first ||
        items->at[first].name.is_page ||
        items->at[first].name.base_offset != head->name.base_offset ||
        items->at[first + head->object_count - 1].end_offset != head->end_offset) {
        return false;
    }
    ESK_REACHED(TIER_PAGE);
    items->at[first] = *head;
    esk_manifest_items_remove(items, first + 1, head->object_count - 1);
    return true;
}

static void apply_done(struct esk_manifest *manifest, const struct esk_manifest_item *item) {
    size_t position = 0;
    while (position < manifest->begun_count && manifest->begun[position].id != item->name.id) {
        position++;
    }
    if (position == manifest->begun_count) {
        return; /* The upload was abandoned, and its object may be deleted. */
    }
    manifest->begun[position] = manifest->begun[--manifest->begun_count];
    if (!item->name.is_page &&
        (item->name.base_offset == manifest->end_offset || ESK_MUTATED(TIER_DONE_ANYWHERE))) {
        esk_manifest_items_append(&manifest->items, item, 1);
        manifest->end_offset = item->end_offset;
    } else if (!item->name.is_page || !fold_page(manifest, item)) {
        give_up(manifest, &item->name);
    }
}

static void remove_first_mark(struct esk_manifest *manifest) {
    memmove(manifest->marks, manifest->marks + 1,
            --manifest->mark_count * sizeof(manifest->marks[0]));
}

static void apply_gone(struct esk_manifest *manifest, uint64_t offset) {
    size_t count = esk_manifest_items_find(&manifest->items, offset);
    for (size_t i = 0; i < count; i++) {
        if (manifest->items.at[i].name.is_page) {
            give_up(manifest, &manifest->items.at[i].name);
        }
    }
    esk_manifest_items_remove(&manifest->items, 0, count);
    manifest->gone_offset = ESK_MAX(offset, manifest->gone_offset);
    while (manifest->mark_count > 0 && manifest->marks[0].offset <= offset) {
        remove_first_mark(manifest);
    }
}

static void apply_swept(struct esk_manifest *manifest, uint64_t id, int64_t time_ms) {
    for (size_t i = manifest->orphan_count; i-- > 0;) {
        struct esk_manifest_orphan *orphan = &manifest->orphans[i];
        if (orphan->name.id == id && (orphan->deleted_ms != 0 || ESK_MUTATED(TIER_SWEPT_ONCE))) {
            remove_orphan(manifest, i);
        } else if (orphan->name.id == id) {
            orphan->deleted_ms = time_ms;
        }
    }
}

/* Replaces the named item, if the manifest still has it, with `objects`, which may be none. */
static void drop_item(struct esk_manifest *manifest, const struct esk_remote_name *name,
                      const struct esk_manifest_items *objects, int64_t time_ms) {
    struct esk_manifest_items *items = &manifest->items;
    const size_t at = esk_manifest_items_find(items, name->base_offset);
    if (at == items->count || items->at[at].name.id != name->id) {
        return;
    }
    esk_manifest_items_remove(items, at, 1);
    if (objects->count > 0) {
        const size_t later_count = items->count - at;
        esk_manifest_items_append(items, objects->at, objects->count);
        memmove(items->at + at + objects->count, items->at + at, later_count * sizeof(*items->at));
        memcpy(items->at + at, objects->at, objects->count * sizeof(*items->at));
    }
    give_up(manifest, name);
    manifest->orphans[manifest->orphan_count - 1].deleted_ms = time_ms;
}

static void apply_dropped(struct esk_manifest *manifest, const struct esk_manifest_entry *entry) {
    struct esk_serde serde = {.in = esk_reader(entry->bytes)};
    struct esk_manifest_items objects = {0};
    if (entry->verb == ESK_MANIFEST_UNFOLDED) {
        esk_manifest_items_serde(&serde, &objects);
        esk_manifest_items_fini(&manifest->open_page);
    }
    for (size_t i = 0; i < entry->name_count && !serde.in.failed; i++) {
        drop_item(manifest, &entry->names[i], &objects, entry->time_ms);
    }
    esk_manifest_items_fini(&objects);
}

static void apply_forgotten(struct esk_manifest *manifest) {
    esk_manifest_items_fini(&manifest->items);
    esk_manifest_items_fini(&manifest->open_page);
    manifest->begun_count = manifest->mark_count = manifest->orphan_count = 0;
    manifest->end_offset = manifest->released_offset;
    manifest->listed_offset = manifest->copied_offset = 0;
    manifest->is_borrowed = false;
}

void esk_manifest_apply(struct esk_manifest *manifest, const struct esk_manifest_entry *entry) {
    switch (entry->verb) {
    case ESK_MANIFEST_BEGIN:
        apply_begin(manifest, entry);
        break;
    case ESK_MANIFEST_DONE:
        apply_done(manifest, &entry->item);
        break;
    case ESK_MANIFEST_RELEASED:
        if (entry->offset > manifest->released_offset && entry->offset <= manifest->end_offset) {
            manifest->released_offset = entry->offset;
        }
        break;
    case ESK_MANIFEST_LISTED:
        if (entry->offset > manifest->listed_offset && entry->offset <= manifest->end_offset) {
            manifest->listed_offset = entry->offset;
        }
        break;
    case ESK_MANIFEST_COPIED:
        if (manifest->mark_count == ESK_MANIFEST_MARKS_MAX) {
            /* The next mark has at least the same offset, so dropping this one only delays
             * deletions. */
            remove_first_mark(manifest);
        }
        manifest->marks[manifest->mark_count++] =
            (struct esk_manifest_mark){entry->offset, entry->time_ms};
        break;
    case ESK_MANIFEST_GONE:
        apply_gone(manifest, entry->offset);
        break;
    case ESK_MANIFEST_SWEPT:
        for (size_t i = 0; i < entry->name_count; i++) {
            apply_swept(manifest, entry->names[i].id, entry->time_ms);
        }
        break;
    case ESK_MANIFEST_DROPPED:
    case ESK_MANIFEST_UNFOLDED:
        apply_dropped(manifest, entry);
        break;
    case ESK_MANIFEST_ADOPTED:
        manifest->is_borrowed = false;
        break;
    case ESK_MANIFEST_FORGOTTEN:
        if (entry->offset == manifest->released_offset) {
            apply_forgotten(manifest);
        }
        break;
    case ESK_MANIFEST_ABORTED:
    case ESK_MANIFEST_RESTORED:
        break;
    }
}

/* Unfinished uploads are dropped from the manifest without becoming orphans, so they are never
 * deleted. They may have completed, and may hold the only records after the copy's end. */
enum esk_err esk_manifest_inherit(struct esk_uploaded_manifest *copy, uint64_t resume_offset,
                                  struct esk_error *error) {
    struct esk_manifest *manifest = copy->manifest;
    uint64_t end = ESK_MAX(manifest->end_offset, copy->start_offset);
    ESK_ASSERT(resume_offset >= end);
    end = ESK_MUTATED(TIER_RESTORE_WITHOUT_GAP) ? end + 1 : resume_offset;
    manifest->end_offset = manifest->released_offset = manifest->restored_offset = end;
    manifest->is_borrowed = manifest->items.count + manifest->orphan_count > 0;
    manifest->index = manifest->begun_count = manifest->mark_count = 0;
    if (esk_manifest_item_at(manifest, copy->start_offset) == nullptr) {
        copy->start_offset = end;
    }
    return end < ESK_MANIFEST_OFFSET_MAX / 2
               ? ESK_OK
               : esk_fail(error, ESK_ERR_CORRUPT,
                          "the offsets of a tiered storage manifest are too large");
}
