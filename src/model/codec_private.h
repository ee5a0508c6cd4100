/* SPDX-License-Identifier: Apache-2.0 */
/* The parts of the LZ4 and zstd formats and the helpers that the codec files share. */
#pragma once

#include "model/codec.h"

/* LZ4 frame format 1.6: the magic, the bits of the FLG byte, and a block's size field. */
#define ESKI_LZ4_MAGIC 0x184D2204U
#define ESKI_LZ4_VERSION_1 0x40
#define ESKI_LZ4_INDEPENDENT_BLOCKS 0x20
#define ESKI_LZ4_BLOCK_CHECKSUMS 0x10
#define ESKI_LZ4_CONTENT_SIZE 0x08
#define ESKI_LZ4_CONTENT_CHECKSUM 0x04
#define ESKI_LZ4_DICTIONARY_ID 0x01
#define ESKI_LZ4_UNCOMPRESSED_BLOCK 0x80000000U

#define ESKI_ZSTD_SINGLE_SEGMENT 0x20 /* RFC 8878, 3.1.1.1.1 */

/* Reads a little-endian number of `size` bytes, at most 8. */
static inline uint64_t eski_read_little(struct esk_reader *reader, unsigned size) {
    uint64_t value = 0;
    for (unsigned i = 0; i < size; i++) {
        value |= (uint64_t)esk_read_u8(reader) << (8 * i);
    }
    return value;
}

/* Returns the size in bytes that a frame's window descriptor declares (RFC 8878, 3.1.1.1.2). */
static inline uint64_t eski_zstd_window_bytes(uint8_t descriptor) {
    uint64_t base = UINT64_C(1024) << (descriptor >> 3);
    return base + base / 8 * (descriptor & 7U);
}

/* Returns how many bytes of output, at most `most`, to try first for an input that does not declare
 * its decompressed size. */
size_t eski_inflater_first_room(const struct esk_buffer *output, size_t input_size, size_t most);

/* Returns the calling thread's zstd context, or nullptr if there is no memory for it. */
struct ZSTD_DCtx_s *eski_inflater_zstd_context(void);

/* Decompresses a single LZ4 frame of independent blocks straight into `output`, and verifies its
 * checksums. Returns false, with the buffer's size unchanged, for any other input, for damaged
 * input, and if the result exceeds limit_bytes. */
bool eski_lz4_inflate_blocks(struct esk_slice input, size_t limit_bytes, struct esk_buffer *output);
/* The same for a single gzip member of at least 1 KiB whose header has no optional fields. */
bool eski_gzip_inflate_blocks(struct esk_slice input, size_t limit_bytes,
                              struct esk_buffer *output);
