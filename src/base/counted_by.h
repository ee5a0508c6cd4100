/* SPDX-License-Identifier: Apache-2.0 */
/* Names the member that holds the length of a flexible array, so that _FORTIFY_SOURCE and the
 * sanitizers check the array's bounds. The member must exceed an index before that index is used,
 * so `array[count++] = item` is wrong, and a length that leaves out a final NUL does not qualify.
 * GCC and clang share only this spelling of the attribute. */
#pragma once

#define ESK_COUNTED_BY(member) __attribute__((counted_by(member)))
