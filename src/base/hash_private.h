/* SPDX-License-Identifier: Apache-2.0 */
/* Exposes a CRC-32C implementation on its own, so that tests can compare the implementations. */
#pragma once

#include <stddef.h>
#include <stdint.h>

/* Updates a CRC with isa-l, on any processor. `state` and the result are the inverted CRC: the
 * function does not invert at the start or at the end. */
uint32_t eski_crc32c_any(uint32_t state, const uint8_t *bytes, size_t size);
