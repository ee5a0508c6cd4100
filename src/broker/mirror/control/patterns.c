/* SPDX-License-Identifier: Apache-2.0 */
/* Matches names against a list of regular expressions. */
#include "broker/mirror/control/patterns.h"

#include "broker/mirror/control/mirrors.h"

#include <stdlib.h>

#define NAME_CHARACTERS_MAX 256 /* Longer names are invalid, so their beginning decides. */
#define ASCII_SUBSTITUTE 0x1a

enum esk_err esk_mirror_patterns_init(struct esk_mirror_patterns *patterns, struct esk_slice list,
                                      struct esk_error *error) {
    patterns->count = 0;
    for (struct esk_slice text; esk_mirror_list_next(&list, &text); patterns->count++) {
        if (patterns->count == ESK_MIRROR_PATTERNS_MAX) {
            return esk_fail(error, ESK_ERR_INVALID,
                            "there are more than %d patterns; join some with |",
                            ESK_MIRROR_PATTERNS_MAX);
        }
        if (esk_regex_compile(text, &patterns->all[patterns->count], error) != ESK_OK) {
            esk_wrap(error, "'%.*s' is not a regular expression",
                     text.size < 100 ? (int)text.size : 100, (const char *)text.data);
            return ESK_ERR_INVALID;
        }
    }
    return ESK_OK;
}

void esk_mirror_patterns_fini(struct esk_mirror_patterns *patterns) {
    while (patterns->count > 0) {
        free(patterns->all[--patterns->count]);
    }
}

bool esk_mirror_patterns_match(struct esk_mirror_patterns *patterns, struct esk_slice name) {
    uint8_t ascii[NAME_CHARACTERS_MAX] = {0};
    size_t size = 0;
    for (size_t i = 0; i < name.size && size < sizeof ascii; i++) {
        if ((name.data[i] & 0xc0) != 0x80) {
            ascii[size++] = name.data[i] < 0x80 ? name.data[i] : ASCII_SUBSTITUTE;
        }
    }
    for (size_t i = 0; i < patterns->count; i++) {
        if (esk_regex_matches(patterns->all[i], esk_slice(ascii, size))) {
            return true;
        }
    }
    return false;
}
