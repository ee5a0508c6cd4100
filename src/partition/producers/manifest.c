/* SPDX-License-Identifier: Apache-2.0 */
/* Encodes and decodes the manifest's part of a partition's snapshot. */
#include "partition/producers/manifest.h"

#include "base/mutation.h"
#include "tier/manifest.h"

#define HEAD_BYTES 2 /* The kind and version fields. */

void eski_manifest_encode(const struct eski_producers *producers, struct esk_buffer *buffer) {
    size_t start = buffer->size;
    if (producers->manifest != NULL && !ESK_MUTATED(TIER_NOT_IN_SNAPSHOT)) {
        esk_buffer_u32(buffer, 0);
        esk_buffer_u8(buffer, ESKI_MANIFEST_KIND);
        esk_buffer_u8(buffer, 1);
        esk_uploaded_manifest_encode(
            &(struct esk_uploaded_manifest){.manifest = producers->manifest}, buffer);
        esk_store_u32(buffer->data + start, (uint32_t)(buffer->size - start - 4));
    }
}

enum esk_err eski_manifest_decode(struct eski_producers *producers, struct esk_slice part,
                                  struct esk_error *error) {
    struct esk_uploaded_manifest copy;
    enum esk_err err = esk_uploaded_manifest_decode(
        esk_slice(part.data + HEAD_BYTES, part.size - HEAD_BYTES), &copy, error);
    esk_manifest_destroy(producers->manifest);
    producers->manifest = copy.manifest;
    if (err == ESK_OK && copy.manifest->index > producers->applied_index) {
        producers->applied_index = copy.manifest->index;
    }
    return err;
}
