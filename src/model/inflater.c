/* SPDX-License-Identifier: Apache-2.0 */
/* The decompression state that each thread keeps. A thread's state is created at its first use. */
#include "model/inflater.h"

#include "base/assert.h"
#include "base/min_max.h"
#include "model/codec_private.h"

#include <pthread.h>
#include <stdlib.h>

#include <zstd.h>

#define USUAL_RATIO_MAX 8 /* Few batches expand by more than this factor. */
#define FIRST_ROOM_BYTES_MIN (64u << 10)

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
    if (inflater == nullptr) {
        inflater = esk_alloc_zeroed(1, sizeof *inflater);
        int result = pthread_setspecific(inflater_key, inflater);
        ESK_ASSERT(result == 0);
    }
    return inflater;
}

ZSTD_DCtx *eski_inflater_zstd_context(void) {
    struct inflater *inflater = own_inflater();
    if (inflater->zstd == nullptr) {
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
    if (buffer->data == nullptr || buffer->capacity > ESK_INFLATER_KEPT_BYTES_MAX) {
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
    room = ESK_MAX(room, FIRST_ROOM_BYTES_MIN);
    room = ESK_MAX(room, spare);
    return ESK_MIN(room, most);
}
