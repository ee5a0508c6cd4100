/* SPDX-License-Identifier: Apache-2.0 */
/* Parses esk's command line using the table generated from definitions/esk.toml. Does no I/O.
 * Strings are borrowed from argv and the table. */
#pragma once

#include "base/bytes.h"
#include "base/error.h"
#include "esk/command_table.h"

/* The values given for one option. */
struct esk_tool_value {
    const char *text; /* The last value given, or else the default; nullptr if neither exists. */
    uint64_t number; /* The parsed value of a numeric or choice option; 1 for a flag that is set. */
    const char **texts; /* All given values, in order; the array is owned. */
    uint32_t count;     /* How often the option was given; 0 if the default applies. */
};

struct esk_arguments {
    const struct esk_tool_command *command; /* nullptr if no command was named. */
    /* The positional arguments after the command's name; the array is owned. */
    const char **arguments;
    uint32_t count;
    /* The argv index of a command that parses its own arguments (`passes_on`); otherwise 0. */
    int passed_on;
    struct esk_tool_value values[ESK_TOOL_OPTIONS_MAX]; /* Global options come first. */
};

/* Parses the command line, skipping argv[0]. On ESK_ERR_INVALID the message says what is wrong and
 * what is allowed. With --help, it checks neither the argument count nor which options go together.
 * If only the first word of a two-word command is present, `command` is nullptr and the word
 * becomes an argument. Call esk_arguments_fini even after a failure. */
enum esk_err esk_arguments_parse(struct esk_arguments *arguments, int argc, char *const *argv,
                                 struct esk_error *error);
void esk_arguments_fini(struct esk_arguments *arguments);

/* Returns the value of a global or command option. `name` must be in the table. */
const struct esk_tool_value *esk_arguments_value(const struct esk_arguments *arguments,
                                                 const char *name);
static inline const char *esk_arguments_text(const struct esk_arguments *arguments,
                                             const char *name) {
    return esk_arguments_value(arguments, name)->text;
}
static inline uint64_t esk_arguments_number(const struct esk_arguments *arguments,
                                            const char *name) {
    return esk_arguments_value(arguments, name)->number;
}
static inline bool esk_arguments_given(const struct esk_arguments *arguments, const char *name) {
    return esk_arguments_value(arguments, name)->count > 0;
}

/* Returns whether `word` is the first word of the command's name. */
bool esk_command_is_of(const struct esk_tool_command *command, const char *word);
/* Returns whether `given`, such as --name or -l, is a global option or one of `command`, which may
 * be nullptr. */
bool esk_command_has_option(const struct esk_tool_command *command, struct esk_slice given);
/* Returns the size of the start of `word` that names an option with a value, as in --name=value or
 * -flvalue. Returns 0 if the word has no such option. */
size_t esk_command_valued_option_size(const struct esk_tool_command *command, const char *word);
/* Returns the command with this one- or two-word name, or nullptr. */
const struct esk_tool_command *esk_command_find(const char *first, const char *second);

/* Parses digits with an optional unit that suits `type`. Returns false if the text is malformed or
 * the value exceeds 64 bits. */
bool esk_number_read(const char *text, enum esk_tool_type type, uint64_t *number);
