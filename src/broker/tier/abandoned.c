/* SPDX-License-Identifier: Apache-2.0 */
/* Finds a partition's record objects that are in the store but not in its manifest. A partition
 * that was lost, or recovered from an older state, leaves such objects.
 *
 * A name is in the manifest from before its object exists until the object is deleted. The store is
 * therefore listed before the manifest is read, so that a concurrent upload is not reported. */
#include "broker/tier/tier_manager_private.h"

#include "broker/tier/manifest_rebuild.h"
#include "tier/transfer.h"

#include <inttypes.h>
#include <stdlib.h>

/* The most abandoned objects that a response names. The rest are only counted. */
#define NAMED_MAX 100

struct search {
    struct esk_tier_operation *operation;
    struct esk_remote_location location;
    /* The objects in the store, as a sorted array of struct esk_remote_path. */
    struct esk_buffer stored;
    bool *is_known; /* For each path in `stored`, whether the manifest accounts for that object. */
};

static size_t stored_count(const struct search *search) {
    return search->stored.size / sizeof(struct esk_remote_path);
}

static int compare_paths(const void *a, const void *b) {
    return strcmp(a, b);
}

/* Lists the partition's objects under this cluster and its ancestors. Ancestors are skipped until a
 * restore is adopted, because they may still be uploading. */
static enum esk_err list_store(struct eski_tier_manager *tier_manager, struct search *search) {
    struct eski_catalogue_view catalogue_view = eski_tier_manager_view(tier_manager);
    size_t count = esk_tier_state_cluster_count(&catalogue_view.tier_state);
    struct esk_buffer names = {0};
    enum esk_err err = ESK_OK;
    count = catalogue_view.tier_state.phase != ESK_TIER_STATE_OWN && count > 1 ? 1 : count;
    for (size_t i = 0; i < count && err == ESK_OK; i++) {
        struct esk_remote_path prefix = esk_remote_topic_path(
            esk_tier_state_cluster(&catalogue_view.tier_state, i), search->location.owner.topic);
        esk_remote_path_append(&prefix, "%" PRIu32 "/", search->location.owner.partition);
        err = esk_tier_list_all(tier_manager->tier, prefix.text, &names, &search->operation->error);
        err = esk_tier_unless_ancestor_is_gone(tier_manager->tier, &catalogue_view.tier_state, i,
                                               err);
        esk_buffer_append(&search->stored, names.data, names.size);
    }
    if (stored_count(search) > 0) {
        qsort(search->stored.data, stored_count(search), sizeof(struct esk_remote_path),
              compare_paths);
    }
    esk_buffer_fini(&names);
    eski_catalogue_view_fini(&catalogue_view);
    return err == ESK_OK ? ESK_OK : ESK_ERR_COLD_STORAGE;
}

static void mark_known(struct search *search, const struct esk_remote_name *name) {
    const struct esk_remote_path path = esk_remote_path(&search->location.owner, name);
    const struct esk_remote_path *all = (const void *)search->stored.data;
    const struct esk_remote_path *found =
        bsearch(&path, all, stored_count(search), sizeof(path), compare_paths);
    if (found != nullptr) {
        search->is_known[found - all] = true;
    }
}

/* Marks the objects whose first offset, taken from the name, is in [first, end). */
static void mark_range_known(struct search *search, uint64_t first, uint64_t end) {
    const struct esk_remote_path *all = (const void *)search->stored.data;
    for (size_t i = 0; i < stored_count(search); i++) {
        uint64_t offset = strtoull(strrchr(all[i].text, '/') + 1, nullptr, 10);
        search->is_known[i] |= offset >= first && offset < end;
    }
}

/* Marks as known the objects that a manifest page lists. A page is an object that holds older
 * manifest items. An unreadable page is already reported as a fault, so its whole offset range is
 * marked. */
static void mark_page_known(struct search *search, const struct esk_manifest_item *head) {
    struct esk_manifest_items objects = {0};
    struct esk_error error;
    if (esk_remote_get_page(&search->location, head, &objects, nullptr, &error) != ESK_OK) {
        mark_range_known(search, head->name.base_offset, head->end_offset);
    }
    for (size_t i = 0; i < objects.count; i++) {
        mark_known(search, &objects.at[i].name);
    }
    esk_manifest_items_fini(&objects);
}

static void mark_manifest_known(struct search *search, const struct esk_manifest *manifest) {
    /* Objects below gone_offset are not reported: they were deleted since the listing, or are
     * orphans of abandoned uploads. */
    mark_range_known(search, 0, manifest->gone_offset);
    for (size_t i = 0; i < manifest->items.count; i++) {
        if (manifest->items.at[i].name.is_page) {
            mark_page_known(search, &manifest->items.at[i]);
        } else {
            mark_known(search, &manifest->items.at[i].name);
        }
    }
    for (size_t i = 0; i < manifest->begun_count; i++) {
        mark_known(search, &manifest->begun[i]);
    }
    for (size_t i = 0; i < manifest->orphan_count; i++) {
        mark_known(search, &manifest->orphans[i].name);
    }
}

static void report_unknown(const struct search *search) {
    struct esk_tier_operation *operation = search->operation;
    const struct esk_remote_path *all = (const void *)search->stored.data;
    for (size_t i = 0; i < stored_count(search); i++) {
        const char *ending = strrchr(all[i].text, '.');
        if (!search->is_known[i] && ending != nullptr && strcmp(ending, ".records") == 0 &&
            operation->abandoned_count++ < NAMED_MAX) {
            esk_buffer_append(&operation->abandoned, &all[i], sizeof(all[i]));
        }
    }
}

enum esk_err eski_tier_find_abandoned(struct eski_tier_manager *tier_manager,
                                      struct esk_tier_operation *operation,
                                      const struct esk_remote_owner *owner, uint64_t group_id) {
    struct search search = {.operation = operation,
                            .location = {tier_manager->tier, *owner,
                                         &tier_manager->shard0->broker->storage, group_id,
                                         nullptr}};
    struct eski_tier_rpc rpc = {.rpc = {.group_id = group_id, .arena = &operation->arena},
                                .request = ESKI_TIER_RPC_MANIFEST};
    struct esk_uploaded_manifest copy = {0};
    enum esk_err err = list_store(tier_manager, &search);
    if (err == ESK_OK && stored_count(&search) > 0) {
        err = eski_tier_manager_call(tier_manager, &rpc, &operation->error);
    }
    search.is_known = esk_alloc_zeroed(stored_count(&search) + 1, sizeof(bool));
    if (err == ESK_OK && rpc.answer.size > 0 &&
        (err = esk_uploaded_manifest_decode(rpc.answer, &copy, &operation->error)) == ESK_OK) {
        mark_manifest_known(&search, copy.manifest);
        esk_manifest_destroy(copy.manifest);
    }
    if (err == ESK_OK) {
        report_unknown(&search);
    }
    free(search.is_known);
    esk_buffer_fini(&search.stored);
    return err;
}
