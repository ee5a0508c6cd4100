/* SPDX-License-Identifier: Apache-2.0 */
/* Detects the form of pasted hex text and parses plain digits, C arrays and string literals. Dumps
 * with offsets are parsed in hex_dump.c. */
#include "atlas/hex_private.h"

#include "base/min_max.h"
#include "base/text_file.h"

#include <ctype.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

bool eski_hex_fail(struct eski_hex *hex, const char *format, ...) {
    char text[100];
    va_list arguments;
    va_start(arguments, format);
    vsnprintf(text, sizeof(text), format, arguments);
    va_end(arguments);
    hex->problem->byte = hex->output->size - hex->start;
    snprintf(hex->problem->text, sizeof(hex->problem->text), "line %u: %s", hex->line, text);
    return false;
}

bool eski_hex_put(struct eski_hex *hex, const void *bytes, size_t size) {
    hex->problem->is_long = size > hex->limit_bytes - (hex->output->size - hex->start);
    if (hex->problem->is_long)
        return eski_hex_fail(hex, "the input has more than %zu bytes, which is the limit",
                             hex->limit_bytes);
    esk_buffer_append(hex->output, bytes, size);
    return true;
}

void eski_hex_begin_block(struct eski_hex *hex, bool is_answer) {
    struct eski_hex_block block = {hex->output->size, is_answer};
    esk_buffer_append(&hex->blocks, &block, sizeof(block));
}

static bool put_byte(struct eski_hex *hex, int value) {
    uint8_t byte = (uint8_t)value;
    return eski_hex_put(hex, &byte, 1);
}

/* --- strings: "\x00\x00\x21", in C, Python or JavaScript --- */

static bool read_escape(struct eski_hex *hex) {
    static const char names[] = "abfnrtv0";
    static const char values[] = "\a\b\f\n\r\t\v";
    if (hex->at == hex->end)
        return eski_hex_fail(hex, "a string has no closing quote");
    char c = *hex->at++;
    const char *name = c != '\0' ? strchr(names, c) : nullptr;
    if (c == '\n') { /* The string continues on the next line. */
        hex->line++;
        return true;
    }
    if (c == '\r')
        return true;
    if (c == 'x') {
        int high = hex->end - hex->at >= 2 ? esk_hex_digit(hex->at[0]) : -1;
        int low = high >= 0 ? esk_hex_digit(hex->at[1]) : -1;
        if (low < 0)
            return eski_hex_fail(hex, "expected two hex digits after \\x");
        hex->at += 2;
        return put_byte(hex, high << 4 | low);
    }
    return put_byte(hex, name != nullptr ? values[name - names] : c);
}

/* Parses string literals and ignores the text outside quotes. Without quotes, the whole text is one
 * string. */
static bool read_strings(struct eski_hex *hex, bool has_quotes) {
    char quote = has_quotes ? '\0' : ' ';
    while (hex->at < hex->end) {
        char c = *hex->at++;
        hex->line += c == '\n';
        if (quote == '\0')
            quote = c == '"' || c == '\'' ? c : '\0';
        else if (c == quote && has_quotes)
            quote = '\0';
        else if (c == '\\' ? !read_escape(hex)
                           : (has_quotes || !isspace((unsigned char)c)) && !put_byte(hex, c))
            return false;
    }
    return true;
}

/* --- Parsing plain hex digits and C arrays --- */

static bool has(struct esk_slice text, const char *part) {
    return text.size > 0 && memmem(text.data, text.size, part, strlen(part)) != nullptr;
}

/* Skips a C comment at the current position. Returns false if there is none. */
static bool skip_comment(struct eski_hex *hex) {
    if (hex->end - hex->at < 2 || hex->at[0] != '/' || (hex->at[1] != '*' && hex->at[1] != '/'))
        return false;
    bool block = hex->at[1] == '*';
    for (hex->at += 2; hex->at < hex->end; hex->at++) {
        if (!block && *hex->at == '\n')
            return true;
        hex->line += *hex->at == '\n';
        if (block && *hex->at == '/' && hex->at[-1] == '*') {
            hex->at++;
            return true;
        }
    }
    return true;
}

static bool is_separator(char c) {
    return c == ':' || c == '-' || c == ',' || c == ';';
}

/* Parses the digits after 0x: a single digit, or two digits for each byte. */
static bool read_number(struct eski_hex *hex) {
    size_t count = 0;
    while (hex->at + count < hex->end && esk_hex_digit(hex->at[count]) >= 0)
        count++;
    if (count == 0 || (count > 1 && count % 2 != 0))
        return eski_hex_fail(hex, "expected two hex digits for each byte after 0x");
    if (count == 1)
        return put_byte(hex, esk_hex_digit(*hex->at++));
    for (; count > 0; count -= 2, hex->at += 2)
        if (!put_byte(hex, esk_hex_digit(hex->at[0]) << 4 | esk_hex_digit(hex->at[1])))
            return false;
    return true;
}

static bool not_digits(struct eski_hex *hex, char c) {
    hex->problem->is_digits = true;
    return isprint((unsigned char)c) ? eski_hex_fail(hex, "'%c' is not a hex digit", c)
                                     : eski_hex_fail(hex, "expected hex digits");
}

/* Parses hex digits. With is_array, only the text between braces counts. */
static bool read_digits(struct eski_hex *hex, bool is_array) {
    bool inside = !is_array;
    const char *name = hex->at; /* The start of the text that names the next array. */
    int high = -1;
    while (hex->at < hex->end) {
        char c = *hex->at;
        int digit = esk_hex_digit(c);
        if (is_array && skip_comment(hex))
            continue;
        hex->line += c == '\n';
        if (is_array && (c == '{' || c == '}')) {
            inside = c == '{';
            if (inside) /* Wireshark names a connection's sides peer0 and peer1. */
                eski_hex_begin_block(hex, has(esk_slice(name, (size_t)(hex->at - name)), "peer1_"));
            name = ++hex->at;
        } else if (!inside || isspace((unsigned char)c) || (high < 0 && is_separator(c))) {
            hex->at++;
        } else if (high < 0 && c == '0' && hex->end - hex->at > 2 && (hex->at[1] | 0x20) == 'x') {
            hex->at += 2;
            if (!read_number(hex))
                return false;
        } else if (digit < 0) {
            return not_digits(hex, c);
        } else {
            hex->at++;
            if (high >= 0 && !put_byte(hex, high << 4 | digit))
                return false;
            high = high < 0 ? digit : -1;
        }
    }
    if (high < 0)
        return true;
    hex->problem->is_digits = true;
    return eski_hex_fail(hex, "an odd number of hex digits");
}

/* --- format detection --- */

static bool is_utf16(struct esk_slice bytes) {
    return bytes.size % 2 == 0 && esk_text_wide_charset(bytes, false) != nullptr;
}

bool esk_hex_is_text(struct esk_slice bytes) {
    bool any = false;
    if (is_utf16(bytes)) { /* Windows can save a command's output as UTF-16. */
        size_t high = bytes.data[0] == 0xff ? 1 : 0;
        for (size_t i = 2; i < bytes.size; i += 2)
            if (bytes.data[i + high] == 0 && bytes.data[i + 1 - high] == 0)
                return false;
        return bytes.size > 2;
    }
    for (size_t i = 0; i < bytes.size; i++) {
        if (isspace(bytes.data[i]))
            continue;
        if (bytes.data[i] < 0x20 || bytes.data[i] == 0x7f)
            return false;
        any = true;
    }
    return any;
}

static bool ends_with(const char *name, const char *suffix) {
    const size_t size = strlen(name);
    return size >= strlen(suffix) && strcmp(name + size - strlen(suffix), suffix) == 0;
}

size_t esk_hex_read_caption(struct esk_slice text, struct esk_hex_caption *caption) {
    char line[128];
    size_t start = esk_text_bom_size(text);
    while (start < text.size && (isspace(text.data[start]) || text.data[start] == '#')) {
        start++;
    }
    size_t end = start;
    while (end < text.size && text.data[end] != '\n') {
        end++;
    }
    *caption = (struct esk_hex_caption){};
    if (start == end) {
        return 0;
    }
    snprintf(line, sizeof line, "%.*s", (int)ESK_MIN(end - start, sizeof line - 1),
             (const char *)text.data + start);
    char digits[4];
    if (sscanf(line, "%63[A-Za-z] v%3[0-9]", caption->name, digits) != 2) {
        return 0;
    }
    caption->version = (int)strtol(digits, nullptr, 10);
    caption->type = ends_with(caption->name, "Response")        ? "response"
                    : strcmp(caption->name, "RecordBatch") == 0 ? "data"
                                                                : nullptr;
    return caption->type != nullptr || ends_with(caption->name, "Request") ? end : 0;
}

static bool read_form(struct eski_hex *hex, struct esk_slice text) {
    struct esk_hex_caption caption;
    const size_t caption_size = esk_hex_read_caption(text, &caption);
    for (size_t i = 0; i < caption_size; i++) {
        hex->line += text.data[i] == '\n';
    }
    text = caption_size > 0 ? esk_slice(text.data + caption_size, text.size - caption_size)
                            : esk_text_without_bom(text);
    hex->at = (const char *)text.data;
    hex->end = hex->at + text.size;
    if (eski_hex_is_dump(text))
        return eski_hex_read_dump(hex);
    if (has(text, "{"))
        return read_digits(hex, true);
    if (has(text, "\\x"))
        return read_strings(hex, has(text, "\"") || has(text, "'"));
    return read_digits(hex, false);
}

bool esk_hex_read(struct esk_slice text, size_t limit_bytes, struct esk_buffer *output,
                  struct esk_hex_problem *problem) {
    struct eski_hex hex = {.line = 1,
                           .limit_bytes = limit_bytes,
                           .start = output->size,
                           .output = output,
                           .problem = problem};
    struct esk_buffer narrow;
    esk_buffer_init(&narrow);
    esk_buffer_init(&hex.blocks);
    problem->is_digits = problem->is_long = false;
    if (is_utf16(text)) {
        size_t high = text.data[0] == 0xff ? 1 : 0;
        for (size_t i = 2; i < text.size; i += 2)
            esk_buffer_u8(&narrow, text.data[i + high] == 0 ? text.data[i + 1 - high] : '?');
        text = esk_buffer_slice(&narrow);
    }
    bool good = read_form(&hex, text);
    if (good)
        eski_hex_make_capture(&hex);
    esk_buffer_fini(&hex.blocks);
    esk_buffer_fini(&narrow);
    return good;
}
