/* SPDX-License-Identifier: Apache-2.0 */
/* Validates and parses option values according to each option's type. */
#include "base/address.h"
#include "base/command_line.h"
#include "esker/initial_topics.h"
#include "esker/options_private.h"
#include "esker/topic_defaults.h"
#include "security/principal.h"
#include "wire/http/authority.h"

#include <arpa/inet.h>
#include <ctype.h>
#include <stdcountof.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#define ORIGIN_BYTES_MAX 300 /* The same limit as ESK_HTTP_ORIGIN_BYTES_MAX. */

static enum esk_err read_ranged(const struct esk_option_description *option, const char *text,
                                enum esk_quantity quantity, const char *kind, uint64_t *number,
                                struct esk_error *error) {
    uint64_t value = 0;
    const char *wrong = nullptr;
    if (!esk_quantity_read(text, quantity, &value)) {
        wrong = kind;
    } else if (value < option->min) {
        wrong = "too small";
    } else if (value > option->max) {
        wrong = "too large";
    }
    if (wrong) {
        return esk_fail(error, ESK_ERR_INVALID, "%s; expected %s to %s", wrong, option->min_text,
                        option->max_text);
    }
    *number = value;
    return ESK_OK;
}

bool eski_option_is_address(const char *text, bool is_bound) {
    const struct esk_address address = esk_address_of(text);
    char host[256];
    struct in6_addr parsed;
    if (!address.is_valid || address.port == ESK_ADDRESS_NO_PORT ||
        strlen(text + address.written.size) > strlen(":65535") ||
        (address.host.size == 0 && !is_bound) || address.written.size >= sizeof(host)) {
        return false;
    }
    snprintf(host, sizeof(host), "%.*s", (int)address.host.size, (const char *)address.host.data);
    return address.written.size > address.host.size ? inet_pton(AF_INET6, host, &parsed) == 1
                                                    : strpbrk(host, "[] \t") == nullptr;
}

static bool is_address_list(const char *text) {
    char *copy = esk_text_copy(text), *rest = copy;
    bool is_valid = true;
    for (char *part; is_valid && (part = strsep(&rest, ",")) != nullptr;) {
        is_valid = eski_option_is_address(part == copy ? part : part + strspn(part, " "), false);
    }
    free(copy);
    return is_valid;
}

static enum esk_err read_choice(const struct esk_option_description *option, const char *text,
                                uint64_t *number, struct esk_error *error) {
    for (uint64_t i = 0; option->choices[i]; i++) {
        if (strcmp(text, option->choices[i]) == 0) {
            *number = i;
            return ESK_OK;
        }
    }
    return esk_fail(error, ESK_ERR_INVALID, "unknown; expected %s", option->value);
}

/* Returns whether the text is scheme://host[:port], in any spelling. A trailing slash, as in a
 * browser's address bar, is allowed. */
static bool is_origin(const char *text, size_t size) {
    struct esk_http_origin origin;
    size -= size > 0 && text[size - 1] == '/';
    for (size_t i = 0; i < size; i++) {
        if (text[i] <= ' ' || text[i] > '~' || strchr(",*\"?#@\\", text[i])) {
            return false;
        }
    }
    return size <= ORIGIN_BYTES_MAX && esk_http_origin_read(esk_slice(text, size), &origin) &&
           memchr(origin.at.name.data, '/', origin.at.name.size) == nullptr;
}

static enum esk_err read_hosts(const char *text, struct esk_error *error) {
    static const char letters[] =
        "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789.-_";
    bool valid = text[strspn(text, ", ")] != '\0';
    for (size_t size; valid && *(text += strspn(text, ", ")) != '\0'; text += size) {
        size = strcspn(text, ", ");
        size_t star = *text == '*' && (size == 1 || text[1] == '.');
        valid = *text != '.' && star + strspn(text + star, letters) == size;
    }
    return valid ? ESK_OK
                 : esk_fail(error, ESK_ERR_INVALID,
                            "not a list of host names; expected names without a scheme or a port, "
                            "such as broker.example or *.example.org");
}

static enum esk_err read_origins(const char *text, struct esk_error *error) {
    const char *at = text + strspn(text, " ");
    bool valid = *at != '\0';
    while (*at && valid) {
        size_t size = strcspn(at, " ");
        valid = is_origin(at, size);
        at += size + strspn(at + size, " ");
    }
    return valid ? ESK_OK
                 : esk_fail(error, ESK_ERR_INVALID,
                            "not an origin; expected http:// or https://, a host and perhaps a "
                            "port, such as https://ui.example:8443");
}

/* Returns why a nonexistent path is probably a mistake, or nullptr if the path is plausible. */
static const char *path_problem(const char *path) {
    static const char *const odd_quotes[] = {"\u201c", "\u201d", "\u201e", "\u2018",
                                             "\u2019", "\u201a", "\u00ab", "\u00bb"};
    for (size_t i = 0; i < countof(odd_quotes); i++) {
        if (strncmp(path, odd_quotes[i], strlen(odd_quotes[i])) == 0) {
            return "the value has typographic quotes; remove them";
        }
    }
    if (*path == '~' || *path == '$') {
        return "~ and $ are expanded only by a shell; write the full path";
    }
    if (isalpha((unsigned char)path[0]) && path[1] == ':' && path[2] == '\\') {
        return "Windows paths are not supported";
    }
    return nullptr;
}

enum esk_err eski_option_plain(const struct esk_option_description *option, const char *given,
                               char **text, struct esk_error *error) {
    bool is_path = option->type == ESK_OPTION_TYPE_PATH;
    if (is_path && access(given, F_OK) == 0) {
        *text = esk_text_copy(given);
        return ESK_OK;
    }
    size_t size = strlen(given);
    size -= size > 0 && given[size - 1] == '\r';
    if (*given == '"' || *given == '\'') {
        const char *inner = given + 1;
        if (memchr(inner, *given, size - 1) != given + size - 1) {
            return esk_fail(error, ESK_ERR_INVALID, "quotes must enclose the whole value");
        }
        size -= 2;
        if (memchr(inner, '\\', size)) {
            return esk_fail(error, ESK_ERR_INVALID,
                            "backslash escapes are not supported; write the value without quotes");
        }
        given = inner;
    } else if (size > 0 && (given[size - 1] == '"' || given[size - 1] == '\'')) {
        return esk_fail(error, ESK_ERR_INVALID, "quotes must enclose the whole value");
    }
    *text = esk_text_format("%.*s", (int)size, given);
    const char *wrong = is_path ? path_problem(*text) : nullptr;
    if (wrong) {
        free(*text);
        *text = nullptr;
        return esk_fail(error, ESK_ERR_INVALID, "%s", wrong);
    }
    return ESK_OK;
}

enum esk_err eski_option_read(const struct esk_option_description *option, const char *text,
                              uint64_t *number, struct esk_error *error) {
    switch (option->type) {
    case ESK_OPTION_TYPE_INTEGER:
        return read_ranged(option, text, ESK_QUANTITY_COUNT, "not a whole number", number, error);
    case ESK_OPTION_TYPE_SIZE:
        return read_ranged(option, text, ESK_QUANTITY_BYTES,
                           "not a size (bytes, or such as 64k, 10MB, 1.5GiB)", number, error);
    case ESK_OPTION_TYPE_DURATION:
        return read_ranged(option, text, ESK_QUANTITY_MS,
                           "not a duration (a whole number with ms, s, m, h or d)", number, error);
    case ESK_OPTION_TYPE_CHOICE:
        return read_choice(option, text, number, error);
    case ESK_OPTION_TYPE_ADDRESS:
        return (strchr(option->value, ',')
                    ? is_address_list(text)
                    : eski_option_is_address(text, strncmp(option->value, "ADDR", 4) == 0)) ||
                       (strcmp(text, "none") == 0 && strstr(option->value, "|none"))
                   ? ESK_OK
                   : esk_fail(error, ESK_ERR_INVALID,
                              "not an address; expected %s, such as 127.0.0.1:9000 or [::1]:9000, "
                              "with a port from 0 to 65535",
                              option->value);
    case ESK_OPTION_TYPE_PATH:
        return *text ? ESK_OK : esk_fail(error, ESK_ERR_INVALID, "empty; expected a path");
    case ESK_OPTION_TYPE_TEXT:
        if (option == &esk_option_table[ESK_OPTION_SUPER_USERS]) {
            return esk_super_users_check(text, error);
        }
        return *text ? ESK_OK
                     : esk_fail(error, ESK_ERR_INVALID, "empty; expected %s", option->value);
    case ESK_OPTION_TYPE_ORIGIN:
        return read_origins(text, error);
    case ESK_OPTION_TYPE_HOSTS:
        return read_hosts(text, error);
    case ESK_OPTION_TYPE_LISTENER:
        return eski_listeners_check_text(text, error);
    case ESK_OPTION_TYPE_TOPICS:
        return esk_initial_topics_check(text, error);
    case ESK_OPTION_TYPE_SETTINGS:
        return esk_topic_defaults_parse(text, &(struct esk_setting_values){0}, error);
    case ESK_OPTION_TYPE_FLAG:
        break;
    }
    return esk_fail(error, ESK_ERR_INVALID, "it takes no value");
}
