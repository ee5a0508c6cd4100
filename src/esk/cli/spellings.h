/* SPDX-License-Identifier: Apache-2.0 */
/* Recognizes the spellings of rpk, kcat and Kafka's scripts on esk's command line, and says on
 * standard error what to write instead. The advice comes from definitions/esk_spellings.toml. */
#pragma once

#include "esk/cli/arguments.h"

enum esk_spelling_kind {
    ESK_SPELLING_COMMAND, /* The first words, or an option, of a line that names no command. */
    ESK_SPELLING_OPTION,  /* An option that the command lacks. */
    ESK_SPELLING_MISTAKE, /* A pattern of words that cannot be meant for esk. */
    ESK_SPELLING_WARNING, /* A pattern of words that esk understands differently. */
};

struct esk_spelling {
    enum esk_spelling_kind kind;
    const char *text; /* nullptr ends the table. */
    const char *advice;
    const char *const *commands; /* Names or first words, ended by nullptr; empty for every line. */
};

extern const struct esk_spelling esk_spellings[];

/* Prints all advice for a command line. `arguments` is the result of esk_arguments_parse, and
 * `is_parsed` says whether that succeeded. Returns true if the advice explains why the line cannot
 * run, so that the caller should exit with ESK_EXIT_USAGE without a message of its own. */
bool esk_spellings_advise(const struct esk_arguments *arguments, bool is_parsed, int argc,
                          char *const *argv);
