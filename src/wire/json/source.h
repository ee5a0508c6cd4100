/* SPDX-License-Identifier: Apache-2.0 */
/* The values of a document as they were written: a parser rounds numbers, these keep every digit.
 * All texts are JSON that the parser has accepted, or values within such. Pure. */
#ifndef ESK_WIRE_JSON_SOURCE_H
#define ESK_WIRE_JSON_SOURCE_H

#include "base/bytes.h"

/* What follows the opening bracket of an array or object, for esk_json_source_next. */
struct esk_slice esk_json_source_open(struct esk_slice container);
/* Takes the next element, or the next field's value, off `rest`; there is one. */
struct esk_slice esk_json_source_next(struct esk_slice *rest);
/* The value of a field that the object has; `object` is what was parsed of `source`. */
struct esk_json_value;
struct esk_slice esk_json_source_field(struct esk_slice source, const struct esk_json_value *object,
                                       const char *key);
/* Copies a value without the white space between its tokens; returns the size, at most its own. */
size_t esk_json_source_compact(struct esk_slice value, uint8_t *out);

#endif
