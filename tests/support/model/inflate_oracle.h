/* SPDX-License-Identifier: Apache-2.0 */
/* Compares Esker's own readers of gzip, LZ4 and zstd with the libraries. Each check aborts on a
 * difference. */
#pragma once

#include "base/assert.h"
#include "model/codec_private.h"
#include "model/inflater.h"

#include <lz4frame.h>
#include <zlib.h>
#include <zstd.h>

/* Returns whether the block decoder accepts the input. If so, zlib must get the same bytes. */
static inline bool check_gzip_against_library(struct esk_slice input, size_t limit_bytes) {
    struct esk_buffer ours = {0};
    bool is_accepted = eski_gzip_inflate_blocks(input, limit_bytes, &ours);
    ESK_ASSERT(ours.size <= (is_accepted ? limit_bytes : 0));
    if (is_accepted) {
        struct esk_buffer theirs = {0};
        z_stream stream = {.next_in = (Bytef *)(uintptr_t)input.data,
                           .avail_in = (uInt)input.size,
                           .next_out = esk_buffer_grow(&theirs, ours.size + 1),
                           .avail_out = (uInt)ours.size + 1};
        ESK_ASSERT(inflateInit2(&stream, MAX_WBITS + 16) == Z_OK);
        ESK_ASSERT(inflate(&stream, Z_FINISH) == Z_STREAM_END);
        ESK_ASSERT(stream.avail_in == 0);
        ESK_ASSERT(stream.total_out == ours.size);
        ESK_ASSERT(memcmp(theirs.data, ours.data, ours.size) == 0);
        inflateEnd(&stream);
        esk_buffer_fini(&theirs);
    }
    esk_buffer_fini(&ours);
    return is_accepted;
}

/* Returns whether the block decoder accepts the input. If so, liblz4 must get the same bytes. */
static inline bool check_lz4_against_library(struct esk_slice input, size_t limit_bytes) {
    struct esk_buffer ours = {0};
    bool is_accepted = eski_lz4_inflate_blocks(input, limit_bytes, &ours);
    ESK_ASSERT(ours.size <= (is_accepted ? limit_bytes : 0));
    if (is_accepted) {
        struct esk_buffer theirs = {0};
        LZ4F_dctx *context;
        ESK_ASSERT(!LZ4F_isError(LZ4F_createDecompressionContext(&context, LZ4F_VERSION)));
        size_t consumed = input.size;
        size_t produced = ours.size + 1;
        uint8_t *room = esk_buffer_grow(&theirs, produced);
        ESK_ASSERT(LZ4F_decompress(context, room, &produced, input.data, &consumed, nullptr) == 0);
        ESK_ASSERT(consumed == input.size);
        ESK_ASSERT(produced == ours.size);
        ESK_ASSERT(memcmp(room, ours.data, produced) == 0);
        LZ4F_freeDecompressionContext(context);
        esk_buffer_fini(&theirs);
    }
    esk_buffer_fini(&ours);
    return is_accepted;
}

/* A streaming decoder must get the same bytes from a portable frame whose window was widened. */
static inline void check_zstd_against_streaming(struct esk_slice input, size_t limit_bytes) {
    struct esk_buffer whole = {0};
    struct esk_block *frame = esk_block_copy(input);
    if (esk_inflate(ESK_CODEC_ZSTD, input, limit_bytes, &whole, nullptr) == ESK_OK &&
        esk_codec_is_portable(ESK_CODEC_ZSTD, input, esk_buffer_slice(&whole)) &&
        esk_codec_widen_window(ESK_CODEC_ZSTD, frame->data, whole.size) &&
        whole.size <= ZSTD_BLOCKSIZE_MAX) { /* A larger frame may hide an oversized block. */
        ZSTD_DStream *stream = ZSTD_createDStream();
        ZSTD_inBuffer in = {frame->data, input.size, 0};
        uint8_t piece[1024];
        size_t made = 0;
        for (size_t hint = 1; hint != 0;) {
            ZSTD_outBuffer out = {piece, sizeof piece, 0};
            hint = ZSTD_decompressStream(stream, &out, &in);
            ESK_ASSERT(!ZSTD_isError(hint));
            ESK_ASSERT(out.pos <= whole.size - made);
            ESK_ASSERT(memcmp(piece, whole.data + made, out.pos) == 0);
            made += out.pos;
        }
        ESK_ASSERT(made == whole.size);
        ZSTD_freeDStream(stream);
    }
    esk_block_release(frame);
    esk_buffer_fini(&whole);
}
