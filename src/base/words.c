/* SPDX-License-Identifier: Apache-2.0 */
#include "base/words.h"

#include <getopt.h>

#define OPERAND 1        /* What getopt_long returns for an operand. */
#define FIRST_CODE 0x100 /* An option without a letter has this code plus its index. */

void esk_words_allow(struct esk_words *words, const char *name, char letter,
                     enum esk_word_value value) {
    static const int has_arg[] = {no_argument, required_argument, optional_argument};
    const int index = (int)(words->options.size / sizeof(struct option));
    const struct option option = {name, has_arg[value], nullptr,
                                  letter ? letter : FIRST_CODE + index};
    esk_buffer_append(&words->options, &option, sizeof option);
    if (words->letters.size == 0) {
        esk_buffer_append_text(&words->letters, "-:"); /* Keep the order, and print nothing. */
    }
    if (letter != '\0') {
        esk_buffer_format(&words->letters, value == ESK_WORD_VALUE ? "%c:" : "%c", letter);
    }
}

void esk_words_fini(struct esk_words *words) {
    esk_buffer_fini(&words->options);
    esk_buffer_fini(&words->letters);
}

static void describe_option(const struct esk_words *words, int code, struct esk_word *word) {
    const struct option *options = (const void *)words->options.data, *option = options;
    const char *text = words->texts[word->position], *name = text + (text[1] == '-' ? 2 : 1);
    const bool is_long = text[1] == '-' || words->allows_one_dash;
    while (option->name != nullptr && option->val != (code == '?' || code == ':' ? optopt : code)) {
        option++;
    }
    word->option = (unsigned)(option - options);
    word->kind = option->name == nullptr || (is_long && strcspn(name, "=") != strlen(option->name))
                     ? ESK_WORD_UNKNOWN
                 : code == ':' ? ESK_WORD_LACKS_VALUE
                 : code == '?' ? ESK_WORD_HAS_EXCESS_VALUE
                               : ESK_WORD_OPTION;
    word->letter = (char)(word->kind == ESK_WORD_UNKNOWN && !is_long ? optopt : 0);
}

bool esk_words_next(struct esk_words *words, struct esk_word *word) {
    if (!words->has_begun) {
        words->has_begun = true;
        esk_buffer_append(&words->options, &(struct option){0}, sizeof(struct option));
        esk_buffer_u8(&words->letters, '\0');
        optind = 0; /* Resets getopt_long. */
    }
    if (!words->has_ended_options) {
        const int position = optind > 0 ? optind : 1;
        const int code = (words->allows_one_dash ? getopt_long_only : getopt_long)(
            words->count, words->texts, (const char *)words->letters.data,
            (const void *)words->options.data, nullptr);
        *word = (struct esk_word){.position = position, .value = optarg};
        if (code != -1 && code != OPERAND) {
            describe_option(words, code, word);
        }
        if (code != -1) {
            return true;
        }
        words->has_ended_options = true;
    }
    if (optind >= words->count) {
        return false;
    }
    *word = (struct esk_word){.position = optind, .value = words->texts[optind]};
    optind++;
    return true;
}

const char *esk_words_take_unless(struct esk_words *words, const char *prefix) {
    return optind < words->count && strncmp(words->texts[optind], prefix, strlen(prefix)) != 0
               ? words->texts[optind++]
               : nullptr;
}
