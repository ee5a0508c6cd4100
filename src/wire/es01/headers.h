/* SPDX-License-Identifier: Apache-2.0 */
/* Encodes and decodes the record headers that follow each record in an ES01 append request or fetch
 * response: a 32-bit length, then the headers. They have the same encoding as in a stored batch, so
 * the broker can send them without conversion. */
#pragma once

#include "base/bytes.h"

#define ESK_ES01_HEADERS_LENGTH_BYTES 4
#define ESK_ES01_HEADERS_MAX 1024 /* The limit for one record in an append request. */

struct esk_es01_header {
    struct esk_slice name;
    struct esk_slice value; /* `data` is nullptr for a null value. */
};

/* Returns the encoded headers of a record without validating them. Sets r->failed if they are
 * truncated. */
static inline struct esk_slice esk_es01_headers_read(struct esk_reader *r) {
    return esk_read_bytes(r, esk_read_u32(r));
}
/* Reads the next header from the encoded headers. Returns false at the end, or if the header is
 * malformed, in which case r->failed is set. */
bool esk_es01_header_next(struct esk_reader *r, struct esk_es01_header *header);
/* Returns whether the bytes consist only of complete headers. */
bool esk_es01_headers_valid(struct esk_slice headers);

size_t esk_es01_header_bytes(const struct esk_es01_header *header);
/* Writes esk_es01_header_bytes(header) bytes and returns the position after them. */
uint8_t *esk_es01_header_write(uint8_t *at, const struct esk_es01_header *header);
