/* SPDX-License-Identifier: Apache-2.0 */
/* The text is converted once to each form. A record is converted only if it contains the text's
 * longest word. */
#include "schema/shown_text.h"

#include "base/hex.h"
#include "model/names.h"
#include "wire/json/base64.h"
#include "wire/json/source.h"
#include "wire/json/validate.h"
#include "wire/json/writer.h"

#include <ctype.h>

static bool is_punctuation(uint8_t byte) {
    return byte != 0 && strchr("{}[],:\"", byte) != nullptr;
}

/* Drops white space next to JSON's punctuation, and reduces any other run of it to one space. */
static struct esk_slice fold(struct esk_slice text, struct esk_buffer *out) {
    out->size = 0;
    for (size_t at = 0; at < text.size;) {
        size_t start = at;
        while (at < text.size && isspace(text.data[at])) {
            at++;
        }
        if (at == start) {
            esk_buffer_u8(out, text.data[at++]);
        } else if (!(start > 0 && is_punctuation(text.data[start - 1])) &&
                   !(at < text.size && is_punctuation(text.data[at]))) {
            esk_buffer_u8(out, ' ');
        }
    }
    return esk_buffer_slice(out);
}

/* Returns an empty slice unless the text is JSON. */
static struct esk_slice compact(struct esk_slice text, struct esk_buffer *out) {
    struct esk_json_fault fault;
    out->size = 0;
    if (text.size > 0 && esk_json_validate(text, &fault)) {
        out->size = esk_json_source_compact(text, esk_buffer_grow(out, text.size));
    }
    return esk_buffer_slice(out);
}

/* Reads pairs of digits with a space between them, as in "ff 00 41". */
static void read_hex(struct esk_slice text, struct esk_buffer *out) {
    for (size_t at = 0; at < text.size; at += 3) {
        if (at + 2 > text.size || esk_hex_number(text.data + at, 2) < 0 ||
            (at + 2 < text.size && text.data[at + 2] != ' ')) {
            out->size = 0;
            return;
        }
        esk_buffer_u8(out, (uint8_t)esk_hex_number(text.data + at, 2));
    }
}

static void prepare(struct esk_shown_text *shown) {
    const struct esk_slice text = shown->text;
    if (shown->is_prepared) {
        return;
    }
    shown->is_prepared = true;
    for (size_t at = 0, start = 0; at < text.size; at++) {
        if (isspace(text.data[at]) || is_punctuation(text.data[at])) {
            start = at + 1;
        } else if (at - start >= shown->word.size) {
            shown->word = esk_slice(text.data + start, at + 1 - start);
        }
    }
    read_hex(fold(text, &shown->folded), &shown->hex);
    (void)compact(text, &shown->json);
    if (!esk_base64_decode(text, esk_buffer_grow(&shown->base64, text.size + 1),
                           &shown->base64.size)) {
        shown->base64.size = 0;
    }
    if (esk_utf8_valid(text)) {
        struct esk_json_writer writer = esk_json_writer(&shown->quoted);
        esk_json_write_string(&writer, text);
    }
}

void esk_shown_text_fini(struct esk_shown_text *shown) {
    esk_buffer_fini(&shown->folded);
    esk_buffer_fini(&shown->json);
    esk_buffer_fini(&shown->quoted);
    esk_buffer_fini(&shown->hex);
    esk_buffer_fini(&shown->base64);
    esk_buffer_fini(&shown->scratch);
    *shown = (struct esk_shown_text){.text = shown->text};
}

static bool holds(struct esk_slice bytes, struct esk_slice part) {
    return part.size == 0 || (bytes.size >= part.size &&
                              memmem(bytes.data, bytes.size, part.data, part.size) != nullptr);
}

static bool is_form(const struct esk_buffer *form, struct esk_slice bytes) {
    return form->size > 0 && esk_slice_equal(esk_buffer_slice(form), bytes);
}

/* Any record can be shown in hex, but a search for "42" does not mean the letter B. Only three or
 * more pairs of digits are also looked for in text. */
static bool may_mean_hex(const struct esk_shown_text *shown, struct esk_slice bytes) {
    return shown->hex.size > 2 || (shown->hex.size > 0 && !esk_utf8_valid(bytes));
}

bool esk_shown_text_is_in(struct esk_shown_text *shown, struct esk_slice bytes) {
    prepare(shown);
    if (holds(bytes, shown->word) &&
        (holds(bytes, shown->text) ||
         holds(fold(bytes, &shown->scratch), esk_buffer_slice(&shown->folded)))) {
        return true;
    }
    return is_form(&shown->base64, bytes) ||
           (may_mean_hex(shown, bytes) && holds(bytes, esk_buffer_slice(&shown->hex)));
}

/* Returns whether the text is JSON that white space could spell in other ways. */
static bool is_structured(const struct esk_shown_text *shown) {
    return shown->json.size > 0 && is_punctuation(shown->json.data[0]);
}

bool esk_shown_text_equals(struct esk_shown_text *shown, struct esk_slice bytes, bool is_decoded) {
    prepare(shown);
    if (bytes.data == nullptr || esk_slice_equal(bytes, shown->text)) {
        return bytes.data != nullptr;
    }
    if (is_decoded) {
        return is_form(&shown->json, bytes) || is_form(&shown->quoted, bytes);
    }
    if (is_structured(shown)) {
        return holds(bytes, shown->word) && is_form(&shown->json, compact(bytes, &shown->scratch));
    }
    return (is_form(&shown->hex, bytes) && may_mean_hex(shown, bytes)) ||
           (is_form(&shown->base64, bytes) && (bytes.data[0] == 0 || !esk_utf8_valid(bytes)));
}

size_t esk_shown_text_list_forms(struct esk_shown_text *shown,
                                 struct esk_slice forms[ESK_SHOWN_FORMS_MAX]) {
    size_t count = 0;
    prepare(shown);
    if (is_structured(shown)) {
        return 0;
    }
    forms[count++] = shown->text;
    if (shown->hex.size > 0) {
        forms[count++] = esk_buffer_slice(&shown->hex);
    }
    if (shown->base64.size > 0) {
        forms[count++] = esk_buffer_slice(&shown->base64);
    }
    return count;
}
