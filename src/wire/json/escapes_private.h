/* SPDX-License-Identifier: Apache-2.0 */
/* Finds the bytes that a JSON string cannot contain as they are. */
#pragma once

#include "base/byte_vector.h"

/* Returns a bit for each control character, quote and backslash. */
static inline uint32_t eski_json_escape_bits(esk_byte_vector bytes) {
    return ESK_VECTOR_HITS((bytes < ' ') | (bytes == '"') | (bytes == '\\'));
}
