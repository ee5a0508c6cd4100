/* SPDX-License-Identifier: Apache-2.0 */
/* Recognises the variants of each codec's framing that all Kafka clients can read. A batch in any
 * other variant would block some consumers at its offset permanently. The input has already been
 * decompressed successfully, so these checks only classify it. */
#include "model/codec_private.h"

#include <zlib.h>
#include <zstd.h>

/* The magic, the version and the minimum compatible version. */
#define XERIAL_HEADER "\x82SNAPPY\0\0\0\0\1\0\0\0\1"
#define XERIAL_MAGIC_BYTES 8
#define XERIAL_HEADER_BYTES 16

/* The default window limit of streaming decoders. */
#define ZSTD_WINDOW_BYTES_MAX (UINT64_C(1) << 27)

/* Accepts a single gzip member, because librdkafka stops after the first member. The trailer gives
 * the size of the last member, so if that is the whole size, any earlier member is empty. */
static bool is_portable_gzip(struct esk_slice input, size_t inflated_size) {
    if (__builtin_bswap32(esk_load_u32(input.data + input.size - 4)) != inflated_size) {
        return false;
    }
    uint8_t first;
    z_stream stream = {.next_in = (Bytef *)(uintptr_t)input.data,
                       .avail_in = (uInt)input.size,
                       .next_out = &first,
                       .avail_out = 1};
    if (inflateInit2(&stream, MAX_WBITS + 16) != Z_OK) {
        return false;
    }
    (void)inflate(&stream, Z_NO_FLUSH);
    inflateEnd(&stream);
    return stream.avail_out == 0 || stream.avail_in == 0;
}

/* Accepts a raw block, or version 1 of snappy-java's framing without empty blocks. */
static bool is_portable_snappy(struct esk_slice input) {
    if (input.size < XERIAL_HEADER_BYTES ||
        memcmp(input.data, XERIAL_HEADER, XERIAL_MAGIC_BYTES) != 0) {
        return true;
    }
    if (memcmp(input.data, XERIAL_HEADER, XERIAL_HEADER_BYTES) != 0) {
        return false;
    }
    struct esk_reader reader = esk_reader(input);
    esk_read_bytes(&reader, XERIAL_HEADER_BYTES);
    while (esk_reader_left(&reader) > 0) {
        struct esk_reader block = esk_reader(esk_read_bytes(&reader, esk_read_u32(&reader)));
        if (reader.failed || esk_read_uvarint(&block) == 0) {
            return false;
        }
    }
    return true;
}

/* Accepts what Java's Lz4BlockInputStream reads: one frame of independent blocks without a
 * dictionary. That reader treats an empty block as the end of the stream. A compressed block of one
 * byte is empty. */
static bool is_portable_lz4(struct esk_slice input) {
    struct esk_reader reader = esk_reader(input);
    uint64_t magic = eski_read_little(&reader, 4);
    uint8_t flags = esk_read_u8(&reader);
    if (magic != ESKI_LZ4_MAGIC || !(flags & ESKI_LZ4_INDEPENDENT_BLOCKS) ||
        (flags & ESKI_LZ4_DICTIONARY_ID)) {
        return false;
    }
    /* Skip the BD byte, the content size if present, and the header checksum. */
    esk_read_bytes(&reader, flags & ESKI_LZ4_CONTENT_SIZE ? 10 : 2);
    for (uint64_t field; (field = eski_read_little(&reader, 4)) != 0 && !reader.failed;) {
        if (field == ESKI_LZ4_UNCOMPRESSED_BLOCK || field == 1) {
            return false;
        }
        esk_read_bytes(&reader, field & ~ESKI_LZ4_UNCOMPRESSED_BLOCK);
        esk_read_bytes(&reader, flags & ESKI_LZ4_BLOCK_CHECKSUMS ? 4 : 0);
    }
    esk_read_bytes(&reader, flags & ESKI_LZ4_CONTENT_CHECKSUM ? 4 : 0);
    return !reader.failed && esk_reader_left(&reader) == 0;
}

/* Accepts one standard zstd frame whose window size decoders allow and whose matches stay within
 * that window. */
static bool is_portable_zstd(struct esk_slice input, struct esk_slice inflated) {
    struct esk_reader reader = esk_reader(input);
    if (eski_read_little(&reader, 4) != ZSTD_MAGICNUMBER ||
        ZSTD_findFrameCompressedSize(input.data, input.size) != input.size) {
        return false;
    }
    uint8_t flags = esk_read_u8(&reader);
    if (flags & ESKI_ZSTD_SINGLE_SEGMENT) {
        return true; /* The window covers the whole content. */
    }
    uint64_t window = eski_zstd_window_bytes(esk_read_u8(&reader));
    esk_read_bytes(&reader, (1U << (flags & 3)) / 2);             /* Skip the dictionary id. */
    esk_read_bytes(&reader, flags >> 6 ? 1U << (flags >> 6) : 0); /* Skip the content size. */
    struct esk_slice blocks = esk_read_bytes(&reader, esk_reader_left(&reader));
    return window <= ZSTD_WINDOW_BYTES_MAX &&
           (inflated.size <= window || eski_zstd_fits_window(blocks, window, inflated.size));
}

bool esk_codec_is_portable(enum esk_codec codec, struct esk_slice input,
                           struct esk_slice inflated) {
    switch (codec) {
    case ESK_CODEC_NONE:
        return true;
    case ESK_CODEC_GZIP:
        return is_portable_gzip(input, inflated.size);
    case ESK_CODEC_SNAPPY:
        return is_portable_snappy(input);
    case ESK_CODEC_LZ4:
        return is_portable_lz4(input);
    case ESK_CODEC_ZSTD:
        return is_portable_zstd(input, inflated);
    }
    return false;
}
