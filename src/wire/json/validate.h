/* SPDX-License-Identifier: Apache-2.0 */
/* Locates the first error in a JSON text. The rules are those of document.h, except that duplicate
 * keys are not detected. Unlike that parser, it needs neither memory nor padding. */
#pragma once

#include "base/bytes.h"
#include "base/text_file.h"

#ifdef __cplusplus
extern "C" {
#endif

struct esk_json_fault {
    /* The offset of the first invalid byte, or the text's size if the text is truncated. */
    size_t position;
    const char *reason; /* A static string, such as "expected ':'". */
};

/* Returns true if the text is valid JSON, and otherwise fills *fault. */
bool esk_json_validate(struct esk_slice text, struct esk_json_fault *fault);

/* Finds the next number at or after *position in valid JSON and advances *position past the number.
 * Returns false if no number remains. */
bool esk_json_next_number(struct esk_slice text, size_t *position, struct esk_slice *number);
/* Returns whether the number is an integer that fits neither int64 nor uint64, or overflows a
 * double. */
bool esk_json_is_out_of_range(struct esk_slice number);

/* Returns the offset of the opening quote of string `number` in valid JSON. Keys and values are
 * both counted, from 0. */
size_t esk_json_string_position(struct esk_slice text, size_t number);

#ifdef __cplusplus
}
#endif
