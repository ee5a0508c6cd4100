/* SPDX-License-Identifier: Apache-2.0 */
/* Searches the table of spellings. Messages repeat options but never their values, which may be
 * passwords. */
#include "esk/cli/spellings.h"

#include "base/assert.h"
#include "base/regex.h"
#include "esk/cli/session.h"

#include <ctype.h>
#include <stdlib.h>
#include <string.h>

static bool covers(const struct esk_spelling *spelling, const struct esk_tool_command *command) {
    const char *const *name = spelling->commands;
    while (*name && !(command && esk_command_is_of(command, *name))) {
        name++;
    }
    return *name || name == spelling->commands;
}

/* Prints the advice of the first row for the command or option `text`. Returns false if there is no
 * such row. */
static bool advise_on(struct esk_slice text, const struct esk_tool_command *command) {
    for (const struct esk_spelling *row = esk_spellings; row->text; row++) {
        bool applies = row->kind == ESK_SPELLING_OPTION
                           ? covers(row, command)
                           : row->kind == ESK_SPELLING_COMMAND && !command;
        if (applies && esk_slice_equal(text, esk_slice_text(row->text))) {
            (void)esk_print_error(ESK_EXIT_USAGE, "%s: %s", row->text, row->advice);
            return true;
        }
    }
    return false;
}

static bool advise_on_command(const struct esk_arguments *arguments) {
    const char *first = arguments->arguments[0];
    char *both =
        esk_text_format("%s %s", first, arguments->count > 1 ? arguments->arguments[1] : "");
    bool is_known = advise_on(esk_slice_text(both), nullptr) ||
                    (first[0] != '-' && advise_on(esk_slice_text(first), nullptr));
    free(both);
    return is_known;
}

static bool advise_on_options(const struct esk_tool_command *command, int argc, char *const *argv) {
    bool is_known = false;
    for (int i = 1; i < argc; i++) {
        const char *word = argv[i];
        if (word[0] == '-' && word[1] != '\0') {
            struct esk_slice name = esk_slice(word, word[1] == '-' ? strcspn(word, "=") : 2);
            is_known |= !esk_command_has_option(command, name) && advise_on(name, command);
        }
    }
    return is_known;
}

static void append_text(struct esk_buffer *line, const char *text, size_t size) {
    for (size_t i = 0; i < size; i++) {
        esk_buffer_u8(line, isgraph((uint8_t)text[i]) ? (uint8_t)text[i] : '_');
    }
}

/* Writes the line in the form for which the patterns are written. An option and its value become
 * one word, so that no pattern takes the value for an option or an argument. */
static void join_words(const struct esk_tool_command *command, int argc, char *const *argv,
                       struct esk_buffer *line) {
    for (int i = 1; i < argc; i++) {
        const char *word = argv[i];
        size_t size = esk_command_valued_option_size(command, word);
        esk_buffer_u8(line, ' ');
        if (size > 0 && (word[size] != '\0' || i + 1 < argc)) {
            append_text(line, word, size);
            esk_buffer_u8(line, '=');
            word = word[size] == '\0' ? argv[++i] : word + size + (word[1] == '-');
        }
        append_text(line, word, strlen(word));
    }
}

/* Returns whether the line has a mistake, and not only a warning. */
static bool advise_on_patterns(const struct esk_tool_command *command, struct esk_slice line) {
    bool has_mistake = false;
    for (const struct esk_spelling *row = esk_spellings; row->text; row++) {
        bool is_mistake = row->kind == ESK_SPELLING_MISTAKE;
        if ((!is_mistake && row->kind != ESK_SPELLING_WARNING) || !covers(row, command)) {
            continue;
        }
        struct esk_regex *regex;
        struct esk_error error;
        enum esk_err err = esk_regex_compile(esk_slice_text(row->text), &regex, &error);
        ESK_ASSERT(err == ESK_OK);
        if (esk_regex_matches(regex, line)) {
            (void)esk_print_error(is_mistake ? ESK_EXIT_USAGE : ESK_EXIT_DONE, "%s%s",
                                  is_mistake ? "" : "warning: ", row->advice);
            has_mistake |= is_mistake;
        }
        esk_regex_destroy(regex);
    }
    return has_mistake;
}

/* The other tools accept most options several times, as in --topic a --topic b. */
static void warn_of_repeats(const struct esk_arguments *arguments) {
    for (uint32_t i = 0; i < arguments->command->option_count; i++) {
        const struct esk_tool_option *option = &arguments->command->options[i];
        if (!option->repeats && esk_arguments_value(arguments, option->name)->count > 1) {
            (void)esk_print_error(ESK_EXIT_DONE,
                                  "warning: only the last --%s applies; run esk %s once for each",
                                  option->name, arguments->command->name);
        }
    }
}

bool esk_spellings_advise(const struct esk_arguments *arguments, bool is_parsed, int argc,
                          char *const *argv) {
    const struct esk_tool_command *command = arguments->command;
    int end = 1;
    while (end < argc && end != arguments->passed_on && strcmp(argv[end], "--") != 0) {
        end++;
    }
    struct esk_buffer line = {0};
    join_words(command, end, argv, &line);
    bool is_wrong = advise_on_patterns(command, esk_buffer_slice(&line));
    esk_buffer_fini(&line);
    if (!command && arguments->count > 0 && advise_on_command(arguments)) {
        return true; /* The options would get the advice for no command. */
    }
    if (!is_parsed) {
        is_wrong |= advise_on_options(command, end, argv);
    } else if (command) {
        warn_of_repeats(arguments);
    }
    return is_wrong;
}
