/* SPDX-License-Identifier: Apache-2.0 */
/* The decompression state that each thread keeps, and the single pass over a zstd frame that is
 * larger than its window. A thread's state is created at its first use. */
#include "model/inflater.h"

#include "base/assert.h"
#include "model/codec_private.h"

#include <pthread.h>
#include <stdlib.h>

#include <zstd.h>

#define USUAL_RATIO_MAX 8 /* Few batches expand by more than this factor. */
#define FIRST_ROOM_BYTES_MIN (64u << 10)
/* The largest window for the single pass, because the thread's context keeps the window. */
#define STREAMED_WINDOW_BYTES_MAX (512u << 10)
#define ZSTD_DICTIONARY_ID_FLAG 0x03 /* RFC 8878, 3.1.1.1.1 */

struct inflater {
    ZSTD_DCtx *zstd;
    struct esk_buffer kept;
};

static pthread_key_t inflater_key;

static void destroy_inflater(void *value) {
    struct inflater *inflater = value;
    ZSTD_freeDCtx(inflater->zstd);
    esk_buffer_fini(&inflater->kept);
    free(inflater);
}

static void create_key(void) {
    int result = pthread_key_create(&inflater_key, destroy_inflater);
    ESK_ASSERT(result == 0);
}

static struct inflater *own_inflater(void) {
    static pthread_once_t once = PTHREAD_ONCE_INIT;
    (void)pthread_once(&once, create_key);
    struct inflater *inflater = pthread_getspecific(inflater_key);
    if (inflater == NULL) {
        inflater = esk_alloc_zeroed(1, sizeof *inflater);
        int result = pthread_setspecific(inflater_key, inflater);
        ESK_ASSERT(result == 0);
    }
    return inflater;
}

ZSTD_DCtx *eski_inflater_zstd_context(void) {
    struct inflater *inflater = own_inflater();
    if (inflater->zstd == NULL) {
        inflater->zstd = ZSTD_createDCtx();
    }
    return inflater->zstd;
}

struct esk_buffer esk_inflater_take_buffer(void) {
    struct inflater *inflater = own_inflater();
    struct esk_buffer buffer = inflater->kept;
    esk_buffer_init(&inflater->kept);
    return buffer;
}

void esk_inflater_keep_buffer(struct esk_buffer *buffer) {
    if (buffer->data == NULL || buffer->capacity > ESK_INFLATER_KEPT_BYTES_MAX) {
        esk_buffer_fini(buffer);
        return;
    }
    struct inflater *inflater = own_inflater();
    esk_buffer_fini(&inflater->kept);
    inflater->kept = (struct esk_buffer){.data = buffer->data, .capacity = buffer->capacity};
    esk_buffer_init(buffer);
}

size_t eski_inflater_first_room(const struct esk_buffer *output, size_t input_size, size_t most) {
    size_t room = input_size > most / USUAL_RATIO_MAX ? most : input_size * USUAL_RATIO_MAX;
    size_t spare = output->capacity - output->size;
    room = room < FIRST_ROOM_BYTES_MIN ? FIRST_ROOM_BYTES_MIN : room;
    room = room < spare ? spare : room;
    return room < most ? room : most;
}

/* --- A zstd frame that is larger than its window --- */

/* Decompresses a frame of `size` bytes as a streaming decoder does, which also limits the size of
 * each block. Each call offers less room than `size`, or libzstd would not stream. */
static bool stream_zstd(struct esk_slice input, size_t size, size_t window_bytes,
                        struct esk_buffer *output) {
    ZSTD_DCtx *context = eski_inflater_zstd_context();
    if (context == NULL || ZSTD_isError(ZSTD_DCtx_reset(context, ZSTD_reset_session_only))) {
        return false;
    }
    ZSTD_inBuffer in = {input.data, input.size, 0};
    ZSTD_outBuffer out = {esk_buffer_grow(output, size), 0, 0};
    for (size_t hint = 1; hint != 0;) {
        size_t progress = in.pos + out.pos;
        out.size = size - out.pos > window_bytes ? out.pos + window_bytes : size;
        hint = ZSTD_decompressStream(context, &out, &in);
        if (ZSTD_isError(hint) || (hint != 0 && in.pos + out.pos == progress)) {
            return false;
        }
    }
    if (in.pos != in.size || out.pos != size) {
        return false;
    }
    output->size += size;
    return true;
}

/* esk_codec_is_portable decompresses a frame that is larger than its window a second time, to see
 * whether a streaming decoder gets the same bytes. If no match can leave the window, all decoders
 * get the same bytes, and one streaming pass is enough. Returns whether that pass succeeded. */
static bool inflate_zstd_once(struct esk_slice input, size_t limit_bytes,
                              struct esk_buffer *output) {
    struct esk_reader reader = esk_reader(input);
    uint64_t magic = eski_read_little(&reader, 4);
    uint8_t flags = esk_read_u8(&reader);
    uint64_t window_bytes = eski_zstd_window_bytes(esk_read_u8(&reader));
    if (magic != ZSTD_MAGICNUMBER || window_bytes > STREAMED_WINDOW_BYTES_MAX ||
        (flags & (ESKI_ZSTD_SINGLE_SEGMENT | ZSTD_DICTIONARY_ID_FLAG))) {
        return false;
    }
    /* The values for an unknown size and for an error are both above the limit. */
    unsigned long long size = ZSTD_getFrameContentSize(input.data, input.size);
    if (size <= window_bytes || size > limit_bytes) {
        return false;
    }
    esk_read_bytes(&reader, (size_t)1 << (flags >> 6)); /* Skip the content size. */
    return eski_zstd_offsets_fit(esk_read_bytes(&reader, esk_reader_left(&reader)), window_bytes) &&
           stream_zstd(input, (size_t)size, (size_t)window_bytes, output);
}

enum esk_err esk_inflate_and_classify(enum esk_codec codec, struct esk_slice input,
                                      size_t limit_bytes, struct esk_buffer *output,
                                      bool *is_portable, struct esk_error *error) {
    *is_portable = codec == ESK_CODEC_ZSTD && inflate_zstd_once(input, limit_bytes, output);
    if (*is_portable) {
        return ESK_OK;
    }
    const size_t start = output->size;
    enum esk_err err = esk_inflate(codec, input, limit_bytes, output, error);
    if (err == ESK_OK) {
        size_t size = output->size - start;
        *is_portable = esk_codec_is_portable(
            codec, input, esk_slice(size > 0 ? output->data + start : output->data, size));
    }
    return err;
}
