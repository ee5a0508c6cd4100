/* SPDX-License-Identifier: Apache-2.0 */
#include "partition/replication/audit.h"

#include "base/hash.h"

static uint64_t batch_end(const struct esk_batch_header *header) {
    return (uint64_t)header->base_offset + (uint64_t)header->last_offset_delta + 1;
}

static void begin_batch(struct eski_audit *audit) {
    audit->fault = esk_batch_frame(audit->head, audit->bytes, &audit->header);
    if (audit->fault == NULL && ((uint64_t)audit->header.base_offset < audit->next_offset ||
                                 batch_end(&audit->header) > audit->end_offset)) {
        audit->fault = "a batch out of place";
    }
    audit->crc = esk_crc32c(0, audit->head + ESK_BATCH_AT_ATTRIBUTES,
                            ESK_BATCH_HEADER_BYTES - ESK_BATCH_AT_ATTRIBUTES);
}

static void end_batch(struct eski_audit *audit) {
    if (audit->crc != audit->header.crc) {
        audit->fault = "a batch whose checksum is wrong";
        return;
    }
    audit->next_offset = batch_end(&audit->header);
    audit->bytes -= audit->seen;
    audit->seen = 0;
}

void eski_audit_feed(struct eski_audit *audit, struct esk_slice piece) {
    while (piece.size > 0 && audit->fault == NULL) {
        bool is_in_head = audit->seen < ESK_BATCH_HEADER_BYTES;
        size_t size =
            (is_in_head ? ESK_BATCH_HEADER_BYTES : audit->header.size_bytes) - audit->seen;
        size = size < piece.size ? size : piece.size;
        if (is_in_head) {
            memcpy(audit->head + audit->seen, piece.data, size);
        } else {
            audit->crc = esk_crc32c(audit->crc, piece.data, size);
        }
        piece = esk_slice(piece.data + size, piece.size - size);
        audit->seen += (uint32_t)size;
        if (audit->seen == ESK_BATCH_HEADER_BYTES) {
            begin_batch(audit);
        }
        if (audit->fault == NULL && audit->seen == audit->header.size_bytes) {
            end_batch(audit);
        }
    }
}
