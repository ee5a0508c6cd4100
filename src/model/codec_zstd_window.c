/* SPDX-License-Identifier: Apache-2.0 */
/* Checks that a zstd frame keeps to its window (RFC 8878). A streaming decoder, such as Java's, may
 * fail or return wrong bytes if it does not. libzstd cannot answer this question, because each of
 * its builds tolerates a different excess. This file therefore decodes the lengths and offsets of
 * the sequences, without producing any output. The input is untrusted. */
#include "model/codec_private.h"

#include "base/min_max.h"

enum block_type { BLOCK_RAW, BLOCK_RLE, BLOCK_COMPRESSED };
enum literals_type { LITERALS_RAW, LITERALS_RLE };
enum table_mode { MODE_PREDEFINED, MODE_RLE, MODE_FSE, MODE_REPEAT };
enum field { LITERAL_LENGTH, OFFSET, MATCH_LENGTH, FIELD_COUNT };

#define BLOCK_BYTES_MAX (128u << 10) /* 3.1.1.2.4 */
#define REPEAT_OFFSET_COUNT 3        /* Values up to this reuse an earlier offset (3.1.1.5). */
#define ACCURACY_LOG_MIN 5           /* 4.1.1 */
#define ACCURACY_LOG_MAX 9
#define CODE_COUNT_MAX 53
#define READ_BITS_MAX 56

/* The probabilities of the codes, where -1 means "less than 1". */
struct distribution {
    unsigned accuracy_log;
    int16_t probabilities[CODE_COUNT_MAX];
};

/* Each code stands for the next 2^extra_bits values (3.1.1.3.2.1.1 and 3.1.1.3.2.2). */
static const struct alphabet {
    unsigned code_count;
    uint32_t first_value;
    uint8_t extra_bits[CODE_COUNT_MAX];
    struct distribution predefined;
} alphabets[FIELD_COUNT] = {
    /* clang-format off */
    [LITERAL_LENGTH] = {36, 0,
        {[16] = 1, 1, 1, 1, 2, 2, 3, 3, 4, 6, 7, 8, 9, 10, 11, 12, 13, 14, 15, 16},
        {6, {4, 3, [2 ... 12] = 2, 1, 1, 1, [16 ... 24] = 2, 3, 2, [27 ... 31] = 1,
             [32 ... 35] = -1}}},
    [OFFSET] = {32, 1,
        {0, 1, 2, 3, 4, 5, 6, 7, 8, 9, 10, 11, 12, 13, 14, 15,
         16, 17, 18, 19, 20, 21, 22, 23, 24, 25, 26, 27, 28, 29, 30, 31},
        {5, {[0 ... 5] = 1, 2, 2, 2, [9 ... 23] = 1, [24 ... 28] = -1}}},
    [MATCH_LENGTH] = {53, 3,
        {[32] = 1, 1, 1, 1, 2, 2, 3, 3, 4, 4, 5, 7, 8, 9, 10, 11, 12, 13, 14, 15, 16},
        {6, {1, 4, 3, [3 ... 8] = 2, [9 ... 45] = 1, [46 ... 52] = -1}}},
    /* clang-format on */
};

/* A state of an FSE decoder. Bits from the stream are added to both `value` and `next`. */
struct fse_state {
    uint32_t value, value_mask;
    uint16_t next, next_mask;
    uint8_t value_bits, next_bits;
    uint8_t total_bits;
};

struct fse_table {
    bool is_built;
    unsigned accuracy_log;
    struct fse_state states[1 << ACCURACY_LOG_MAX];
};

static unsigned highest_bit(unsigned value) {
    return 31 - (unsigned)__builtin_clz(value);
}

/* Skips the literals section (3.1.1.3.1), and returns the number of literals. */
static uint64_t skip_literals(struct esk_reader *block) {
    unsigned first = esk_read_u8(block);
    unsigned type = first & 3;
    unsigned format = first >> 2 & 3;
    if (type == LITERALS_RAW || type == LITERALS_RLE) {
        uint64_t count = format & 1
                             ? (first | eski_read_little(block, format == 1 ? 1 : 2) << 8) >> 4
                             : first >> 3;
        esk_read_bytes(block, type == LITERALS_RLE ? 1 : (size_t)count);
        return count;
    }
    /* The regenerated size and the compressed size each take 10, 14 or 18 bits. */
    unsigned more_bytes = format < 2 ? 2 : format + 1;
    unsigned size_bits = 4 * more_bytes + 2;
    uint64_t sizes = (first | eski_read_little(block, more_bytes) << 8) >> 4;
    esk_read_bytes(block, (size_t)(sizes >> size_bits));
    return sizes & ((1U << size_bits) - 1);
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

/* Reads an FSE table description (4.1.1), and returns whether it is valid. */
static bool read_distribution(struct esk_reader *block, unsigned code_count,
                              struct distribution *distribution) {
    struct bit_reader reader = {.bytes = block};
    distribution->accuracy_log = ACCURACY_LOG_MIN + read_bits(&reader, 4);
    if (distribution->accuracy_log > ACCURACY_LOG_MAX) {
        return false;
    }
    unsigned remaining = 1U << distribution->accuracy_log;
    for (unsigned code = 0; remaining > 0 && code < code_count;) {
        /* A value is at most remaining + 1. The lowest values take one bit less than the others. */
        unsigned short_bits = highest_bit(remaining + 1);
        unsigned short_count = (2U << short_bits) - (remaining + 2);
        unsigned value = read_bits(&reader, short_bits);
        if (value >= short_count && read_bits(&reader, 1)) {
            value += (1U << short_bits) - short_count;
        }
        distribution->probabilities[code++] = (int16_t)((int)value - 1);
        remaining -= value == 0 ? 1 : value - 1;
        for (unsigned zeros = value == 1 ? 3 : 0; zeros == 3; code += zeros) {
            zeros = read_bits(&reader, 2);
        }
    }
    return remaining == 0;
}

/* Spreads the codes over the states (4.1.1). The probabilities must add up to the table's size. */
static void build_table(const struct alphabet *alphabet, const struct distribution *distribution,
                        struct fse_table *table) {
    const unsigned size = 1U << distribution->accuracy_log;
    uint8_t codes[1 << ACCURACY_LOG_MAX] = {0};
    uint32_t values[CODE_COUNT_MAX] = {0};
    unsigned ranks[CODE_COUNT_MAX] = {0};
    unsigned shared_count = size; /* Each rare code has one state after these states. */
    for (unsigned code = 0, value = alphabet->first_value; code < alphabet->code_count; code++) {
        int probability = distribution->probabilities[code];
        if (probability < 0) {
            codes[--shared_count] = (uint8_t)code;
        }
        ranks[code] = probability < 0 ? 1 : (unsigned)probability;
        values[code] = value;
        value += 1U << alphabet->extra_bits[code];
    }
    for (unsigned code = 0, state = 0; code < alphabet->code_count; code++) {
        for (int i = 0; i < distribution->probabilities[code]; i++) {
            codes[state] = (uint8_t)code;
            do {
                state = (state + size / 2 + size / 8 + 3) & (size - 1);
            } while (state >= shared_count);
        }
    }
    for (unsigned state = 0; state < size; state++) {
        unsigned code = codes[state];
        unsigned rank = ranks[code]++;
        unsigned bits = distribution->accuracy_log - highest_bit(rank);
        unsigned value_bits = alphabet->extra_bits[code];
        table->states[state] = (struct fse_state){.value = values[code],
                                                  .value_mask = (1U << value_bits) - 1,
                                                  .next = (uint16_t)((rank << bits) - size),
                                                  .next_mask = (uint16_t)((1U << bits) - 1),
                                                  .value_bits = (uint8_t)value_bits,
                                                  .next_bits = (uint8_t)bits,
                                                  .total_bits = (uint8_t)(value_bits + bits)};
    }
    table->accuracy_log = distribution->accuracy_log;
    table->is_built = true;
}

static bool read_table(struct esk_reader *block, unsigned mode, const struct alphabet *alphabet,
                       struct fse_table *table) {
    struct distribution distribution = {0};
    if (mode == MODE_REPEAT) {
        return table->is_built;
    }
    if (mode == MODE_PREDEFINED) {
        distribution = alphabet->predefined;
    } else if (mode == MODE_RLE) {
        unsigned code = esk_read_u8(block);
        if (code >= alphabet->code_count) {
            return false;
        }
        distribution.probabilities[code] = 1;
    } else if (!read_distribution(block, alphabet->code_count, &distribution)) {
        return false;
    }
    build_table(alphabet, &distribution, table);
    return true;
}

/* The bits of the sequences, which are read from the end to the start (4.1). */
struct backward_reader {
    struct esk_slice bytes;
    int64_t bits_left; /* Negative after a read beyond the start. */
};

/* Consumes at most READ_BITS_MAX bits, and returns a word whose lowest bits they are. The word's
 * address does not depend on `count`, so the processor loads it while it looks up the count. */
static inline uint64_t read_unmasked(struct backward_reader *reader, unsigned count) {
    int64_t first_bit = (reader->bits_left - READ_BITS_MAX) & -8;
    uint64_t word = 0;
    if (__builtin_expect(first_bit >= 0, 1)) {
        word = __builtin_bswap64(esk_load_u64(reader->bytes.data + first_bit / 8));
    } else {
        for (int64_t i = first_bit / 8 + 7; i >= first_bit / 8; i--) {
            word = word << 8 | (i >= 0 ? reader->bytes.data[i] : 0);
        }
    }
    reader->bits_left -= count;
    return word >> (reader->bits_left - first_bit);
}

static inline uint64_t read_backward(struct backward_reader *reader, unsigned count) {
    return read_unmasked(reader, count) & ((UINT64_C(1) << count) - 1);
}

/* Checks the offsets of `count` sequences, and adds the lengths of their matches to *size. */
__attribute__((always_inline)) static inline bool
scan_sequences(struct esk_slice bytes, uint64_t count, const struct fse_table *tables,
               uint64_t window_bytes, uint64_t *size) {
    if (bytes.size == 0 || bytes.data[bytes.size - 1] == 0) {
        return false;
    }
    struct backward_reader reader = {bytes, 8 * (int64_t)(bytes.size - 1) +
                                                highest_bit(bytes.data[bytes.size - 1])};
    uint64_t literal_state = read_backward(&reader, tables[LITERAL_LENGTH].accuracy_log);
    uint64_t offset_state = read_backward(&reader, tables[OFFSET].accuracy_log);
    uint64_t match_state = read_backward(&reader, tables[MATCH_LENGTH].accuracy_log);
    for (uint64_t matched = 0;;) {
        const struct fse_state *literal = &tables[LITERAL_LENGTH].states[literal_state];
        const struct fse_state *offset = &tables[OFFSET].states[offset_state];
        const struct fse_state *match = &tables[MATCH_LENGTH].states[match_state];
        /* A sequence has the bits of its offset, match length and literal length, and then those of
         * the next states. An offset is less than twice its code's value, so few need reading. */
        unsigned total = offset->total_bits + match->total_bits + literal->total_bits;
        count--;
        if (__builtin_expect(
                count > 0 && offset->value <= window_bytes / 2 && total <= READ_BITS_MAX, 1)) {
            uint64_t bits = read_unmasked(&reader, total);
            offset_state = offset->next + (bits & offset->next_mask);
            bits >>= offset->next_bits;
            match_state = match->next + (bits & match->next_mask);
            bits >>= match->next_bits;
            literal_state = literal->next + (bits & literal->next_mask);
            matched += match->value + (bits >> literal->total_bits & match->value_mask);
            continue;
        }
        if (offset->value + read_backward(&reader, offset->value_bits) >
            window_bytes + REPEAT_OFFSET_COUNT) {
            return false;
        }
        matched += match->value + read_backward(&reader, match->value_bits);
        reader.bits_left -= literal->value_bits;
        if (count == 0) {
            *size += matched;
            return reader.bits_left == 0;
        }
        literal_state = literal->next + read_backward(&reader, literal->next_bits);
        match_state = match->next + read_backward(&reader, match->next_bits);
        offset_state = offset->next + read_backward(&reader, offset->next_bits);
    }
}

#ifdef __x86_64__
/* The scan consists mostly of variable shifts, for which BMI2 has single instructions. */
#define BMI2 __attribute__((target("bmi2")))

static BMI2 bool scan_sequences_bmi2(struct esk_slice bytes, uint64_t count,
                                     const struct fse_table *tables, uint64_t window_bytes,
                                     uint64_t *size) {
    return scan_sequences(bytes, count, tables, window_bytes, size);
}
#endif

static bool sequences_fit(struct esk_slice bytes, uint64_t count, const struct fse_table *tables,
                          uint64_t window_bytes, uint64_t *size) {
#ifdef __x86_64__
    if (__builtin_cpu_supports("bmi2")) {
        return scan_sequences_bmi2(bytes, count, tables, window_bytes, size);
    }
#endif
    return scan_sequences(bytes, count, tables, window_bytes, size);
}

/* Checks the offsets of a compressed block, and sets *size to its decompressed size. */
static bool block_fits(struct esk_slice content, struct fse_table *tables, uint64_t window_bytes,
                       uint64_t *size) {
    struct esk_reader block = esk_reader(content);
    *size = skip_literals(&block);
    uint64_t count = esk_read_u8(&block); /* The number of sequences (3.1.1.3.2.1). */
    if (count == 255) {
        count = eski_read_little(&block, 2) + 0x7F00;
    } else if (count >= 128) {
        count = (count - 128) << 8 | esk_read_u8(&block);
    }
    if (count == 0) {
        return !block.failed;
    }
    unsigned modes = esk_read_u8(&block);
    for (enum field field = 0; field < FIELD_COUNT; field++) {
        if (!read_table(&block, modes >> (6 - 2 * field) & 3, &alphabets[field], &tables[field])) {
            return false;
        }
    }
    struct esk_slice bytes = esk_read_bytes(&block, esk_reader_left(&block));
    return !block.failed && sequences_fit(bytes, count, tables, window_bytes, size);
}

bool eski_zstd_fits_window(struct esk_slice blocks, uint64_t window_bytes, uint64_t content_bytes) {
    const uint64_t block_bytes_max = ESK_MIN(window_bytes, BLOCK_BYTES_MAX);
    struct fse_table tables[FIELD_COUNT] = {0};
    struct esk_reader reader = esk_reader(blocks);
    for (bool is_last = false; !is_last;) {
        uint64_t header = eski_read_little(&reader, 3); /* 3.1.1.2 */
        uint64_t type = header >> 1 & 3;
        uint64_t size = header >> 3;
        struct esk_slice content = esk_read_bytes(&reader, type == BLOCK_RLE ? 1 : size);
        if (reader.failed || type > BLOCK_COMPRESSED || content.size > block_bytes_max ||
            (type == BLOCK_COMPRESSED && !block_fits(content, tables, window_bytes, &size)) ||
            size > block_bytes_max || size > content_bytes) {
            return false;
        }
        content_bytes -= size;
        is_last = header & 1;
    }
    return content_bytes == 0;
}
