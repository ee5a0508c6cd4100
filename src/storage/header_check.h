/* SPDX-License-Identifier: Apache-2.0 */
/* Verifies the batch headers of compacted segments. A batch's checksum does not cover its base
 * offset or its length, and a compacted segment has gaps, so its offsets cannot be verified by
 * counting either. The index of such a segment therefore has checksums of the batch headers. These
 * functions apply them where a segment is handled as plain bytes, and keep one more checksum in the
 * segment file in case the index is lost. All functions block. */
#pragma once

#include "storage/segment/segment.h"

/* Caches the index of the segment that was checked last. Initialize it to all zero. */
struct esk_header_check {
    uint64_t base_offset, bytes;
    uint32_t revision;
    struct esk_index index;
};
void esk_header_check_fini(struct esk_header_check *check);

/* Checks the headers in `bytes`, which were read at `position` of a sealed segment. Each header
 * that fails gets an invalid magic byte in `bytes`, so that a receiver of the bytes sees the damage
 * and does not compute new checksums over it. Nothing is checked if the segment was never
 * compacted, or if its index has no such checksums. Errors are those of esk_segment_read. */
enum esk_err esk_header_check_run(struct esk_header_check *check, struct esk_segment *segment,
                                  uint64_t position, uint8_t *bytes, size_t size, bool *is_damaged,
                                  struct esk_error *error);

/* Fills in the 12 bytes of the end mark of a sealed segment with this index. The mark has a
 * checksum over the index's header checksums, if there are any. */
void esk_end_mark_encode(const struct esk_index *index, uint8_t *mark);
/* Writes the end mark of esk_end_mark_encode after `bytes` batch bytes. The caller syncs the
 * segment. */
enum esk_err esk_header_checksum_store(struct esk_segment *segment, uint64_t bytes,
                                       const struct esk_index *index, struct esk_error *error);
/* Compares an index that was rebuilt from the batches with the checksum in the end mark. Returns
 * ESK_ERR_CORRUPT if they differ. */
enum esk_err esk_header_checksum_verify(struct esk_segment *segment, uint64_t bytes,
                                        const struct esk_index *index, struct esk_error *error);
