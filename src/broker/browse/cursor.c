/* SPDX-License-Identifier: Apache-2.0 */
/* Encodes a browse cursor as text. A cursor is a sequence of numbers: the query hash, the partition
 * count, and each partition's position and timestamp as differences from the previous partition,
 * which are usually small. Each character holds five bits of a number, lowest bits first; a
 * character from the second half of the alphabet means that more follow. A cursor carries no
 * authority, so a forged cursor only starts the scan elsewhere. */
#include "broker/browse/partition_cursor_private.h"

#define DIGIT_BITS 5
#define MORE (1u << DIGIT_BITS)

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
        if (letter == NULL) {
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

void eski_browse_cursor_write(uint64_t query_hash, const struct eski_partition_cursor *cursors,
                              uint32_t count, struct esk_buffer *text) {
    uint64_t last_position = 0;
    uint64_t last_ms = 0;
    write_number(text, query_hash);
    write_number(text, count);
    for (const struct eski_partition_cursor *cursor = cursors; cursor < cursors + count; cursor++) {
        bool has_time =
            eski_partition_cursor_unread(cursor) > 0 && cursor->reached_ms != ESKI_TIME_UNKNOWN;
        write_step(text, &last_position, eski_partition_cursor_position(cursor) << 1 | has_time);
        if (has_time) {
            write_step(text, &last_ms, (uint64_t)cursor->reached_ms);
        }
    }
}

bool eski_browse_cursor_read(struct esk_slice text, uint64_t query_hash,
                             struct eski_partition_cursor *cursors, uint32_t count) {
    struct esk_reader reader = esk_reader(text);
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
    return !reader.failed && esk_reader_left(&reader) == 0;
}
