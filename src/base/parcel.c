/* SPDX-License-Identifier: Apache-2.0 */
/* Numbers are zig-zag varints, so that -1 is short in any type; bytes follow their size, which is
 * -1 for NULL. */
#include "base/parcel.h"

#include "base/assert.h"

#define NULL_SIZE UINT64_MAX

bool esk_parcel_require(struct esk_parcel *parcel, bool holds) {
    parcel->in.failed |= esk_parcel_unpacks(parcel) && !holds;
    return !parcel->in.failed;
}

uint64_t esk_carry_number(struct esk_parcel *parcel, uint64_t value) {
    if (esk_parcel_unpacks(parcel)) {
        return (uint64_t)esk_read_varint(&parcel->in);
    }
    esk_buffer_varint(parcel->out, (int64_t)value);
    return value;
}

void esk_carry_view(struct esk_parcel *parcel, struct esk_slice *bytes) {
    if (esk_parcel_unpacks(parcel)) {
        uint64_t size = esk_carry_number(parcel, 0);
        *bytes = size == NULL_SIZE ? esk_slice(NULL, 0) : esk_read_bytes(&parcel->in, size);
    } else {
        esk_carry_number(parcel, bytes->data == NULL ? NULL_SIZE : bytes->size);
        esk_buffer_append(parcel->out, bytes->data, bytes->size);
    }
}

void esk_carry_bytes(struct esk_parcel *parcel, struct esk_slice *bytes) {
    esk_carry_view(parcel, bytes);
    if (esk_parcel_unpacks(parcel) && bytes->data != NULL) {
        bytes->data = (const uint8_t *)esk_arena_text(parcel->arena, *bytes);
    }
}

void esk_carry_text(struct esk_parcel *parcel, const char **text) {
    struct esk_slice bytes = esk_slice_text(esk_parcel_unpacks(parcel) ? "" : *text);
    esk_carry_view(parcel, &bytes);
    if (esk_parcel_unpacks(parcel)) {
        *text = esk_arena_text(parcel->arena, bytes);
    }
}

void esk_carry_fixed(struct esk_parcel *parcel, void *bytes, size_t size) {
    if (!esk_parcel_unpacks(parcel)) {
        esk_buffer_append(parcel->out, bytes, size);
        return;
    }
    const uint8_t *span = esk_read_span(&parcel->in, size);
    if (span != NULL) {
        memcpy(bytes, span, size);
    }
}

void esk_carry_err(struct esk_parcel *parcel, enum esk_err *err) {
    if (esk_parcel_unpacks(parcel)) {
        uint64_t code = esk_carry_number(parcel, 0);
        *err = code < ESK_ERR_COUNT ? (enum esk_err)code : ESK_ERR_INTERNAL;
    } else {
        esk_carry_number(parcel, *err);
    }
}

size_t esk_carry_count(struct esk_parcel *parcel, size_t count) {
    count = esk_carry_number(parcel, count);
    return esk_parcel_require(parcel, count <= esk_reader_left(&parcel->in)) ? count : 0;
}

void *esk_parcel_allocate(struct esk_parcel *parcel, size_t count, size_t size) {
    void *items = esk_arena_alloc_array(parcel->arena, count, size);
    ESK_ASSERT(items != NULL);
    return memset(items, 0, count * size);
}
