/* SPDX-License-Identifier: Apache-2.0 */
/* Reads the format of java.util.Properties; see properties.h. */
#include "security/java/properties.h"

#include "base/hex.h"
#include "base/text_file.h"
#include "base/utf8.h"
#include "model/names.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>

#define FILE_BYTES_MAX (1u << 20)

static char *to_utf8_lines(struct esk_arena *arena, struct esk_slice bytes) {
    const bool is_utf8 = esk_utf8_valid(bytes);
    struct esk_buffer out = {0};
    for (size_t i = 0; i < bytes.size; i++) {
        uint8_t byte = bytes.data[i];
        if (byte >= 0x80 && !is_utf8) {
            esk_utf8_append(&out, byte);
        } else if (byte != '\n' || i == 0 || bytes.data[i - 1] != '\r') {
            esk_buffer_u8(&out, byte == '\r' ? '\n' : byte);
        }
    }
    char *text = esk_arena_text(arena, esk_buffer_slice(&out));
    esk_buffer_fini(&out);
    return text;
}

enum esk_err esk_java_text_load(struct esk_arena *arena, const char *path, char **text,
                                struct esk_error *error) {
    FILE *file = fopen(path, "re");
    if (file == nullptr) {
        return esk_fail_errno(error, ESK_ERR_INVALID, errno, "%.200s", path);
    }
    uint8_t *room = esk_alloc_uninitialized(FILE_BYTES_MAX + 1);
    const struct esk_slice bytes = esk_slice(room, fread(room, 1, FILE_BYTES_MAX + 1, file));
    enum esk_err err = ESK_OK;
    if (ferror(file)) {
        err = esk_fail_errno(error, ESK_ERR_INVALID, errno, "%.200s", path);
    } else if (bytes.size > FILE_BYTES_MAX) {
        err = esk_fail(error, ESK_ERR_INVALID, "%.200s: the file is larger than 1 MiB", path);
    } else if (memchr(room, '\0', bytes.size) != nullptr) {
        err = esk_fail(error, ESK_ERR_INVALID, "%.200s: the file is %s; save it as UTF-8", path,
                       esk_looks_like_utf16(bytes) ? "UTF-16" : "not text");
    } else {
        *text = to_utf8_lines(arena, esk_text_without_bom(bytes));
    }
    fclose(file);
    free(room);
    return err;
}

/* Skips Java's blanks, and the invisible characters that come with text from a web page. */
static const char *skip_blanks(const char *at) {
    for (;;) {
        at += strspn(at, " \t\f\r");
        if (strncmp(at, "\u00a0", 2) == 0) {
            at += 2;
        } else if (strncmp(at, "\u200b", 3) == 0 || strncmp(at, ESK_TEXT_BOM, 3) == 0) {
            at += 3;
        } else {
            return at;
        }
    }
}

/* Skips continuations. Unlike Java, it tolerates blanks between the backslash and the line's end.
 */
static const char *skip_continuations(const char *at) {
    while (*at == '\\' && (*skip_blanks(at + 1) == '\n' || at[1] == '\0')) {
        at = at[1] == '\0' ? at + 1 : skip_blanks(skip_blanks(at + 1) + 1);
    }
    return at;
}

/* Reads the escape of one UTF-16 code unit. Returns 0 if there is none. */
static uint32_t read_unit(const char **at) {
    const int32_t unit = strncmp(*at, "\\u", 2) == 0 ? esk_hex_number(*at + 2, 4) : -1;
    if (unit < 0) {
        return 0;
    }
    *at += 6;
    return (uint32_t)unit;
}

static bool read_escape(const char **at, struct esk_buffer *out) {
    static const char letters[] = "tnrf", controls[] = "\t\n\r\f";
    if ((*at)[1] != 'u') {
        const char *letter = strchr(letters, (*at)[1]);
        esk_buffer_append(out, letter != nullptr ? &controls[letter - letters] : *at + 1, 1);
        *at += 2;
        return true;
    }
    uint32_t point = read_unit(at);
    if (point >> 10 == 0xd800 >> 10) {
        uint32_t low = read_unit(at);
        point = low >> 10 == 0xdc00 >> 10 ? 0x10000 + ((point & 0x3ff) << 10) + (low & 0x3ff) : 0;
    }
    esk_utf8_append(out, point);
    return point != 0 && point >> 10 != 0xdc00 >> 10;
}

/* Decodes the text up to a character of `ends`, without its final blanks. Returns nullptr if an
 * escape is malformed. */
static char *read_until(struct esk_arena *arena, const char **at, const char *ends) {
    struct esk_buffer out = {0};
    size_t kept = 0;
    bool is_valid = true;
    while (is_valid && strchr(ends, *(*at = skip_continuations(*at))) == nullptr) {
        size_t blanks = **at == '\n' ? 1 : (size_t)(skip_blanks(*at) - *at);
        if (**at == '\\') {
            is_valid = read_escape(at, &out);
        } else {
            size_t size = blanks > 0 ? blanks : 1;
            esk_buffer_append(&out, *at, size);
            *at += size;
        }
        kept = blanks > 0 ? kept : out.size;
    }
    char *text = is_valid ? esk_arena_text(arena, esk_slice(out.data, kept)) : nullptr;
    esk_buffer_fini(&out);
    return text;
}

char *esk_property_decode(struct esk_arena *arena, const char *text) {
    text = skip_blanks(text);
    return read_until(arena, &text, "");
}

void esk_property_encode(struct esk_buffer *out, const char *text) {
    for (; *text != '\0'; text++) {
        if ((uint8_t)*text <= ' ' || strchr("\\=:#!", *text) != nullptr) {
            esk_buffer_format(out, "\\u%04x", (unsigned)*text);
        } else {
            esk_buffer_append(out, text, 1);
        }
    }
}

enum esk_err esk_properties_parse(struct esk_arena *arena, const char *text,
                                  struct esk_property **first, struct esk_error *error) {
    unsigned number = 1;
    *first = nullptr;
    for (const char *at = text; *(at = skip_continuations(skip_blanks(at))) != '\0';) {
        if (strchr("#!\n", *at) != nullptr) {
            at += *at == '\n' ? 1 : strcspn(at, "\n");
            continue;
        }
        for (; text < at; text++) {
            number += *text == '\n';
        }
        char *name = read_until(arena, &at, "=: \t\f\n");
        at = skip_continuations(skip_blanks(at));
        at = skip_blanks(at + (*at == '=' || *at == ':'));
        char *value = read_until(arena, &at, "\n");
        if (name == nullptr || value == nullptr) {
            return esk_fail(error, ESK_ERR_INVALID,
                            "line %u: \\u needs the four hexadecimal digits of a character; write "
                            "a backslash as \\\\",
                            number);
        }
        *first = esk_arena_alloc(arena, sizeof **first);
        **first = (struct esk_property){.name = name, .value = value, .number = number};
        first = &(*first)->next;
    }
    return ESK_OK;
}

enum esk_err esk_properties_load(struct esk_arena *arena, const char *path,
                                 struct esk_property **first, struct esk_error *error) {
    char *text = nullptr;
    enum esk_err err = esk_java_text_load(arena, path, &text, error);
    if (text != nullptr && (err = esk_properties_parse(arena, text, first, error)) != ESK_OK) {
        esk_wrap(error, "%.200s", path);
    }
    return err;
}
