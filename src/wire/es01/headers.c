/* SPDX-License-Identifier: Apache-2.0 */
/* Encodes and decodes record headers. The name and the value are each preceded by their length as a
 * zig-zag varint. A value length of -1 means null. */
#include "wire/es01/headers.h"

#define NULL_LENGTH (-1)

bool esk_es01_header_next(struct esk_reader *r, struct esk_es01_header *header) {
    if (esk_reader_left(r) == 0) {
        return false;
    }
    /* A negative length becomes huge as an unsigned number, so the read fails. */
    header->name = esk_read_bytes(r, (uint64_t)esk_read_varint(r));
    int64_t length = esk_read_varint(r);
    header->value =
        length == NULL_LENGTH ? esk_slice(nullptr, 0) : esk_read_bytes(r, (uint64_t)length);
    return !r->failed;
}

bool esk_es01_headers_valid(struct esk_slice headers) {
    struct esk_reader r = esk_reader(headers);
    struct esk_es01_header header;
    while (esk_es01_header_next(&r, &header)) {
    }
    return !r.failed;
}

static int64_t value_length(const struct esk_es01_header *header) {
    return header->value.data ? (int64_t)header->value.size : NULL_LENGTH;
}

size_t esk_es01_header_bytes(const struct esk_es01_header *header) {
    return esk_varint_size((int64_t)header->name.size) + header->name.size +
           esk_varint_size(value_length(header)) + header->value.size;
}

uint8_t *esk_es01_header_write(uint8_t *at, const struct esk_es01_header *header) {
    struct esk_writer w = esk_writer(at, esk_es01_header_bytes(header));
    esk_write_varint(&w, (int64_t)header->name.size);
    esk_write_bytes(&w, header->name);
    esk_write_varint(&w, value_length(header));
    esk_write_bytes(&w, header->value);
    return w.at;
}
