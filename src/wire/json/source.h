/* SPDX-License-Identifier: Apache-2.0 */
/* Extracts the source text of JSON values, which keeps every digit of numbers that the parser would
 * round. Every input must be JSON that the parser has accepted, or a value within such JSON. Does
 * no I/O. */
#pragma once

#include "base/bytes.h"

/* Returns the text after the opening bracket of an array or object, for esk_json_source_next. */
struct esk_slice esk_json_source_open(struct esk_slice container);
/* Removes and returns the next element or field value from *rest, which must contain one. */
struct esk_slice esk_json_source_next(struct esk_slice *rest);
struct esk_json_value;
/* Returns the source text of a field's value. `object` is the parsed form of all of `source`, and
 * must have the field. */
struct esk_slice esk_json_source_field(struct esk_slice source, const struct esk_json_value *object,
                                       const char *key);
/* Copies a value without the white space between tokens. Returns the copy's size, at most
 * value.size. */
size_t esk_json_source_compact(struct esk_slice value, uint8_t *out);
/* Returns how many arrays and objects are nested at the deepest point of a value. */
int esk_json_source_depth(struct esk_slice value);
/* Overwrites with blanks the contents of the arrays and objects that lie within `depth` others.
 * Unlike the other functions, it accepts any bytes. */
void esk_json_source_prune(uint8_t *text, size_t size, int depth);
