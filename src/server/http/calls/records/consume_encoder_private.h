/* SPDX-License-Identifier: Apache-2.0 */
/* Encodes record batches as JSON, directly from the log's bytes, in pieces of bounded size. A
 * record of any size may be split anywhere between two pieces. An encoder is not thread-safe. */
#pragma once

#include "base/map.h"
#include "broker/consume/walk.h"

/* A header of the current record. Headers with equal names are chained after the first of them. */
struct eski_consume_header {
    struct esk_slice name;
    struct esk_slice value;
    uint32_t next; /* The index of the next header with the same name; 0 if none. */
    bool is_first;
    bool is_repeated;
};

enum eski_header_form { ESKI_HEADERS_TEXT, ESKI_HEADERS_BASE64, ESKI_HEADERS_OMITTED };

struct eski_consume_encoder {
    /* With is_decoded, `decoded` has an entry for each record: an enum eski_header_form as a byte,
     * a u32 size, and the JSON members for the key and the value. The response ends with the
     * entries. */
    bool is_decoded;
    struct esk_reader decoded;
    struct esk_slice members; /* The members of the current entry. */
    struct esk_consume_walk walk;
    bool is_base64;
    bool is_stream; /* Write each record as a server-sent event, without the enclosing object. */
    bool has_topic_id;
    uint64_t topic_tag; /* With is_stream, it ends each event's id. */
    bool marks_empty;   /* A record for which esk_record_keeps_empty holds gets keep_empty. */
    bool is_unconfirmed;
    bool is_first_record;
    uint64_t record_bytes; /* The total size of the records begun so far. */

    int step;
    uint64_t checked; /* The bytes of the current record already validated as UTF-8. */
    struct eski_consume_header *headers;
    uint32_t header_count;
    uint32_t header_capacity;
    uint32_t header; /* The index of the first header with the current name. */
    uint32_t header_value;

    /* The token being written. A literal is copied as it is; the other kinds are quoted. */
    enum { ESKI_TOKEN_NONE, ESKI_TOKEN_LITERAL, ESKI_TOKEN_STRING, ESKI_TOKEN_BASE64 } token;
    struct esk_slice token_bytes;
    size_t token_position;
    bool is_token_open; /* The opening quote is written. */
    char literal[224];
};

/* Starts encoding at the first record at or after the consume's effective offset. */
void eski_consume_encoder_init(struct eski_consume_encoder *encoder,
                               const struct esk_consume *consume, bool is_base64);
/* Makes the encoder take keys and values from the output of a decoder. */
static inline void eski_consume_encoder_use(struct eski_consume_encoder *encoder,
                                            const struct esk_buffer *decoded) {
    encoder->is_decoded = true;
    encoder->decoded = esk_reader(esk_buffer_slice(decoded));
}
void eski_consume_encoder_fini(struct eski_consume_encoder *encoder);

/* Appends up to about `room` bytes to `out`. Returns:
 * - ESK_OK: the response is complete.
 * - ESK_ERR_AGAIN: call again. Progress was made, though perhaps without output.
 * - ESK_ERR_NOT_TEXT: the first record is not UTF-8; nothing was written.
 * - ESK_ERR_CORRUPT: a batch is malformed. */
enum esk_err eski_consume_encode(struct eski_consume_encoder *encoder, size_t room,
                                 struct esk_buffer *out, struct esk_error *error);
/* Returns whether the output so far may end inside a record. */
bool eski_consume_encoder_is_within(const struct eski_consume_encoder *encoder);
