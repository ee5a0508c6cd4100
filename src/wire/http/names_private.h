/* SPDX-License-Identifier: Apache-2.0 */
/* Compares header names quickly, ignoring case. This runs for every header of every request. */
#pragma once

#include "base/bytes.h"

/* ORing these bits converts letters to lower case and leaves '-' unchanged. Header names contain
 * only token characters. */
#define ESKI_LOWER_CASE UINT64_C(0x2020202020202020)

/* Returns whether the bytes equal `lower_case`, ignoring case, without a library call. `size` must
 * be 8 to 16. */
static inline bool eski_name_is_like(const uint8_t *bytes, const char *lower_case, size_t size) {
    uint64_t first, last, wanted_first, wanted_last;
    memcpy(&first, bytes, 8);
    memcpy(&last, bytes + size - 8, 8);
    memcpy(&wanted_first, lower_case, 8);
    memcpy(&wanted_last, lower_case + size - 8, 8);
    return (((first | ESKI_LOWER_CASE) ^ wanted_first) |
            ((last | ESKI_LOWER_CASE) ^ wanted_last)) == 0;
}

/* Works like eski_name_is_like for a size of 4 to 7. */
static inline bool eski_name_is_short(const uint8_t *bytes, const char *lower_case, size_t size) {
    uint32_t first, last, wanted_first, wanted_last;
    memcpy(&first, bytes, 4);
    memcpy(&last, bytes + size - 4, 4);
    memcpy(&wanted_first, lower_case, 4);
    memcpy(&wanted_last, lower_case + size - 4, 4);
    return (((first | (uint32_t)ESKI_LOWER_CASE) ^ wanted_first) |
            ((last | (uint32_t)ESKI_LOWER_CASE) ^ wanted_last)) == 0;
}
