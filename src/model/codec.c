/* SPDX-License-Identifier: Apache-2.0 */
/* Bounded decompression for each codec. The output never exceeds the limit, and a size that the
 * input declares is compared with the limit before memory is allocated for it. */
#include "model/codec.h"

#include "base/assert.h"
#include "base/large_work.h"
#include "base/min_max.h"
#include "model/codec_private.h"

#include <lz4frame.h>
#include <snappy-c.h>
#include <stdcountof.h>
#include <zlib.h>
#include <zstd.h>
#include <zstd_errors.h>

/* snappy-java's stream magic, which is followed by two int32 versions. */
#define XERIAL_MAGIC "\x82SNAPPY\0"
#define XERIAL_MAGIC_BYTES 8
#define XERIAL_HEADER_BYTES 16
#define STEP_BYTES_MIN 4096 /* The smallest step by which the output grows. */
#define ZSTD_GROWTH 4 /* The factor by which the room grows for a zstd frame of unknown size. */

static enum esk_err too_large(size_t limit_bytes, struct esk_error *error) {
    return esk_fail(error, ESK_ERR_TOO_LARGE, "records inflate to more than %zu bytes",
                    limit_bytes);
}

static enum esk_err damaged(enum esk_codec codec, const char *reason, struct esk_error *error) {
    return esk_fail(error, ESK_ERR_CORRUPT, "%s data: %s", esk_codec_name(codec), reason);
}

/* Grows the output, of which `made` bytes already count against the limit, and returns the new
 * room. The output roughly doubles, so a small input never occupies much more memory than it has
 * produced. The room may reach one byte past the limit, to distinguish output that exactly fits
 * from output that is too large. */
static size_t offer_room(struct esk_buffer *output, size_t made, size_t input_size,
                         size_t limit_bytes) {
    size_t room = ESK_MAX(made, input_size);
    room = ESK_MAX(room, STEP_BYTES_MIN);
    size_t left = limit_bytes - made;
    room = room > left ? left + 1 : room;
    esk_buffer_grow(output, room);
    return room;
}

static enum esk_err inflate_gzip(struct esk_slice input, size_t limit_bytes,
                                 struct esk_buffer *output, struct esk_error *error) {
    if (eski_gzip_inflate_blocks(input, limit_bytes, output)) {
        return ESK_OK;
    }
    z_stream stream = {0};
    /* Adding 16 accepts only the gzip format. */
    int result = inflateInit2(&stream, MAX_WBITS + 16);
    if (result != Z_OK) {
        return esk_fail(error, ESK_ERR_INTERNAL, "cannot start zlib (%d)", result);
    }
    const size_t start = output->size;
    const uint8_t *at = input.data;
    size_t left = input.size;
    enum esk_err err = ESK_OK;
    for (;;) {
        size_t made = output->size - start;
        size_t room = offer_room(output, made, input.size, limit_bytes);
        stream.next_in = (Bytef *)(uintptr_t)at;
        stream.avail_in = left > UINT32_MAX ? UINT32_MAX : (uInt)left;
        stream.next_out = output->data + output->size;
        stream.avail_out = room > UINT32_MAX ? UINT32_MAX : (uInt)room;
        uInt offered_in = stream.avail_in;
        uInt offered_out = stream.avail_out;
        result = inflate(&stream, Z_NO_FLUSH);
        at += offered_in - stream.avail_in;
        left -= offered_in - stream.avail_in;
        output->size += offered_out - stream.avail_out;
        if (output->size - start > limit_bytes) {
            err = too_large(limit_bytes, error);
            break;
        }
        if (result == Z_STREAM_END) {
            if (left == 0) {
                break;
            }
            result = inflateReset(&stream); /* Continue with the next gzip member. */
        }
        if (result != Z_OK) {
            err = damaged(ESK_CODEC_GZIP, result == Z_BUF_ERROR ? "cut short" : "damaged", error);
            break;
        }
    }
    inflateEnd(&stream);
    return err;
}

/* Decompresses one snappy block and appends it. `made` bytes already count against the limit. */
static enum esk_err inflate_snappy_block(struct esk_slice block, size_t made, size_t limit_bytes,
                                         struct esk_buffer *output, struct esk_error *error) {
    size_t size;
    if (snappy_uncompressed_length((const char *)block.data, block.size, &size) != SNAPPY_OK) {
        return damaged(ESK_CODEC_SNAPPY, "a block has no valid length", error);
    }
    if (size > limit_bytes - made) {
        return too_large(limit_bytes, error);
    }
    /* A valid block cannot expand this much: a copy of at most 64 bytes takes at least 2 bytes. */
    if (size / 64 > block.size) {
        return damaged(ESK_CODEC_SNAPPY, "the declared size is too large for the data", error);
    }
    char *room = (char *)esk_buffer_grow(output, size);
    if (snappy_uncompress((const char *)block.data, block.size, room, &size) != SNAPPY_OK) {
        return damaged(ESK_CODEC_SNAPPY, "damaged", error);
    }
    output->size += size;
    return ESK_OK;
}

static enum esk_err inflate_snappy(struct esk_slice input, size_t limit_bytes,
                                   struct esk_buffer *output, struct esk_error *error) {
    if (input.size < XERIAL_HEADER_BYTES ||
        memcmp(input.data, XERIAL_MAGIC, XERIAL_MAGIC_BYTES) != 0) {
        return inflate_snappy_block(input, 0, limit_bytes, output, error);
    }
    const size_t start = output->size;
    struct esk_reader reader = esk_reader(input);
    esk_read_bytes(&reader, XERIAL_HEADER_BYTES);
    while (esk_reader_left(&reader) > 0) {
        struct esk_slice block = esk_read_bytes(&reader, esk_read_u32(&reader));
        if (reader.failed) {
            return damaged(ESK_CODEC_SNAPPY, "cut short", error);
        }
        enum esk_err err =
            inflate_snappy_block(block, output->size - start, limit_bytes, output, error);
        if (err) {
            return err;
        }
    }
    return ESK_OK;
}

static enum esk_err inflate_lz4(struct esk_slice input, size_t limit_bytes,
                                struct esk_buffer *output, struct esk_error *error) {
    if (eski_lz4_inflate_blocks(input, limit_bytes, output)) {
        return ESK_OK;
    }
    LZ4F_dctx *context;
    if (LZ4F_isError(LZ4F_createDecompressionContext(&context, LZ4F_VERSION))) {
        return esk_fail(error, ESK_ERR_INTERNAL,
                        "cannot start lz4: there is no memory for its state");
    }
    const size_t start = output->size;
    const uint8_t *at = input.data;
    size_t left = input.size;
    size_t hint = 1; /* The decoder sets this to 0 at the end of a frame. */
    enum esk_err err = ESK_OK;
    while (left > 0 || hint != 0) {
        size_t room = offer_room(output, output->size - start, input.size, limit_bytes);
        size_t consumed = left;
        size_t produced = room;
        hint = LZ4F_decompress(context, output->data + output->size, &produced, at, &consumed,
                               nullptr);
        if (LZ4F_isError(hint)) {
            err = damaged(ESK_CODEC_LZ4, LZ4F_getErrorName(hint), error);
            break;
        }
        at += consumed;
        left -= consumed;
        output->size += produced;
        if (output->size - start > limit_bytes) {
            err = too_large(limit_bytes, error);
            break;
        }
        if (consumed == 0 && produced == 0 && hint != 0) {
            err = damaged(ESK_CODEC_LZ4, "cut short", error);
            break;
        }
    }
    LZ4F_freeDecompressionContext(context);
    return err;
}

/* Decompresses zstd in a single call, so no separate window is allocated, whatever window size a
 * frame requests. The output buffer has the size that the frames declare. If a frame declares none,
 * the call is repeated with a larger buffer until the output fits or the limit is reached. */
static enum esk_err inflate_zstd(struct esk_slice input, size_t limit_bytes,
                                 struct esk_buffer *output, struct esk_error *error) {
    unsigned long long bound = 0;
    bool is_declared = true;
    for (struct esk_slice rest = input; rest.size > 0;) {
        size_t frame = ZSTD_findFrameCompressedSize(rest.data, rest.size);
        if (ZSTD_isError(frame)) {
            return damaged(ESK_CODEC_ZSTD, ZSTD_getErrorName(frame), error);
        }
        unsigned long long size = ZSTD_getFrameContentSize(rest.data, frame);
        if (size == ZSTD_CONTENTSIZE_ERROR) {
            return damaged(ESK_CODEC_ZSTD, "a frame has no valid header", error);
        }
        if (size == ZSTD_CONTENTSIZE_UNKNOWN) {
            size = limit_bytes;
            is_declared = false;
        } else if (size > limit_bytes - bound) {
            return too_large(limit_bytes, error);
        }
        bound = size > limit_bytes - bound ? limit_bytes : bound + size;
        rest = esk_slice(rest.data + frame, rest.size - frame);
    }
    ZSTD_DCtx *context = eski_inflater_zstd_context();
    if (context == nullptr) {
        return esk_fail(error, ESK_ERR_INTERNAL,
                        "cannot start zstd: there is no memory for its state");
    }
    size_t room = (size_t)bound;
    room = is_declared ? room : eski_inflater_first_room(output, input.size, room);
    size_t made;
    for (;;) {
        made = ZSTD_decompressDCtx(context, esk_buffer_grow(output, room), room, input.data,
                                   input.size);
        if (!ZSTD_isError(made) || room == bound) {
            break;
        }
        bool lacks_room = ZSTD_getErrorCode(made) == ZSTD_error_dstSize_tooSmall;
        room = lacks_room && room < bound / ZSTD_GROWTH ? room * ZSTD_GROWTH : (size_t)bound;
    }
    if (ZSTD_isError(made)) {
        if (ZSTD_getErrorCode(made) == ZSTD_error_dstSize_tooSmall && bound == limit_bytes) {
            return too_large(limit_bytes, error);
        }
        return damaged(ESK_CODEC_ZSTD, ZSTD_getErrorName(made), error);
    }
    output->size += made;
    return ESK_OK;
}

static enum esk_err inflate_any(enum esk_codec codec, struct esk_slice input, size_t limit_bytes,
                                struct esk_buffer *output, struct esk_error *error) {
    if (input.size == 0 && codec != ESK_CODEC_NONE) {
        return damaged(codec, "empty", error);
    }
    const size_t start = output->size;
    enum esk_err err;
    switch (codec) {
    case ESK_CODEC_NONE:
        if (input.size > limit_bytes) {
            return too_large(limit_bytes, error);
        }
        esk_buffer_append(output, input.data, input.size);
        return ESK_OK;
    case ESK_CODEC_GZIP:
        err = inflate_gzip(input, limit_bytes, output, error);
        break;
    case ESK_CODEC_SNAPPY:
        err = inflate_snappy(input, limit_bytes, output, error);
        break;
    case ESK_CODEC_LZ4:
        err = inflate_lz4(input, limit_bytes, output, error);
        break;
    case ESK_CODEC_ZSTD:
        err = inflate_zstd(input, limit_bytes, output, error);
        break;
    default:
        return esk_fail(error, ESK_ERR_UNSUPPORTED, "unknown compression codec %d", (int)codec);
    }
    if (err) {
        output->size = start;
    }
    return err;
}

enum esk_err esk_inflate(enum esk_codec codec, struct esk_slice input, size_t limit_bytes,
                         struct esk_buffer *output, struct esk_error *error) {
    ESK_ASSERT(limit_bytes < SIZE_MAX / 4);
    size_t allowance = esk_large_work_allowance();
    if (allowance < limit_bytes && input.size < allowance &&
        inflate_any(codec, input, allowance, output, nullptr) == ESK_OK) {
        return ESK_OK;
    }
    esk_large_work_begin(limit_bytes);
    return inflate_any(codec, input, limit_bytes, output, error);
}

const char *esk_codec_name(enum esk_codec codec) {
    static const char *const names[] = {"none", "gzip", "snappy", "lz4", "zstd"};
    return (size_t)codec < countof(names) ? names[codec] : "unknown";
}
