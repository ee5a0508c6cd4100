/* SPDX-License-Identifier: Apache-2.0 */
/* Reads the options from the command line, the environment, the file and the defaults, in that
 * order. The first source that sets an option wins. */
#include "esker/options.h"

#include "base/assert.h"
#include "base/words.h"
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

/* Returns nullptr if the type is not a list. */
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
        return nullptr;
    }
}

enum esk_err eski_option_set(struct esk_options *options, enum esk_option option, const char *given,
                             const char *where, struct esk_error *error) {
    struct esk_option_value *value = &options->values[option];
    uint64_t number = 0;
    char *text = nullptr;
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
    if (esk_slice_equal(name, esk_slice_text("accept-data-loss")) ||
        esk_slice_equal(name, esk_slice_text("new-cluster-from"))) {
        return esk_fail(error, ESK_ERR_INVALID,
                        "%s%.*s: unknown option; remove it, and run esker recover after a loss",
                        where, (int)name.size, (const char *)name.data);
    }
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

static enum esk_err read_operand(struct esk_options *options, char *text, struct esk_error *error) {
    if (options->is_recovery) {
        options->sources =
            esk_realloc(options->sources, (options->source_count + 1) * sizeof(text));
        options->sources[options->source_count++] = text;
        return ESK_OK;
    }
    options->is_recovery = strcmp(text, "recover") == 0;
    return options->is_recovery
               ? ESK_OK
               : esk_fail(
                     error, ESK_ERR_INVALID,
                     "'%.100s': esker takes options only, or the command recover; esker --help "
                     "lists them",
                     text);
}

static enum esk_err read_word(struct esk_options *options, struct esk_words *words,
                              const struct esk_word *word, struct esk_error *error) {
    const char *text = words->texts[word->position];
    if (word->kind == ESK_WORD_OPERAND) {
        return read_operand(options, words->texts[word->position], error);
    }
    if (word->kind == ESK_WORD_UNKNOWN) {
        return text[1] == '-'
                   ? eski_option_unknown("--", esk_slice(text + 2, strcspn(text + 2, "=")), error)
                   : eski_option_unknown("", esk_slice_text(text), error);
    }
    const struct esk_option_description *description = &esk_option_table[word->option];
    char where[64];
    snprintf(where, sizeof(where), "--%s", description->name);
    if (word->kind == ESK_WORD_HAS_EXCESS_VALUE) {
        return esk_fail(error, ESK_ERR_INVALID, "%s: it takes no value", where);
    }
    if (description->type == ESK_OPTION_TYPE_FLAG) {
        options->values[word->option].number = 1;
        options->is_help_short |= text[1] == 'h';
        return ESK_OK;
    }
    const char *value = word->value ? word->value : esk_words_take_unless(words, "--");
    if (!value && strcmp(description->value, "false|true") != 0) {
        return esk_fail(error, ESK_ERR_INVALID, "%s: its value is missing: %s", where,
                        description->value);
    }
    return eski_option_set(options, (enum esk_option)word->option, value ? value : "true", where,
                           error);
}

static enum esk_err read_command_line(struct esk_options *options, int argc, char *const *argv,
                                      struct esk_error *error) {
    struct esk_words words = {.count = argc, .texts = argv};
    for (unsigned i = 0; i < ESK_OPTION_COUNT; i++) {
        esk_words_allow(&words, esk_option_table[i].name, i == ESK_OPTION_HELP ? 'h' : '\0',
                        esk_option_table[i].type == ESK_OPTION_TYPE_FLAG ? ESK_WORD_NO_VALUE
                                                                         : ESK_WORD_OPTIONAL_VALUE);
    }
    enum esk_err err = ESK_OK;
    for (struct esk_word word; err == ESK_OK && esk_words_next(&words, &word);) {
        err = read_word(options, &words, &word, error);
    }
    esk_words_fini(&words);
    return err;
}

static const char *find_variable(char *const *environment, const char *name) {
    size_t size = strlen(name);
    for (; *environment; environment++) {
        if (strncmp(*environment, name, size) == 0 && (*environment)[size] == '=') {
            return *environment + size + 1;
        }
    }
    return nullptr;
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
            enum esk_err err = eski_option_set(options, (enum esk_option)i, text, "", nullptr);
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
        options->values[i].text = nullptr;
    }
    free(options->sources);
    options->sources = nullptr;
}
