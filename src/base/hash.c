/* SPDX-License-Identifier: Apache-2.0 */
/* Checksums and hashes. CRC-32C uses isa-l for long inputs (49 GB/s against 8.7 GB/s at 64 KiB),
 * and one CRC instruction per word for short inputs (5.8 against 3.4 GB/s at 116 B). The processor
 * features that isa-l and the marked functions need are detected at run time. All other code runs
 * on any processor of the architecture. */
#include "base/hash.h"

#include "base/hash_private.h"
#include "base/min_max.h"

#include <isa-l/crc.h>

#define XXH_INLINE_ALL
#include <xxhash.h>

#ifdef __x86_64__
#include <nmmintrin.h>
#define SSE42 [[gnu::target("sse4.2")]]
#endif

/* From this input size on, isa-l is faster than the processor's CRC instruction. */
#define LONG_RUN_BYTES 512
/* The most bytes per call of isa-l, which takes the length as an int. */
#define ISAL_BYTES_MAX (1u << 30)

/* isa-l selects the best implementation for the processor at run time. */
uint32_t eski_crc32c_any(uint32_t state, const uint8_t *bytes, size_t size) {
    while (size > 0) {
        size_t run = ESK_MIN(size, ISAL_BYTES_MAX);
        /* crc32_iscsi only reads the buffer, although its declaration lacks const. */
        state = crc32_iscsi((unsigned char *)(uintptr_t)bytes, (int)run, state);
        bytes += run;
        size -= run;
    }
    return state;
}

#ifdef __x86_64__
SSE42 static uint32_t short_run_sse42(uint32_t state, const uint8_t *bytes, size_t size) {
    uint64_t wide = state;
    for (; size >= 8; bytes += 8, size -= 8) {
        uint64_t word;
        memcpy(&word, bytes, sizeof(word));
        wide = _mm_crc32_u64(wide, word);
    }
    state = (uint32_t)wide;
    if (size & 4) {
        uint32_t word;
        memcpy(&word, bytes, sizeof(word));
        state = _mm_crc32_u32(state, word);
        bytes += 4;
    }
    for (size &= 3; size; bytes++, size--) {
        state = _mm_crc32_u8(state, *bytes);
    }
    return state;
}
#endif

uint32_t esk_crc32c(uint32_t crc, const void *bytes, size_t size) {
#ifdef __x86_64__
    if (size < LONG_RUN_BYTES && __builtin_cpu_supports("sse4.2")) {
        return ~short_run_sse42(~crc, bytes, size);
    }
#endif
    return ~eski_crc32c_any(~crc, bytes, size);
}

uint64_t esk_hash64(const void *bytes, size_t size) {
    return XXH3_64bits(bytes, size);
}

struct esk_hash128 esk_hash128(const void *bytes, size_t size, uint64_t seed) {
    XXH128_hash_t hash = XXH3_128bits_withSeed(bytes, size, seed);
    return (struct esk_hash128){hash.low64, hash.high64};
}
