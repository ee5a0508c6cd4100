/* SPDX-License-Identifier: Apache-2.0 */
/* Rewrites the parts of a pattern that ECMA-262 or Java accepts, but that PCRE2 spells differently.
 * Confluent's registry matches patterns with Java. Everything else is copied. */
#include "schema/json/codec_private.h"

#include <ctype.h>
#include <stdcountof.h>
#include <stdlib.h>

struct translation {
    struct esk_reader in;
    struct esk_buffer *out;
    bool is_in_class;
};

/* Consumes `text` if the input continues with it. */
static bool take(struct esk_reader *in, const char *text) {
    size_t size = strlen(text);
    bool is_next = esk_reader_left(in) >= size && memcmp(in->at, text, size) == 0;
    in->at += is_next ? size : 0;
    return is_next;
}

/* Copies the input up to and including `end`. */
static void copy_through(struct translation *translation, const char *end) {
    const uint8_t *start = translation->in.at;
    while (esk_reader_left(&translation->in) > 0 && !take(&translation->in, end)) {
        translation->in.at++;
    }
    esk_buffer_append(translation->out, start, (size_t)(translation->in.at - start));
}

/* Returns whether an escape for a set of characters, such as \w, comes next. */
static bool is_at_set(const struct esk_reader *in) {
    return esk_reader_left(in) > 1 && in->at[0] == '\\' && isalpha(in->at[1]) &&
           strchr("dswhvp", tolower(in->at[1])) != nullptr;
}

/* Translates a property after its opening brace. */
static void translate_property(struct translation *translation, bool is_negated) {
    static const char *const posix[][2] = {
        {"Alnum}", "alnum"}, {"Blank}", "blank"}, {"Cntrl}", "cntrl"}, {"Digit}", "digit"},
        {"Graph}", "graph"}, {"Print}", "print"}, {"Punct}", "punct"}, {"XDigit}", "xdigit"}};
    static const char *const categories[][2] = {{"Letter}", "L"},
                                                {"Lowercase_Letter}", "Ll"},
                                                {"Uppercase_Letter}", "Lu"},
                                                {"Number}", "N"},
                                                {"Decimal_Number}", "Nd"},
                                                {"digit}", "Nd"},
                                                {"Digit}", "Nd"},
                                                {"Punctuation}", "P"},
                                                {"Symbol}", "S"},
                                                {"Mark}", "M"},
                                                {"Separator}", "Z"},
                                                {"Control}", "Cc"},
                                                {"InBasicLatin}", "ASCII"}};
    struct esk_reader *in = &translation->in;
    for (size_t i = 0; i < countof(posix); i++) {
        if (take(in, posix[i][0])) {
            esk_buffer_format(translation->out,
                              translation->is_in_class ? "[:%s%s:]" : "[[:%s%s:]]",
                              is_negated ? "^" : "", posix[i][1]);
            return;
        }
    }
    esk_buffer_append_text(translation->out, is_negated ? "\\P{" : "\\p{");
    (void)(take(in, "Is") || take(in, "gc=") || take(in, "General_Category="));
    for (size_t i = 0; i < countof(categories); i++) {
        if (take(in, categories[i][0])) {
            esk_buffer_format(translation->out, "%s}", categories[i][1]);
            return;
        }
    }
    copy_through(translation, "}");
}

/* Reads an escaped UTF-16 surrogate from `first` to first + 0x3ff, and stores its ten bits. */
static bool take_surrogate(struct esk_reader *in, unsigned long first, unsigned long *bits) {
    char digits[5] = {0};
    if (!take(in, "\\u") || esk_reader_left(in) < 4) {
        return false;
    }
    memcpy(digits, in->at, 4);
    in->at += 4;
    *bits = strtoul(digits, nullptr, 16) - first;
    return *bits < 0x400;
}

static void translate_escape(struct translation *translation) {
    struct esk_reader *in = &translation->in, ahead = *in;
    bool is_set = is_at_set(in);
    unsigned long high, low;
    if (take_surrogate(&ahead, 0xd800, &high) && take_surrogate(&ahead, 0xdc00, &low)) {
        *in = ahead;
        esk_buffer_format(translation->out, "\\u{%lx}", 0x10000 + (high << 10 | low));
    } else if (take(in, "\\x{")) {
        esk_buffer_append_text(translation->out, "\\u{");
    } else if (take(in, "\\p{") || take(in, "\\P{")) {
        translate_property(translation, in->at[-2] == 'P');
    } else if (in->at[1] == 'Q') {
        copy_through(translation, "\\E");
    } else {
        bool has_letter = tolower(in->at[1]) == 'p' && esk_reader_left(in) > 2; /* As in \pL. */
        eski_append(translation->out, esk_read_bytes(in, has_letter ? 3 : 2));
    }
    /* A hyphen next to a set stands for itself, but PCRE2 refuses it as an invalid range. */
    if (is_set && translation->is_in_class && take(in, "-")) {
        esk_buffer_append_text(translation->out, "\\-");
    }
}

/* Returns whether the rest of a POSIX class, such as ":alpha:]", comes next. */
static bool is_at_posix_class(struct esk_reader in) {
    bool has_colon = take(&in, ":");
    const uint8_t *name = in.at;
    while (esk_reader_left(&in) > 0 && (islower(*in.at) || *in.at == '^')) {
        in.at++;
    }
    return has_colon && in.at > name && take(&in, ":]");
}

void eski_json_pattern_translate(struct esk_slice text, struct esk_buffer *out) {
    struct translation translation = {.in = esk_reader(text), .out = out};
    struct esk_reader *in = &translation.in;
    while (esk_reader_left(in) > 0) {
        if (*in->at == '\\' && esk_reader_left(in) > 1) {
            translate_escape(&translation);
            continue;
        }
        uint8_t c = esk_read_u8(in);
        /* PCRE2 would take [.a.], [=a=] and [:a:] for misplaced POSIX syntax. */
        if (translation.is_in_class &&
            (c == '.' || c == '=' || c == ':' || (c == '-' && is_at_set(in)))) {
            esk_buffer_u8(out, '\\');
        }
        esk_buffer_u8(out, c);
        if (c == '[' && translation.is_in_class && is_at_posix_class(*in)) {
            copy_through(&translation, "]");
        }
        translation.is_in_class = c == '[' || (translation.is_in_class && c != ']');
    }
}
