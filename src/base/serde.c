/* SPDX-License-Identifier: Apache-2.0 */
/* Numbers are encoded as zig-zag varints, so that -1 is short in any type. Bytes are preceded by
 * their size, which is -1 for nullptr. */
#include "base/serde.h"

#include "base/assert.h"

#define NULL_SIZE UINT64_MAX

bool esk_serde_require(struct esk_serde *serde, bool holds) {
    serde->in.failed |= esk_serde_is_decoding(serde) && !holds;
    return !serde->in.failed;
}

/* Most numbers have one byte, and need no further call. */
static inline uint64_t read_number(struct esk_reader *in) {
    if (in->failed || in->at == in->end || *in->at >= 0x80) {
        return (uint64_t)esk_read_varint(in);
    }
    const uint64_t raw = *in->at++;
    return raw >> 1 ^ (0 - (raw & 1));
}

uint64_t esk_serde_number(struct esk_serde *serde, uint64_t value) {
    if (esk_serde_is_decoding(serde)) {
        return read_number(&serde->in);
    }
    esk_buffer_varint(serde->out, (int64_t)value);
    return value;
}

uint8_t esk_serde_byte(struct esk_serde *serde) {
    const uint64_t number = read_number(&serde->in);
    return esk_serde_require(serde, number <= UINT8_MAX) ? (uint8_t)number : 0;
}

void esk_serde_view(struct esk_serde *serde, struct esk_slice *bytes) {
    if (esk_serde_is_decoding(serde)) {
        uint64_t size = read_number(&serde->in);
        *bytes = size == NULL_SIZE ? esk_slice(nullptr, 0) : esk_read_bytes(&serde->in, size);
    } else {
        esk_serde_number(serde, bytes->data == nullptr ? NULL_SIZE : bytes->size);
        esk_buffer_append(serde->out, bytes->data, bytes->size);
    }
}

void esk_serde_bytes(struct esk_serde *serde, struct esk_slice *bytes) {
    esk_serde_view(serde, bytes);
    if (esk_serde_is_decoding(serde) && bytes->data != nullptr) {
        bytes->data = (const uint8_t *)esk_arena_text(serde->arena, *bytes);
    }
}

void esk_serde_text(struct esk_serde *serde, const char **text) {
    struct esk_slice bytes = esk_slice_text(esk_serde_is_decoding(serde) ? "" : *text);
    esk_serde_view(serde, &bytes);
    if (esk_serde_is_decoding(serde)) {
        *text = esk_arena_text(serde->arena, bytes);
    }
}

void esk_serde_fixed(struct esk_serde *serde, void *bytes, size_t size) {
    if (!esk_serde_is_decoding(serde)) {
        esk_buffer_append(serde->out, bytes, size);
        return;
    }
    const uint8_t *span = esk_read_span(&serde->in, size);
    if (span != nullptr) {
        memcpy(bytes, span, size);
    }
}

void esk_serde_err(struct esk_serde *serde, enum esk_err *err) {
    if (esk_serde_is_decoding(serde)) {
        uint64_t code = esk_serde_number(serde, 0);
        *err = code < ESK_ERR_COUNT ? (enum esk_err)code : ESK_ERR_INTERNAL;
    } else {
        esk_serde_number(serde, *err);
    }
}

size_t esk_serde_count(struct esk_serde *serde, size_t count) {
    count = esk_serde_number(serde, count);
    return esk_serde_require(serde, count <= esk_reader_left(&serde->in)) ? count : 0;
}

void *esk_serde_allocate(struct esk_serde *serde, size_t count, size_t size) {
    void *items = esk_arena_alloc_array(serde->arena, count, size);
    ESK_ASSERT(items != nullptr);
    return items;
}
