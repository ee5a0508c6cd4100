/* SPDX-License-Identifier: Apache-2.0 */
/* Names the member that holds the length of a flexible array, so that _FORTIFY_SOURCE and the
 * sanitizers check the array's bounds. Set that member before the first access to the array. GCC
 * and clang share only this spelling of the attribute. */
#pragma once

#define ESK_COUNTED_BY(member) __attribute__((counted_by(member)))
