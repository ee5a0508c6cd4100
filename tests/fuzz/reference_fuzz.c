/* SPDX-License-Identifier: Apache-2.0 */
/* Fuzzes the journal's batch references. Accepted input must encode to the same bytes. */
#include "fuzz.h"

#include "base/assert.h"
#include "partition/log/write/batch_reference.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size) {
    struct eski_batch_reference reference;
    if (eski_batch_reference_decode(esk_slice(data, size), &reference, nullptr) == ESK_OK) {
        struct esk_block *block = eski_batch_reference_encode(&reference);
        ESK_ASSERT(esk_slice_equal(esk_slice(block->data, block->size), esk_slice(data, size)));
        esk_block_release(block);
    }
    return 0;
}
