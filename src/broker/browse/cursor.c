/* SPDX-License-Identifier: Apache-2.0 */
/* Encodes a browse cursor as text. A cursor is a sequence of numbers: the query hash, the partition
 * count, and each partition's position and timestamp as differences from the previous partition,
 * which are usually small. If any partition has postponed offsets, those of all follow. Each
 * character holds five bits of a number, lowest bits first; a character from the second half of the
 * alphabet means that more follow. A cursor carries no authority, so a forged cursor only starts
 * the scan elsewhere. */
#include "broker/browse/partition_cursor_private.h"

#include "base/min_max.h"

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
