/* SPDX-License-Identifier: Apache-2.0 */
/* Serialization in which one function both encodes and decodes a struct, by listing the fields in
 * order. Numbers are varints. A decoding failure is sticky: afterwards all numbers and counts are
 * 0. Bytes after the last known field are ignored, so new fields can be appended.
 *
 *     static void serde_point(struct esk_serde *serde, struct point *point) {
 *         ESK_SERDE(serde, point->x);
 *         esk_serde_bytes(serde, &point->label);
 *     } */
#pragma once

#include "base/error.h"
#include "base/memory.h"

struct esk_serde {
    struct esk_buffer *out; /* The encoded output; nullptr when decoding. */
    struct esk_reader in;
    struct esk_arena *arena; /* Holds decoded bytes, strings and arrays. It must have no limit. */
};

static inline bool esk_serde_is_decoding(const struct esk_serde *serde) {
    return serde->out == nullptr;
}
/* Makes decoding fail unless `holds` is true. Returns true if nothing has failed so far. */
bool esk_serde_require(struct esk_serde *serde, bool holds);

/* When encoding, writes and returns `value`. When decoding, returns the decoded number. */
uint64_t esk_serde_number(struct esk_serde *serde, uint64_t value);
/* Decodes a number, and fails if it exceeds 255. */
uint8_t esk_serde_byte(struct esk_serde *serde);
/* Encodes or decodes a field of any integer, bool or enum type. Encoding does not modify the
 * field. For a uint8_t or an enum of that type, decoding fails if the number does not fit, because
 * its lowest byte could pass for a valid kind. */
#define ESK_SERDE(serde, field)                                                                    \
    (esk_serde_is_decoding(serde) ? (void)((field) = (typeof(field))_Generic((field),              \
                                               uint8_t: esk_serde_byte(serde),                     \
                                               default: esk_serde_number(serde, 0)))               \
                                  : (void)esk_serde_number(serde, (uint64_t)(field)))

/* Encodes or decodes bytes. Decoding copies them to the arena. A nullptr slice decodes as nullptr.
 */
void esk_serde_bytes(struct esk_serde *serde, struct esk_slice *bytes);
/* Encodes or decodes a string. *text is never nullptr. */
void esk_serde_text(struct esk_serde *serde, const char **text);
void esk_serde_fixed(struct esk_serde *serde, void *bytes, size_t size);
/* Works like esk_serde_bytes, but decoded bytes point into the input instead of being copied. */
void esk_serde_view(struct esk_serde *serde, struct esk_slice *bytes);
/* Encodes or decodes an error code. An unknown code is decoded as ESK_ERR_INTERNAL. */
void esk_serde_err(struct esk_serde *serde, enum esk_err *err);

/* Encodes or decodes the number of items that follow. Each item must take at least one byte,
 * because decoding fails if the count exceeds the number of remaining bytes. */
size_t esk_serde_count(struct esk_serde *serde, size_t count);
/* Allocates a zeroed array from the arena. */
void *esk_serde_allocate(struct esk_serde *serde, size_t count, size_t size);
/* Encodes or decodes an array's count. Decoding also allocates the zeroed array. The caller then
 * encodes or decodes each item. */
#define ESK_SERDE_ARRAY(serde, items, count)                                                       \
    (esk_serde_is_decoding(serde)                                                                  \
         ? (void)((count) = (typeof(count))esk_serde_count(serde, 0),                              \
                  (items) = esk_serde_allocate(serde, count, sizeof(*(items))))                    \
         : (void)esk_serde_count(serde, count))
