/* SPDX-License-Identifier: Apache-2.0 */
/* Serializes a parsed JSON value without white space. A whole number that was written with a
 * fraction or an exponent is written as an integer. Does no I/O. The parser's depth limit bounds
 * the recursion. */
#pragma once

#include "wire/json/document.h"
#include "wire/json/writer.h"

enum esk_json_order {
    ESK_JSON_AS_READ,
    ESK_JSON_BY_KEY, /* Sorts fields bytewise by key, so that equal values produce equal text. */
};

void esk_json_copy(struct esk_json_writer *writer, const struct esk_json_value *value,
                   enum esk_json_order order);
