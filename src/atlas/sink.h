/* SPDX-License-Identifier: Apache-2.0 */
/* A buffered text output. The buffer is flushed to a file as it fills, so output of any length
 * needs bounded memory. Without a file, all output stays in the buffer. A sink has one owner. */
#pragma once

#include "base/memory.h"

#include <stdio.h>

struct esk_atlas_sink {
    struct esk_buffer buffer;
    FILE *file; /* Not owned. nullptr keeps all output in the buffer. */
    bool comma; /* A comma must precede the next JSON value or key. */
};

void esk_atlas_sink_init(struct esk_atlas_sink *sink, FILE *file);
void esk_atlas_sink_fini(struct esk_atlas_sink *sink); /* Flushes, then frees the buffer. */
void esk_atlas_sink_flush(struct esk_atlas_sink *sink);

void esk_atlas_put(struct esk_atlas_sink *sink, const void *bytes, size_t size);
void esk_atlas_text(struct esk_atlas_sink *sink, const char *text);
[[gnu::format(printf, 2, 3)]]
void esk_atlas_format(struct esk_atlas_sink *sink, const char *format, ...);
/* Writes text with &, <, > and double quotes escaped for HTML. */
void esk_atlas_html(struct esk_atlas_sink *sink, const char *text);
void esk_atlas_html_bytes(struct esk_atlas_sink *sink, struct esk_slice text);

/* The following functions write JSON. Strings may contain any bytes; as in Kafka, invalid UTF-8
 * becomes U+FFFD. */
void esk_atlas_json_key(struct esk_atlas_sink *sink, const char *key);
/* Writes null if text.data is nullptr. */
void esk_atlas_json_string(struct esk_atlas_sink *sink, struct esk_slice text);
/* Writes null if bytes.data is nullptr. */
void esk_atlas_json_base64(struct esk_atlas_sink *sink, struct esk_slice bytes);
void esk_atlas_json_int(struct esk_atlas_sink *sink, int64_t number);
void esk_atlas_json_real(struct esk_atlas_sink *sink, double number);
void esk_atlas_json_word(struct esk_atlas_sink *sink, const char *word); /* true, false, null */
void esk_atlas_json_open(struct esk_atlas_sink *sink, char bracket);
void esk_atlas_json_close(struct esk_atlas_sink *sink, char bracket);

#define ESK_ATLAS_UUID_CHARS 22
/* Formats a UUID as Kafka does: 22 characters of unpadded URL-safe base64, plus a NUL. */
void esk_atlas_uuid_text(struct esk_slice uuid, char text[ESK_ATLAS_UUID_CHARS + 1]);
bool esk_atlas_uuid_parse(struct esk_slice text, uint8_t uuid[16]);

/* Writes the shortest text that parses back to the same number. The text always has a decimal point
 * or an exponent. */
void esk_atlas_real_text(double number, char text[32]);
