/* SPDX-License-Identifier: Apache-2.0 */
/* Splits a command line into options and operands with getopt_long, in their order. Unlike there,
 * an option's name cannot be abbreviated, so that a new option never breaks a script. getopt_long
 * has global state: a process reads one command line at a time. */
#pragma once

#include "base/memory.h"

/* The caller sets the first three members, and zeroes the others. */
struct esk_words {
    int count;
    char *const *texts;   /* The first is the program's name. */
    bool allows_one_dash; /* -name means --name. */
    struct esk_buffer options, letters;
    bool has_begun, has_ended_options;
};

enum esk_word_value {
    ESK_WORD_NO_VALUE,
    ESK_WORD_VALUE,
    ESK_WORD_OPTIONAL_VALUE, /* It follows an =, or the caller asks for the next word. */
};
/* Adds an option, before the first word is read. Borrows the name. `letter` is 0 if there is none.
 */
void esk_words_allow(struct esk_words *words, const char *name, char letter,
                     enum esk_word_value value);
void esk_words_fini(struct esk_words *words);

struct esk_word {
    enum {
        ESK_WORD_OPERAND,
        ESK_WORD_OPTION,
        ESK_WORD_UNKNOWN,
        ESK_WORD_LACKS_VALUE,
        ESK_WORD_HAS_EXCESS_VALUE,
    } kind;
    int position;      /* The word's index in `texts`. */
    unsigned option;   /* The index of a known option, in the order in which they were added. */
    char letter;       /* The unknown letter in a group of letters, or 0. */
    const char *value; /* The operand, the option's value, or nullptr. */
};
/* Returns false after the last word. */
bool esk_words_next(struct esk_words *words, struct esk_word *word);
/* Takes the next word as an optional value. Returns nullptr if there is none, or if it begins with
 * `prefix`. */
const char *esk_words_take_unless(struct esk_words *words, const char *prefix);
