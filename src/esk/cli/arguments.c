/* SPDX-License-Identifier: Apache-2.0 */
/* Reads a command line in two steps: which command it is, then its options and arguments. */
#include "esk/cli/arguments.h"

#include "base/assert.h"
#include "base/command_line.h"
#include "base/min_max.h"
#include "base/words.h"

#include <stdckdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

bool esk_number_read(const char *text, enum esk_tool_type type, uint64_t *number) {
    return esk_quantity_read(text,
                             type == ESK_TOOL_SIZE       ? ESK_QUANTITY_BYTES
                             : type == ESK_TOOL_DURATION ? ESK_QUANTITY_MS
                                                         : ESK_QUANTITY_COUNT,
                             number);
}

/* Parses a duration without a unit, for an option such as --warmup-seconds whose name has one. */
static bool read_seconds(const struct esk_tool_option *option, const char *text, uint64_t *ms) {
    uint64_t seconds;
    return strstr(option->name, "seconds") != nullptr &&
           esk_quantity_read(text, ESK_QUANTITY_COUNT, &seconds) && !ckd_mul(ms, seconds, 1000);
}

bool esk_command_is_of(const struct esk_tool_command *command, const char *word) {
    size_t size = strlen(word);
    return strncmp(command->name, word, size) == 0 &&
           (command->name[size] == '\0' || command->name[size] == ' ');
}

const struct esk_tool_command *esk_command_find(const char *first, const char *second) {
    for (unsigned i = 0; i < ESK_TOOL_COMMAND_COUNT; i++) {
        const struct esk_tool_command *command = &esk_tool_commands[i];
        const char *space = strchr(command->name, ' ');
        if (esk_command_is_of(command, first) &&
            (!space || (second && strcmp(space + 1, second) == 0))) {
            return command;
        }
    }
    return nullptr;
}

/* --- Parsing one option --- */

static const struct esk_tool_option *option_at(const struct esk_tool_command *command,
                                               unsigned index) {
    if (index < ESK_TOOL_GLOBAL_COUNT) {
        return &esk_tool_globals[index];
    }
    index -= ESK_TOOL_GLOBAL_COUNT;
    return command && index < command->option_count ? &command->options[index] : nullptr;
}

const struct esk_tool_value *esk_arguments_value(const struct esk_arguments *arguments,
                                                 const char *name) {
    const struct esk_tool_option *option;
    for (unsigned i = 0; (option = option_at(arguments->command, i)); i++) {
        if (strcmp(option->name, name) == 0) {
            return &arguments->values[i];
        }
    }
    ESK_ASSERT(option); /* Fails if `name` is not in the option table. */
    return nullptr;
}

static const char *wrong_value(const struct esk_tool_option *option, const char *text,
                               uint64_t *number) {
    switch (option->type) {
    case ESK_TOOL_INTEGER:
    case ESK_TOOL_SIZE:
    case ESK_TOOL_DURATION:
        if (!esk_number_read(text, option->type, number) &&
            (option->type != ESK_TOOL_DURATION || !read_seconds(option, text, number))) {
            return option->type == ESK_TOOL_INTEGER ? "not a whole number"
                   : option->type == ESK_TOOL_SIZE
                       ? "not a size (bytes, or such as 64k, 10MB, 1.5GiB)"
                       : "not a duration (a whole number with ms, s, m, h or d)";
        }
        return *number < option->min ? "too small" : *number > option->max ? "too large" : nullptr;
    case ESK_TOOL_CHOICE:
        for (uint64_t i = 0; option->choices[i]; i++) {
            if (strcmp(text, option->choices[i]) == 0) {
                *number = i;
                return nullptr;
            }
        }
        return "unknown";
    case ESK_TOOL_TEXT:
    case ESK_TOOL_FLAG:
        break;
    }
    return nullptr;
}

static enum esk_err set_value(struct esk_tool_value *value, const struct esk_tool_option *option,
                              const char *text, struct esk_error *error) {
    const char *wrong = wrong_value(option, text, &value->number);
    if (wrong && option->min_text) {
        return esk_fail(error, ESK_ERR_INVALID, "--%s '%s': %s; expected %s to %s", option->name,
                        text, wrong, option->min_text, option->max_text);
    }
    if (wrong) {
        return esk_fail(error, ESK_ERR_INVALID, "--%s '%s': %s; expected %s", option->name, text,
                        wrong, option->value);
    }
    value->text = text;
    value->texts = esk_realloc(value->texts, (value->count + 1) * sizeof(*value->texts));
    value->texts[value->count++] = text;
    return ESK_OK;
}

/* Finds the option named by the first `size` bytes of `given`, which include the two dashes. */
static const struct esk_tool_option *find_option(const struct esk_tool_command *command,
                                                 const char *given, size_t size, unsigned *index) {
    const struct esk_tool_option *option;
    for (*index = 0; (option = option_at(command, *index)); ++*index) {
        if (strlen(option->name) == size - 2 && strncmp(option->name, given + 2, size - 2) == 0) {
            return option;
        }
    }
    return nullptr;
}

static const struct esk_tool_option *find_letter(const struct esk_tool_command *command,
                                                 char letter, unsigned *index) {
    const struct esk_tool_option *option;
    for (*index = 0; (option = option_at(command, *index)); ++*index) {
        if (option->letter == letter) {
            return option;
        }
    }
    return nullptr;
}

bool esk_command_has_option(const struct esk_tool_command *command, struct esk_slice given) {
    const char *text = (const char *)given.data;
    unsigned index;
    return (text[1] == '-' ? find_option(command, text, given.size, &index)
                           : find_letter(command, text[1], &index)) != nullptr;
}

size_t esk_command_valued_option_size(const struct esk_tool_command *command, const char *word) {
    const struct esk_tool_option *option;
    unsigned index;
    if (strncmp(word, "--", 2) == 0) {
        size_t size = strcspn(word, "=");
        option = find_option(command, word, size, &index);
        return option && option->type != ESK_TOOL_FLAG ? size : 0;
    }
    for (size_t i = 1;
         word[0] == '-' && word[i] && (option = find_letter(command, word[i], &index)); i++) {
        if (option->type != ESK_TOOL_FLAG) {
            return i + 1;
        }
    }
    return 0;
}

static enum esk_err unknown_option(const struct esk_tool_command *command, const char *given,
                                   size_t size, struct esk_error *error) {
    const struct esk_tool_option *option;
    const char *nearest = nullptr;
    unsigned best = ESK_EDIT_DISTANCE_MAX + 1;
    const char *name = command ? command->name : nullptr;
    size_t dashes = strspn(given, "-");
    dashes = ESK_MIN(dashes, size);
    size_t letters = size - dashes;
    for (unsigned i = 0; (option = option_at(command, i)); i++) {
        unsigned unlike = letters == 1 && given[dashes] == option->name[0]
                              ? 0
                              : esk_edit_distance(esk_slice(given + dashes, letters), option->name);
        if (unlike < best && unlike < letters) { /* At least one letter must match. */
            best = unlike;
            nearest = option->name;
        }
    }
    return esk_fail(
        error, ESK_ERR_INVALID, "%.*s: unknown option%s%s%s%s%s; esk %s%s--help lists the options",
        (int)size, given, name ? " of esk " : "", name ? name : "", nearest ? ", perhaps --" : "",
        nearest ? nearest : "", nearest ? " is meant" : "", name ? name : "", name ? " " : "");
}

static enum esk_err take_option(struct esk_arguments *arguments, const char *given,
                                const struct esk_word *word, struct esk_error *error) {
    if (word->kind == ESK_WORD_UNKNOWN && word->letter != '\0' && word->letter != given[1]) {
        return unknown_option(arguments->command, (char[]){'-', word->letter, '\0'}, 2, error);
    }
    if (word->kind == ESK_WORD_UNKNOWN) {
        return unknown_option(arguments->command, given, strcspn(given, word->letter ? "" : "="),
                              error);
    }
    unsigned index = word->option;
    const struct esk_tool_option *option = option_at(arguments->command, index);
    if (word->kind == ESK_WORD_LACKS_VALUE) {
        return esk_fail(error, ESK_ERR_INVALID, "--%s: its value is missing (%s)", option->name,
                        option->value);
    }
    if (word->kind == ESK_WORD_HAS_EXCESS_VALUE) {
        return esk_fail(error, ESK_ERR_INVALID, "--%s: it takes no value", option->name);
    }
    if (option->type == ESK_TOOL_FLAG) {
        arguments->values[index].number = 1;
        arguments->values[index].count = 1;
        return ESK_OK;
    }
    /* No API key begins with a dot, so treat `--key .path` as --key-field. */
    if (strcmp(option->name, "key") == 0 && word->value[0] == '.') {
        static const char field[] = "--key-field";
        option = find_option(arguments->command, field, strlen(field), &index);
    }
    return option ? set_value(&arguments->values[index], option, word->value, error)
                  : esk_fail(error, ESK_ERR_INVALID, "--key may name a field only in esk produce");
}

/* --- Parsing the whole command line --- */

static bool is_option(const char *text) {
    return text[0] == '-' && text[1] != '\0';
}

/* Finds the command, whose words are the first arguments that are neither options nor values of
 * global options; a -- may precede them. Stores their argv indexes in `words` (0 if absent).
 * Returns the first word if the words name no command, and otherwise nullptr. */
static const char *find_command(struct esk_arguments *arguments, int argc, char *const *argv,
                                int words[2]) {
    unsigned found = 0;
    for (int i = 1; i < argc && found < 2; i++) {
        if (!is_option(argv[i])) {
            words[found++] = i;
            const struct esk_tool_command *command =
                esk_command_find(argv[i], i + 1 < argc ? argv[i + 1] : nullptr);
            if (found == 1 && command && !strchr(command->name, ' ')) {
                break;
            }
            continue;
        }
        unsigned index;
        const struct esk_tool_option *option =
            argv[i][1] == '-' ? find_option(nullptr, argv[i], strlen(argv[i]), &index) : nullptr;
        i += option && option->type != ESK_TOOL_FLAG;
    }
    if (found) {
        arguments->command =
            esk_command_find(argv[words[0]], found == 2 ? argv[words[1]] : nullptr);
    }
    const char *first = found && !arguments->command ? argv[words[0]] : nullptr;
    if (!arguments->command) {
        words[0] = words[1] = 0;
    }
    return first;
}

/* Fails with a list of the subcommands of `first`. If there are none, leaves `error` unchanged. */
static enum esk_err complete(const char *first, struct esk_error *error) {
    char seconds[200] = "";
    size_t size = 0;
    for (unsigned i = 0; i < ESK_TOOL_COMMAND_COUNT && size < sizeof(seconds); i++) {
        const char *space = strchr(esk_tool_commands[i].name, ' ');
        if (space && esk_command_is_of(&esk_tool_commands[i], first)) {
            size += (size_t)snprintf(seconds + size, sizeof(seconds) - size, "%s%s",
                                     size ? ", " : "", space + 1);
        }
    }
    return size ? esk_fail(error, ESK_ERR_INVALID,
                           "%s must be followed by one of: %s; esk help %s describes them", first,
                           seconds, first)
                : ESK_ERR_INVALID;
}

/* Refuses an option that would have no effect. */
static enum esk_err check_relations(const struct esk_arguments *arguments,
                                    struct esk_error *error) {
    const struct esk_tool_option *option;
    for (unsigned i = 0; (option = option_at(arguments->command, i)); i++) {
        if (arguments->values[i].count == 0) {
            continue;
        }
        if (option->needs != nullptr && !esk_arguments_given(arguments, option->needs)) {
            return esk_fail(error, ESK_ERR_INVALID,
                            "--%s has no effect without --%s; give both options or neither",
                            option->name, option->needs);
        }
        if (option->excludes != nullptr && esk_arguments_given(arguments, option->excludes)) {
            return esk_fail(error, ESK_ERR_INVALID,
                            "--%s has no effect with --%s; leave one of them out", option->name,
                            option->excludes);
        }
    }
    return ESK_OK;
}

static enum esk_err check_usage(const struct esk_arguments *arguments, struct esk_error *error) {
    const struct esk_tool_command *command = arguments->command;
    if (!command || esk_arguments_number(arguments, "help") ||
        esk_arguments_number(arguments, "version")) {
        return ESK_OK;
    }
    bool few = arguments->count < command->arguments_min;
    if (few || arguments->count > command->arguments_max) {
        return esk_fail(error, ESK_ERR_INVALID,
                        "too %s arguments; usage: esk %s%s%s; esk help %s says more",
                        few ? "few" : "many", command->name, *command->arguments ? " " : "",
                        command->arguments, command->name);
    }
    return check_relations(arguments, error);
}

static void set_defaults(struct esk_arguments *arguments) {
    const struct esk_tool_option *option;
    for (unsigned i = 0; (option = option_at(arguments->command, i)); i++) {
        struct esk_tool_value *value = &arguments->values[i];
        if (value->count == 0 && option->default_text) {
            value->text = option->default_text;
            const char *wrong = wrong_value(option, value->text, &value->number);
            ESK_ASSERT(!wrong);
        }
    }
}

enum esk_err esk_arguments_parse(struct esk_arguments *arguments, int argc, char *const *argv,
                                 struct esk_error *error) {
    memset(arguments, 0, sizeof(*arguments));
    int words[2] = {0};
    const char *first = find_command(arguments, argc, argv, words);
    if (arguments->command && arguments->command->passes_on) {
        arguments->passed_on = words[0];
        argc = words[0];
    }
    arguments->arguments = esk_alloc_zeroed((size_t)argc + 1, sizeof(*arguments->arguments));
    struct esk_words line = {.count = argc, .texts = argv};
    const struct esk_tool_option *option;
    for (unsigned i = 0; (option = option_at(arguments->command, i)); i++) {
        esk_words_allow(&line, option->name, option->letter,
                        option->type == ESK_TOOL_FLAG ? ESK_WORD_NO_VALUE : ESK_WORD_VALUE);
    }
    enum esk_err err = ESK_OK;
    for (struct esk_word word; err == ESK_OK && esk_words_next(&line, &word);) {
        if (word.kind != ESK_WORD_OPERAND) {
            err = take_option(arguments, argv[word.position], &word, error);
        } else if (word.position != words[0] && word.position != words[1]) {
            arguments->arguments[arguments->count++] = argv[word.position];
        }
    }
    esk_words_fini(&line);
    if (err != ESK_OK) {
        return first ? complete(first, error) : err;
    }
    set_defaults(arguments);
    return arguments->passed_on ? ESK_OK : check_usage(arguments, error);
}

void esk_arguments_fini(struct esk_arguments *arguments) {
    for (unsigned i = 0; i < ESK_TOOL_OPTIONS_MAX; i++) {
        free(arguments->values[i].texts);
    }
    free(arguments->arguments);
    memset(arguments, 0, sizeof(*arguments));
}
