/* SPDX-License-Identifier: Apache-2.0 */
/* Encodes the payload of ESK_ENTRY_BATCH_REFERENCE, which the journal stores in place of a batch
 * that is already in its segment. docs/internals/format-journal.md describes the bytes. The
 * functions are pure. */
#pragma once

#include "base/error.h"
#include "base/memory.h"
#include "model/entry.h"

struct eski_batch_reference {
    enum esk_entry_kind kind; /* The kind of the original entry. */
    uint64_t segment_offset;  /* The base offset of the segment. */
    uint64_t position;        /* The byte position of the batch in the segment. */
    /* A copy of the batch's bytes in the last, partly filled disk block of the direct write. The
     * next write to the file rewrites that block and may tear it. */
    struct esk_slice edge;
    struct esk_slice head; /* The batch header. */
    /* The entry's bytes after its batch. After decoding, they directly follow `head` in memory. */
    struct esk_slice trailer;
};

/* Encodes the reference into a block that the caller owns. */
struct esk_block *eski_batch_reference_encode(const struct eski_batch_reference *reference);
/* Decodes a reference. The slices borrow from `payload`, and `head` has passed
 * esk_batch_parse_stored. Returns ESK_ERR_CORRUPT, or ESK_ERR_VERSION if the original kind has no
 * batch in this version. */
enum esk_err eski_batch_reference_decode(struct esk_slice payload,
                                         struct eski_batch_reference *reference,
                                         struct esk_error *error);
