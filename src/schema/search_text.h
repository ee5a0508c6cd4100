/* SPDX-License-Identifier: Apache-2.0 */
/* Removes the differences in spelling that a search for text should not notice. Both functions take
 * linear time, accept any bytes, and do no I/O. */
#ifndef ESK_SCHEMA_SEARCH_TEXT_H
#define ESK_SCHEMA_SEARCH_TEXT_H

#include "base/memory.h"

/* Appends the bytes with JSON's escapes, such as \u00fc and \/, replaced by their characters. A
 * backslash that begins no valid escape stays. */
void esk_search_text_unescape(struct esk_slice bytes, struct esk_buffer *out);
/* Changes the capital letters of the Latin, Greek and Cyrillic alphabets to small ones. */
void esk_search_text_fold_case(uint8_t *bytes, size_t size);

#endif
