/* SPDX-License-Identifier: Apache-2.0 */
/* An object of records has a header, the batches, metadata sections and a table of the sections
 * (docs/internals/tiered-storage.md). A reader needs only the index section, which divides
 * the batches into checksummed blocks. The manifest has the index's checksum. No I/O. */
#pragma once

#include "base/map.h"
#include "model/record_batch.h"
#include "tier/manifest_items.h"

#define ESK_OBJECT_HEAD_BYTES 384
/* A block, the unit of an object that is indexed and checksummed, ends with the batch that brings
 * it to at least this size. */
#define ESK_OBJECT_BLOCK_BYTES (64u << 10)
#define ESK_OBJECT_INDEX_ENTRY_BYTES 24
#define ESK_OBJECT_ABORTED_BYTES 32 /* The size of one aborted transaction. */

/* An index entry, which describes one block. */
struct esk_object_index_entry {
    uint64_t end_offset; /* The offset after the block's last batch. */
    uint32_t size;
    uint32_t checksum;
    int64_t largest_ms;
};
struct esk_object_index_entry esk_object_index_entry(struct esk_slice index, size_t number);
/* Returns whether `index` is well formed and matches the item's offsets, size and checksum. */
bool esk_object_index_fits(struct esk_slice index, const struct esk_manifest_item *item);

/* Builds an object's header (`head`) and trailing sections (`tail`) in one pass over its
 * batches. */
struct esk_object_builder {
    struct esk_manifest_item *item;
    uint8_t head[ESK_OBJECT_HEAD_BYTES];
    struct esk_buffer tail;
    /* Private to the builder: */
    struct esk_object_index_entry point;
    struct esk_buffer epochs;
    struct esk_buffer windows;
    /* Maps a producer id to 1 plus its index in `windows`, which has each producer's last
     * batches. */
    struct esk_u64_map window_numbers;
};

/* Starts an object. The caller sets the item's name, end_offset and newest. The other members are
 * complete after esk_object_end. */
void esk_object_begin(struct esk_object_builder *builder, struct esk_manifest_item *item,
                      const struct esk_remote_owner *owner, const char *topic_name, bool has_gaps);
void esk_object_add(struct esk_object_builder *builder, const uint8_t *batch,
                    const struct esk_batch_header *header);
void esk_object_end(struct esk_object_builder *builder, struct esk_slice aborted);
void esk_object_builder_fini(struct esk_object_builder *builder);
