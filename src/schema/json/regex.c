/* SPDX-License-Identifier: Apache-2.0 */
/* Matches the patterns of a JSON Schema with PCRE2, set up to follow ECMA-262. PCRE2 backtracks,
 * and its own match limit starts anew at each position of the text. A callout before every item of
 * a pattern therefore charges the work to the conversion, and stops the match at its limit. */
#include "schema/json/codec_private.h"

#include "base/min_max.h"

#define PCRE2_CODE_UNIT_WIDTH 8
#include <pcre2.h>
#include <stdlib.h>

#define COMPILED_BYTES_MAX ((size_t)16 << 20) /* For all patterns of a schema. */
#define HEAP_KIB_MAX (32 << 10)               /* For the backtracking of one match. */
#define CHARACTERS_PER_STEP 16
#define CLASS_ITEMS_PER_STEP 64

struct eski_json_pattern {
    struct eski_json_pattern *next;
    struct esk_slice text;
    pcre2_code *code; /* nullptr if the pattern is invalid or too large. */
    /* The most characters that one item may examine and then fail, which no callout would see. */
    size_t unseen_max;
    /* PCRE2 searches a class item by item for a character outside of ASCII, and for any character
     * if the class has a Unicode property. This is an upper bound on the steps of one search. */
    size_t class_steps;
    bool has_property;
};

struct eski_json_matcher {
    pcre2_match_data *data;
    pcre2_match_context *context;
    struct eski_conversion *conversion;
    size_t position; /* The position in the text at the previous callout. */
    size_t unseen_max;
    size_t class_steps; /* For each character of this text. */
};

/* Returns the largest minimum of a repetition such as a{5,}, or SIZE_MAX for a backreference. */
static size_t unseen_max_of(struct esk_slice text) {
    size_t most = 0;
    size_t count = 0;
    bool is_in_count = false;
    for (size_t i = 0; i < text.size; i++) {
        uint8_t c = text.data[i];
        bool is_digit = c >= '0' && c <= '9';
        if (i > 0 && ((text.data[i - 1] == '\\' && (is_digit || c == 'k' || c == 'g')) ||
                      (text.data[i - 1] == 'P' && c == '='))) {
            return SIZE_MAX;
        }
        is_in_count = c == '{' || (is_in_count && is_digit && count < UINT16_MAX);
        count = is_in_count && is_digit ? count * 10 + (size_t)(c - '0') : 0;
        most = ESK_MAX(count, most);
    }
    return most;
}

static void measure_classes(struct eski_json_pattern *pattern) {
    const struct esk_slice text = pattern->text;
    size_t item_count = 0;
    bool is_after_bracket = false;
    for (size_t i = 0; i < text.size; i++) {
        uint8_t c = text.data[i];
        is_after_bracket |= c == '[';
        item_count += is_after_bracket && (c == '\\' || c == '[' || c >= 0xc0);
        pattern->has_property |= i > 0 && text.data[i - 1] == '\\' && (c | 0x20) == 'p';
    }
    pattern->class_steps = item_count / CLASS_ITEMS_PER_STEP;
}

static size_t class_steps_of(const struct eski_json_pattern *pattern, struct esk_slice text) {
    bool searches = pattern->has_property;
    for (size_t i = 0; pattern->class_steps > 0 && !searches && i < text.size; i++) {
        searches = text.data[i] >= 0x80;
    }
    return searches ? pattern->class_steps : 0;
}

const struct eski_json_pattern *eski_json_pattern_add(struct eski_json_graph *graph,
                                                      struct esk_slice text) {
    const uint32_t options = PCRE2_UTF | PCRE2_ALT_BSUX | PCRE2_DOLLAR_ENDONLY |
                             PCRE2_ALLOW_EMPTY_CLASS | PCRE2_MATCH_UNSET_BACKREF |
                             PCRE2_NEVER_BACKSLASH_C | PCRE2_AUTO_CALLOUT;
    struct eski_json_pattern *pattern = esk_alloc(sizeof *pattern);
    *pattern = (struct eski_json_pattern){graph->patterns, text, .unseen_max = unseen_max_of(text)};
    measure_classes(pattern);
    graph->patterns = pattern;
    if (graph->pattern_bytes < COMPILED_BYTES_MAX) {
        struct esk_buffer translated = {0};
        PCRE2_SIZE position;
        size_t size = 0;
        int code;
        (void)esk_buffer_grow(&translated, text.size + 1);
        eski_json_pattern_translate(text, &translated);
        pcre2_compile_context *context = pcre2_compile_context_create(nullptr);
        if (context != nullptr) {
            (void)pcre2_set_compile_extra_options(context, PCRE2_EXTRA_ALT_BSUX |
                                                               PCRE2_EXTRA_ALLOW_SURROGATE_ESCAPES);
        }
        pattern->code =
            pcre2_compile(translated.data, translated.size, options, &code, &position, context);
        pcre2_compile_context_free(context);
        (void)pcre2_pattern_info(pattern->code, PCRE2_INFO_SIZE, &size);
        graph->pattern_bytes += size;
        esk_buffer_fini(&translated);
    }
    return pattern;
}

void eski_json_patterns_destroy(struct eski_json_pattern *first) {
    for (struct eski_json_pattern *pattern; (pattern = first) != nullptr; free(pattern)) {
        first = pattern->next;
        pcre2_code_free(pattern->code);
    }
}

static int charge(pcre2_callout_block *block, void *context) {
    struct eski_json_matcher *matcher = context;
    size_t now = block->current_position;
    size_t moved = now > matcher->position ? now - matcher->position : matcher->position - now;
    size_t left = block->subject_length - now;
    moved += ESK_MIN(left, matcher->unseen_max) / 4;
    matcher->position = now;
    size_t steps = 1 + moved / CHARACTERS_PER_STEP + (1 + moved) * matcher->class_steps;
    return eski_spend(matcher->conversion, steps) ? 0 : PCRE2_ERROR_CALLOUT;
}

static struct eski_json_matcher *matcher_of(struct esk_schema_workspace *workspace) {
    if (workspace->matcher == nullptr) {
        struct eski_json_matcher *matcher = workspace->matcher = esk_alloc(sizeof *matcher);
        matcher->data = pcre2_match_data_create(1, nullptr);
        matcher->context = pcre2_match_context_create(nullptr);
        if (matcher->context != nullptr) {
            (void)pcre2_set_callout(matcher->context, charge, matcher);
            (void)pcre2_set_heap_limit(matcher->context, HEAP_KIB_MAX);
        }
    }
    return workspace->matcher;
}

void eski_json_matcher_destroy(struct eski_json_matcher *matcher) {
    if (matcher != nullptr) {
        pcre2_match_data_free(matcher->data);
        pcre2_match_context_free(matcher->context);
        free(matcher);
    }
}

bool eski_json_pattern_matches(struct eski_conversion *conversion,
                               const struct eski_json_pattern *pattern, struct esk_slice text) {
    struct eski_json_matcher *matcher = matcher_of(conversion->workspace);
    if (pattern->code == nullptr) {
        return ESKI_ABORT(conversion, "the schema's pattern '%.*s' is invalid or too large",
                          ESKI_SHOWN(pattern->text));
    }
    /* One item may pass over the whole text before the next callout. */
    matcher->class_steps = class_steps_of(pattern, text);
    if (!eski_spend(conversion,
                    2 + text.size / CHARACTERS_PER_STEP + text.size * matcher->class_steps)) {
        return false;
    }
    matcher->conversion = conversion;
    matcher->position = 0;
    matcher->unseen_max = pattern->unseen_max;
    int result = matcher->context == nullptr || matcher->data == nullptr
                     ? PCRE2_ERROR_NOMEMORY
                     : pcre2_match(pattern->code, text.data, text.size, 0, PCRE2_NO_UTF_CHECK,
                                   matcher->data, matcher->context);
    if (result < 0 && result != PCRE2_ERROR_NOMATCH) {
        return ESKI_ABORT(conversion, "matching the pattern '%.*s' takes too many steps",
                          ESKI_SHOWN(pattern->text));
    }
    return result >= 0;
}
