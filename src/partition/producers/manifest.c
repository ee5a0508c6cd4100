/* SPDX-License-Identifier: Apache-2.0 */
/* Encodes and decodes the manifest's part of a partition's snapshot. Version 2 has the listed
 * offset before the manifest, and is written only once an entry has set that offset. */
#include "partition/producers/manifest.h"

#include "base/min_max.h"
#include "base/mutation.h"
#include "tier/manifest.h"

void eski_manifest_encode(const struct eski_producers *producers, struct esk_buffer *buffer) {
    size_t start = buffer->size;
    if (producers->manifest != nullptr && !ESK_MUTATED(TIER_NOT_IN_SNAPSHOT)) {
        esk_buffer_u32(buffer, 0);
        esk_buffer_u8(buffer, ESKI_MANIFEST_KIND);
        const uint64_t listed_offset = producers->manifest->listed_offset;
        esk_buffer_u8(buffer, listed_offset > 0 ? 2 : 1);
        if (listed_offset > 0) {
            esk_buffer_u64(buffer, listed_offset);
        }
        esk_uploaded_manifest_encode(
            &(struct esk_uploaded_manifest){.manifest = producers->manifest}, buffer);
        esk_store_u32(buffer->data + start, (uint32_t)(buffer->size - start - 4));
    }
}

enum esk_err eski_manifest_decode(struct eski_producers *producers, struct esk_slice part,
                                  struct esk_error *error) {
    struct esk_uploaded_manifest copy;
    struct esk_reader reader = esk_reader(part);
    (void)esk_read_u8(&reader); /* The kind. */
    uint64_t listed_offset = 0;
    if (esk_read_u8(&reader) == 2) {
        listed_offset = esk_read_u64(&reader);
    }
    if (reader.failed) {
        return esk_fail(error, ESK_ERR_CORRUPT, "it ends before its tiered storage manifest");
    }
    enum esk_err err = esk_uploaded_manifest_decode(
        esk_read_bytes(&reader, esk_reader_left(&reader)), &copy, error);
    esk_manifest_destroy(producers->manifest);
    producers->manifest = copy.manifest;
    if (err == ESK_OK) {
        copy.manifest->listed_offset = ESK_MIN(listed_offset, copy.manifest->end_offset);
        producers->applied_index = ESK_MAX(producers->applied_index, copy.manifest->index);
    }
    return err;
}
