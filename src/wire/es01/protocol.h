/* SPDX-License-Identifier: Apache-2.0 */
/* ES01, the binary protocol: its constants, the handshake and the head of a frame.
 * docs/reference/protocol-es01.md has the layouts byte by byte; produce.h and consume.h have the
 * payloads, gzip.h their compression.
 *
 * Integers are big-endian. These functions do no I/O, keep no state and may run on any thread.
 * Parsers return slices that point into their input. Writers fill memory that the caller has
 * sized. */
#pragma once

#include "base/bytes.h"
#include "base/error.h"
#include "model/limits.h"

/* --- Features, status codes, opcodes and sizes --- */

#define ESK_ES01_MAGIC "ES01"
#define ESK_ES01_MAGIC_BYTES 4

#define ESK_ES01_FEATURE_GZIP 0x1u
#define ESK_ES01_FEATURES ESK_ES01_FEATURE_GZIP /* The mask of all defined features. */

enum esk_es01_status : uint8_t {
    ESK_ES01_STATUS_OK = 0,
    ESK_ES01_STATUS_BAD_MAGIC = 1,
    ESK_ES01_STATUS_AUTH_FAILED = 2,
    ESK_ES01_STATUS_AUTH_REQUIRED = 3,
};

enum esk_es01_opcode : uint8_t {
    ESK_ES01_PRODUCE = 0x01,
    ESK_ES01_CONSUME = 0x02,
    ESK_ES01_PING = 0x03,
    /* Extension opcodes. A broker that lacks them responds with "unknown opcode" and keeps the
     * connection open. */
    ESK_ES01_APPEND = 0x21,   /* A produce request whose records have headers. */
    ESK_ES01_FETCH = 0x22,    /* A consume request that returns headers and may wait for records. */
    ESK_ES01_DESCRIBE = 0x23, /* This opcode and those up to LEAVE are encoded by query.h. */
    ESK_ES01_WATCH = 0x24,
    ESK_ES01_COMMIT = 0x25,
    ESK_ES01_OFFSETS = 0x26,
    ESK_ES01_JOIN = 0x27,
    ESK_ES01_HEARTBEAT = 0x28,
    ESK_ES01_LEAVE = 0x29,
    ESK_ES01_CONDITIONAL_APPEND = 0x2A, /* An append request followed by a condition. */
    ESK_ES01_WRITE = 0x2B,              /* An append request whose records have options. */
    ESK_ES01_LAYOUT = 0x2C, /* This opcode and those up to CANCEL are encoded by query.h. */
    ESK_ES01_SYNC = 0x2D,
    ESK_ES01_MEMBER_COMMIT = 0x2E,
    ESK_ES01_NAME = 0x2F,
    ESK_ES01_TAKE = 0x30,
    ESK_ES01_ACK = 0x31,
    ESK_ES01_ACK_AND_TAKE = 0x32,
    ESK_ES01_JOB = 0x33,
    ESK_ES01_CANCEL = 0x34,
    /* A response has the opcode of its request with 0x80 set. */
    ESK_ES01_PRODUCED = 0x81,
    ESK_ES01_CONSUMED = 0x82,
    ESK_ES01_PONG = 0x83,
    ESK_ES01_ERROR = 0xFF, /* The payload is UTF-8 text. */
};

static inline bool esk_es01_writes_headers(enum esk_es01_opcode opcode) {
    return opcode == ESK_ES01_APPEND || opcode == ESK_ES01_CONDITIONAL_APPEND ||
           opcode == ESK_ES01_WRITE;
}
static inline bool esk_es01_writes_records(enum esk_es01_opcode opcode) {
    return opcode == ESK_ES01_PRODUCE || esk_es01_writes_headers(opcode);
}
static inline bool esk_es01_is_query(enum esk_es01_opcode opcode) {
    return (opcode >= ESK_ES01_DESCRIBE && opcode <= ESK_ES01_LEAVE) ||
           (opcode >= ESK_ES01_LAYOUT && opcode <= ESK_ES01_CANCEL);
}
static inline bool esk_es01_reads_records(enum esk_es01_opcode opcode) {
    return opcode == ESK_ES01_CONSUME || opcode == ESK_ES01_FETCH;
}

#define ESK_ES01_HELLO_HEAD_BYTES 12   /* magic, features, token length */
#define ESK_ES01_WELCOME_HEAD_BYTES 13 /* magic, status, features, message length */
/* The longest welcome message that this implementation's clients accept. */
#define ESK_ES01_MESSAGE_BYTES_MAX (64 * ESK_KIB)
#define ESK_ES01_FRAME_HEAD_BYTES 9 /* length, request id, opcode */
/* The size of the `length` field, which `length` does not count. */
#define ESK_ES01_LENGTH_BYTES 4
#define ESK_ES01_LENGTH_MIN 5 /* A frame has at least a request id and an opcode. */

/* Returns the largest `length` of a request frame for the given request body limit. A response may
 * be longer: up to the fetch limit plus one record. */
static inline uint64_t esk_es01_length_max(uint64_t body_bytes_max) {
    return body_bytes_max + ESK_FRAME_BYTES_OVER_BODY;
}

/* --- handshake: the client's part --- */

struct esk_es01_hello {
    uint32_t features; /* The features that the client requests. */
    struct esk_slice token;
};

/* Parses the client's handshake at the start of `bytes` and stores its length in *size. Returns
 * ESK_ERR_AGAIN if more bytes are needed, ESK_ERR_INVALID at the first wrong byte of the magic, and
 * ESK_ERR_TOO_LARGE as soon as the token length is known to exceed ESK_TOKEN_BYTES_MAX. */
enum esk_err esk_es01_hello_parse(struct esk_slice bytes, struct esk_es01_hello *hello,
                                  size_t *size, struct esk_error *error);

#define ESK_ES01_HELLO_BYTES_MAX (ESK_ES01_HELLO_HEAD_BYTES + ESK_TOKEN_BYTES_MAX)
/* Writes the handshake and returns its size. The token must not exceed ESK_TOKEN_BYTES_MAX. */
size_t esk_es01_hello_write(const struct esk_es01_hello *hello,
                            uint8_t out[ESK_ES01_HELLO_BYTES_MAX]);

/* --- handshake: the broker's part --- */

struct esk_es01_welcome {
    enum esk_es01_status status; /* May be a value from a later protocol version. */
    uint32_t features;           /* The requested features that the broker accepted. */
    struct esk_slice message;
};

/* Parses the broker's handshake like esk_es01_hello_parse. Returns ESK_ERR_TOO_LARGE if the message
 * exceeds ESK_ES01_MESSAGE_BYTES_MAX. */
enum esk_err esk_es01_welcome_parse(struct esk_slice bytes, struct esk_es01_welcome *welcome,
                                    size_t *size, struct esk_error *error);

/* Writes ESK_ES01_WELCOME_HEAD_BYTES + message.size bytes. */
size_t esk_es01_welcome_write(const struct esk_es01_welcome *welcome, uint8_t *out);

/* --- Frame headers --- */

struct esk_es01_frame {
    uint32_t length; /* The number of bytes after this field: 5 plus the payload size. */
    uint32_t request_id;
    enum esk_es01_opcode opcode;
};

static inline size_t esk_es01_payload_bytes(const struct esk_es01_frame *frame) {
    return frame->length - ESK_ES01_LENGTH_MIN;
}

/* Parses the frame header at the start of `bytes`. Returns ESK_ERR_AGAIN if more bytes are needed.
 * As soon as the length has arrived, returns ESK_ERR_INVALID if it is below 5 and ESK_ERR_TOO_LARGE
 * if it exceeds length_max. After either error, request_id is set if it has arrived and is 0
 * otherwise, and the rest of the stream cannot be parsed. */
enum esk_err esk_es01_frame_parse(struct esk_slice bytes, uint64_t length_max,
                                  struct esk_es01_frame *frame, struct esk_error *error);

/* Writes a frame header of ESK_ES01_FRAME_HEAD_BYTES bytes. */
static inline void esk_es01_frame_write(uint8_t *out, size_t payload_bytes, uint32_t request_id,
                                        enum esk_es01_opcode opcode) {
    esk_store_u32(out, (uint32_t)(payload_bytes + ESK_ES01_LENGTH_MIN));
    esk_store_u32(out + 4, request_id);
    out[8] = opcode;
}

/* --- The payload of an error frame --- */

#define ESK_ES01_ERROR_BYTES_MAX (ESK_ERROR_TEXT_BYTES + 64)
/* Writes the payload of an error frame: the code's fixed phrase, ": " and the same text as in an
 * HTTP error response. A text that already begins with the phrase is written unchanged. Truncates
 * the payload to fit `out` and returns its size. */
size_t esk_es01_error_write(enum esk_err code, const char *text,
                            uint8_t out[ESK_ES01_ERROR_BYTES_MAX]);

/* Returns the error code whose phrase starts the text of an error frame, or ESK_ERR_INTERNAL if no
 * phrase matches. */
enum esk_err esk_es01_error_code(struct esk_slice text);

enum esk_es01_written {
    ESK_ES01_WRITTEN_NOTHING,
    ESK_ES01_WRITTEN_PERHAPS,
    ESK_ES01_WRITTEN_IN_PART, /* Some partitions have taken their records. */
};
/* Returns what a failed write has stored, by the fixed phrases in the text of its error frame. */
enum esk_es01_written esk_es01_error_written(struct esk_slice text);
