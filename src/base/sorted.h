/* SPDX-License-Identifier: Apache-2.0 */
/* Keeps a short array of numbers in ascending order, for medians. */
#pragma once

#include <stddef.h>
#include <stdint.h>

/* Inserts `number` among `count` sorted numbers. The array must have room for one more. */
static inline void esk_sorted_insert(uint32_t *sorted, size_t count, uint32_t number) {
    for (; count > 0 && sorted[count - 1] > number; count--) {
        sorted[count] = sorted[count - 1];
    }
    sorted[count] = number;
}
