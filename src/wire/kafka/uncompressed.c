/* SPDX-License-Identifier: Apache-2.0 */
/* Writes the gzip, snappy, LZ4 and zstd framing around uncompressed blocks. */
#include "wire/kafka/uncompressed.h"

#include "base/min_max.h"

#include <zlib.h>

#define GZIP_BLOCK_BYTES 65535 /* The maximum size of a stored deflate block. */
/* The size of an LZ4 or zstd block: the maximum for LZ4's block size code 4, and well within the
 * zstd window. */
#define FRAME_BLOCK_BYTES (64 << 10)
#define SNAPPY_BLOCK_BYTES (32 << 10) /* The block size that snappy-java uses. */
#define LZ4_UNCOMPRESSED 0x80000000U

static void put_u32_le(struct esk_buffer *output, uint32_t value) {
    for (unsigned i = 0; i < 4; i++)
        esk_buffer_u8(output, (uint8_t)(value >> (8 * i)));
}

static void store_gzip(struct esk_slice bytes, struct esk_buffer *output) {
    static const uint8_t head[] = {0x1f, 0x8b, 8, 0, 0, 0, 0, 0, 0, 0xff};
    esk_buffer_append(output, head, sizeof(head));
    size_t at = 0;
    do {
        size_t size = ESK_MIN(bytes.size - at, GZIP_BLOCK_BYTES);
        /* A stored block; bit 0 marks the final block. */
        esk_buffer_u8(output, at + size == bytes.size);
        esk_buffer_u8(output, (uint8_t)size);
        esk_buffer_u8(output, (uint8_t)(size >> 8));
        esk_buffer_u8(output, (uint8_t)~size);
        esk_buffer_u8(output, (uint8_t)(~size >> 8));
        esk_buffer_append(output, bytes.data + at, size);
        at += size;
    } while (at < bytes.size);
    put_u32_le(output, (uint32_t)crc32_z(0, bytes.data, bytes.size));
    put_u32_le(output, (uint32_t)bytes.size);
}

static void store_snappy(struct esk_slice bytes, struct esk_buffer *output) {
    static const uint8_t head[] = {0x82, 'S', 'N', 'A', 'P', 'P', 'Y', 0, 0, 0, 0, 1, 0, 0, 0, 1};
    esk_buffer_append(output, head, sizeof(head));
    for (size_t at = 0; at < bytes.size;) {
        size_t size = ESK_MIN(bytes.size - at, SNAPPY_BLOCK_BYTES);
        esk_buffer_u32(output, (uint32_t)(esk_uvarint_size(size) + 3 + size));
        esk_buffer_uvarint(output, size);
        /* The tag of a literal whose length minus one follows in two bytes. */
        esk_buffer_u8(output, 61 << 2);
        esk_buffer_u8(output, (uint8_t)(size - 1));
        esk_buffer_u8(output, (uint8_t)((size - 1) >> 8));
        esk_buffer_append(output, bytes.data + at, size);
        at += size;
    }
}

static void store_lz4(struct esk_slice bytes, struct esk_buffer *output) {
    /* The frame header: version 1 and independent blocks of 64 KiB. The last byte is the checksum
     * of the two preceding bytes. */
    static const uint8_t head[] = {0x04, 0x22, 0x4d, 0x18, 0x60, 0x40, 0x82};
    esk_buffer_append(output, head, sizeof(head));
    for (size_t at = 0; at < bytes.size;) {
        size_t size = ESK_MIN(bytes.size - at, FRAME_BLOCK_BYTES);
        put_u32_le(output, (uint32_t)size | LZ4_UNCOMPRESSED);
        esk_buffer_append(output, bytes.data + at, size);
        at += size;
    }
    put_u32_le(output, 0);
}

static void store_zstd(struct esk_slice bytes, struct esk_buffer *output) {
    /* The frame header: no content size and a window of 128 KiB. */
    static const uint8_t head[] = {0x28, 0xb5, 0x2f, 0xfd, 0x00, 0x38};
    esk_buffer_append(output, head, sizeof(head));
    size_t at = 0;
    do {
        size_t size = ESK_MIN(bytes.size - at, FRAME_BLOCK_BYTES);
        uint32_t block = (uint32_t)size << 3 | (at + size == bytes.size);
        for (unsigned i = 0; i < 3; i++)
            esk_buffer_u8(output, (uint8_t)(block >> (8 * i)));
        esk_buffer_append(output, bytes.data + at, size);
        at += size;
    } while (at < bytes.size);
}

void esk_kafka_wrap_uncompressed(enum esk_codec codec, struct esk_slice bytes,
                                 struct esk_buffer *output) {
    switch (codec) {
    case ESK_CODEC_NONE:
        esk_buffer_append(output, bytes.data, bytes.size);
        break;
    case ESK_CODEC_GZIP:
        store_gzip(bytes, output);
        break;
    case ESK_CODEC_SNAPPY:
        store_snappy(bytes, output);
        break;
    case ESK_CODEC_LZ4:
        store_lz4(bytes, output);
        break;
    case ESK_CODEC_ZSTD:
        store_zstd(bytes, output);
        break;
    }
}
