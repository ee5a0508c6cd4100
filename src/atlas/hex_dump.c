/* SPDX-License-Identifier: Apache-2.0 */
/* Parses hex dumps, whose rows consist of an offset, bytes and an optional text column. Lines
 * without an offset, such as tcpdump's packet summaries, are ignored. */
#include "atlas/hex_private.h"

#include <limits.h>
#include <string.h>

#define ROW_BYTES 16
#define ROW_BYTES_MAX 256
#define OFFSET_DIGITS_MAX 16
#define HEX_OFFSET_DIGITS 6 /* The digits of a row's offset as od -Ax prints it. */
/* The digits of a row's offset as od (in octal) and hexdump without -C print it. */
#define WORD_OFFSET_DIGITS 7

struct row {
    const char *at; /* The text after the offset. */
    uint64_t offset;
    uint64_t octal; /* The offset read as octal, or UINT64_MAX if it is not valid octal. */
    unsigned digits;
    unsigned indent;
    bool has_colon;
    bool is_empty; /* The row has only an offset, which ends a dump. */
    bool is_vague; /* The offset might be data, so the next row must confirm it. */
};

static bool is_blank(char c) {
    return c == ' ' || c == '\t' || c == '\r';
}

static const char *line_end(const char *at, const char *end) {
    const char *found = memchr(at, '\n', (size_t)(end - at));
    return found != nullptr ? found : end;
}

/* Parses a row's offset. An offset is followed by a colon and a blank, or by two blanks. An offset
 * of 7 digits needs neither, because bytes never have an odd number of digits. */
static bool parse_row(const char *at, const char *end, struct row *row) {
    *row = (struct row){.offset = 0};
    for (; at < end && is_blank(*at); at++)
        row->indent++;
    bool has_0x = end - at > 2 && at[0] == '0' && at[1] == 'x';
    at += has_0x ? 2 : 0;
    for (; at < end && esk_hex_digit(*at) >= 0 && row->digits <= OFFSET_DIGITS_MAX; at++) {
        int digit = esk_hex_digit(*at);
        row->offset = row->offset << 4 | (unsigned)digit;
        row->octal =
            row->octal == UINT64_MAX || digit > 7 ? UINT64_MAX : row->octal << 3 | (unsigned)digit;
        row->digits++;
    }
    if (row->digits < 4 || row->digits > OFFSET_DIGITS_MAX)
        return false;
    row->has_colon = at < end && *at == ':';
    at += row->has_colon;
    row->at = at;
    const char *next = at;
    while (next < end && is_blank(*next))
        next++;
    row->is_empty = next == end;
    row->is_vague = row->digits == HEX_OFFSET_DIGITS && next - at == 1;
    if (row->has_colon)
        return next > at || at == end;
    return !has_0x &&
           (row->digits == WORD_OFFSET_DIGITS || row->is_vague ||
            (next == end && row->digits > 4) || next - at >= 2 || (next > at && *at == '\t'));
}

/* Parses at most `limit` bytes of a row and returns their number. Columns are one blank apart, or
 * two in the middle of a row without a colon. A wider gap starts the text column. After a 7-digit
 * offset, 4-digit words are little-endian. */
static size_t row_bytes(const struct row *row, const char *end, size_t limit, uint8_t *out) {
    size_t count = 0;
    size_t width = 0;
    for (const char *at = row->at; count < limit;) {
        const char *token = at;
        while (token < end && is_blank(*token))
            token++;
        size_t gap = (size_t)(token - at);
        if (count > 0 && gap > (row->has_colon || count % 8 != 0 ? 1 : 2))
            break;
        if (end - token > 2 && token[0] == '0' && token[1] == 'x')
            token += 2;
        for (at = token; at < end && esk_hex_digit(*at) >= 0;)
            at++;
        size_t digits = (size_t)(at - token);
        if (width == 0 && digits != 2 && !row->has_colon && row->digits != WORD_OFFSET_DIGITS)
            return 0; /* These are groups of digits, not a dump. */
        if (digits == 0 || digits % 2 != 0 || (at < end && !is_blank(*at)) ||
            (width != 0 && digits > width))
            break;
        width = width == 0 ? digits : width;
        bool swapped = row->digits == WORD_OFFSET_DIGITS && digits == 4;
        for (size_t i = 0; i < digits && count < limit; i += 2) {
            const char *pair = token + (swapped ? 2 - i : i);
            out[count++] = (uint8_t)(esk_hex_digit(pair[0]) << 4 | esk_hex_digit(pair[1]));
        }
    }
    return count;
}

static bool is_offset(const struct row *row, uint64_t offset) {
    return row->offset == offset || (row->digits == WORD_OFFSET_DIGITS && row->octal == offset);
}

/* Parses the first row at or after `at`. Returns false if there is none. */
static bool next_row(const char *at, const char *end, struct row *row) {
    while (at < end) {
        const char *stop = line_end(at, end);
        if (parse_row(at, stop, row))
            return true;
        at = stop + (stop < end);
    }
    return false;
}

/* Parses a first row that lacks its offset, as in a selection that begins at a dump's first byte.
 * The next row must begin where that row ends. */
static bool parse_bare_row(const char *at, const char *stop, const char *end, struct row *row) {
    uint8_t bytes[ROW_BYTES];
    const char *following = stop + (stop < end);
    if (!parse_row(following, line_end(following, end), row) || row->is_empty || row->is_vague ||
        !is_offset(row, ROW_BYTES) || row_bytes(row, line_end(following, end), 1, bytes) == 0) {
        return false;
    }
    row->at = at;
    row->offset = row->octal = 0;
    return row_bytes(row, stop, ROW_BYTES, bytes) == ROW_BYTES;
}

/* Returns whether the text is a hex dump. If its offsets have no colons, the first row must be at
 * offset 0 or the second row must start where the first ends, because the supposed offsets could
 * otherwise be groups of data bytes. */
bool eski_hex_is_dump(struct esk_slice text) {
    const char *at = (const char *)text.data;
    const char *end = at + text.size;
    struct row row;
    struct row next;
    uint8_t bytes[ROW_BYTES_MAX];
    while (at < end) {
        const char *stop = line_end(at, end);
        const char *following = stop + (stop < end);
        if (parse_row(at, stop, &row) && !row.is_empty) {
            size_t count = row_bytes(&row, stop, sizeof(bytes), bytes);
            if (row.has_colon && count > 0)
                return true;
            if (count > 0 && row.offset == 0 && !row.is_vague)
                return true;
            return count > 0 && next_row(following, end, &next) &&
                   is_offset(&next, row.offset + count);
        }
        if (parse_bare_row(at, stop, end, &row)) {
            return true;
        }
        at = following;
    }
    return false;
}

struct dump {
    bool is_begun;
    uint64_t base; /* The offset of the first row. */
    uint64_t offset;
    bool is_repeated; /* A "*" line was read: the previous row repeats. */
    uint8_t last[ROW_BYTES_MAX];
    size_t last_size;
};

/* Repeats the previous row up to this row's offset, to fill the range that a "*" line omitted. */
static bool repeat(struct eski_hex *hex, struct dump *dump, const struct row *row) {
    uint64_t wanted = row->offset;
    if (row->digits == WORD_OFFSET_DIGITS && row->octal != UINT64_MAX &&
        (row->octal - dump->offset) % ROW_BYTES == 0 &&
        (row->offset - dump->offset) % ROW_BYTES != 0)
        wanted = row->octal;
    while (dump->offset < wanted && dump->last_size > 0) {
        size_t size = wanted - dump->offset < dump->last_size ? (size_t)(wanted - dump->offset)
                                                              : dump->last_size;
        if (!eski_hex_put(hex, dump->last, size))
            return false;
        dump->offset += size;
    }
    dump->is_repeated = false;
    return true;
}

static bool last_is_answer(const struct eski_hex *hex) {
    const uint8_t *end = hex->blocks.data + hex->blocks.size;
    return ((const struct eski_hex_block *)(const void *)end)[-1].is_answer;
}

static bool read_row(struct eski_hex *hex, struct dump *dump, bool is_answer, const struct row *row,
                     const char *end) {
    struct row next;
    size_t limit = row->has_colon ? ROW_BYTES_MAX : ROW_BYTES;
    if (dump->is_repeated && !repeat(hex, dump, row))
        return false;
    if (row->is_empty) { /* The final offset shows whether the last word was padded by a byte. */
        uint64_t excess = dump->offset - row->offset;
        if (row->digits == WORD_OFFSET_DIGITS && row->octal + 1 == dump->offset)
            excess = 1;
        if (excess == 1 && row->digits == WORD_OFFSET_DIGITS && dump->last_size > 0) {
            hex->output->size--;
            dump->offset--;
            dump->last_size = 0;
        }
        return true;
    }
    bool begins = !dump->is_begun || (row->offset == dump->base && dump->offset != dump->base);
    if (!begins && !is_offset(row, dump->offset))
        return eski_hex_fail(hex, "offset %llx follows a row that ends at %llx",
                             (unsigned long long)row->offset, (unsigned long long)dump->offset);
    if (begins || last_is_answer(hex) != is_answer)
        eski_hex_begin_block(hex, is_answer);
    if (begins)
        dump->base = dump->offset = row->offset;
    dump->is_begun = true;
    if (next_row(end + (end < hex->end), hex->end, &next) && next.indent == row->indent &&
        next.offset > row->offset && next.offset - row->offset <= ROW_BYTES_MAX)
        limit = (size_t)(next.offset - row->offset);
    dump->last_size = row_bytes(row, end, limit, dump->last);
    dump->offset += dump->last_size;
    return eski_hex_put(hex, dump->last, dump->last_size);
}

/* Parses a hex dump into the output. In Wireshark's "Follow TCP Stream" dump, the server's rows are
 * indented, which separates the two sides. */
bool eski_hex_read_dump(struct eski_hex *hex) {
    struct dump dumps[2] = {{.base = 0}};
    struct dump *dump = &dumps[0];
    unsigned indent = UINT_MAX; /* The indentation of the first row. */
    for (; hex->at < hex->end; hex->line++) {
        const char *end = line_end(hex->at, hex->end);
        struct row row;
        const char *at = hex->at;
        while (at < end && is_blank(*at))
            at++;
        if (at < end && *at == '*') {
            dump->is_repeated = true;
        } else if (parse_row(hex->at, end, &row) ||
                   (indent == UINT_MAX && parse_bare_row(hex->at, end, hex->end, &row))) {
            indent = indent == UINT_MAX ? row.indent : indent;
            bool is_answer = indent == 0 && row.indent > 0 && !row.has_colon;
            dump = &dumps[is_answer];
            if (!read_row(hex, dump, is_answer, &row, end))
                return false;
        }
        hex->at = end + (end < hex->end);
    }
    return true;
}
