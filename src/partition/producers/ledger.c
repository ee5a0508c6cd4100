/* SPDX-License-Identifier: Apache-2.0 */
#include "partition/producers/ledger.h"

#include "base/mutation.h"
#include "tier/ledger.h"

#define HEAD_BYTES 2 /* kind and version */

void eski_ledger_encode(const struct eski_producers *producers, struct esk_buffer *buffer) {
    size_t start = buffer->size;
    if (producers->ledger != NULL && !ESK_MUTATED(COLD_NOT_IN_SNAPSHOT)) {
        esk_buffer_u32(buffer, 0);
        esk_buffer_u8(buffer, ESKI_LEDGER_KIND);
        esk_buffer_u8(buffer, 1);
        esk_ledger_copy_encode(&(struct esk_ledger_copy){.ledger = producers->ledger}, buffer);
        esk_store_u32(buffer->data + start, (uint32_t)(buffer->size - start - 4));
    }
}

enum esk_err eski_ledger_decode(struct eski_producers *producers, struct esk_slice part,
                                struct esk_error *error) {
    struct esk_ledger_copy copy;
    enum esk_err err = esk_ledger_copy_decode(
        esk_slice(part.data + HEAD_BYTES, part.size - HEAD_BYTES), &copy, error);
    esk_ledger_destroy(producers->ledger);
    producers->ledger = copy.ledger;
    if (err == ESK_OK && copy.ledger->index > producers->applied_index) {
        producers->applied_index = copy.ledger->index;
    }
    return err;
}
