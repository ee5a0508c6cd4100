/* SPDX-License-Identifier: Apache-2.0 */
/* Decompresses the gzip members that Kafka's clients write with ISA-L, in half of zlib's time. This
 * file only accepts input; zlib in codec.c handles every other variant and names the errors.
 *
 * ISA-L alone must not judge a batch. It accepts a block whose Huffman code is incomplete, which
 * zlib refuses, so Java's and librdkafka's consumers would stop at that batch for ever. zlib
 * therefore reads the header of each block, and ISA-L then decodes that one block. ISA-L stops only
 * after the final block, so each block is presented to it as the final one. */
#include "model/codec_private.h"

#include "base/min_max.h"

#include <stdlib.h>

#include <isa-l/igzip_lib.h>
#include <zlib.h>

#define HEADER "\x1f\x8b\x08\x00" /* The magic, the method deflate, and no optional fields. */
#define HEADER_BYTES 10
#define TRAILER_BYTES 8
#define RATIO_MAX 1032 /* No deflate stream expands more. */
/* A block costs several microseconds for the tables of both libraries, so zlib is faster if the
 * input has more than one block for this many bytes. */
#define BLOCK_BYTES_MIN 1024
#define ZLIB_READ_BLOCK_HEADER 256 /* A flag in z_stream.data_type. */

/* Returns whether zlib accepts the header of the block at this bit of the input. */
static bool has_valid_header(z_stream *stream, struct esk_slice input, size_t bit) {
    uint8_t none;
    (void)inflateReset(stream);
    (void)inflatePrime(stream, (int)(8 - bit % 8), input.data[bit / 8] >> bit % 8);
    stream->next_in = (Bytef *)(uintptr_t)(input.data + bit / 8 + 1);
    stream->avail_in = (uInt)(input.size - bit / 8 - 1);
    stream->next_out = &none;
    stream->avail_out = 0;
    const int result = inflate(stream, Z_TREES);
    /* Z_BUF_ERROR means that the whole header was in the primed bits, or else is cut short. */
    return (result == Z_OK || result == Z_BUF_ERROR) && stream->data_type & ZLIB_READ_BLOCK_HEADER;
}

/* Decodes one block. Some output always stays in ISA-L's own buffer, or ISA-L would finish the
 * stream and forget its window and its position. */
static bool decode_block(struct inflate_state *state, const uint8_t *end_of_room) {
    do {
        state->avail_out =
            (uint32_t)ESK_MAX(state->tmp_out_valid - state->tmp_out_processed, 1) - 1;
        if (state->avail_out > (size_t)(end_of_room - state->next_out) ||
            isal_inflate(state) != ISAL_DECOMP_OK) {
            return false;
        }
    } while (state->avail_in > 0 &&
             (state->block_state == ISAL_BLOCK_NEW_HDR || state->block_state == ISAL_BLOCK_CODED ||
              state->block_state == ISAL_BLOCK_TYPE0));
    return state->block_state == ISAL_BLOCK_INPUT_DONE;
}

/* Returns whether the blocks fill the room exactly, and end with the right trailer. */
static bool decode_blocks(struct inflate_state *state, z_stream *judge, struct esk_slice input,
                          const uint8_t *end_of_room) {
    size_t bit = HEADER_BYTES * 8;
    /* Go's compressor appends an empty block. */
    for (size_t left = input.size / BLOCK_BYTES_MIN + 1; left > 0; left--) {
        if (bit / 8 >= input.size - TRAILER_BYTES || !has_valid_header(judge, input, bit)) {
            return false;
        }
        const unsigned first_bits = (unsigned)input.data[bit / 8] >> bit % 8;
        state->block_state = ISAL_BLOCK_NEW_HDR;
        state->read_in = first_bits | 1; /* A block's first bit says that it is the final one. */
        state->read_in_length = (int32_t)(8 - bit % 8);
        state->next_in = (uint8_t *)(uintptr_t)(input.data + bit / 8 + 1);
        state->avail_in = (uint32_t)(input.size - bit / 8 - 1);
        if (!decode_block(state, end_of_room)) {
            return false;
        }
        if (first_bits & 1) {
            state->avail_out = (uint32_t)(end_of_room - state->next_out);
            return isal_inflate(state) == ISAL_DECOMP_OK &&
                   state->block_state == ISAL_BLOCK_FINISH && state->avail_in == 0 &&
                   state->avail_out == 0;
        }
        bit = (input.size - state->avail_in) * 8 - (size_t)state->read_in_length;
    }
    return false;
}

bool eski_gzip_inflate_blocks(struct esk_slice input, size_t limit_bytes,
                              struct esk_buffer *output) {
    if (input.size < BLOCK_BYTES_MIN || input.size > INT32_MAX ||
        memcmp(input.data, HEADER, sizeof HEADER - 1) != 0) {
        return false;
    }
    const size_t size = __builtin_bswap32(esk_load_u32(input.data + input.size - 4));
    z_stream judge = {0};
    if (size > limit_bytes || size / RATIO_MAX > input.size ||
        inflateInit2(&judge, -MAX_WBITS) != Z_OK) {
        return false;
    }
    struct inflate_state *state = esk_alloc_uninitialized(sizeof *state);
    isal_inflate_init(state);
    state->crc_flag = ISAL_GZIP_NO_HDR_VER; /* ISA-L verifies the trailer's CRC-32 and size. */
    state->next_out = esk_buffer_grow(output, size);
    const bool is_done = decode_blocks(state, &judge, input, state->next_out + size);
    output->size += is_done ? size : 0;
    free(state);
    inflateEnd(&judge);
    return is_done;
}
