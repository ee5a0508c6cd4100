/* SPDX-License-Identifier: Apache-2.0 */
/* Finds text, and removes the differences in spelling that a search should not notice. All
 * functions take linear time, accept any bytes, and do no I/O. */
#pragma once

#include "base/memory.h"

/* Returns whether the bytes contain the text, like memmem but faster for short records. */
bool esk_search_text_is_in(struct esk_slice text, struct esk_slice bytes);
/* Returns whether the bytes have an escape whose character could be part of the text. */
bool esk_search_text_needs_unescaping(struct esk_slice text, struct esk_slice bytes);
/* Appends the bytes with JSON's escapes, such as \u00fc and \/, replaced by their characters. A
 * backslash that begins no valid escape stays. */
void esk_search_text_unescape(struct esk_slice bytes, struct esk_buffer *out);
/* Changes the capital letters of the Latin, Greek and Cyrillic alphabets to small ones. */
void esk_search_text_fold_case(uint8_t *bytes, size_t size);
