/* SPDX-License-Identifier: Apache-2.0 */
/* Encodes and decodes every version of every Kafka message, driven by the tables in
 * wire/kafka/schema.h.
 *
 * The decoder accepts exactly what Kafka's own classes accept. That includes booleans other than 0
 * and 1, lengths below -1 for null, overlong varints, unordered or repeated tags, and wrong sizes
 * of known tags. Strings, bytes and records are neither copied nor validated. These functions do no
 * I/O and may run on any thread. */
#pragma once

#include "base/error.h"
#include "base/memory.h"
#include "wire/kafka/schema.h"

/* Decodes a struct with this layout from the start of `bytes` and stores the number of bytes read
 * in *used. *body and its arrays are allocated in the arena, whose limit bounds the memory that a
 * hostile message can take. Slices point into `bytes`. Returns ESK_ERR_CORRUPT, with the field path
 * and offset, for a malformed message, and ESK_ERR_TOO_LARGE at the arena's limit. `error` may be
 * nullptr. */
enum esk_err esk_kafka_decode(const struct esk_kafka_layout *layout, struct esk_slice bytes,
                              struct esk_arena *arena, const void **body, size_t *used,
                              struct esk_error *error);

/* Works like esk_kafka_decode for a version that the message must have. The error text also names
 * the message and version. */
enum esk_err esk_kafka_decode_message(const struct esk_kafka_message *message, int16_t version,
                                      struct esk_slice bytes, struct esk_arena *arena,
                                      const void **body, size_t *used, struct esk_error *error);

/* Appends `body` in this layout, omitting tagged members that have their default value and members
 * that the version lacks. Returns ESK_ERR_INVALID and appends nothing if a non-nullable member is
 * null, a length overflows its prefix, or the unknown tags are out of order or include a known tag.
 * `error` may be nullptr. */
enum esk_err esk_kafka_encode(const struct esk_kafka_layout *layout, const void *body,
                              struct esk_buffer *output, struct esk_error *error);

/* Appends a member's default value as it would be encoded in a tagged field. */
void esk_kafka_encode_default(const struct esk_kafka_op *op, const struct esk_kafka_layout *owner,
                              struct esk_buffer *output);

/* Returns the number of bytes that esk_kafka_encode would append. Does not validate the body. */
size_t esk_kafka_size(const struct esk_kafka_layout *layout, const void *body);

/* One piece of an encoded message: either bytes in the output buffer or borrowed records. */
struct esk_kafka_piece {
    const uint8_t *borrowed; /* nullptr means the next `size` bytes of the output buffer. */
    size_t size;
};
struct esk_kafka_pieces {
    struct esk_buffer bytes;  /* The encoded message without the borrowed records. */
    struct esk_buffer pieces; /* An array of struct esk_kafka_piece. */
    size_t cut_bytes; /* Records of at least this many bytes are borrowed instead of copied. */
    size_t size;      /* The size of the whole message in bytes. */
};
void esk_kafka_pieces_init(struct esk_kafka_pieces *pieces, size_t cut_bytes);
void esk_kafka_pieces_fini(struct esk_kafka_pieces *pieces);
/* Works like esk_kafka_encode, but references large records instead of copying them, for use with a
 * vectored write. */
enum esk_err esk_kafka_encode_pieces(const struct esk_kafka_layout *layout, const void *body,
                                     struct esk_kafka_pieces *pieces, struct esk_error *error);

/* Returns whether a member of `body`, tagged or not, has its default value. */
bool esk_kafka_is_default(const struct esk_kafka_op *op, const struct esk_kafka_layout *owner,
                          const void *body);
