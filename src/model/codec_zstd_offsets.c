/* SPDX-License-Identifier: Apache-2.0 */
/* Bounds the match offsets of a zstd frame without decompressing it (RFC 8878). Each compressed
 * block has a table of the offset codes that it may use, and code N stands for offsets of at most
 * 2^(N + 1) - 4. The input is untrusted; a block that cannot be parsed has no bound. */
#include "model/codec_private.h"

enum block_type { BLOCK_RAW, BLOCK_RLE, BLOCK_COMPRESSED };
enum literals_type { LITERALS_RAW, LITERALS_RLE };
enum table_mode { MODE_PREDEFINED, MODE_RLE, MODE_FSE, MODE_REPEAT };

#define PREDEFINED_OFFSET_CODE_MAX 28 /* 3.1.1.3.2.2.3 */
#define OFFSET_CODE_MAX 31
#define ACCURACY_LOG_MIN 5 /* 4.1.1 */
#define SYMBOL_COUNT_MAX 256

/* Skips the literals section (3.1.1.3.1). */
static void skip_literals(struct esk_reader *block) {
    unsigned first = esk_read_u8(block);
    unsigned type = first & 3;
    unsigned format = first >> 2 & 3;
    uint64_t size;
    if (type == LITERALS_RAW || type == LITERALS_RLE) {
        size = format & 1 ? (first | eski_read_little(block, format == 1 ? 1 : 2) << 8) >> 4
                          : first >> 3;
    } else {
        /* The regenerated size and the compressed size each take 10, 14 or 18 bits. */
        unsigned more_bytes = format < 2 ? 2 : format + 1;
        size = (first | eski_read_little(block, more_bytes) << 8) >> (4 + 4 * more_bytes + 2);
    }
    esk_read_bytes(block, type == LITERALS_RLE ? 1 : (size_t)size);
}

/* Reads the bits of a table description, from the lowest bit of each byte. */
struct bit_reader {
    struct esk_reader *bytes;
    uint32_t bits;
    unsigned count;
};

static unsigned read_bits(struct bit_reader *reader, unsigned count) {
    for (; reader->count < count; reader->count += 8) {
        reader->bits |= (uint32_t)esk_read_u8(reader->bytes) << reader->count;
    }
    unsigned value = reader->bits & ((1U << count) - 1);
    reader->bits >>= count;
    reader->count -= count;
    return value;
}

/* Reads an FSE table description (4.1.1), and returns its highest symbol. */
static unsigned read_fse_table(struct esk_reader *block) {
    struct bit_reader reader = {.bytes = block};
    unsigned remaining = 1U << (ACCURACY_LOG_MIN + read_bits(&reader, 4));
    unsigned symbol_count = 0;
    while (remaining > 0 && symbol_count < SYMBOL_COUNT_MAX) {
        /* A value is at most remaining + 1. The lowest values take one bit less than the others. */
        unsigned short_bits = 31 - (unsigned)__builtin_clz(remaining + 1);
        unsigned short_count = (2U << short_bits) - (remaining + 2);
        unsigned value = read_bits(&reader, short_bits);
        if (value >= short_count && read_bits(&reader, 1)) {
            value += (1U << short_bits) - short_count;
        }
        /* The probability is value - 1, and the probability -1 counts as 1. */
        remaining -= value == 0 ? 1 : value - 1;
        symbol_count++;
        for (unsigned zeros = value == 1 ? 3 : 0; zeros == 3; symbol_count += zeros) {
            zeros = read_bits(&reader, 2);
        }
    }
    block->failed |= remaining > 0;
    return symbol_count - 1;
}

/* Reads the table of one kind of code, and returns the highest code that the table adds. */
static unsigned read_table(struct esk_reader *block, unsigned mode, unsigned predefined_max) {
    switch (mode) {
    case MODE_PREDEFINED:
        return predefined_max;
    case MODE_RLE:
        return esk_read_u8(block);
    case MODE_FSE:
        return read_fse_table(block);
    default:
        return 0; /* An earlier block's table is repeated. */
    }
}

static bool block_fits(struct esk_slice content, uint64_t window_bytes) {
    struct esk_reader block = esk_reader(content);
    skip_literals(&block);
    unsigned first = esk_read_u8(&block); /* The number of sequences (3.1.1.3.2.1). */
    if (first == 0) {
        return !block.failed;
    }
    esk_read_bytes(&block, first == 255 ? 2 : first >= 128 ? 1 : 0);
    unsigned modes = esk_read_u8(&block);
    (void)read_table(&block, modes >> 6, 0); /* The table of literal lengths comes first. */
    unsigned code = read_table(&block, modes >> 4 & 3, PREDEFINED_OFFSET_CODE_MAX);
    return !block.failed && code <= OFFSET_CODE_MAX && UINT64_C(2) << code <= window_bytes + 4;
}

bool eski_zstd_offsets_fit(struct esk_slice blocks, uint64_t window_bytes) {
    struct esk_reader reader = esk_reader(blocks);
    for (bool is_last = false; !is_last;) {
        uint64_t header = eski_read_little(&reader, 3); /* 3.1.1.2 */
        uint64_t type = header >> 1 & 3;
        struct esk_slice content = esk_read_bytes(&reader, type == BLOCK_RLE ? 1 : header >> 3);
        if (reader.failed || type > BLOCK_COMPRESSED ||
            (type == BLOCK_COMPRESSED && !block_fits(content, window_bytes))) {
            return false;
        }
        is_last = header & 1;
    }
    return true;
}
