/* SPDX-License-Identifier: Apache-2.0 */
/* The entry point that each NAME_fuzz.c defines. It returns 0, or aborts (ESK_ASSERT) if an input
 * violates an invariant, for example if a decoded value does not encode to the same bytes. */
#pragma once

#include <stddef.h>
#include <stdint.h>

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);
