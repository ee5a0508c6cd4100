/* SPDX-License-Identifier: Apache-2.0 */
/* Reads and writes UTF-8 (RFC 3629) with libunistring. Surrogates, overlong encodings and values
 * above U+10FFFF are malformed. Any thread may call these functions. */
#pragma once

#include "base/memory.h"

#define ESK_UTF8_MALFORMED UINT32_MAX

/* Returns the code point at the start of the text, which must not be empty, and sets *size to its
 * bytes. For ESK_UTF8_MALFORMED, these are the bytes that one U+FFFD replaces (Unicode, 3.9). */
uint32_t esk_utf8_first(struct esk_slice text, size_t *size);
/* Appends a code point, or U+FFFD if UTF-8 cannot encode it. */
void esk_utf8_append(struct esk_buffer *out, uint32_t point);
/* Converts ISO-8859-1 to at most twice as many bytes of UTF-8, and returns their number. */
size_t esk_utf8_from_latin1(struct esk_slice text, uint8_t *out);
/* Converts UTF-8 to at most text.size bytes of ISO-8859-1, and sets *size to their number. Returns
 * false if the text is malformed or has a character above U+00FF. */
bool esk_utf8_to_latin1(struct esk_slice text, uint8_t *out, size_t *size);
