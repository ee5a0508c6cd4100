/* SPDX-License-Identifier: Apache-2.0 */
/* Checksums and hashes. The functions are pure, and any thread may call them. */
#pragma once

#include "base/bytes.h"

/* Returns the CRC-32C (Castagnoli) that Kafka uses: "123456789" gives 0xe3069283. `crc` is the
 * result for the preceding bytes, or 0 at the start. Inputs below 512 bytes use the processor's CRC
 * instruction if it has one; all other inputs use isa-l. */
uint32_t esk_crc32c(uint32_t crc, const void *bytes, size_t size);

/* Returns the 64-bit XXH3 hash with seed 0. */
uint64_t esk_hash64(const void *bytes, size_t size);

/* A 128-bit XXH3 hash. */
struct esk_hash128 {
    uint64_t low;
    uint64_t high;
};
struct esk_hash128 esk_hash128(const void *bytes, size_t size, uint64_t seed);

uint32_t esk_fnv1a32(const void *bytes, size_t size);
/* Returns the murmur2 hash with the seed 0x9747b28c, as Kafka's Java client computes it. */
uint32_t esk_murmur2(const void *bytes, size_t size);
