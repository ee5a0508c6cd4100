/* SPDX-License-Identifier: Apache-2.0 */
/* The file is read into one buffer and split into strings in place. */
#include "esk/cli/profile.h"

#include "base/address.h"
#include "base/memory.h"
#include "esk/cli/arguments.h"
#include "esk/cli/text.h"
#include "esk/http/client.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <strings.h>

#define FILE_BYTES_MAX (1024 * 1024)
#define NAMES                                                                                      \
    "server, binary-server, key, login, password, ca, cert, cert-key, insecure and timeout"

const char *const esk_profile_setting_names[ESK_PROFILE_SETTING_COUNT] = {
    "server", "binary-server", "key",      "login",    "password",
    "ca",     "cert",          "cert-key", "insecure", "timeout",
};

struct section {
    const char *name; /* nullptr if the file has no such section. */
    const char *values[ESK_PROFILE_SETTING_COUNT];
    unsigned lines[ESK_PROFILE_SETTING_COUNT]; /* The line that set each value; 0 if unset. */
};

struct parser {
    const char *path;
    const char *wanted;
    unsigned line;
    struct section exact;
    struct section alike; /* A section whose name differs only in case. */
    struct section other; /* Any other section, which is validated and discarded. */
    struct section *here; /* The current section; nullptr before the first. */
    struct esk_error *error;
};

static enum esk_err refuse_line(const struct parser *parser, const char *problem,
                                const char *what) {
    return esk_fail(parser->error, ESK_ERR_INVALID, "%s, line %u: %s%s", parser->path, parser->line,
                    problem, what);
}

/* --- Validating a setting's value --- */

bool esk_binary_server_valid(const char *address) {
    const struct esk_address last = esk_address_of(address); /* libesker checks the others. */
    return last.host.size > 0 && last.port != ESK_ADDRESS_NO_PORT;
}

bool esk_timeout_read(const char *text, uint64_t *timeout_ms) {
    return esk_number_read(text, ESK_TOOL_DURATION, timeout_ms) && *timeout_ms > 0 &&
           *timeout_ms <= 3600000;
}

static bool is_one_of(const char *text, const char *const *words) {
    while (*words && strcasecmp(text, *words) != 0) {
        words++;
    }
    return *words != nullptr;
}

/* Validates a value. Sets *value to nullptr if it is equivalent to an unset value. */
static enum esk_err check_value(const struct parser *parser, enum esk_profile_setting setting,
                                const char **value) {
    static const char *const yes[] = {"true", "yes", "on", "1", nullptr};
    static const char *const no[] = {"false", "no", "off", "0", nullptr};
    struct esk_http_servers servers;
    uint64_t timeout_ms;
    if (!**value) {
        *value = nullptr;
        return setting <= ESK_SETTING_BINARY_SERVER
                   ? refuse_line(parser, esk_profile_setting_names[setting], " has no value")
                   : ESK_OK;
    }
    switch (setting) {
    case ESK_SETTING_SERVER:
        if (esk_http_servers_parse(&servers, *value, parser->error) != ESK_OK) {
            esk_wrap(parser->error, "%s, line %u", parser->path, parser->line);
            return ESK_ERR_INVALID;
        }
        return ESK_OK;
    case ESK_SETTING_BINARY_SERVER:
        return esk_binary_server_valid(*value)
                   ? ESK_OK
                   : refuse_line(parser, "binary-server: expected HOST:PORT, not ", *value);
    case ESK_SETTING_KEY: /* The error message must not contain the key. */
        for (const char *at = *value; *at; at++) {
            if (*at <= ' ' || *at >= 0x7f) {
                return refuse_line(parser, "key: it contains an invalid character", "");
            }
        }
        return ESK_OK;
    case ESK_SETTING_INSECURE:
        if (!is_one_of(*value, yes) && !is_one_of(*value, no)) {
            return refuse_line(parser, "insecure: expected true or false, not ", *value);
        }
        *value = is_one_of(*value, yes) ? "true" : nullptr;
        return ESK_OK;
    case ESK_SETTING_TIMEOUT:
        return esk_timeout_read(*value, &timeout_ms)
                   ? ESK_OK
                   : refuse_line(parser, "timeout: expected 1ms to 1h, not ", *value);
    default:
        return ESK_OK;
    }
}

/* --- Parsing the lines of the file --- */

static bool is_space(const char *at) {
    return *at == ' ' || *at == '\t';
}

static char *trim(char *text) {
    return esk_text_trim(text, ESK_BLANKS_NO_BREAK);
}

/* Removes the quotes around a value and any trailing comment. */
static enum esk_err unquote(const struct parser *parser, char **value) {
    char *text = *value;
    char quote = *text;
    if (quote != '"' && quote != '\'') {
        for (char *at = text; *at; at++) {
            if ((*at == '#' || *at == ';') && at > text && is_space(at - 1)) {
                *at = '\0';
            }
        }
        *value = trim(text);
        return ESK_OK;
    }
    char *end = strchr(text + 1, quote);
    const char *behind = end ? trim(end + 1) : nullptr;
    if (!end || (*behind && *behind != '#' && *behind != ';')) {
        return refuse_line(
            parser, end ? "unexpected text after the closing quote" : "a closing quote is missing",
            "");
    }
    *end = '\0';
    *value = text + 1;
    return ESK_OK;
}

static bool is_name(const char *text, const char *name) {
    while (*text && *name && ((*text == '_' && *name == '-') || (*text | 0x20) == (*name | 0x20))) {
        text++;
        name++;
    }
    return *text == *name;
}

static enum esk_err read_pair(struct parser *parser, const char *name, char *value) {
    if (!value) {
        return refuse_line(parser, "expected [SECTION] or NAME = VALUE", "");
    }
    if (!parser->here) {
        return refuse_line(parser, "no [SECTION] is above it; put general settings under [default]",
                           "");
    }
    unsigned setting = 0;
    while (setting < ESK_PROFILE_SETTING_COUNT &&
           !is_name(name, esk_profile_setting_names[setting])) {
        setting++;
    }
    if (setting == ESK_PROFILE_SETTING_COUNT) {
        return refuse_line(parser, "the valid settings are " NAMES ", not ", name);
    }
    enum esk_err err = unquote(parser, &value);
    const char *checked = value;
    if (err == ESK_OK) {
        err = check_value(parser, (enum esk_profile_setting)setting, &checked);
    }
    if (err == ESK_OK && parser->here->lines[setting]) {
        return refuse_line(parser,
                           "this setting is given twice: ", esk_profile_setting_names[setting]);
    }
    parser->here->values[setting] = checked;
    parser->here->lines[setting] = parser->line;
    return err;
}

static enum esk_err begin_section(struct parser *parser, char *text) {
    char *end = strchr(text, ']');
    const char *behind = end ? trim(end + 1) : nullptr;
    if (!end || (*behind && *behind != '#' && *behind != ';')) {
        return refuse_line(parser, end ? "unexpected text after the ]" : "the closing ] is missing",
                           "");
    }
    *end = '\0';
    const char *name = trim(text + 1);
    if (strcmp(name, parser->wanted) == 0) {
        parser->here = &parser->exact;
    } else if (strcasecmp(name, parser->wanted) == 0) {
        parser->here = &parser->alike;
        if (parser->alike.name && strcmp(parser->alike.name, name) != 0) {
            return refuse_line(parser,
                               "an earlier section has the same name apart from case: ", name);
        }
    } else {
        parser->other = (struct section){0};
        parser->here = &parser->other;
    }
    parser->here->name = name;
    return ESK_OK;
}

static enum esk_err read_lines(struct parser *parser, char *text) {
    enum esk_err err = ESK_OK;
    struct esk_text_lines lines = {.rest = text, .comments = "#;", .blanks = ESK_BLANKS_NO_BREAK};
    for (char *line; err == ESK_OK && (line = esk_text_lines_next(&lines)) != nullptr;) {
        parser->line = lines.number;
        err = *line == '[' ? begin_section(parser, line)
                           : read_pair(parser, line, esk_text_lines_value(&lines, line));
    }
    return err;
}

/* --- Reading the profiles file --- */

static enum esk_err check_text(struct parser *parser, struct esk_slice text) {
    const char *foreign = esk_text_foreign_encoding(text);
    const uint8_t *zero = text.size ? memchr(text.data, 0, text.size) : nullptr;
    parser->line = 1;
    if (foreign) {
        return refuse_line(parser, foreign, " is not taken; " ESK_TEXT_SAVE_AS);
    }
    for (const uint8_t *at = text.data; zero && at < zero; at++) {
        parser->line += *at == '\n';
    }
    return zero ? refuse_line(parser, "it has a zero byte, so it is not a text file", "") : ESK_OK;
}

/* Returns the file's contents, NUL-terminated and owned. Returns nullptr if an optional file is
 * missing, or on an error, which is stored in *err. */
static char *read_file(const struct parser *parser, bool must_exist, size_t *size,
                       enum esk_err *err) {
    FILE *file = fopen(parser->path, "re");
    if (!file) {
        if (must_exist || (errno != ENOENT && errno != ENOTDIR)) {
            *err = esk_fail_errno(parser->error, ESK_ERR_INVALID, errno, "profiles in %s",
                                  parser->path);
        }
        return nullptr;
    }
    char *text = esk_alloc_uninitialized(FILE_BYTES_MAX + 1);
    *size = fread(text, 1, FILE_BYTES_MAX + 1, file);
    int number = ferror(file) ? errno : *size > FILE_BYTES_MAX ? EFBIG : 0;
    fclose(file);
    if (number) {
        *err =
            esk_fail_errno(parser->error, ESK_ERR_INVALID, number, "profiles in %s", parser->path);
        free(text);
        return nullptr;
    }
    text[*size] = '\0';
    return text;
}

enum esk_err esk_profile_read(struct esk_profile *profile, const char *path, bool must_exist,
                              const char *section, struct esk_error *error) {
    struct parser parser = {.path = path, .wanted = section, .error = error};
    enum esk_err err = ESK_OK;
    size_t size = 0;
    memset(profile, 0, sizeof(*profile));
    profile->text = path ? read_file(&parser, must_exist, &size, &err) : nullptr;
    if (!profile->text) {
        return err;
    }
    struct esk_slice text = esk_slice(profile->text, size);
    err = check_text(&parser, text);
    if (err == ESK_OK) {
        err = read_lines(&parser, profile->text);
    }
    const struct section *found = parser.exact.name ? &parser.exact : &parser.alike;
    memcpy(profile->values, found->values, sizeof(profile->values));
    profile->is_found = found->name != nullptr;
    return err;
}

void esk_profile_fini(struct esk_profile *profile) {
    free(profile->text);
    memset(profile, 0, sizeof(*profile));
}
