/* SPDX-License-Identifier: Apache-2.0 */
/* Formats help texts to the terminal's width. */
#include "esk/cli/help.h"

#include "base/command_line.h"
#include "esk/cli/arguments.h"
#include "esk/output/terminal.h"

#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#define COMMAND_COLUMN 24 /* where a command's summary begins */
#define OPTION_COLUMN 30  /* where an option's description begins */
#define NARROW_COLUMN 8   /* Where summaries and descriptions begin on a narrow terminal. */
#define NARROW_WIDTH 70   /* A terminal with fewer columns is narrow. */
#define SHORT_EXAMPLES_MAX 3
#define INTRODUCTION                                                                               \
    "Usage: esk COMMAND [--option VALUE]... [ARGUMENT]...\n\n"                                     \
    "The command-line tool of Esker, an event-streaming log.\n"

static size_t width(void) {
    return esk_terminal_width(STDOUT_FILENO);
}

static size_t indent_for(size_t column) {
    return width() < NARROW_WIDTH ? NARROW_COLUMN : column;
}

static void append_paragraphs(struct esk_buffer *out, const char *text) {
    char *copy = esk_text_copy(text);
    for (char *rest = copy; rest && *rest;) {
        size_t column = 0;
        esk_help_wrap(out, strsep(&rest, "\n"), 0, width(), &column);
        esk_buffer_append_text(out, "\n");
    }
    free(copy);
}

/* Appends an example, wrapped so that a shell still accepts it: with backslashes, and never inside
 * quotes. */
static void append_example(struct esk_buffer *out, const char *text) {
    size_t column = 1;
    esk_buffer_u8(out, ' ');
    while (*text) {
        size_t size = 0;
        for (bool is_quoted = false; text[size] && (is_quoted || text[size] != ' '); size++) {
            is_quoted ^= text[size] == '\'';
        }
        if (column + 1 + size + (text[size] ? 2 : 0) > width()) {
            esk_buffer_append_text(out, " \\\n   ");
            column = 3;
        }
        esk_buffer_format(out, " %.*s", (int)size, text);
        column += 1 + size;
        text += size + (text[size] == ' ');
    }
    esk_buffer_u8(out, '\n');
}

static void append_option(struct esk_buffer *out, const struct esk_tool_option *option) {
    size_t line = out->size;
    if (option->letter) {
        esk_buffer_format(out, "  -%c, --%s", option->letter, option->name);
    } else {
        esk_buffer_format(out, "      --%s", option->name);
    }
    if (option->value) {
        esk_buffer_format(out, " %s", option->value);
    }
    const struct esk_help_description meaning = {option->help, option->min_text, option->max_text,
                                                 option->default_meaning,
                                                 option->repeats ? "(may be repeated)" : nullptr};
    esk_help_description(out, line, indent_for(OPTION_COLUMN), width(), &meaning);
}

static void append_globals(struct esk_buffer *out) {
    esk_buffer_append_text(out, "\nOptions of every command:\n");
    for (unsigned i = 0; i < ESK_TOOL_GLOBAL_COUNT; i++) {
        append_option(out, &esk_tool_globals[i]);
    }
}

static void append_summary(struct esk_buffer *out, const struct esk_tool_command *command) {
    size_t line = out->size;
    const struct esk_help_description meaning = {.help = command->summary};
    esk_buffer_format(out, "  %s", command->name);
    esk_help_description(out, line, indent_for(COMMAND_COLUMN), width(), &meaning);
}

bool esk_help_group(const char *word, struct esk_buffer *out) {
    bool found = false;
    for (unsigned i = 0; i < ESK_TOOL_COMMAND_COUNT; i++) {
        const struct esk_tool_command *command = &esk_tool_commands[i];
        if (esk_command_is_of(command, word)) {
            if (!found) {
                esk_buffer_format(out, "Usage: esk %s COMMAND ...\n\n", word);
            }
            append_summary(out, command);
            found = true;
        }
    }
    if (found) {
        esk_buffer_append_text(out, "\nesk help COMMAND shows a command's options.\n");
    }
    return found;
}

void esk_help_all(struct esk_buffer *out) {
    append_paragraphs(out, INTRODUCTION);
    for (unsigned i = 0; i < ESK_TOOL_COMMAND_COUNT; i++) {
        if (esk_tool_commands[i].heading != nullptr) {
            esk_buffer_format(out, "\n%s:\n", esk_tool_commands[i].heading);
        }
        append_summary(out, &esk_tool_commands[i]);
    }
    append_globals(out);
    append_paragraphs(out,
                      "\nesk help COMMAND shows a command's options. Times: 500ms 10s 5m 1h 7d. "
                      "Sizes: bytes, or such as 64k 10MB 1.5GiB.\n\nExit codes: 0 done, 1 the "
                      "broker failed or answered with an error, 2 the command line is wrong.\n");
}

static void append_usage(const struct esk_tool_command *command, struct esk_buffer *out) {
    char *usage =
        esk_text_format("Usage: esk %s%s%s%s\n\n%s\n", command->name,
                        command->option_count ? " [--option VALUE]..." : "",
                        *command->arguments ? " " : "", command->arguments, command->summary);
    append_paragraphs(out, usage);
    free(usage);
}

/* Appends the first word of each command, once. */
static void append_first_words(struct esk_buffer *out) {
    struct esk_slice last = {0};
    for (unsigned i = 0; i < ESK_TOOL_COMMAND_COUNT; i++) {
        const char *name = esk_tool_commands[i].name;
        const struct esk_slice word = esk_slice(name, strcspn(name, " "));
        if (!esk_slice_equal(word, last)) {
            esk_buffer_format(out, "%s %.*s", i > 0 ? "," : "", (int)word.size, name);
        }
        last = word;
    }
}

void esk_help_short(const struct esk_tool_command *command, struct esk_buffer *out) {
    static const char *const first_steps[] = {"esk topic create orders",
                                              "echo hello | esk produce orders",
                                              "esk consume orders", nullptr};
    const char *const *examples = command != nullptr ? command->examples : first_steps;
    struct esk_buffer names = {0};
    if (command == nullptr) {
        append_paragraphs(out, INTRODUCTION);
        esk_buffer_append_text(&names, "\nCommands:");
        append_first_words(&names);
    } else {
        append_usage(command, out);
        for (unsigned i = 0; i < command->option_count; i++) {
            esk_buffer_format(&names, "%s --%s",
                              i > 0 ? "," : "\nOptions:", command->options[i].name);
        }
    }
    esk_buffer_u8(&names, 0);
    append_paragraphs(out, (const char *)names.data);
    esk_buffer_fini(&names);
    esk_buffer_append_text(out, "\nExamples:\n");
    for (unsigned i = 0; i < SHORT_EXAMPLES_MAX && examples[i] != nullptr; i++) {
        append_example(out, examples[i]);
    }
    append_paragraphs(out,
                      command != nullptr
                          ? "\n--help explains the command and all its options."
                          : "\n--server URL selects the broker, and esk status shows its health. "
                            "esk help COMMAND explains a command, and esk --help lists them all.");
}

void esk_help_command(const struct esk_tool_command *command, struct esk_buffer *out) {
    append_usage(command, out);
    append_paragraphs(out, command->detail);
    if (command->option_count) {
        esk_buffer_append_text(out, "\nOptions:\n");
    }
    for (unsigned i = 0; i < command->option_count; i++) {
        append_option(out, &command->options[i]);
    }
    append_globals(out);
    esk_buffer_append_text(out, "\nExamples:\n");
    for (unsigned i = 0; command->examples[i]; i++) {
        append_example(out, command->examples[i]);
    }
}
