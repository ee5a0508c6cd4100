/* SPDX-License-Identifier: Apache-2.0 */
/* The step of a verify that checks what a restore would find of a partition: the stored catalogue
 * must list the partition, and the stored manifest its objects. */
#include "broker/tier/manifest_rebuild.h"
#include "broker/tier/tier_manager_private.h"

#include <stdlib.h>

/* Reports that the records from `offset` on depend on the faulty copy at `path`. */
static void add_fault(struct esk_tier_operation *operation, const struct esk_uploaded_manifest *own,
                      uint64_t offset, struct esk_remote_path path, const char *fault) {
    const struct esk_manifest_items *items = &own->manifest->items;
    struct esk_tier_fault row = {.object.path = path};
    row.object.item.name.base_offset = ESK_MAX(offset, own->start_offset);
    row.object.item.end_offset = items->at[items->count - 1].end_offset;
    esk_error_set(&row.error, ESK_ERR_CORRUPT,
                  "a restore would not find these records, because %s %s; run esk tier check, and "
                  "restart the broker if that passes",
                  path.text, fault);
    esk_buffer_append(&operation->rows, &row, sizeof(row));
}

/* Says why a copy that was read with this outcome lacks records. Returns nullptr if the store
 * failed.
 */
static const char *fault_of(enum esk_err err) {
    return err == ESK_OK              ? "does not list them"
           : err == ESK_ERR_NOT_FOUND ? "is missing"
           : err == ESK_ERR_CORRUPT   ? "is damaged"
                                      : nullptr;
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
    const char *fault = fault_of(err);
    const struct esk_manifest_item *item = esk_manifest_first_unknown(own, stored.manifest);
    if (fault != nullptr && item != nullptr && !may_be_listed_soon(tier, own->manifest, item)) {
        add_fault(operation, own, item->name.base_offset,
                  esk_remote_manifest_path(catalogue_view->cluster, owner), fault);
    }
    esk_manifest_destroy(stored.manifest);
    esk_buffer_fini(&bytes);
    return fault != nullptr ? ESK_OK : err;
}

/* The catalogue may be large and each partition needs it, so a download serves for a tick. */
static bool was_just_listed(struct eski_tier_manager *tier_manager,
                            const struct esk_remote_owner *owner) {
    struct eski_listed *listed = atomic_exchange(&tier_manager->verified, nullptr), *none = nullptr;
    bool is_listed = owner->partition < eski_listed_count(listed, owner->topic);
    if (!atomic_compare_exchange_strong(&tier_manager->verified, &none, listed)) {
        free(listed);
    }
    return is_listed && esk_monotonic_ns(tier_manager->tier->platform) <
                            atomic_load(&tier_manager->verified_until_ns);
}

/* Until a new cluster has claimed the store, a restore would read its old cluster's catalogue. */
static struct esk_uuid last_uploader(const struct eski_catalogue_view *catalogue_view) {
    if (esk_tier_state_cluster_count(&catalogue_view->tier_state) == 0) {
        return catalogue_view->cluster;
    }
    return esk_tier_state_cluster(&catalogue_view->tier_state, 0);
}

/* A restored partition relies on the source's copy until it has uploaded objects of its own. */
static enum esk_err verify_catalogue(struct eski_tier_manager *tier_manager,
                                     const struct eski_catalogue_view *catalogue_view,
                                     struct esk_tier_operation *operation,
                                     const struct esk_uploaded_manifest *own) {
    struct esk_tier *tier = tier_manager->tier;
    const struct esk_manifest_items *items = &own->manifest->items;
    const struct esk_remote_owner *owner = &own->manifest->owner;
    if (was_just_listed(tier_manager, owner)) {
        return ESK_OK;
    }
    struct esk_uuid cluster = last_uploader(catalogue_view);
    struct eski_listed *listed;
    enum esk_err err = eski_listed_download(tier, cluster, &listed, &operation->error);
    uint32_t count = eski_listed_count(listed, owner->topic);
    free(atomic_exchange(&tier_manager->verified, listed));
    atomic_store(&tier_manager->verified_until_ns,
                 esk_monotonic_ns(tier->platform) + esk_tier_tick_ns(tier));
    if (count == 0 && esk_tier_state_cluster_count(&catalogue_view->tier_state) > 1 &&
        !esk_tier_same_uuid(items->at[items->count - 1].name.origin, catalogue_view->cluster)) {
        cluster = esk_tier_state_cluster(&catalogue_view->tier_state, 1);
        err = eski_listed_download(tier, cluster, &listed, &operation->error);
        count = eski_listed_count(listed, owner->topic);
        free(listed);
    }
    if (owner->partition >= count && fault_of(err) != nullptr) {
        add_fault(operation, own, 0, esk_remote_cluster_path(cluster, ESK_REMOTE_CATALOGUE),
                  fault_of(err));
    }
    return fault_of(err) != nullptr ? ESK_OK : err;
}

enum esk_err eski_tier_verify_restorable(struct eski_tier_manager *tier_manager,
                                         struct esk_tier_operation *operation,
                                         const struct esk_uploaded_manifest *own) {
    if (esk_manifest_item_at(own->manifest, own->start_offset) == nullptr) {
        return ESK_OK;
    }
    struct eski_catalogue_view catalogue_view = eski_tier_manager_view(tier_manager);
    enum esk_err err = verify_manifest(tier_manager->tier, &catalogue_view, operation, own);
    err = err ? err : verify_catalogue(tier_manager, &catalogue_view, operation, own);
    eski_catalogue_view_fini(&catalogue_view);
    return err;
}
