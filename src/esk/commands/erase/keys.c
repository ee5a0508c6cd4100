/* SPDX-License-Identifier: Apache-2.0 */
/* Reads the keys to erase. A misread key would not be found, and its values would stay, so a line
 * that an editor or a spreadsheet may have changed is an error. */
#include "esk/cli/lines.h"
#include "esk/commands/erase/erase_private.h"
#include "model/names.h"

#include <ctype.h>
#include <inttypes.h>

#define REMEDY                                                                                     \
    "correct it or, if the key is really so, give it as an argument or with --key-format base64"

struct key_reader {
    struct eski_erase *erase;
    enum esk_key_format format;
    struct esk_map seen;
    struct esk_buffer keys;
};

static bool add_key(struct key_reader *reader, struct esk_slice text, uint64_t line) {
    struct esk_arena *arena = &reader->erase->arena;
    struct eski_erased_key key = {.text = esk_arena_text(arena, text), .line = line};
    if (!esk_key_format_parse(reader->format, text, arena, &key.bytes)) {
        return false;
    }
    if (esk_map_put(&reader->seen, key.bytes, reader) == nullptr) {
        esk_buffer_append(&reader->keys, &key, sizeof key);
    }
    return true;
}

static struct esk_slice without_spaces(struct esk_slice text) {
    while (text.size > 0 && isspace(text.data[0])) {
        text = esk_slice(text.data + 1, text.size - 1);
    }
    while (text.size > 0 && isspace(text.data[text.size - 1])) {
        text.size--;
    }
    return text;
}

/* Returns whether the line begins or ends with one of the marks, whose list ends with nullptr. */
static bool has_at_an_end(struct esk_slice line, const char *const *marks) {
    for (; *marks != nullptr; marks++) {
        const size_t size = strlen(*marks);
        if (line.size >= size && (memcmp(line.data, *marks, size) == 0 ||
                                  memcmp(line.data + line.size - size, *marks, size) == 0)) {
            return true;
        }
    }
    return false;
}

/* Returns why a line that is not empty may not be the intended text, or nullptr. */
static const char *find_doubt(struct esk_slice line) {
    /* Wide, no-break and zero-width spaces, direction marks, the byte order mark and Ctrl-Z. */
    static const char *const invisible[] = {"\xe3\x80\x80", "\xc2\xa0",     "\xe2\x80\xaf",
                                            "\xe2\x80\x8b", "\xe2\x80\x8e", "\xe2\x80\x8f",
                                            "\xef\xbb\xbf", "\x1a",         nullptr};
    static const char *const quotes[] = {"\"",     "'",      "\u2018", "\u2019",
                                         "\u201c", "\u201d", nullptr};
    const uint8_t last = line.data[line.size - 1];
    if (!esk_utf8_valid(line)) {
        return "is not UTF-8";
    }
    if (without_spaces(line).size < line.size) {
        return "begins or ends with white space";
    }
    if (has_at_an_end(line, invisible)) {
        return "begins or ends with an invisible character";
    }
    if (memchr(line.data, '\r', line.size) != nullptr) {
        return "contains a CR, but lines must end in LF or CR LF";
    }
    if (memchr(line.data, '\0', line.size) != nullptr ||
        memchr(line.data, '\x1b', line.size) != nullptr) {
        return "contains a NUL or a terminal's escape code";
    }
    if (last == ',' || last == ';') {
        return "ends with a separator of cells";
    }
    return has_at_an_end(line, quotes) ? "begins or ends with a quote" : nullptr;
}

static int take_line(struct key_reader *reader, const struct esk_lines *lines,
                     struct esk_slice line) {
    if (without_spaces(line).size == 0) {
        return ESK_EXIT_DONE;
    }
    const char *doubt = find_doubt(line);
    if (reader->format == ESK_KEY_TEXT && doubt != nullptr) {
        return esk_print_error(ESK_EXIT_FAILED, "%s, line %" PRIu64 " %s; " REMEDY,
                               esk_lines_name(lines), lines->number, doubt);
    }
    if (!add_key(reader, without_spaces(line), lines->number)) {
        return esk_print_error(ESK_EXIT_FAILED, "%s, line %" PRIu64 " does not fit --key-format %s",
                               esk_lines_name(lines), lines->number,
                               esk_key_format_name(reader->format));
    }
    return ESK_EXIT_DONE;
}

static int read_file(struct key_reader *reader, const char *path) {
    const bool blocks = true;
    struct esk_lines lines;
    struct esk_slice line;
    struct esk_error error;
    enum esk_lines_state state;
    int code = ESK_EXIT_DONE;
    esk_lines_init(&lines, &path, 1);
    while (code == ESK_EXIT_DONE &&
           (state = esk_lines_next(&lines, blocks, &line, &error)) != ESK_LINES_END) {
        if (state == ESK_LINES_FAILED) {
            code = esk_print_error(ESK_EXIT_FAILED, "%s", error.text);
        } else if (state == ESK_LINES_LINE) {
            code = take_line(reader, &lines, line);
        }
    }
    esk_lines_fini(&lines);
    return code;
}

int eski_erase_read_keys(struct eski_erase *erase) {
    const struct esk_arguments *arguments = erase->session->arguments;
    const char *path = esk_arguments_text(arguments, "keys-file");
    struct key_reader reader = {
        .erase = erase,
        .format = (enum esk_key_format)esk_arguments_number(arguments, "key-format")};
    int code = ESK_EXIT_DONE;
    esk_map_init(&reader.seen);
    for (uint32_t i = 1; code == ESK_EXIT_DONE && i < arguments->count; i++) {
        if (!add_key(&reader, esk_slice_text(arguments->arguments[i]), 0)) {
            code = esk_print_error(ESK_EXIT_USAGE, "the key '%s' does not fit --key-format %s",
                                   arguments->arguments[i], esk_key_format_name(reader.format));
        }
    }
    if (code == ESK_EXIT_DONE && path != nullptr) {
        code = read_file(&reader, path);
    }
    esk_map_fini(&reader.seen);
    erase->keys = (void *)reader.keys.data;
    erase->key_count = reader.keys.size / sizeof *erase->keys;
    if (code == ESK_EXIT_DONE && erase->key_count == 0) {
        return esk_print_error(
            ESK_EXIT_USAGE,
            "there are no keys to erase; name them after the topic, or in --keys-file");
    }
    return code;
}

/* Keys may contain separators too, and one such key that was found shows that these do. */
int eski_erase_refuse_rows(const struct eski_erase *erase) {
    const struct eski_erased_key *first = nullptr;
    for (size_t i = 0; i < erase->key_count; i++) {
        const struct eski_erased_key *key = &erase->keys[i];
        const bool is_json_object = key->text[0] == '{';
        if (key->line == 0 || is_json_object || strpbrk(key->text, ",;\t") == nullptr) {
            continue;
        }
        if (key->is_found) {
            return ESK_EXIT_DONE;
        }
        if (first == nullptr) {
            first = key;
        }
    }
    if (first == nullptr) {
        return ESK_EXIT_DONE;
    }
    return esk_print_error(ESK_EXIT_FAILED,
                           "--keys-file needs one key on each line, but line %" PRIu64
                           " has several cells, and no record has it as its key; " REMEDY,
                           first->line);
}
