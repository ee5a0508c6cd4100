/* SPDX-License-Identifier: Apache-2.0 */
/* Compares a manifest with a listing of the store, which takes far fewer requests than a read of
 * each object. Only an object that the listing lacks is read, in case the listing is out of date.
 */
#include "tier/lost_objects.h"

#include <stdlib.h>

struct search {
    const struct esk_remote_location *location;
    struct esk_offset_range range;
    struct esk_offset_set *lost;
    struct esk_remote_path prefix; /* Each cluster that has uploaded objects has its own. */
    struct esk_buffer names;       /* The sorted struct esk_remote_path below that prefix. */
    struct esk_error *error;
};

static int compare_paths(const void *a, const void *b) {
    return strcmp(a, b);
}

static enum esk_err find_object(struct search *search, const struct esk_manifest_item *item) {
    const struct esk_remote_path path = esk_remote_path(&search->location->owner, &item->name);
    struct esk_remote_path prefix = path;
    strrchr(prefix.text, '/')[1] = '\0';
    if (strcmp(prefix.text, search->prefix.text) != 0) {
        search->prefix = prefix;
        enum esk_err err =
            esk_tier_list_all(search->location->tier, prefix.text, &search->names, search->error);
        if (err != ESK_OK) {
            return search->error->code = ESK_ERR_COLD_STORAGE;
        }
        esk_buffer_append(&search->names, &prefix, sizeof(prefix)); /* The list is never empty. */
        qsort(search->names.data, search->names.size / sizeof(path), sizeof(path), compare_paths);
    }
    const bool reads_all = false;
    return bsearch(&path, search->names.data, search->names.size / sizeof(path), sizeof(path),
                   compare_paths) != nullptr
               ? ESK_OK
               : esk_remote_verify(search->location, item, reads_all, search->error);
}

static enum esk_err remove_lost(struct search *search, struct esk_manifest_items *items) {
    struct esk_manifest_items kept = {};
    enum esk_err err = ESK_OK;
    for (size_t i = 0; i < items->count && err == ESK_OK; i++) {
        const struct esk_manifest_item *item = &items->at[i];
        const uint64_t first = item->name.base_offset, end = item->end_offset;
        const bool is_wanted = end > search->range.first && first < search->range.end;
        struct esk_manifest_items objects = {};
        if (is_wanted && item->name.is_page) {
            err = esk_remote_get_page(search->location, item, &objects, nullptr, search->error);
            err = err ? err : remove_lost(search, &objects);
        } else if (is_wanted) {
            err = find_object(search, item);
        }
        if (err == ESK_ERR_NOT_FOUND || err == ESK_ERR_CORRUPT) {
            esk_offset_set_add(search->lost, ESK_MAX(first, search->range.first),
                               ESK_MIN(end, search->range.end));
            err = ESK_OK;
        } else if (!is_wanted || esk_offset_set_count_in(search->lost, first, end) == 0) {
            esk_manifest_items_append(&kept, item, 1);
        } else if (objects.count > 0) {
            esk_manifest_items_append(&kept, objects.at, objects.count);
        }
        esk_manifest_items_fini(&objects);
    }
    esk_manifest_items_fini(err == ESK_OK ? items : &kept);
    *items = err == ESK_OK ? kept : *items;
    return err;
}

enum esk_err esk_remote_remove_lost(const struct esk_remote_location *location,
                                    struct esk_manifest_items *items, struct esk_offset_range range,
                                    struct esk_offset_set *lost, struct esk_error *error) {
    struct search search = {location, range, lost, .error = error};
    enum esk_err err = range.first < range.end ? remove_lost(&search, items) : ESK_OK;
    esk_buffer_fini(&search.names);
    return err;
}
