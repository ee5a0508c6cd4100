/* SPDX-License-Identifier: Apache-2.0 */
/* A manifest item describes one object, or summarizes all objects of a manifest page in the same
 * struct, so that one search handles both. A manifest page is a separate object that lists many
 * older objects, which keeps the manifest small. No I/O. */
#pragma once

#include "base/min_max.h"
#include "base/serde.h"
#include "tier/names.h"

#define ESK_MANIFEST_PAGE_ITEMS 1024

/* A time on two clocks. Data counts as expired only if both clocks agree. */
struct esk_remote_time {
    /* The partition's clock, which ignores changes of the system clock but differs between
     * replicas. */
    int64_t own_ms;
    int64_t wall_ms; /* The machine's clock, which is checked against the object store's. */
};

struct esk_manifest_item {
    struct esk_remote_name name;
    uint64_t end_offset;
    uint64_t batch_bytes;
    uint32_t object_count;
    uint32_t checksum; /* The CRC-32C of the whole object. */
    uint64_t size;     /* The object's size in bytes. */
    uint64_t index_position;
    uint32_t index_size, index_checksum;
    struct esk_remote_time newest; /* When the last record was written. */
    int64_t largest_ms;            /* The largest record timestamp; -1 if none. */
    int64_t uploaded_ms;
    int32_t first_epoch, last_epoch;
};

/* Items in ascending offset order. All zero is the empty list. */
struct esk_manifest_items {
    struct esk_manifest_item *at;
    size_t count;
};

void esk_manifest_items_fini(struct esk_manifest_items *items);
void esk_manifest_items_append(struct esk_manifest_items *items,
                               const struct esk_manifest_item *more, size_t count);
void esk_manifest_items_remove(struct esk_manifest_items *items, size_t first, size_t count);
/* Returns the index of the first item whose end offset is above `offset`, or items->count. */
size_t esk_manifest_items_find(const struct esk_manifest_items *items, uint64_t offset);

void esk_remote_name_serde(struct esk_serde *serde, struct esk_remote_name *name);
void esk_manifest_item_serde(struct esk_serde *serde, struct esk_manifest_item *item);
/* Encodes or decodes a list. Decoding needs an empty list, which the caller must free even after a
 * failure. */
void esk_manifest_items_serde(struct esk_serde *serde, struct esk_manifest_items *items);

/* Encodes `objects` as a manifest page into the empty `out`, and fills in the page's summary
 * `head`, except for its name. */
void esk_manifest_page_encode(struct esk_manifest_items *objects, struct esk_manifest_item *head,
                              struct esk_buffer *out);
enum esk_err esk_manifest_page_decode(struct esk_slice bytes, const struct esk_manifest_item *head,
                                      struct esk_manifest_items *objects, struct esk_error *error);

/* Wraps a manifest page or a metadata copy in a frame of magic, checksum, version, serial number
 * and payload. */
void esk_remote_frame_encode(uint64_t serial, struct esk_slice payload, struct esk_buffer *out);
/* Decodes a frame, or returns ESK_ERR_CORRUPT or ESK_ERR_VERSION. */
enum esk_err esk_remote_frame_decode(struct esk_slice bytes, uint64_t *serial,
                                     struct esk_slice *payload, struct esk_error *error);

static inline int64_t esk_tier_later_ms(int64_t one_ms, int64_t other_ms) {
    return ESK_MAX(one_ms, other_ms);
}
