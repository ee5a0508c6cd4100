/* SPDX-License-Identifier: Apache-2.0 */
/* Compares the shortcuts for LZ4 and zstd frames with the slower ways to the same result. Each
 * check aborts on a difference. */
#ifndef ESK_TEST_SUPPORT_MODEL_INFLATE_ORACLE_H
#define ESK_TEST_SUPPORT_MODEL_INFLATE_ORACLE_H

#include "base/assert.h"
#include "model/codec_private.h"
#include "model/inflater.h"

#include <lz4frame.h>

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
        ESK_ASSERT(LZ4F_decompress(context, room, &produced, input.data, &consumed, NULL) == 0);
        ESK_ASSERT(consumed == input.size);
        ESK_ASSERT(produced == ours.size);
        ESK_ASSERT(memcmp(room, ours.data, produced) == 0);
        LZ4F_freeDecompressionContext(context);
        esk_buffer_fini(&theirs);
    }
    esk_buffer_fini(&ours);
    return is_accepted;
}

static inline void check_zstd_against_two_passes(struct esk_slice input, size_t limit_bytes) {
    struct esk_buffer once = {0};
    struct esk_buffer twice = {0};
    bool is_portable;
    enum esk_err err =
        esk_inflate_and_classify(ESK_CODEC_ZSTD, input, limit_bytes, &once, &is_portable, NULL);
    ESK_ASSERT(err == esk_inflate(ESK_CODEC_ZSTD, input, limit_bytes, &twice, NULL));
    ESK_ASSERT(once.size == twice.size);
    ESK_ASSERT(once.size == 0 || memcmp(once.data, twice.data, once.size) == 0);
    ESK_ASSERT(is_portable == (err == ESK_OK && esk_codec_is_portable(ESK_CODEC_ZSTD, input,
                                                                      esk_buffer_slice(&twice))));
    esk_buffer_fini(&once);
    esk_buffer_fini(&twice);
}

#endif
