/* SPDX-License-Identifier: Apache-2.0 */
/* Sixteen bytes that are compared at once. gcc and clang compile the operators of this type to SSE2
 * or NEON, which every x86-64 or arm64 processor has. */
#pragma once

#include <endian.h>
#include <stdint.h>
#include <string.h>

#define ESK_VECTOR_BYTES 16

typedef uint8_t esk_byte_vector [[gnu::vector_size(ESK_VECTOR_BYTES)]]
;

static inline esk_byte_vector esk_vector_load(const uint8_t *at) {
    esk_byte_vector vector;
    memcpy(&vector, at, sizeof vector);
    return vector;
}

/* Does the work of esk_vector_bits on any processor. The multiplication moves the highest bits of
 * eight bytes into the highest byte. */
static inline uint32_t esk_vector_bits_by_product(esk_byte_vector vector) {
    uint64_t halves[2];
    memcpy(halves, &vector, sizeof halves);
    for (int i = 0; i < 2; i++) {
        halves[i] = (le64toh(halves[i]) & 0x8080808080808080u) * 0x0002040810204081u >> 56;
    }
    return (uint32_t)(halves[0] | halves[1] << 8);
}

/* Returns a number whose bit i is the highest bit of byte i. A comparison sets that bit in the
 * bytes for which it is true. */
static inline uint32_t esk_vector_bits(esk_byte_vector vector) {
#ifdef __SSE2__
    typedef char char_vector [[gnu::vector_size(ESK_VECTOR_BYTES)]]
    ;
    return (uint32_t)__builtin_ia32_pmovmskb128((char_vector)vector);
#else
    return esk_vector_bits_by_product(vector);
#endif
}
#define ESK_VECTOR_HITS(comparison) esk_vector_bits((esk_byte_vector)(comparison))
