/* SPDX-License-Identifier: Apache-2.0 */
/* Converts between a record key's bytes and the forms of --key-format. Does no I/O. */
#pragma once

#include "base/memory.h"

/* In the order of the option's choices. */
enum esk_key_format {
    ESK_KEY_TEXT,
    ESK_KEY_INT32,
    ESK_KEY_INT64,
    ESK_KEY_HEX,
    ESK_KEY_BASE64,
    ESK_KEY_FORMAT_COUNT,
};

const char *esk_key_format_name(enum esk_key_format format);
/* Sets *key to the bytes that `text` stands for, in the arena, which must have no limit. Returns
 * false if the text does not have the format. */
bool esk_key_format_parse(enum esk_key_format format, struct esk_slice text,
                          struct esk_arena *arena, struct esk_slice *key);
/* Returns false if a key that is not null has the wrong size for an integer, or is not UTF-8 for a
 * text. */
bool esk_key_format_fits(enum esk_key_format format, struct esk_slice key);
/* Appends a key that fits the format. */
void esk_key_format_append(enum esk_key_format format, struct esk_slice key,
                           struct esk_buffer *out);
