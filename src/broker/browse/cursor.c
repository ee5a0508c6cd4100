/* SPDX-License-Identifier: Apache-2.0 */
/* Encodes a browse cursor as text. A cursor is a sequence of numbers: the query hash, the partition
 * count, and each partition's position and timestamp as differences from the previous partition,
 * which are usually small. If any partition has postponed offsets, those of all follow. Each
 * character holds five bits of a number, lowest bits first; a character from the second half of the
 * alphabet means that more follow. A cursor carries no authority, so a forged cursor only starts
 * the scan elsewhere.
 *
 * A packed cursor has no timestamps. It is PACKED, the numbers of struct packing, and then `width`
 * bits for each partition, six in each character. Those bits are the distance from the lowest
 * position, without its last `shift` bits. They are all 1 for a partition that begins at its end.
 */
#include "broker/browse/cursor.h"

#include "base/assert.h"
#include "base/min_max.h"
#include "broker/browse/partition_cursor_private.h"

#define DIGIT_BITS 5
#define MORE (1u << DIGIT_BITS)
#define PACKED '~'
#define PACKED_BITS 6
#define PACKING_BYTES_MAX 50

struct packing {
    uint64_t query_hash, count, lowest, width, shift;
};

static const char alphabet[] = "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789-_";

static void write_number(struct esk_buffer *text, uint64_t number) {
    for (; number >= MORE; number >>= DIGIT_BITS) {
        esk_buffer_u8(text, (uint8_t)alphabet[MORE + number % MORE]);
    }
    esk_buffer_u8(text, (uint8_t)alphabet[number]);
}

static uint64_t read_number(struct esk_reader *reader) {
    uint64_t number = 0;
    for (unsigned shift = 0; shift < 64; shift += DIGIT_BITS) {
        const char *letter = memchr(alphabet, esk_read_u8(reader), sizeof alphabet - 1);
        if (letter == nullptr) {
            break;
        }
        uint64_t digit = (uint64_t)(letter - alphabet);
        number |= digit % MORE << shift;
        if (digit < MORE) {
            return number;
        }
    }
    reader->failed = true;
    return 0;
}

static void write_step(struct esk_buffer *text, uint64_t *last, uint64_t value) {
    write_number(text, esk_zigzag((int64_t)(value - *last)));
    *last = value;
}

static uint64_t read_step(struct esk_reader *reader, uint64_t *last) {
    uint64_t zigzag = read_number(reader);
    *last += (zigzag >> 1) ^ (0 - (zigzag & 1));
    return *last;
}

static void write_late(const struct eski_partition_cursor *cursor, struct esk_buffer *text) {
    write_number(text, cursor->late_low << 1 | cursor->is_late);
    write_number(text, cursor->late_high);
}

static void read_late(struct esk_reader *reader, struct eski_partition_cursor *cursor) {
    uint64_t marked = read_number(reader);
    cursor->late_low = marked >> 1;
    cursor->late_high = read_number(reader) & INT64_MAX;
    cursor->is_late = marked & 1;
    if (cursor->is_late) {
        cursor->low = ESK_MAX(cursor->late_low, cursor->low);
        cursor->high = ESK_MAX(cursor->high, cursor->low);
        cursor->span = cursor->late_span;
    }
}

void eski_browse_cursor_write(uint64_t query_hash, const struct eski_partition_cursor *cursors,
                              uint32_t count, struct esk_buffer *text) {
    uint64_t last_position = 0;
    uint64_t last_ms = 0;
    bool has_late = false;
    write_number(text, query_hash);
    write_number(text, count);
    for (const struct eski_partition_cursor *cursor = cursors; cursor < cursors + count; cursor++) {
        bool has_time =
            eski_partition_cursor_unread(cursor) > 0 && cursor->reached_ms != ESKI_TIME_UNKNOWN;
        write_step(text, &last_position, eski_partition_cursor_position(cursor) << 1 | has_time);
        if (has_time) {
            write_step(text, &last_ms, (uint64_t)cursor->reached_ms);
        }
        has_late |= cursor->is_late || cursor->late_high > 0;
    }
    for (uint32_t i = 0; has_late && i < count; i++) {
        write_late(&cursors[i], text);
    }
}

/* --- Packed cursors --- */

static uint64_t mask_of(uint64_t width) {
    return (UINT64_C(1) << width) - 1;
}

static void plan_packing(struct esk_slice positions, size_t bytes_max, struct packing *packing) {
    uint64_t highest = 0;
    packing->count = positions.size / sizeof(uint64_t);
    ESK_ASSERT(packing->count > 0 && bytes_max >= packing->count + PACKING_BYTES_MAX);
    for (size_t at = 0; at < positions.size; at += sizeof(uint64_t)) {
        const uint64_t position = esk_load_u64(positions.data + at);
        packing->lowest = ESK_MIN(position, packing->lowest);
        highest = position < INT64_MAX ? ESK_MAX(position, highest) : highest;
    }
    const uint64_t spread = highest - ESK_MIN(packing->lowest, highest);
    const uint64_t width_max = (bytes_max - PACKING_BYTES_MAX) * PACKED_BITS / packing->count;
    while (spread >> packing->shift >= mask_of(packing->width)) {
        *(packing->width < width_max ? &packing->width : &packing->shift) += 1;
    }
}

void esk_browse_cursor_pack(struct esk_slice cursor, size_t bytes_max, struct esk_buffer *text) {
    ESK_CLEANUP(esk_buffer_fini) struct esk_buffer positions = {0};
    struct packing packing = {eski_browse_cursor_positions(cursor, &positions), .lowest = INT64_MAX,
                              .width = 1};
    plan_packing(esk_buffer_slice(&positions), bytes_max, &packing);
    esk_buffer_u8(text, PACKED);
    write_number(text, packing.query_hash);
    write_number(text, packing.count);
    write_number(text, packing.lowest);
    write_number(text, packing.width);
    write_number(text, packing.shift);
    unsigned __int128 bits = 0;
    uint64_t bit_count = 0;
    for (uint64_t i = 0; i < packing.count; i++) {
        const uint64_t position = esk_load_u64(positions.data + i * sizeof position);
        const uint64_t code = position < INT64_MAX ? (position - packing.lowest) >> packing.shift
                                                   : mask_of(packing.width);
        bits |= (unsigned __int128)code << bit_count;
        for (bit_count += packing.width; bit_count >= PACKED_BITS; bit_count -= PACKED_BITS) {
            esk_buffer_u8(text, (uint8_t)alphabet[bits & mask_of(PACKED_BITS)]);
            bits >>= PACKED_BITS;
        }
    }
    if (bit_count > 0) {
        esk_buffer_u8(text, (uint8_t)alphabet[bits]);
    }
}

static bool read_packed(struct esk_reader *reader, uint64_t query_hash,
                        struct eski_partition_cursor *cursors, uint32_t count) {
    struct packing packing;
    packing.query_hash = read_number(reader);
    packing.count = read_number(reader);
    packing.lowest = read_number(reader);
    packing.width = read_number(reader);
    packing.shift = read_number(reader);
    if (packing.query_hash != query_hash || packing.count > count || packing.width > 63 ||
        packing.shift > 63) {
        return false;
    }
    unsigned __int128 bits = 0;
    uint64_t bit_count = 0;
    for (uint64_t i = 0; i < packing.count; i++) {
        for (; bit_count < packing.width; bit_count += PACKED_BITS) {
            const char *letter = memchr(alphabet, esk_read_u8(reader), sizeof alphabet - 1);
            if (letter == nullptr) {
                return false;
            }
            bits |= (unsigned __int128)(letter - alphabet) << bit_count;
        }
        const uint64_t code = (uint64_t)bits & mask_of(packing.width);
        bits >>= packing.width;
        bit_count -= packing.width;
        eski_partition_cursor_seek(&cursors[i],
                                   code == mask_of(packing.width)
                                       ? INT64_MAX
                                       : (packing.lowest + (code << packing.shift)) & INT64_MAX);
    }
    return !reader->failed && esk_reader_left(reader) == 0;
}

/* --- Reading either form --- */

bool eski_browse_cursor_read(struct esk_slice text, uint64_t query_hash,
                             struct eski_partition_cursor *cursors, uint32_t count) {
    struct esk_reader reader = esk_reader(text);
    if (text.size > 0 && text.data[0] == PACKED) {
        esk_read_u8(&reader);
        return read_packed(&reader, query_hash, cursors, count);
    }
    uint64_t last_position = 0;
    uint64_t last_ms = 0;
    uint64_t its_query_hash = read_number(&reader);
    uint64_t its_count = read_number(&reader);
    if (its_query_hash != query_hash || its_count > count) {
        return false;
    }
    for (struct eski_partition_cursor *cursor = cursors; cursor < cursors + its_count; cursor++) {
        uint64_t marked = read_step(&reader, &last_position);
        eski_partition_cursor_seek(cursor, marked >> 1);
        if (marked & 1) {
            cursor->reached_ms = (int64_t)read_step(&reader, &last_ms);
        }
    }
    bool has_late = esk_reader_left(&reader) > 0;
    for (uint32_t i = 0; has_late && i < its_count && cursors[i].is_backward; i++) {
        read_late(&reader, &cursors[i]);
    }
    return !reader.failed && esk_reader_left(&reader) == 0;
}

uint64_t eski_browse_cursor_positions(struct esk_slice text, struct esk_buffer *positions) {
    struct esk_reader reader = esk_reader(text);
    uint64_t last_position = 0;
    const uint64_t query_hash = read_number(&reader);
    for (uint64_t left = read_number(&reader); left > 0 && !reader.failed; left--) {
        const uint64_t marked = read_step(&reader, &last_position);
        esk_buffer_u64(positions, marked >> 1);
        if (marked & 1) {
            (void)read_number(&reader); /* The timestamp. */
        }
    }
    return query_hash;
}

bool eski_browse_cursor_has_reached(struct esk_slice text, struct esk_slice goal) {
    ESK_CLEANUP(esk_buffer_fini) struct esk_buffer own = {0};
    ESK_CLEANUP(esk_buffer_fini) struct esk_buffer wanted = {0};
    if (esk_slice_equal(text, goal)) {
        return true;
    }
    const uint64_t query_hash = eski_browse_cursor_positions(text, &own);
    bool has_reached =
        eski_browse_cursor_positions(goal, &wanted) == query_hash && own.size == wanted.size;
    for (size_t at = 0; has_reached && at < own.size; at += sizeof(uint64_t)) {
        has_reached = esk_load_u64(own.data + at) >= esk_load_u64(wanted.data + at);
    }
    return has_reached;
}
