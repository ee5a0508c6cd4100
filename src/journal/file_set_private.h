/* SPDX-License-Identifier: Apache-2.0 */
/* A set of journal files' numbers. It is exact for the 64 numbers up to its highest, and counts all
 * lower numbers as members. A zeroed set is empty. */
#pragma once

#include <stdint.h>

struct eski_file_set {
    uint64_t highest;
    uint64_t bits; /* Bit i stands for the number highest - i. */
};

static inline bool eski_file_set_has(struct eski_file_set set, uint64_t number) {
    return number <= set.highest &&
           (set.highest - number >= 64 || (set.bits >> (set.highest - number) & 1) != 0);
}

static inline struct eski_file_set eski_file_set_union(struct eski_file_set a,
                                                       struct eski_file_set b) {
    const struct eski_file_set high = a.highest >= b.highest ? a : b;
    const struct eski_file_set low = a.highest >= b.highest ? b : a;
    const uint64_t distance = high.highest - low.highest;
    return (struct eski_file_set){high.highest,
                                  high.bits | (distance < 64 ? low.bits << distance : 0)};
}
