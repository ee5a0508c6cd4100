/* SPDX-License-Identifier: Apache-2.0 */
/* Reads the --config file. Accepts a byte order mark, any style of line ending, and comments that
 * begin with # or ;. Anything ambiguous is an error that names the file and line. */
#include "esker/options_private.h"

#include "base/text_file.h"

#include <ctype.h>
#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#define FILE_BYTES_MAX 65536 /* The largest --config file. */

/* Finds an option by name, ignoring case. Also accepts its command-line and environment variable
 * spellings. */
static enum esk_option find_option(const char *name) {
    char plain[64];
    name += strncmp(name, "--", 2) == 0 ? 2 : 0;
    size_t size = strlen(name);
    if (size >= sizeof(plain)) {
        return (enum esk_option)ESK_OPTION_COUNT;
    }
    for (size_t i = 0; i <= size; i++) {
        plain[i] = (char)(name[i] == '_' ? '-' : tolower((unsigned char)name[i]));
    }
    static const char prefix[] = "esker-";
    size_t skipped = strncmp(plain, prefix, sizeof(prefix) - 1) == 0 ? sizeof(prefix) - 1 : 0;
    return eski_option_find(esk_slice_text(plain + skipped));
}

/* Returns whether the value has a trailing " #" or " ;" comment, as other file formats allow. */
static bool has_comment(const char *value) {
    for (const char *at = value; (at = strpbrk(at, "#;")) != nullptr; at++) {
        if (at > value && (at[-1] == ' ' || at[-1] == '\t')) {
            return true;
        }
    }
    return false;
}

/* What the file's earlier lines did with an option. */
struct earlier {
    unsigned line;      /* The number of the last line that named the option, or 0. */
    bool is_overridden; /* The command line or the environment has set the option. */
};

/* Parses a line that is neither blank nor a comment. `given` is indexed by option. */
static enum esk_err read_setting(struct esk_options *options, char *line,
                                 const struct esk_text_lines *lines, const char *path,
                                 struct earlier *given, struct esk_error *error) {
    char where[256];
    snprintf(where, sizeof(where), "%.200s:%u: ", path, lines->number);
    if (*line == '[') {
        return esk_fail(error, ESK_ERR_INVALID,
                        "%s%.100s: there are no sections; leave this line out", where, line);
    }
    const char *name = line, *value = esk_text_lines_value(lines, line);
    if (!value) {
        return esk_fail(error, ESK_ERR_INVALID, "%sthe line has no '=': name = value is expected",
                        where);
    }
    enum esk_option option = find_option(name);
    if ((unsigned)option == ESK_OPTION_COUNT) {
        return eski_option_unknown(where, esk_slice_text(name), error);
    }
    if (esk_option_table[option].sources < ESK_OPTION_FILE) {
        return esk_fail(error, ESK_ERR_INVALID, "%s%s: this option cannot be set in the file",
                        where, name);
    }
    if (given[option].line && esk_option_table[option].type != ESK_OPTION_TYPE_LISTENER &&
        esk_option_table[option].type != ESK_OPTION_TYPE_SETTINGS &&
        esk_option_table[option].type != ESK_OPTION_TYPE_TOPICS) {
        return esk_fail(error, ESK_ERR_INVALID,
                        "%s%s: the option is already set in line %u; remove one of the two lines",
                        where, name, given[option].line);
    }
    if (given[option].line == 0) {
        given[option].is_overridden = options->values[option].text != nullptr;
    }
    given[option].line = lines->number;
    if (!strchr("\"'", *value) && has_comment(value)) {
        return esk_fail(error, ESK_ERR_INVALID, "%s%s: a comment needs a line of its own", where,
                        name);
    }
    bool set = given[option].is_overridden;
    options->values[option].is_from_file = !set;
    struct esk_options checked = {0};
    size_t used = strlen(where);
    snprintf(where + used, sizeof(where) - used, "%s", name);
    enum esk_err err = eski_option_set(set ? &checked : options, option, value, where, error);
    esk_options_fini(&checked); /* An overridden value is validated, then discarded. */
    return err;
}

static enum esk_err load_file(const char *path, char *text, size_t *size, struct esk_error *error) {
    FILE *file = fopen(path, "re");
    if (!file) {
        return esk_fail_errno(error, ESK_ERR_INVALID, errno, "--config %.200s", path);
    }
    errno = 0;
    *size = fread(text, 1, FILE_BYTES_MAX + 1, file);
    int number = ferror(file) ? errno : 0;
    fclose(file);
    if (number != 0) {
        return esk_fail_errno(error, ESK_ERR_INVALID, number, "--config %.200s", path);
    }
    if (*size > FILE_BYTES_MAX) {
        return esk_fail(error, ESK_ERR_INVALID, "--config %.200s: larger than %d bytes", path,
                        FILE_BYTES_MAX);
    }
    text[*size] = '\0';
    return ESK_OK;
}

/* Rejects UTF-16, which with or without a byte order mark contains NUL bytes or bytes that never
 * occur in UTF-8. */
static enum esk_err check_text(const char *path, const char *text, size_t size,
                               struct esk_error *error) {
    unsigned line = 1;
    for (size_t i = 0; i < size; i++) {
        unsigned char c = (unsigned char)text[i];
        if (c == '\0' || c >= 0xfe) {
            return esk_fail(
                error, ESK_ERR_INVALID,
                "%.200s:%u: this is not UTF-8 text, perhaps UTF-16: save the file as UTF-8", path,
                line);
        }
        line += c == '\n';
    }
    return ESK_OK;
}

enum esk_err eski_options_read_file(struct esk_options *options, const char *path,
                                    struct esk_error *error) {
    char *text = esk_alloc_uninitialized(FILE_BYTES_MAX + 2);
    size_t size = 0;
    enum esk_err err = load_file(path, text, &size, error);
    if (err == ESK_OK) {
        err = check_text(path, text, size, error);
    }
    struct earlier given[ESK_OPTION_COUNT] = {0};
    struct esk_text_lines lines = {.rest = text, .comments = "#;", .blanks = ESK_BLANKS_INVISIBLE};
    for (char *line; err == ESK_OK && (line = esk_text_lines_next(&lines)) != nullptr;) {
        err = read_setting(options, line, &lines, path, given, error);
    }
    free(text);
    return err;
}
