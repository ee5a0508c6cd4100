/* SPDX-License-Identifier: Apache-2.0 */
/* Tests that the shortcuts for gzip, LZ4 and zstd apply to the frames that clients write and change
 * no result, and that a thread keeps only a bounded buffer. */
#include "model/inflater.h"

#include "base/min_max.h"
#include "support/model/compressors.h"
#include "support/model/inflate_oracle.h"

#include <pthread.h>

#include <setjmp.h>
#include <stdarg.h>
#include <stdcountof.h>

#include <cmocka.h>

#define LIMIT_BYTES (1 << 20)
#define AT_ZSTD_WINDOW 5 /* The position of the window descriptor in a zstd frame. */

/* Appends JSON-like text. After `period` bytes, the text repeats itself. */
static struct esk_slice make_text(size_t size, size_t period, struct esk_buffer *text) {
    for (uint32_t random = 1; text->size < period;) {
        random = random * 1664525u + 1013904223u;
        esk_buffer_format(text, "{\"sku\":\"%06x\",\"quantity\":%u},", random >> 8, random % 7);
    }
    for (text->size = period; text->size < size;) {
        esk_buffer_u8(text, text->data[text->size - period]);
    }
    return esk_slice(text->data, size);
}

static struct esk_slice pack_lz4(struct esk_slice plain, LZ4F_frameInfo_t frame,
                                 struct esk_buffer *packed) {
    frame.blockMode = LZ4F_blockIndependent;
    LZ4F_preferences_t preferences = {.frameInfo = frame};
    size_t bound = LZ4F_compressFrameBound(plain.size, &preferences);
    packed->size = 0;
    packed->size = LZ4F_compressFrame(esk_buffer_grow(packed, bound), bound, plain.data, plain.size,
                                      &preferences);
    assert_false(LZ4F_isError(packed->size));
    return esk_buffer_slice(packed);
}

/* Returns the blocks of a frame that declares its size and is larger than its window. */
static struct esk_slice pack_zstd(struct esk_slice plain, int window_log, int level,
                                  struct esk_buffer *packed) {
    ZSTD_CCtx *context = ZSTD_createCCtx();
    ZSTD_CCtx_setParameter(context, ZSTD_c_windowLog, window_log);
    ZSTD_CCtx_setParameter(context, ZSTD_c_compressionLevel, level);
    size_t bound = ZSTD_compressBound(plain.size);
    packed->size = 0;
    packed->size =
        ZSTD_compress2(context, esk_buffer_grow(packed, bound), bound, plain.data, plain.size);
    assert_false(ZSTD_isError(packed->size));
    ZSTD_freeCCtx(context);
    assert_false(packed->data[4] & ESKI_ZSTD_SINGLE_SEGMENT);
    size_t header_bytes = AT_ZSTD_WINDOW + 1 + ((size_t)1 << (packed->data[4] >> 6));
    return esk_slice(packed->data + header_bytes, packed->size - header_bytes);
}

/* Ends a block with `flush` after each `piece` bytes of the text. */
static struct esk_slice pack_gzip(struct esk_slice plain, int level, int strategy, size_t piece,
                                  int flush, struct esk_buffer *packed) {
    z_stream stream = {.next_in = (Bytef *)(uintptr_t)plain.data};
    assert_int_equal(deflateInit2(&stream, level, Z_DEFLATED, MAX_WBITS + 16, 8, strategy), Z_OK);
    packed->size = 0;
    stream.next_out = esk_buffer_grow(packed, 2 * plain.size);
    stream.avail_out = 2 * (uInt)plain.size;
    for (size_t at = 0; at < plain.size; at += piece) {
        stream.avail_in = (uInt)ESK_MIN(piece, plain.size - at);
        assert_int_equal(deflate(&stream, flush), Z_OK);
    }
    assert_int_equal(deflate(&stream, Z_FINISH), Z_STREAM_END);
    packed->size = stream.total_out;
    deflateEnd(&stream);
    return esk_buffer_slice(packed);
}

static void gzip_members_are_decoded_block_by_block(void **) {
    const int flushes[] = {Z_NO_FLUSH, Z_BLOCK, Z_SYNC_FLUSH, Z_PARTIAL_FLUSH};
    struct esk_buffer text = {0}, packed = {0};
    for (unsigned variant = 0; variant < 48; variant++) {
        text.size = 0;
        const struct esk_slice plain = make_text(30000 + variant * 5000, 270000, &text);
        pack_gzip(plain, variant / 4 % 3 == 0 ? 0 : 6, variant / 4 % 3 == 1 ? Z_FIXED : 0,
                  20000 + variant * 1531, flushes[variant % 4], &packed);
        assert_true(check_gzip_against_library(esk_buffer_slice(&packed), plain.size));
        assert_false(check_gzip_against_library(esk_buffer_slice(&packed), plain.size - 1));
    }
    /* Each block costs time, so many small ones are left to zlib. */
    pack_gzip(esk_slice(text.data, 10000), 6, 0, 10, Z_BLOCK, &packed);
    assert_false(check_gzip_against_library(esk_buffer_slice(&packed), LIMIT_BYTES));
    esk_buffer_fini(&text);
    esk_buffer_fini(&packed);
}

static void a_damaged_gzip_member_is_never_accepted_against_zlib(void **) {
    struct esk_buffer text = {0}, packed = {0};
    pack_gzip(make_text(20000, 20000, &text), 6, 0, 19000, Z_BLOCK, &packed);
    assert_true(check_gzip_against_library(esk_buffer_slice(&packed), LIMIT_BYTES));
    for (size_t at = 0; at < packed.size; at++) {
        assert_false(check_gzip_against_library(esk_slice(packed.data, at), LIMIT_BYTES));
        for (unsigned bit = at < 80 || at + 250 > packed.size ? 0 : 7; bit < 8; bit++) {
            packed.data[at] ^= (uint8_t)(1 << bit);
            (void)check_gzip_against_library(esk_buffer_slice(&packed), LIMIT_BYTES);
            packed.data[at] ^= (uint8_t)(1 << bit);
        }
    }
    esk_buffer_u32(&packed, esk_load_u32(packed.data + packed.size - 4)); /* The size, again. */
    assert_false(check_gzip_against_library(esk_buffer_slice(&packed), LIMIT_BYTES));
    esk_buffer_fini(&text);
    esk_buffer_fini(&packed);
}

/* ISA-L alone would accept both members, but consumers can read only the first. */
static void a_later_gzip_block_with_an_incomplete_code_is_refused(void **) {
    /* Final blocks with the byte 0, which has a code of 1 bit. The code for the end of the block
     * has 1 bit in the first and 2 bits in the second. */
    static const uint8_t blocks[2][13] = {
        {0x05, 0xc0, 0x01, 0x09, 0x00, 0x00, 0x00, 0x80, 0x20, 0xff, 0xaf, 0x16, 0x01},
        {0x05, 0xc0, 0x01, 0x09, 0x00, 0x00, 0x00, 0x80, 0x20, 0xff, 0xaf, 0x0e, 0x01},
    };
    static const uint8_t zeros[4001];
    for (size_t i = 0; i < 2; i++) {
        struct esk_buffer packed = {0}, plain = {0};
        /* The header, and a stored block of 4,000 bytes. */
        esk_buffer_append(&packed, "\x1f\x8b\x08\0\0\0\0\0\0\0\0\xa0\x0f\x5f\xf0", 15);
        esk_buffer_append(&packed, zeros, 4000);
        esk_buffer_append(&packed, blocks[i], sizeof blocks[i]);
        esk_buffer_u32(&packed, __builtin_bswap32((uint32_t)crc32(0, zeros, sizeof zeros)));
        esk_buffer_u32(&packed, __builtin_bswap32(sizeof zeros));
        assert_int_equal(check_gzip_against_library(esk_buffer_slice(&packed), LIMIT_BYTES),
                         i == 0);
        assert_int_equal(
            esk_inflate(ESK_CODEC_GZIP, esk_buffer_slice(&packed), LIMIT_BYTES, &plain, nullptr),
            i == 0 ? ESK_OK : ESK_ERR_CORRUPT);
        esk_buffer_fini(&packed);
        esk_buffer_fini(&plain);
    }
}

static void lz4_frames_of_independent_blocks_are_decoded_in_place(void **) {
    const size_t periods[] = {300000, 10}; /* The second text outgrows the first room. */
    for (unsigned variant = 0; variant < 32; variant++) {
        struct esk_buffer text = {0}, packed = {0};
        struct esk_slice plain = make_text(300000, periods[variant >> 4], &text);
        const LZ4F_frameInfo_t frame = {
            .blockSizeID = variant & 1 ? LZ4F_max4MB : LZ4F_max64KB,
            .contentChecksumFlag = variant & 2 ? LZ4F_contentChecksumEnabled : 0,
            .blockChecksumFlag = variant & 4 ? LZ4F_blockChecksumEnabled : 0,
            .contentSize = variant & 8 ? plain.size : 0,
        };
        assert_true(check_lz4_against_library(pack_lz4(plain, frame, &packed), plain.size));
        assert_false(check_lz4_against_library(esk_buffer_slice(&packed), plain.size - 1));
        esk_buffer_fini(&text);
        esk_buffer_fini(&packed);
    }
}

static void a_damaged_lz4_frame_is_never_accepted_against_the_library(void **) {
    struct esk_buffer text = {0}, packed = {0};
    const LZ4F_frameInfo_t frames[] = {
        {.contentSize = 300},
        {.contentChecksumFlag = LZ4F_contentChecksumEnabled},
        {.blockChecksumFlag = LZ4F_blockChecksumEnabled},
    };
    const struct esk_slice plain = make_text(300, 300, &text);
    for (size_t i = 0; i < 2 * countof(frames); i++) {
        LZ4F_frameInfo_t frame = frames[i / 2];
        /* Ten bytes are stored as an uncompressed block. */
        pack_lz4(esk_slice(plain.data, i % 2 ? 10 : plain.size), frame, &packed);
        assert_true(check_lz4_against_library(esk_buffer_slice(&packed), 4096));
        for (size_t bit = 0; bit < packed.size * 8; bit++) {
            assert_false(check_lz4_against_library(esk_slice(packed.data, bit / 8), 4096));
            packed.data[bit / 8] ^= (uint8_t)(1 << bit % 8);
            (void)check_lz4_against_library(esk_buffer_slice(&packed), 4096);
            packed.data[bit / 8] ^= (uint8_t)(1 << bit % 8);
        }
    }
    esk_buffer_fini(&text);
    esk_buffer_fini(&packed);
}

static void a_zstd_window_is_widened_just_to_cover_the_content(void **) {
    struct esk_buffer text = {0}, packed = {0};
    pack_zstd(make_text(700000, 450000, &text), 19, 9, &packed);
    packed.data[AT_ZSTD_WINDOW] = (17 - 10) << 3; /* The matches now reach beyond the window. */
    check_zstd_against_streaming(esk_buffer_slice(&packed), text.size);
    assert_true(esk_codec_widen_window(ESK_CODEC_ZSTD, packed.data, text.size));
    assert_int_equal(eski_zstd_window_bytes(packed.data[AT_ZSTD_WINDOW]), 720896);
    assert_false(esk_codec_widen_window(ESK_CODEC_ZSTD, packed.data, text.size));
    esk_buffer_fini(&text);
    esk_buffer_fini(&packed);
}

static void a_damaged_zstd_frame_is_portable_only_if_it_streams(void **) {
    struct esk_buffer text = {0}, packed = {0};
    pack_zstd(make_text(2049, 2049, &text), 11, 9, &packed);
    for (size_t bit = 0; bit < packed.size * 8; bit++) {
        packed.data[bit / 8] ^= (uint8_t)(1 << bit % 8);
        check_zstd_against_streaming(esk_buffer_slice(&packed), 8192);
        packed.data[bit / 8] ^= (uint8_t)(1 << bit % 8);
    }
    for (size_t size = 0; size <= packed.size; size++) {
        check_zstd_against_streaming(esk_slice(packed.data, size), 8192);
    }
    esk_buffer_fini(&text);
    esk_buffer_fini(&packed);
}

static void a_zstd_frame_of_unknown_size_does_not_allocate_the_limit(void **) {
    struct esk_buffer text = {0}, packed = {0}, output = {0};
    deflate_zstd(make_text(500000, 100, &text), false, &packed);
    assert_int_equal(
        esk_inflate(ESK_CODEC_ZSTD, esk_buffer_slice(&packed), 64 << 20, &output, nullptr), ESK_OK);
    assert_int_equal(output.size, text.size);
    assert_memory_equal(output.data, text.data, text.size);
    assert_true(output.capacity <= ESK_INFLATER_KEPT_BYTES_MAX);
    esk_buffer_fini(&text);
    esk_buffer_fini(&packed);
    esk_buffer_fini(&output);
}

/* Replaces *size with the capacity that the thread has after it used a buffer of that size. */
static void *use_buffer(void *context) {
    size_t *size = context;
    struct esk_buffer buffer = esk_inflater_take_buffer();
    esk_buffer_grow(&buffer, *size);
    buffer.size = *size;
    esk_inflater_keep_buffer(&buffer);
    buffer = esk_inflater_take_buffer();
    *size = buffer.size == 0 ? buffer.capacity : SIZE_MAX;
    esk_inflater_keep_buffer(&buffer);
    (void)eski_inflater_zstd_context(); /* A sanitizer checks that the thread's exit frees it. */
    return nullptr;
}

static void a_thread_keeps_a_buffer_up_to_the_limit(void **) {
    for (size_t excess = 0; excess <= 1; excess++) {
        size_t size = ESK_INFLATER_KEPT_BYTES_MAX + excess;
        pthread_t thread;
        assert_int_equal(pthread_create(&thread, nullptr, use_buffer, &size), 0);
        assert_int_equal(pthread_join(thread, nullptr), 0);
        assert_int_equal(size, excess ? 0 : ESK_INFLATER_KEPT_BYTES_MAX);
    }
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(gzip_members_are_decoded_block_by_block),
        cmocka_unit_test(a_damaged_gzip_member_is_never_accepted_against_zlib),
        cmocka_unit_test(a_later_gzip_block_with_an_incomplete_code_is_refused),
        cmocka_unit_test(lz4_frames_of_independent_blocks_are_decoded_in_place),
        cmocka_unit_test(a_damaged_lz4_frame_is_never_accepted_against_the_library),
        cmocka_unit_test(a_zstd_window_is_widened_just_to_cover_the_content),
        cmocka_unit_test(a_damaged_zstd_frame_is_portable_only_if_it_streams),
        cmocka_unit_test(a_zstd_frame_of_unknown_size_does_not_allocate_the_limit),
        cmocka_unit_test(a_thread_keeps_a_buffer_up_to_the_limit),
    };
    return cmocka_run_group_tests_name("model.inflater", tests, nullptr, nullptr);
}
