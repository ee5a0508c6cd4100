/* SPDX-License-Identifier: Apache-2.0 */
/* Implements the JSON writer. Strings are copied in blocks of 64 bytes, and each block is checked
 * for characters to escape during the copy. Only a byte outside ASCII interrupts the
 * copy, so plain text is written at memory speed. */
#include "wire/json/writer.h"

#include "base/min_max.h"
#include "model/names.h"
#include "wire/json/base64.h"
#include "wire/json/escapes_private.h"

#define ESCAPE_BYTES_MAX 6 /* The longest escape has the form \u001f. */
#define BLOCK_BYTES 64
#define BLOCK_ROOM_BYTES ((ESCAPE_BYTES_MAX + 1) * BLOCK_BYTES) /* What escape_block may write. */
#define UTF8_RUN_BYTES 512 /* The text that is validated at once, from a byte outside ASCII on. */
#define REPLACEMENT "\xef\xbf\xbd" /* U+FFFD */
#define NUMBER_BYTES_MAX 20
#define CHARACTER_BYTES_MAX 4
static_assert(ESK_JSON_ESCAPE_ROOM_MIN == CHARACTER_BYTES_MAX * ESCAPE_BYTES_MAX,
              "the shortest run");

struct esk_json_writer esk_json_writer(struct esk_buffer *buffer) {
    return (struct esk_json_writer){buffer, false};
}

/* Reserves `size` bytes, writes a comma if one is needed, and returns the write position. */
static inline uint8_t *begin_value(struct esk_json_writer *writer, size_t size) {
    uint8_t *at = esk_buffer_grow(writer->buffer, size + 1);
    if (writer->comma) {
        *at++ = ',';
    }
    return at;
}

static inline void end(struct esk_json_writer *writer, const uint8_t *at, bool comma) {
    writer->buffer->size = (size_t)(at - writer->buffer->data);
    writer->comma = comma;
}

static void mark(struct esk_json_writer *writer, char c, bool comma) {
    uint8_t *at = begin_value(writer, 1);
    *at++ = (uint8_t)c;
    end(writer, at, comma);
}

void esk_json_open_object(struct esk_json_writer *writer) {
    mark(writer, '{', false);
}

void esk_json_open_array(struct esk_json_writer *writer) {
    mark(writer, '[', false);
}

void esk_json_close_object(struct esk_json_writer *writer) {
    writer->comma = false;
    mark(writer, '}', true);
}

void esk_json_close_array(struct esk_json_writer *writer) {
    writer->comma = false;
    mark(writer, ']', true);
}

void esk_json_write_plain_key(struct esk_json_writer *writer, const char *key, size_t size) {
    uint8_t *at = begin_value(writer, size + 3);
    *at++ = '"';
    memcpy(at, key, size);
    at += size;
    *at++ = '"';
    *at++ = ':';
    end(writer, at, false);
}

static inline uint8_t *store_escape(uint8_t *at, uint8_t c) {
    static const char hex[] = "0123456789abcdef";
    static const char short_forms[32] = {
        ['\b'] = 'b', ['\f'] = 'f', ['\n'] = 'n', ['\r'] = 'r', ['\t'] = 't'};
    *at++ = '\\';
    if (c >= 32) {
        *at++ = c;
    } else if (short_forms[c]) {
        *at++ = (uint8_t)short_forms[c];
    } else {
        memcpy(at, "u00", 3);
        at[3] = (uint8_t)hex[c >> 4];
        at[4] = (uint8_t)hex[c & 15];
        at += 5;
    }
    return at;
}

static inline bool needs_escape(uint8_t c) {
    return c < 32 || c == '"' || c == '\\';
}

/* Escapes a block whose `bits` mark the bytes to escape. Each copy has the size of a block, which
 * needs no branch, so it reads and writes up to a block more than `size`. */
static inline uint8_t *escape_block(uint8_t *to, const uint8_t *from, size_t size, uint64_t bits) {
    size_t done = 0;
    for (; bits != 0; bits &= bits - 1) {
        const size_t next = (size_t)__builtin_ctzll(bits);
        memcpy(to, from + done, BLOCK_BYTES);
        to = store_escape(to + (next - done), from[next]);
        done = next + 1;
    }
    memcpy(to, from + done, BLOCK_BYTES);
    return to + (size - done);
}

/* Escapes as much as fits, up to the first byte outside ASCII unless `is_utf8` is known. Returns
 * the number of bytes consumed. */
[[gnu::always_inline]]
static inline size_t escape_run(struct esk_slice text, bool is_utf8, uint8_t **at,
                                const uint8_t *end_of_room) {
    uint8_t *to = *at, last[2 * BLOCK_BYTES];
    size_t done = 0;
    while (text.size - done >= ESK_VECTOR_BYTES && end_of_room - to >= BLOCK_ROOM_BYTES) {
        const uint8_t *from = text.data + done;
        const size_t left = text.size - done;
        uint64_t bits = 0, stops = left < BLOCK_BYTES ? UINT64_C(1) << left : 0;
#pragma GCC unroll 4
        for (size_t i = 0; i < BLOCK_BYTES; i += ESK_VECTOR_BYTES) {
            const size_t first = ESK_MIN(i, left - ESK_VECTOR_BYTES); /* The last ones overlap. */
            const esk_byte_vector bytes = esk_vector_load(from + first);
            bits |= (uint64_t)eski_json_escape_bits(bytes) << first;
            stops |= is_utf8 ? 0 : (uint64_t)esk_vector_bits(bytes) << first;
            memcpy(to + first, &bytes, sizeof bytes);
        }
        const size_t size = stops != 0 ? (size_t)__builtin_ctzll(stops) : BLOCK_BYTES;
        bits &= (stops & -stops) - 1;
        if (bits != 0 && left < sizeof last) {
            from = memcpy(last, from, left);
        }
        to = bits != 0 ? escape_block(to, from, size, bits) : to + size;
        done += size;
        if (stops != 0) {
            break;
        }
    }
    for (; done < text.size && to < end_of_room && (is_utf8 || text.data[done] < 0x80); done++) {
        if (!needs_escape(text.data[done])) {
            *to++ = text.data[done];
        } else if (end_of_room - to >= ESCAPE_BYTES_MAX) {
            to = store_escape(to, text.data[done]);
        } else {
            break;
        }
    }
    *at = to;
    return done;
}

size_t esk_json_escape_utf8(struct esk_slice text, uint8_t **at, const uint8_t *end_of_room) {
    return escape_run(text, true, at, end_of_room);
}

size_t esk_json_escape(struct esk_slice text, uint8_t **at, const uint8_t *end_of_room) {
    size_t done = 0;
    while (done < text.size) {
        done += escape_run(esk_slice(text.data + done, text.size - done), false, at, end_of_room);
        /* A run must fit even if it is all escapes, because it must not end inside a character. */
        size_t fitting = (size_t)(end_of_room - *at) / ESCAPE_BYTES_MAX;
        if (done == text.size || fitting < CHARACTER_BYTES_MAX) {
            break;
        }
        fitting = ESK_MIN(fitting, UTF8_RUN_BYTES);
        struct esk_slice run = esk_slice(text.data + done, ESK_MIN(text.size - done, fitting));
        run.size = esk_utf8_valid_size(run);
        if (run.size > 0) {
            done += esk_json_escape_utf8(run, at, end_of_room);
        } else {
            *at = mempcpy(*at, REPLACEMENT, strlen(REPLACEMENT));
            done++;
        }
    }
    return done;
}

/* Appends the text with escapes and without quotes. */
static void append_escaped(struct esk_buffer *buffer, struct esk_slice text) {
    while (text.size > 0) {
        const size_t room = text.size + (text.size < ESK_VECTOR_BYTES ? ESK_JSON_ESCAPE_ROOM_MIN
                                                                      : BLOCK_ROOM_BYTES);
        uint8_t *at = esk_buffer_grow(buffer, room);
        size_t done = esk_json_escape(text, &at, buffer->data + buffer->capacity);
        buffer->size = (size_t)(at - buffer->data);
        text = esk_slice(text.data + done, text.size - done);
    }
}

static void quoted(struct esk_json_writer *writer, struct esk_slice text) {
    uint8_t *at = begin_value(writer, 1);
    *at++ = '"';
    end(writer, at, true);
    append_escaped(writer->buffer, text);
    *esk_buffer_grow(writer->buffer, 1) = '"';
    writer->buffer->size++;
}

void esk_json_write_key_bytes(struct esk_json_writer *writer, struct esk_slice key) {
    quoted(writer, key);
    esk_buffer_u8(writer->buffer, ':');
    writer->comma = false;
}

void esk_json_write_string(struct esk_json_writer *writer, struct esk_slice text) {
    if (text.data) {
        quoted(writer, text);
    } else {
        esk_json_write_null(writer);
    }
}

void esk_json_write_text(struct esk_json_writer *writer, const char *text) {
    quoted(writer, esk_slice_text(text));
}

void esk_json_write_base64(struct esk_json_writer *writer, struct esk_slice bytes) {
    if (!bytes.data) {
        esk_json_write_null(writer);
        return;
    }
    size_t size = esk_base64_encoded_size(bytes.size);
    uint8_t *at = begin_value(writer, size + 2);
    *at++ = '"';
    esk_base64_encode(bytes, at);
    at += size;
    *at++ = '"';
    end(writer, at, true);
}

/* Writes decimal digits backwards from end_of_digits, two at a time, and returns the first digit's
 * address. */
static uint8_t *digits_before(uint8_t *end_of_digits, uint64_t number) {
    uint8_t *at = end_of_digits;
    while (number >= 100) {
        uint64_t rest = number / 100;
        unsigned pair = (unsigned)(number - rest * 100);
        *--at = (uint8_t)('0' + pair % 10);
        *--at = (uint8_t)('0' + pair / 10);
        number = rest;
    }
    if (number >= 10) {
        *--at = (uint8_t)('0' + number % 10);
        number /= 10;
    }
    *--at = (uint8_t)('0' + number);
    return at;
}

void esk_json_write_uint64(struct esk_json_writer *writer, uint64_t number) {
    uint8_t digits[2 * NUMBER_BYTES_MAX]; /* A copy of a constant size needs no call. */
    uint8_t *first = digits_before(digits + NUMBER_BYTES_MAX, number);
    size_t size = (size_t)(digits + NUMBER_BYTES_MAX - first);
    uint8_t *at = begin_value(writer, NUMBER_BYTES_MAX);
    memcpy(at, first, NUMBER_BYTES_MAX);
    end(writer, at + size, true);
}

void esk_json_write_int64(struct esk_json_writer *writer, int64_t number) {
    if (number >= 0) {
        esk_json_write_uint64(writer, (uint64_t)number);
        return;
    }
    mark(writer, '-', false);
    esk_json_write_uint64(writer, ~(uint64_t)number + 1);
}

void esk_json_write_bool(struct esk_json_writer *writer, bool truth) {
    esk_json_write_raw(writer, truth ? esk_slice("true", 4) : esk_slice("false", 5));
}

void esk_json_write_null(struct esk_json_writer *writer) {
    esk_json_write_raw(writer, esk_slice("null", 4));
}

void esk_json_write_raw(struct esk_json_writer *writer, struct esk_slice json) {
    uint8_t *at = begin_value(writer, json.size);
    if (json.size) {
        memcpy(at, json.data, json.size);
    }
    end(writer, at + json.size, true);
}
