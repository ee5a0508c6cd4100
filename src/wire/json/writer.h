/* SPDX-License-Identifier: Apache-2.0 */
/* Appends JSON without white space to a buffer. The writer inserts commas. The caller must balance
 * opening and closing calls and write keys only inside objects. A writer has one owner and is not
 * thread-safe.
 *
 * Strings may hold any bytes: each byte that is not part of valid UTF-8 becomes U+FFFD. A caller
 * that must not lose such bytes checks with esk_utf8_valid, and refuses them or writes base64. */
#pragma once

#include "base/memory.h"

struct esk_json_writer {
    struct esk_buffer *buffer; /* Not owned by the writer. */
    bool comma;                /* A comma must precede the next value or key. */
};

/* Returns a writer that appends to the buffer's current content. */
struct esk_json_writer esk_json_writer(struct esk_buffer *buffer);

void esk_json_open_object(struct esk_json_writer *writer);
void esk_json_close_object(struct esk_json_writer *writer);
void esk_json_open_array(struct esk_json_writer *writer);
void esk_json_close_array(struct esk_json_writer *writer);

/* Writes a key that needs no escaping, such as a string literal. */
void esk_json_write_plain_key(struct esk_json_writer *writer, const char *key, size_t size);
static inline void esk_json_write_key(struct esk_json_writer *writer, const char *key) {
    esk_json_write_plain_key(writer, key, strlen(key));
}
/* Writes a key with escaping. */
void esk_json_write_key_bytes(struct esk_json_writer *writer, struct esk_slice key);

/* Writes an escaped string, or null if text.data is nullptr. */
void esk_json_write_string(struct esk_json_writer *writer, struct esk_slice text);
void esk_json_write_text(struct esk_json_writer *writer, const char *text);
/* Writes the bytes as a base64 string, or null if bytes.data is nullptr. */
void esk_json_write_base64(struct esk_json_writer *writer, struct esk_slice bytes);
void esk_json_write_int64(struct esk_json_writer *writer, int64_t number);
void esk_json_write_uint64(struct esk_json_writer *writer, uint64_t number);
void esk_json_write_bool(struct esk_json_writer *writer, bool truth);
void esk_json_write_null(struct esk_json_writer *writer);

#define ESK_JSON_ESCAPE_ROOM_MIN 24 /* With less room, esk_json_escape may consume nothing. */
/* Escapes as much of `text` as fits between *at and `end`, without quotes, and advances *at.
 * Returns the number of input bytes consumed. Used for responses that are written in chunks. */
size_t esk_json_escape(struct esk_slice text, uint8_t **at, const uint8_t *end);
/* The same for a record that the caller has validated as UTF-8. It may stop inside a character. */
size_t esk_json_escape_utf8(struct esk_slice text, uint8_t **at, const uint8_t *end);

/* Writes a value that is already encoded as JSON. */
void esk_json_write_raw(struct esk_json_writer *writer, struct esk_slice json);
