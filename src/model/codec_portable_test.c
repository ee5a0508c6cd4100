/* SPDX-License-Identifier: Apache-2.0 */
/* Tests whether each framing variant that esk_inflate accepts is classified as portable. */
#include "model/codec.h"
#include "support/model/compressors.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdcountof.h>

#include <cmocka.h>

#define SAMPLE_BYTES 600000
#define PERIOD_BYTES 300000 /* The second half of the sample repeats the first. */
#define SKIPPABLE_FRAME "\x50\x2a\x4d\x18\0\0\0\0"

static struct esk_slice sample(size_t size) {
    static uint8_t bytes[SAMPLE_BYTES];
    uint32_t random = 1;
    for (size_t i = 0; i < size; i++) {
        random = random * 1664525u + 1013904223u;
        bytes[i] = i < PERIOD_BYTES ? (uint8_t)(random >> 24) : bytes[i - PERIOD_BYTES];
    }
    return esk_slice(bytes, size);
}

/* Returns whether the compressed bytes are portable, and frees the buffer. */
static bool is_portable(enum esk_codec codec, struct esk_buffer *packed) {
    struct esk_buffer inflated = {0};
    assert_int_equal(esk_inflate(codec, esk_buffer_slice(packed), 1 << 21, &inflated, nullptr),
                     ESK_OK);
    bool answer =
        esk_codec_is_portable(codec, esk_buffer_slice(packed), esk_buffer_slice(&inflated));
    esk_buffer_fini(&inflated);
    esk_buffer_fini(packed);
    *packed = (struct esk_buffer){0};
    return answer;
}

static void compress_with(enum esk_codec codec, size_t size, struct esk_buffer *packed) {
    assert_int_equal(esk_compress(codec, sample(size), packed, nullptr), ESK_OK);
}

static void lz4_frame(LZ4F_frameInfo_t info, struct esk_buffer *packed) {
    const LZ4F_preferences_t preferences = {.frameInfo = info};
    size_t bound = LZ4F_compressFrameBound(SAMPLE_BYTES, &preferences);
    size_t size = LZ4F_compressFrame(esk_buffer_grow(packed, bound), bound,
                                     sample(SAMPLE_BYTES).data, SAMPLE_BYTES, &preferences);
    assert_false(LZ4F_isError(size));
    packed->size += size;
}

static void what_the_broker_compresses_is_portable(void **) {
    struct esk_buffer packed = {0};
    for (enum esk_codec codec = ESK_CODEC_NONE; codec <= ESK_CODEC_ZSTD; codec++) {
        for (size_t size = 1; size < SAMPLE_BYTES; size *= 13) {
            compress_with(codec, size, &packed);
            assert_true(is_portable(codec, &packed));
        }
    }
}

static void a_second_frame_is_not_portable(void **) {
    const enum esk_codec codecs[] = {ESK_CODEC_GZIP, ESK_CODEC_LZ4, ESK_CODEC_ZSTD};
    const size_t sizes[][2] = {{100, 100}, {0, 100}, {100, 0}};
    struct esk_buffer packed = {0};
    for (size_t i = 0; i < 9; i++) {
        compress_with(codecs[i / 3], sizes[i % 3][0], &packed);
        compress_with(codecs[i / 3], sizes[i % 3][1], &packed);
        assert_false(is_portable(codecs[i / 3], &packed));
    }
    for (enum esk_codec codec = ESK_CODEC_LZ4; codec <= ESK_CODEC_ZSTD; codec++) {
        esk_buffer_append(&packed, SKIPPABLE_FRAME, 8);
        compress_with(codec, 100, &packed);
        assert_false(is_portable(codec, &packed));
    }
}

static void lz4_needs_independent_blocks_that_are_not_empty(void **) {
    struct esk_buffer packed = {0};
    lz4_frame((LZ4F_frameInfo_t){.blockMode = LZ4F_blockLinked}, &packed);
    assert_false(is_portable(ESK_CODEC_LZ4, &packed));
    lz4_frame((LZ4F_frameInfo_t){.blockMode = LZ4F_blockIndependent, .dictID = 7}, &packed);
    assert_false(is_portable(ESK_CODEC_LZ4, &packed));
    lz4_frame((LZ4F_frameInfo_t){.blockSizeID = LZ4F_max256KB,
                                 .blockMode = LZ4F_blockIndependent,
                                 .contentChecksumFlag = LZ4F_contentChecksumEnabled,
                                 .contentSize = SAMPLE_BYTES,
                                 .blockChecksumFlag = LZ4F_blockChecksumEnabled},
              &packed);
    assert_true(is_portable(ESK_CODEC_LZ4, &packed));
    compress_with(ESK_CODEC_LZ4, 100, &packed);
    packed.size -= 4; /* Insert an empty block before the end mark. */
    esk_buffer_append(&packed, "\0\0\0\x80\0\0\0\0", 8);
    assert_false(is_portable(ESK_CODEC_LZ4, &packed));
}

static void snappy_is_a_bare_block_or_framing_of_version_1(void **) {
    struct esk_buffer packed = {0};
    deflate_snappy(sample(100), &packed);
    assert_true(is_portable(ESK_CODEC_SNAPPY, &packed));
    compress_with(ESK_CODEC_SNAPPY, 100, &packed);
    packed.data[11] = 0; /* Change the framing version to 0. */
    assert_false(is_portable(ESK_CODEC_SNAPPY, &packed));
    compress_with(ESK_CODEC_SNAPPY, 100, &packed);
    esk_buffer_append(&packed, "\0\0\0\1\0", 5);
    assert_false(is_portable(ESK_CODEC_SNAPPY, &packed));
}

static void zstd_keeps_to_a_window_of_at_most_128_mib(void **) {
    const struct {
        size_t size;
        uint8_t window_log;
        bool is_portable;
    } cases[] = {
        {100, 27, true},
        {100, 28, false},
        {SAMPLE_BYTES, 17, true},
    };
    struct esk_buffer packed = {0};
    for (size_t i = 0; i < countof(cases); i++) {
        deflate_zstd(sample(cases[i].size), false, &packed);
        packed.data[5] = (uint8_t)((cases[i].window_log - 10) << 3);
        assert_int_equal(is_portable(ESK_CODEC_ZSTD, &packed), cases[i].is_portable);
    }
}

static void a_zstd_block_has_at_most_128_kib(void **) {
    for (uint32_t excess = 0; excess <= 1; excess++) {
        uint32_t header = ((128 << 10) + excess) << 3 | 3; /* The last block repeats one byte. */
        struct esk_buffer packed = {0};
        esk_buffer_append(&packed, "\x28\xb5\x2f\xfd\0\x50", 6);
        for (unsigned i = 0; i < 4; i++) {
            esk_buffer_u8(&packed, (uint8_t)(header >> 8 * i));
        }
        struct esk_slice content = sample((128 << 10) + excess);
        assert_int_equal(esk_codec_is_portable(ESK_CODEC_ZSTD, esk_buffer_slice(&packed), content),
                         !excess);
        esk_buffer_fini(&packed);
    }
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(what_the_broker_compresses_is_portable),
        cmocka_unit_test(a_second_frame_is_not_portable),
        cmocka_unit_test(a_zstd_block_has_at_most_128_kib),
        cmocka_unit_test(lz4_needs_independent_blocks_that_are_not_empty),
        cmocka_unit_test(snappy_is_a_bare_block_or_framing_of_version_1),
        cmocka_unit_test(zstd_keeps_to_a_window_of_at_most_128_mib),
    };
    return cmocka_run_group_tests(tests, nullptr, nullptr);
}
