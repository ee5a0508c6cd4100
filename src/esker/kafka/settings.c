/* SPDX-License-Identifier: Apache-2.0 */
/* Keeps Kafka's settings, finds their rows in the table, and sets options for them. */
#include "esker/kafka/settings_private.h"

#include "base/assert.h"
#include "esker/options_private.h"

#include <ctype.h>
#include <errno.h>
#include <fnmatch.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <strings.h>
#include <sys/mman.h>
#include <unistd.h>

static char *format_list(struct esk_kafka_config *config, const char *format, va_list arguments) {
    char *made;
    ESK_ASSERT(vasprintf(&made, format, arguments) >= 0);
    char *text = esk_arena_text(&config->arena, esk_slice_text(made));
    free(made);
    return text;
}

char *eski_kafka_text(struct esk_kafka_config *config, const char *format, ...) {
    va_list arguments;
    va_start(arguments, format);
    char *text = format_list(config, format, arguments);
    va_end(arguments);
    return text;
}

char *eski_kafka_item(struct esk_kafka_config *config, const char **list, const char *separators) {
    const char *at = *list != nullptr ? *list : "";
    while (*at != '\0' && (isspace((unsigned char)*at) || strchr(separators, *at) != nullptr)) {
        at++;
    }
    size_t size = strcspn(at, separators);
    *list = at + size;
    while (size > 0 && isspace((unsigned char)at[size - 1])) {
        size--;
    }
    return size > 0 ? esk_arena_text(&config->arena, esk_slice(at, size)) : nullptr;
}

char *eski_kafka_name(struct esk_kafka_config *config, const char *name) {
    char *plain = eski_kafka_text(config, "%s", name), *end = plain;
    while (*name != '\0') {
        size_t run = strspn(name, "._-");
        *end++ = (char)(run > 0 ? '.' : tolower((unsigned char)*name));
        name += run > 0 ? run : 1;
    }
    *end = '\0';
    return plain;
}

static const struct eski_kafka_row *row_of(const char *name) {
    for (const struct eski_kafka_row *row = eski_kafka_rows;; row++) {
        bool is_per_listener =
            strncmp(row->pattern, "ssl.", 4) == 0 || strncmp(row->pattern, "sasl.", 5) == 0;
        char prefixed[128];
        (void)snprintf(prefixed, sizeof prefixed, "listener.name.*.%s", row->pattern);
        if (fnmatch(row->pattern, name, 0) == 0 ||
            (is_per_listener && row->option == ESK_OPTION_COUNT &&
             fnmatch(prefixed, name, 0) == 0)) {
            return row;
        }
    }
}

struct eski_kafka_setting *eski_kafka_add(struct esk_kafka_config *config, const char *name,
                                          const char *origin, const char *value) {
    const struct eski_kafka_row *row = row_of(name);
    struct eski_kafka_setting **end = &config->settings;
    for (; *end != nullptr; end = &(*end)->next) {
        if (*name != '\0' && strcmp((*end)->name, name) == 0) {
            (*end)->name = "";
            (*end)->outcome = ESKI_NOT_NEEDED;
            (*end)->remark = eski_kafka_text(config, "Another value of %s replaces it.", origin);
        }
    }
    struct eski_kafka_setting *setting = *end = esk_arena_alloc(&config->arena, sizeof *setting);
    *setting = (struct eski_kafka_setting){
        .name = *value != '\0' ? name : "", .origin = origin, .value = value, .row = row};
    bool is_usual = false;
    for (const char *const *usual = row->unless; usual != nullptr && *usual != nullptr; usual++) {
        is_usual |= fnmatch(*usual, value, FNM_CASEFOLD) == 0;
    }
    if (*value == '\0') {
        setting->remark = "It is empty.";
    } else if (is_usual) {
        setting->remark = "Esker behaves like this anyway.";
    } else if (row->outcome == ESKI_APPLIED) { /* Until a step takes it. */
        setting->remark = "With the other settings and options, it has no effect.";
    } else {
        setting->outcome = row->outcome;
        setting->remark = row->about;
    }
    return setting;
}

struct eski_kafka_setting *eski_kafka_find(struct esk_kafka_config *config, const char *name) {
    struct eski_kafka_setting *setting = config->settings;
    while (setting != nullptr && strcmp(setting->name, name) != 0) {
        setting = setting->next;
    }
    return setting;
}

struct eski_kafka_setting *eski_kafka_take(struct esk_kafka_config *config, const char *name) {
    struct eski_kafka_setting *setting = eski_kafka_find(config, name);
    if (setting != nullptr) {
        eski_kafka_mark(config, setting, ESKI_APPLIED, "%s", setting->row->about);
    }
    return setting;
}

bool eski_kafka_flag(struct esk_kafka_config *config, const char *name, bool otherwise) {
    struct eski_kafka_setting *setting = eski_kafka_take(config, name);
    const char *value = eski_kafka_value(setting, otherwise ? "true" : "false");
    if (strcasecmp(value, "true") != 0 && strcasecmp(value, "false") != 0) {
        eski_kafka_mark(config, setting, ESKI_REFUSED, "Write true or false, without quotes.");
    }
    return strcasecmp(value, "true") == 0;
}

void eski_kafka_mark(struct esk_kafka_config *config, struct eski_kafka_setting *setting,
                     enum eski_kafka_outcome outcome, const char *format, ...) {
    if (setting == nullptr) {
        setting = eski_kafka_add(config, "", "Kafka's configuration", "");
    }
    if (outcome > setting->outcome) {
        va_list arguments;
        va_start(arguments, format);
        setting->outcome = outcome;
        setting->remark = format_list(config, format, arguments);
        va_end(arguments);
    }
}

const char *eski_kafka_users_option(const struct esk_kafka_config *config, enum esk_option option) {
    return config->is_users[option] ? config->options->values[option].text : nullptr;
}

void eski_kafka_replace(struct esk_kafka_config *config, struct eski_kafka_setting *setting,
                        enum esk_option option, const char *text) {
    struct esk_error error;
    uint64_t number = 0;
    if (text != nullptr &&
        eski_option_read(&esk_option_table[option], text, &number, &error) != ESK_OK) {
        eski_kafka_mark(config, setting, ESKI_REFUSED, "It gives no valid --%s: %s.",
                        esk_option_table[option].name, error.text);
        return;
    }
    struct esk_option_value *value = &config->options->values[option];
    char *before = value->text;
    *value = (struct esk_option_value){.text = text != nullptr ? esk_text_copy(text) : nullptr,
                                       .number = number};
    free(before);
}

void eski_kafka_give(struct esk_kafka_config *config, struct eski_kafka_setting *setting,
                     enum esk_option option, const char *text) {
    const char *given = eski_kafka_users_option(config, option);
    if (given == nullptr) {
        eski_kafka_replace(config, setting, option, text);
    } else if (setting != nullptr && strcmp(given, text) != 0) {
        eski_kafka_mark(config, setting, ESKI_IGNORED, "--%s overrides it.",
                        esk_option_table[option].name);
    }
}

const char *eski_kafka_secret_file(struct esk_kafka_config *config, const char *kind,
                                   const char *contents) {
    struct eski_kafka_secret **end = &config->secrets;
    for (; *end != nullptr; end = &(*end)->next) {
        if (strcmp((*end)->contents, contents) == 0) {
            return (*end)->path;
        }
    }
    int fd = memfd_create("secret", MFD_CLOEXEC);
    if (fd < 0 || write(fd, contents, strlen(contents)) != (ssize_t)strlen(contents)) {
        eski_kafka_mark(config, nullptr, ESKI_REFUSED, "A file in memory cannot be created: %m.");
    }
    *end = esk_arena_alloc(&config->arena, sizeof **end);
    **end = (struct eski_kafka_secret){.path = eski_kafka_text(config, "/proc/self/fd/%d", fd),
                                       .contents = contents,
                                       .kind = kind,
                                       .fd = fd};
    return (*end)->path;
}

bool eski_kafka_may_exist(const char *path) {
    return access(path, F_OK) == 0 || errno == EACCES;
}

const char *eski_kafka_bitnami_file(struct esk_kafka_config *config, const char *name) {
    const char *path = eski_kafka_text(config, "/opt/bitnami/kafka/config/%s", name);
    const char *on_volume = path + strlen("/opt");
    return eski_kafka_may_exist(on_volume) ? on_volume
           : eski_kafka_may_exist(path)    ? path
                                           : nullptr;
}
