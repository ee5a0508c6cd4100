/* SPDX-License-Identifier: Apache-2.0 */
/* Checked arithmetic. The _OVERFLOWS macros return true if the result did not fit. */
#pragma once

#define ESK_ADD_OVERFLOWS(a, b, result) __builtin_add_overflow((a), (b), (result))
#define ESK_MULTIPLY_OVERFLOWS(a, b, result) __builtin_mul_overflow((a), (b), (result))
#define ESK_ALIGN_UP(value, alignment) (((value) + (alignment) - 1) / (alignment) * (alignment))
