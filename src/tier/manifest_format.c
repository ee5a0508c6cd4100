/* SPDX-License-Identifier: Apache-2.0 */
/* Encodes and decodes manifests and their log entries. See docs/internals/tiered-storage.md
 * and tests/golden. */
#include "tier/manifest.h"

#define VERSION 1
#define ORPHAN_BYTES_MIN 21

static void serde_bounded(struct esk_serde *serde, size_t *count, size_t most) {
    ESK_SERDE(serde, *count);
    if (!esk_serde_require(serde, *count <= most)) {
        *count = 0;
    }
}

static void serde_names(struct esk_serde *serde, struct esk_remote_name *names, size_t *count) {
    serde_bounded(serde, count, ESK_MANIFEST_BEGUN_MAX);
    for (size_t i = 0; i < *count; i++) {
        esk_remote_name_serde(serde, &names[i]);
    }
}

static void serde_owner(struct esk_serde *serde, struct esk_remote_owner *owner) {
    esk_serde_fixed(serde, owner->topic.bytes, ESK_UUID_BYTES);
    ESK_SERDE(serde, owner->partition);
}

static enum esk_err validate_decoded(const struct esk_serde *serde, bool is_known,
                                     struct esk_error *error) {
    if (!is_known) {
        return esk_fail(
            error, ESK_ERR_VERSION,
            "a tiered storage manifest was written by a newer release; upgrade this node");
    }
    return serde->in.failed
               ? esk_fail(error, ESK_ERR_CORRUPT, "a tiered storage manifest is malformed")
               : ESK_OK;
}

/* --- The encoding of a manifest's log entries --- */

/* Returns false if a newer release wrote the entry. */
static bool serde_entry(struct esk_serde *serde, struct esk_manifest_entry *entry) {
    uint64_t version = esk_serde_number(serde, VERSION);
    ESK_SERDE(serde, entry->verb);
    ESK_SERDE(serde, entry->offset);
    ESK_SERDE(serde, entry->time_ms);
    serde_names(serde, entry->names, &entry->name_count);
    if (entry->verb == ESK_MANIFEST_BEGIN) {
        serde_owner(serde, &entry->owner);
    } else if (entry->verb == ESK_MANIFEST_DONE) {
        esk_manifest_item_serde(serde, &entry->item);
    } else if (entry->verb == ESK_MANIFEST_RESTORED || entry->verb == ESK_MANIFEST_ABORTED ||
               entry->verb == ESK_MANIFEST_UNFOLDED) {
        esk_serde_view(serde, &entry->bytes);
    }
    return version <= VERSION && entry->verb <= ESK_MANIFEST_UNFOLDED;
}

struct esk_block *esk_manifest_entry_encode(struct esk_manifest_entry *entry) {
    ESK_CLEANUP(esk_buffer_fini) struct esk_buffer bytes = {0};
    serde_entry(&(struct esk_serde){.out = &bytes}, entry);
    return esk_block_copy(esk_buffer_slice(&bytes));
}

enum esk_err esk_manifest_entry_decode(struct esk_slice bytes, struct esk_manifest_entry *entry,
                                       struct esk_error *error) {
    struct esk_serde serde = {.in = esk_reader(bytes)};
    *entry = (struct esk_manifest_entry){0};
    return validate_decoded(&serde, serde_entry(&serde, entry), error);
}

/* --- The encoding of a whole manifest --- */

static bool serde_copy(struct esk_serde *serde, struct esk_uploaded_manifest *copy) {
    struct esk_manifest *manifest = copy->manifest;
    const struct esk_manifest_items *items = &manifest->items;
    uint64_t version = esk_serde_number(serde, VERSION);
    ESK_SERDE(serde, copy->start_offset);
    esk_serde_view(serde, &copy->aborted);
    ESK_SERDE(serde, manifest->index);
    serde_owner(serde, &manifest->owner);
    ESK_SERDE(serde, manifest->end_offset);
    ESK_SERDE(serde, manifest->released_offset);
    ESK_SERDE(serde, manifest->gone_offset);
    ESK_SERDE(serde, manifest->restored_offset);
    ESK_SERDE(serde, manifest->is_borrowed);
    esk_manifest_items_serde(serde, &manifest->items);
    serde_names(serde, manifest->begun, &manifest->begun_count);
    serde_bounded(serde, &manifest->mark_count, ESK_MANIFEST_MARKS_MAX);
    for (size_t i = 0; i < manifest->mark_count; i++) {
        ESK_SERDE(serde, manifest->marks[i].offset);
        ESK_SERDE(serde, manifest->marks[i].time_ms);
    }
    serde_bounded(serde, &manifest->orphan_count, esk_reader_left(&serde->in) / ORPHAN_BYTES_MIN);
    if (esk_serde_is_decoding(serde)) {
        manifest->orphans = esk_alloc_zeroed(manifest->orphan_count, sizeof(*manifest->orphans));
    }
    for (size_t i = 0; i < manifest->orphan_count; i++) {
        esk_remote_name_serde(serde, &manifest->orphans[i].name);
        ESK_SERDE(serde, manifest->orphans[i].deleted_ms);
    }
    esk_serde_require(serde,
                      copy->start_offset < ESK_MANIFEST_OFFSET_MAX &&
                          manifest->end_offset < ESK_MANIFEST_OFFSET_MAX &&
                          esk_manifest_items_find(items, manifest->end_offset) == items->count);
    return version <= VERSION;
}

void esk_uploaded_manifest_encode(struct esk_uploaded_manifest *copy, struct esk_buffer *out) {
    serde_copy(&(struct esk_serde){.out = out}, copy);
}

enum esk_err esk_uploaded_manifest_decode(struct esk_slice bytes,
                                          struct esk_uploaded_manifest *copy,
                                          struct esk_error *error) {
    struct esk_serde serde = {.in = esk_reader(bytes)};
    *copy =
        (struct esk_uploaded_manifest){.manifest = esk_alloc_zeroed(1, sizeof(*copy->manifest))};
    enum esk_err err = validate_decoded(&serde, serde_copy(&serde, copy), error);
    if (err != ESK_OK) {
        esk_manifest_destroy(copy->manifest);
        copy->manifest = nullptr;
    }
    return err;
}
