/* SPDX-License-Identifier: Apache-2.0 */
/* The step of a verify that checks what a restore would find of a partition: the store must have a
 * copy of the catalogue, and a copy of the manifest that lists the partition's objects. */
#include "broker/tier/manifest_rebuild.h"
#include "broker/tier/tier_manager_private.h"

/* Reports that the records from `offset` on depend on the faulty copy at `path`. */
static void add_fault(struct esk_tier_operation *operation, const struct esk_uploaded_manifest *own,
                      uint64_t offset, struct esk_remote_path path, const char *fault) {
    const struct esk_manifest_items *items = &own->manifest->items;
    struct esk_tier_fault row = {.object.path = path};
    row.object.item.name.base_offset = ESK_MAX(offset, own->start_offset);
    row.object.item.end_offset = items->at[items->count - 1].end_offset;
    esk_fail(&row.error, ESK_ERR_CORRUPT,
             "a restore would not find these records, because %s %s; run esk tier check, and "
             "restart the broker if that passes",
             path.text, fault);
    esk_buffer_append(&operation->rows, &row, sizeof(row));
}

/* Returns whether the object is so new that the manifest's upload may be under way. */
static bool may_be_listed_soon(const struct esk_tier *tier, const struct esk_manifest *manifest,
                               const struct esk_manifest_item *item) {
    uint64_t wait_ms = tier->options.interval_ms + tier->options.timeout_ms;
    return item->end_offset > manifest->released_offset &&
           atomic_load(&tier->failing_partitions) == 0 &&
           item->uploaded_ms > esk_wall_ms(tier->platform) - (int64_t)wait_ms;
}

static enum esk_err verify_manifest(struct esk_tier *tier,
                                    const struct eski_catalogue_view *catalogue_view,
                                    struct esk_tier_operation *operation,
                                    const struct esk_uploaded_manifest *own) {
    const struct esk_remote_owner *owner = &own->manifest->owner;
    struct esk_uploaded_manifest stored = {0};
    struct esk_buffer bytes = {0};
    enum esk_err err = esk_manifest_fetch(tier, &catalogue_view->tier_state, owner, &bytes, &stored,
                                          &operation->error);
    const char *fault = err == ESK_OK              ? "does not list them"
                        : err == ESK_ERR_NOT_FOUND ? "is missing"
                        : err == ESK_ERR_CORRUPT   ? "is damaged"
                                                   : NULL;
    const struct esk_manifest_item *item = esk_manifest_first_unknown(own, stored.manifest);
    if (fault != NULL && item != NULL && !may_be_listed_soon(tier, own->manifest, item)) {
        add_fault(operation, own, item->name.base_offset,
                  esk_remote_manifest_path(catalogue_view->cluster, owner), fault);
    }
    esk_manifest_destroy(stored.manifest);
    esk_buffer_fini(&bytes);
    return fault != NULL ? ESK_OK : err;
}

/* The catalogue is only listed, because it may be large and each partition needs it. A restored
 * cluster relies on an ancestor's copy until it has uploaded its own. */
static enum esk_err verify_catalogue(struct esk_tier *tier,
                                     const struct eski_catalogue_view *catalogue_view,
                                     struct esk_tier_operation *operation,
                                     const struct esk_uploaded_manifest *own) {
    const struct esk_tier_state *lineage = &catalogue_view->tier_state;
    struct esk_buffer names = {0};
    enum esk_err err = ESK_OK;
    for (size_t i = 0; i < eski_tier_state_cluster_count(lineage) && !err && names.size == 0; i++) {
        const struct esk_remote_path path =
            esk_remote_cluster_path(eski_tier_state_cluster(lineage, i), ESK_REMOTE_CATALOGUE);
        err = esk_tier_list(tier, path.text, &names, &operation->error);
    }
    if (err == ESK_OK && names.size == 0) {
        add_fault(operation, own, 0,
                  esk_remote_cluster_path(catalogue_view->cluster, ESK_REMOTE_CATALOGUE),
                  "is missing");
    }
    esk_buffer_fini(&names);
    return err;
}

enum esk_err eski_tier_verify_restorable(struct eski_tier_manager *tier_manager,
                                         struct esk_tier_operation *operation,
                                         const struct esk_uploaded_manifest *own) {
    if (esk_manifest_item_at(own->manifest, own->start_offset) == NULL) {
        return ESK_OK;
    }
    struct eski_catalogue_view catalogue_view = eski_tier_manager_view(tier_manager);
    enum esk_err err = verify_manifest(tier_manager->tier, &catalogue_view, operation, own);
    err = err ? err : verify_catalogue(tier_manager->tier, &catalogue_view, operation, own);
    eski_catalogue_view_fini(&catalogue_view);
    return err;
}
