/* SPDX-License-Identifier: Apache-2.0 */
/* Reads the options from the command line, the environment, the file and the defaults, in that
 * order. The first source that sets an option wins. */
#include "esker/options.h"

#include "base/assert.h"
#include "esker/options_private.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

enum esk_option eski_option_find(struct esk_slice name) {
    for (unsigned i = 0; i < ESK_OPTION_COUNT; i++) {
        if (esk_slice_equal(name, esk_slice_text(esk_option_table[i].name))) {
            return (enum esk_option)i;
        }
    }
    return (enum esk_option)ESK_OPTION_COUNT;
}

/* Returns NULL if the type is not a list. */
static const char *list_separator(enum esk_option_type type) {
    switch (type) {
    case ESK_OPTION_TYPE_ORIGIN:
    case ESK_OPTION_TYPE_HOSTS:
    case ESK_OPTION_TYPE_SETTINGS:
        return " ";
    case ESK_OPTION_TYPE_LISTENER:
        return ";";
    case ESK_OPTION_TYPE_TOPICS:
        return ",";
    default:
        return NULL;
    }
}

enum esk_err eski_option_set(struct esk_options *options, enum esk_option option, const char *given,
                             const char *where, struct esk_error *error) {
    struct esk_option_value *value = &options->values[option];
    uint64_t number = 0;
    char *text = NULL;
    enum esk_err err = eski_option_plain(&esk_option_table[option], given, &text, error);
    if (err == ESK_OK) {
        err = eski_option_read(&esk_option_table[option], text, &number, error);
    }
    if (err != ESK_OK) {
        esk_wrap(error, "%s '%.100s'", where, given);
        free(text);
        return err;
    }
    /* Repeated lists accumulate. An existing value is always from the same source,
     * because a source sets only the options that earlier sources left unset. */
    const char *separator = list_separator(esk_option_table[option].type);
    if (value->text && separator) {
        char *both = esk_text_format("%s%s%s", value->text, separator, text);
        free(text);
        text = both;
    } else if (value->text && strcmp(value->text, text) != 0) {
        value->is_repeated = true;
    }
    free(value->text);
    value->text = text;
    value->number = number;
    return ESK_OK;
}

enum esk_err eski_option_unknown(const char *where, struct esk_slice name,
                                 struct esk_error *error) {
    enum esk_option nearest = eski_option_nearest(name);
    int size = name.size > 100 ? 100 : (int)name.size;
    if ((unsigned)nearest == ESK_OPTION_COUNT) {
        return esk_fail(error, ESK_ERR_INVALID,
                        "%s%.*s: unknown option; esker --help lists all options", where, size,
                        (const char *)name.data);
    }
    return esk_fail(error, ESK_ERR_INVALID,
                    "%s%.*s: unknown option, perhaps %s is meant; esker --help lists all options",
                    where, size, (const char *)name.data, esk_option_table[nearest].name);
}

/* Parses an argument that begins with --. Sets *took if `next` was consumed as its value. */
static enum esk_err read_argument(struct esk_options *options, const char *argument,
                                  const char *next, bool *took, struct esk_error *error) {
    const char *name = argument + 2;
    const char *equals = strchr(name, '=');
    struct esk_slice key = esk_slice(name, equals ? (size_t)(equals - name) : strlen(name));
    enum esk_option option = eski_option_find(key);
    *took = false;
    if ((unsigned)option == ESK_OPTION_COUNT) {
        return eski_option_unknown("--", key, error);
    }
    const struct esk_option_description *description = &esk_option_table[option];
    char where[64];
    snprintf(where, sizeof(where), "--%s", description->name);
    if (description->type == ESK_OPTION_TYPE_FLAG) {
        options->values[option].number = 1;
        return equals ? esk_fail(error, ESK_ERR_INVALID, "%s: it takes no value", where) : ESK_OK;
    }
    const char *value = equals ? equals + 1 : next;
    if (!value || (!equals && strncmp(value, "--", 2) == 0)) {
        if (strcmp(description->value, "false|true") == 0) {
            return eski_option_set(options, option, "true", where, error);
        }
        return esk_fail(error, ESK_ERR_INVALID, "%s: its value is missing: %s", where,
                        description->value);
    }
    *took = !equals;
    return eski_option_set(options, option, value, where, error);
}

static enum esk_err read_command_line(struct esk_options *options, int argc, char *const *argv,
                                      struct esk_error *error) {
    for (int i = 1; i < argc; i++) {
        bool took;
        if (strcmp(argv[i], "-h") == 0) {
            options->values[ESK_OPTION_HELP].number = 1;
            options->is_help_short = true;
            continue;
        }
        if (strncmp(argv[i], "--", 2) != 0 || argv[i][2] == '\0') {
            return argv[i][0] == '-'
                       ? eski_option_unknown("", esk_slice_text(argv[i]), error)
                       : esk_fail(error, ESK_ERR_INVALID,
                                  "'%.100s': esker takes options only; esker --help lists them",
                                  argv[i]);
        }
        const char *next = i + 1 < argc ? argv[i + 1] : NULL;
        enum esk_err err = read_argument(options, argv[i], next, &took, error);
        if (err != ESK_OK) {
            return err;
        }
        i += took;
    }
    return ESK_OK;
}

static const char *find_variable(char *const *environment, const char *name) {
    size_t size = strlen(name);
    for (; *environment; environment++) {
        if (strncmp(*environment, name, size) == 0 && (*environment)[size] == '=') {
            return *environment + size + 1;
        }
    }
    return NULL;
}

static enum esk_err read_environment(struct esk_options *options, char *const *environment,
                                     struct esk_error *error) {
    for (unsigned i = 0; i < ESK_OPTION_COUNT; i++) {
        const struct esk_option_description *description = &esk_option_table[i];
        if (options->values[i].text || description->sources < ESK_OPTION_ENVIRONMENT) {
            continue;
        }
        const char *value = find_variable(environment, description->environment);
        if (!value || *value == '\0') {
            continue;
        }
        enum esk_err err =
            eski_option_set(options, (enum esk_option)i, value, description->environment, error);
        if (err != ESK_OK) {
            return err;
        }
    }
    return ESK_OK;
}

static void set_defaults(struct esk_options *options) {
    static const char *const ephemeral[ESK_OPTION_COUNT] = {
        [ESK_OPTION_DUAL_LOOPBACK] = "all",
        [ESK_OPTION_FLUSH_DELAY] = "0s",
        [ESK_OPTION_SHARDS] = "1",
        [ESK_OPTION_JOURNAL_FILE_BYTES] = "4MiB",
        [ESK_OPTION_WRITE_ONCE_BYTES] = "0",
        [ESK_OPTION_GROUP_INITIAL_DELAY] = "0ms",
        [ESK_OPTION_COMPACTION_INTERVAL] = "250ms",
    };
    bool is_ephemeral = options->values[ESK_OPTION_EPHEMERAL].number != 0;
    for (unsigned i = 0; i < ESK_OPTION_COUNT; i++) {
        const char *text =
            is_ephemeral && ephemeral[i] ? ephemeral[i] : esk_option_table[i].default_text;
        if (!options->values[i].text && text) {
            enum esk_err err = eski_option_set(options, (enum esk_option)i, text, "", NULL);
            ESK_ASSERT(err == ESK_OK);
            options->values[i].is_default = true;
        }
    }
}

enum esk_err esk_options_parse(struct esk_options *options, int argc, char *const *argv,
                               char *const *environment, struct esk_error *error) {
    memset(options, 0, sizeof(*options));
    enum esk_err err = read_command_line(options, argc, argv, error);
    if (err == ESK_OK) {
        err = read_environment(options, environment, error);
    }
    const char *path = options->values[ESK_OPTION_CONFIG].text;
    if (err == ESK_OK && path) {
        err = eski_options_read_file(options, path, error);
    }
    if (err == ESK_OK) {
        set_defaults(options);
    }
    return err;
}

void esk_options_fini(struct esk_options *options) {
    for (unsigned i = 0; i < ESK_OPTION_COUNT; i++) {
        free(options->values[i].text);
        options->values[i].text = NULL;
    }
}
