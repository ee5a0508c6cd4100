/* SPDX-License-Identifier: Apache-2.0 */
/* Reads hexadecimal digits of either case. Any thread may call these functions. */
#pragma once

#include <stddef.h>
#include <stdint.h>

/* Returns the digit's value, or -1 if the character is not a digit. */
static inline int esk_hex_digit(int character) {
    const int lower = character | 0x20;
    return character >= '0' && character <= '9' ? character - '0'
           : lower >= 'a' && lower <= 'f'       ? lower - 'a' + 10
                                                : -1;
}

/* Returns the number that `count` digits make, or -1. `count` is at most 7. Nothing is read after
 * the first character that is not a digit, so a string may be shorter. */
static inline int32_t esk_hex_number(const void *text, size_t count) {
    int32_t number = 0;
    for (size_t i = 0; i < count && number >= 0; i++) {
        const int digit = esk_hex_digit(((const uint8_t *)text)[i]);
        number = digit < 0 ? -1 : number * 16 + digit;
    }
    return number;
}
