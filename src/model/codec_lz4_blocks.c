/* SPDX-License-Identifier: Apache-2.0 */
/* Decompresses the LZ4 frames that Kafka's clients write, block by block. liblz4's frame decoder
 * allocates two buffers of the declared block size, which is 4 MiB for Go's clients, and copies its
 * output out of one of them. This file only accepts input; the frame decoder in codec.c handles
 * every other variant and names the errors. */
#include "model/codec_private.h"

#include "base/min_max.h"

#include <lz4.h>

#define XXH_INLINE_ALL
#include <xxhash.h>

#define OPTIONAL_FLAGS                                                                             \
    (ESKI_LZ4_BLOCK_CHECKSUMS | ESKI_LZ4_CONTENT_SIZE | ESKI_LZ4_CONTENT_CHECKSUM)
#define HEADER_BYTES_MIN 7
#define RATIO_MAX 255 /* Each further byte of a match's length adds at most this many bytes. */

struct frame {
    uint8_t flags;
    size_t block_bytes_max;
    uint64_t content_bytes;
};

static bool read_header(struct esk_reader *reader, struct frame *frame) {
    if (esk_reader_left(reader) < HEADER_BYTES_MIN ||
        eski_read_little(reader, 4) != ESKI_LZ4_MAGIC) {
        return false;
    }
    const uint8_t *descriptor = reader->at;
    frame->flags = esk_read_u8(reader);
    uint8_t block_code = esk_read_u8(reader); /* 0x40 is 64 KiB, and 0x70 is 4 MiB. */
    if ((frame->flags & ~OPTIONAL_FLAGS) != (ESKI_LZ4_VERSION_1 | ESKI_LZ4_INDEPENDENT_BLOCKS) ||
        (block_code & ~0x30) != 0x40) {
        return false;
    }
    frame->block_bytes_max = (size_t)1 << (8 + 2 * (block_code >> 4));
    frame->content_bytes = eski_read_little(reader, frame->flags & ESKI_LZ4_CONTENT_SIZE ? 8 : 0);
    uint8_t checksum = (uint8_t)(XXH32(descriptor, (size_t)(reader->at - descriptor), 0) >> 8);
    return esk_read_u8(reader) == checksum && !reader->failed;
}

static bool inflate_within(struct esk_slice block, size_t room, struct esk_buffer *output) {
    char *at = (char *)esk_buffer_grow(output, room);
    int size = LZ4_decompress_safe((const char *)block.data, at, (int)block.size, (int)room);
    output->size += size > 0 ? (size_t)size : 0;
    return size >= 0;
}

/* Appends a block of at most `most` bytes. A block does not declare its decompressed size, so the
 * worst case is allocated only after the usual room was too small. */
static bool append_block(struct esk_slice block, bool is_compressed, size_t most,
                         struct esk_buffer *output) {
    if (!is_compressed) {
        if (block.size <= most) {
            esk_buffer_append(output, block.data, block.size);
        }
        return block.size <= most;
    }
    size_t room = eski_inflater_first_room(output, block.size, most);
    size_t worst = ESK_MIN(block.size * RATIO_MAX, most);
    return inflate_within(block, room, output) ||
           (room < worst && inflate_within(block, worst, output));
}

static bool append_frame(struct esk_slice input, size_t limit_bytes, struct esk_buffer *output) {
    struct esk_reader reader = esk_reader(input);
    struct frame frame;
    if (!read_header(&reader, &frame)) {
        return false;
    }
    const size_t start = output->size;
    for (uint64_t field; (field = eski_read_little(&reader, 4)) != 0;) {
        struct esk_slice block = esk_read_bytes(&reader, field & ~ESKI_LZ4_UNCOMPRESSED_BLOCK);
        size_t left = limit_bytes - (output->size - start);
        if (reader.failed || block.size > frame.block_bytes_max ||
            ((frame.flags & ESKI_LZ4_BLOCK_CHECKSUMS) &&
             eski_read_little(&reader, 4) != XXH32(block.data, block.size, 0)) ||
            !append_block(block, !(field & ESKI_LZ4_UNCOMPRESSED_BLOCK),
                          ESK_MIN(left, frame.block_bytes_max), output)) {
            return false;
        }
    }
    size_t size = output->size - start;
    if (size == 0 || ((frame.flags & ESKI_LZ4_CONTENT_SIZE) && frame.content_bytes != size) ||
        ((frame.flags & ESKI_LZ4_CONTENT_CHECKSUM) &&
         eski_read_little(&reader, 4) != XXH32(output->data + start, size, 0))) {
        return false;
    }
    return !reader.failed && esk_reader_left(&reader) == 0;
}

bool eski_lz4_inflate_blocks(struct esk_slice input, size_t limit_bytes,
                             struct esk_buffer *output) {
    const size_t start = output->size;
    bool is_done = append_frame(input, limit_bytes, output);
    if (!is_done) {
        output->size = start;
    }
    return is_done;
}
