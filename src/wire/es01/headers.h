/* SPDX-License-Identifier: Apache-2.0 */
/* The headers behind each record of an append and of a fetch's answer: a length of 32 bits, then
 * one header after the other in the form that a stored batch has, so that a broker sends them from
 * where they lie. */
#ifndef ESK_WIRE_ES01_HEADERS_H
#define ESK_WIRE_ES01_HEADERS_H

#include "base/bytes.h"

#define ESK_ES01_HEADERS_LENGTH_BYTES 4
#define ESK_ES01_HEADERS_MAX 1024 /* of one record of an append */

struct esk_es01_header {
    struct esk_slice name;
    struct esk_slice value; /* data NULL: null */
};

/* The bytes of a record's headers, not looked into; the reader tells whether they were there. */
static inline struct esk_slice esk_es01_headers_read(struct esk_reader *r) {
    return esk_read_bytes(r, esk_read_u32(r));
}
/* The next one of these bytes. false: there is none, or it is malformed and the reader failed. */
bool esk_es01_header_next(struct esk_reader *r, struct esk_es01_header *header);
/* Whether the bytes are whole headers and nothing else. */
bool esk_es01_headers_valid(struct esk_slice headers);

size_t esk_es01_header_bytes(const struct esk_es01_header *header);
/* Writes that many; returns the end. */
uint8_t *esk_es01_header_write(uint8_t *at, const struct esk_es01_header *header);

#endif
