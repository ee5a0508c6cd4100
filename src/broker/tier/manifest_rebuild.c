/* SPDX-License-Identifier: Apache-2.0 */
/* Downloads a manifest's copy, and turns it into log entries for an empty partition. */
#include "broker/tier/manifest_rebuild.h"

#include "base/min_max.h"
#include "broker/tier/tier_manager_private.h"
#include "model/limits.h"
#include "model/record_batch.h"
#include "tier/object.h"

/* The most bytes of aborted transaction ranges in one entry. */
#define ABORTED_BYTES_MAX ((size_t)32768 * ESK_OBJECT_ABORTED_BYTES)

bool esk_tier_is_unclaimed(struct esk_tier *tier, struct esk_uuid cluster) {
    ESK_CLEANUP(esk_buffer_fini) struct esk_buffer claims = {0};
    return esk_tier_list(tier, esk_remote_cluster_path(cluster, ESK_STORE_CLAIMS).text, &claims,
                         &(struct esk_error){0}) == ESK_OK &&
           claims.size == 0;
}

enum esk_err esk_tier_absent_if_unclaimed(struct esk_tier *tier, struct esk_uuid cluster,
                                          enum esk_err err) {
    return err == ESK_ERR_UNAVAILABLE && esk_tier_is_unclaimed(tier, cluster) ? ESK_ERR_NOT_FOUND
                                                                              : err;
}

enum esk_err esk_tier_unless_ancestor_is_gone(struct esk_tier *tier,
                                              const struct esk_tier_state *tier_state,
                                              size_t number, enum esk_err err) {
    return number > 0 && err == ESK_ERR_UNAVAILABLE &&
                   esk_tier_is_unclaimed(tier, esk_tier_state_cluster(tier_state, number)) &&
                   !esk_tier_is_unclaimed(tier, esk_tier_state_cluster(tier_state, 0))
               ? ESK_OK
               : err;
}

/* A cluster that was started from another cluster's disk may be lost before it has uploaded every
 * manifest under its own prefix. The earlier cluster's manifest is then still valid. */
enum esk_err esk_manifest_fetch(struct esk_tier *tier, const struct esk_tier_state *tier_state,
                                const struct esk_remote_owner *owner, struct esk_buffer *bytes,
                                struct esk_uploaded_manifest *copy, struct esk_error *error) {
    enum esk_err err = ESK_ERR_NOT_FOUND;
    uint64_t serial;
    for (size_t i = 0; i < esk_tier_state_cluster_count(tier_state) && err == ESK_ERR_NOT_FOUND;
         i++) {
        const struct esk_uuid cluster = esk_tier_state_cluster(tier_state, i);
        err = esk_tier_get_manifest(tier, esk_remote_manifest_path(cluster, owner), &serial, bytes,
                                    error);
        /* An ancestor may have been deleted by hand, or have used another store. */
        err = i > 0 ? esk_tier_absent_if_unclaimed(tier, cluster, err) : err;
    }
    return err ? err : esk_uploaded_manifest_decode(esk_buffer_slice(bytes), copy, error);
}

void esk_manifest_describe(const struct esk_uploaded_manifest *copy,
                           struct esk_recovered_log *log) {
    uint64_t end = copy->manifest->end_offset;
    log->end_offset = ESK_MAX(end, copy->start_offset);
    log->start_offset = esk_manifest_item_at(copy->manifest, copy->start_offset) != nullptr
                            ? copy->start_offset
                            : log->end_offset;
    const struct esk_manifest_items *items = &copy->manifest->items;
    if (items->count > 0) {
        log->highest_epoch = ESK_MAX(log->highest_epoch, items->at[items->count - 1].last_epoch);
    }
    size_t count = esk_manifest_aborted_count(copy->aborted);
    log->markers_end_offset =
        count > 0 ? esk_manifest_aborted_at(copy->aborted, count - 1).marker_offset + 1 : 0;
}

bool esk_manifest_item_has_records(const struct esk_manifest_item *item) {
    return item->batch_bytes > ESK_BATCH_HEADER_BYTES;
}

void esk_manifest_find_gaps(const struct esk_manifest *manifest, struct esk_offset_set *gaps) {
    uint64_t at = 0;
    for (size_t i = 0; i < manifest->items.count; i++) {
        const struct esk_manifest_item *item = &manifest->items.at[i];
        if (esk_manifest_item_has_records(item)) {
            esk_offset_set_add(gaps, at, item->name.base_offset);
            at = item->end_offset;
        }
    }
    esk_offset_set_add(gaps, at, manifest->end_offset);
}

enum esk_err esk_manifest_entries(struct esk_uploaded_manifest copy,
                                  enum esk_err (*submit)(void *context, struct esk_block *payload),
                                  void *context, struct esk_error *error) {
    enum esk_err err = ESK_OK;
    struct esk_reader aborted = esk_reader(copy.aborted);
    for (size_t left; err == ESK_OK && (left = esk_reader_left(&aborted)) > 0;) {
        struct esk_manifest_entry entry = {
            .verb = ESK_MANIFEST_ABORTED,
            .bytes = esk_read_bytes(&aborted, ESK_MIN(left, ABORTED_BYTES_MAX))};
        err = submit(context, esk_manifest_entry_encode(&entry));
    }
    struct esk_buffer bytes = {0};
    copy.aborted.size = 0;
    esk_uploaded_manifest_encode(&copy, &bytes);
    struct esk_manifest_entry entry = {.verb = ESK_MANIFEST_RESTORED,
                                       .bytes = esk_buffer_slice(&bytes)};
    if (err == ESK_OK && bytes.size > ESK_ENTRY_BYTES_MAX / 2) {
        err = esk_fail(error, ESK_ERR_TOO_LARGE,
                       "the partition's manifest is too long for one log entry");
    }
    err = err ? err : submit(context, esk_manifest_entry_encode(&entry));
    esk_buffer_fini(&bytes);
    return err;
}
