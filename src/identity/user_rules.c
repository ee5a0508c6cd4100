/* SPDX-License-Identifier: Apache-2.0 */
/* Patterns are compiled by PCRE2, whose syntax agrees with Java's for all usual patterns. A rule's
 * replacement is translated from Java's syntax to PCRE2's when the rule is compiled. */
#include "identity/user_rules.h"

#include "base/memory.h"
#include "identity/subject.h"

#include <ctype.h>
#include <stdlib.h>

#define PCRE2_CODE_UNIT_WIDTH 8
#include <pcre2.h>

#define SPACES " \t\r\n"
#define RESULT_BYTES_MAX 8192

struct rule {
    pcre2_code *pattern; /* nullptr for DEFAULT. */
    bool is_for_uri;
    char *replacement;
    const char *case_change; /* A replacement that changes the case of the result, or nullptr. */
};

struct esk_user_rules {
    struct rule *list;
    size_t count;
    pcre2_code *everything; /* Matches a whole name, for `case_change`. */
};

/* --- Compiling --- */

static enum esk_err compile(struct esk_slice text, uint32_t options, pcre2_code **pattern,
                            struct esk_error *error) {
    int code;
    PCRE2_SIZE position;
    PCRE2_UCHAR reason[120];
    *pattern = pcre2_compile(text.data, text.size, PCRE2_UTF | options, &code, &position, nullptr);
    if (*pattern != nullptr) {
        return ESK_OK;
    }
    (void)pcre2_get_error_message(code, reason, sizeof reason);
    return esk_fail(error, ESK_ERR_INVALID, "the pattern is invalid at byte %zu: %s", position,
                    (const char *)reason);
}

/* Takes the text up to the next slash that no backslash escapes. Returns false if there is none. */
static bool take_part(const char **rest, struct esk_slice *part) {
    const char *end = *rest;
    while (*end != '\0' && *end != '/') {
        end += end[0] == '\\' && end[1] != '\0' ? 2 : 1;
    }
    *part = esk_slice(*rest, (size_t)(end - *rest));
    *rest = end + (*end == '/');
    return *end == '/';
}

/* In Java, a backslash quotes the next character, and $12 means group 1 and the digit 2 unless the
 * pattern has 12 groups. Kafka keeps a reference to a missing group as text. */
static char *translate_replacement(struct esk_slice text, uint32_t group_count) {
    struct esk_buffer out = {0};
    for (size_t i = 0; i < text.size; i++) {
        uint8_t next = i + 1 < text.size ? text.data[i + 1] : 0;
        if (text.data[i] == '$' && isdigit(next) && (uint32_t)(next - '0') <= group_count) {
            uint32_t group = 0;
            while (i + 1 < text.size && isdigit(text.data[i + 1]) &&
                   group * 10 + (uint32_t)(text.data[i + 1] - '0') <= group_count) {
                group = group * 10 + (uint32_t)(text.data[++i] - '0');
            }
            esk_buffer_format(&out, "${%u}", group);
        } else if (text.data[i] == '$' && next == '{') {
            esk_buffer_u8(&out, '$'); /* Both syntaxes write a named group as ${name}. */
        } else {
            uint8_t literal = text.data[i] == '\\' ? text.data[++i] : text.data[i];
            esk_buffer_append(&out, literal == '$' ? (const void *)"$$" : &literal,
                              literal == '$' ? 2 : 1);
        }
    }
    esk_buffer_u8(&out, 0);
    return (char *)out.data;
}

static enum esk_err take_rule(const char **rest, struct rule *rule, struct esk_error *error) {
    struct esk_slice pattern, replacement;
    uint32_t group_count = 0;
    if (strncmp(*rest, "DEFAULT", 7) == 0) {
        *rest += 7;
        return ESK_OK;
    }
    bool is_rule = strncmp(*rest, "RULE:", 5) == 0;
    *rest += is_rule ? 5 : 0;
    rule->is_for_uri =
        strncmp(*rest + (**rest == '^'), ESK_URI_PREFIX, strlen(ESK_URI_PREFIX)) == 0;
    if (!is_rule || !take_part(rest, &pattern) || !take_part(rest, &replacement)) {
        return esk_fail(error, ESK_ERR_INVALID,
                        "expected DEFAULT or RULE:PATTERN/REPLACEMENT/, which L or U may follow");
    }
    if (**rest == 'L' || **rest == 'U') {
        rule->case_change = *(*rest)++ == 'L' ? "\\L$0" : "\\U$0";
    }
    enum esk_err err = compile(pattern, 0, &rule->pattern, error);
    if (err == ESK_OK) {
        (void)pcre2_pattern_info(rule->pattern, PCRE2_INFO_CAPTURECOUNT, &group_count);
        rule->replacement = translate_replacement(replacement, group_count);
    }
    return err;
}

enum esk_err esk_user_rules_create(const char *text, struct esk_user_rules **rules,
                                   struct esk_error *error) {
    struct esk_user_rules *made = esk_alloc_zeroed(1, sizeof *made);
    enum esk_err err =
        compile(esk_slice_text(".+"), PCRE2_DOTALL | PCRE2_UCP, &made->everything, error);
    while (err == ESK_OK && *(text += strspn(text, SPACES ",")) != '\0') {
        made->list = esk_realloc(made->list, (made->count + 1) * sizeof *made->list);
        made->list[made->count] = (struct rule){0};
        err = take_rule(&text, &made->list[made->count++], error);
        text += strspn(text, SPACES);
        if (err == ESK_OK && *text != ',' && *text != '\0') {
            err = esk_fail(error, ESK_ERR_INVALID,
                           "expected a comma before '%.40s'; write a slash within a rule as \\/",
                           text);
        }
        if (err != ESK_OK) {
            esk_wrap(error, "rule %zu", made->count);
        }
    }
    if (err == ESK_OK && made->count == 0) {
        err = esk_fail(error, ESK_ERR_INVALID, "there is no rule; DEFAULT keeps the subject");
    }
    if (err != ESK_OK) {
        esk_user_rules_destroy(made);
        return err;
    }
    *rules = made;
    return ESK_OK;
}

void esk_user_rules_destroy(struct esk_user_rules *rules) {
    if (rules == nullptr) {
        return;
    }
    for (size_t i = 0; i < rules->count; i++) {
        pcre2_code_free(rules->list[i].pattern);
        free(rules->list[i].replacement);
    }
    pcre2_code_free(rules->everything);
    free(rules->list);
    free(rules);
}

/* --- Applying --- */

/* Returns the result of pcre2_match for the whole subject. */
static int match_whole(const pcre2_code *pattern, const char *subject) {
    pcre2_match_data *match = pcre2_match_data_create(1, nullptr);
    int result = pcre2_match(pattern, (PCRE2_SPTR)subject, PCRE2_ZERO_TERMINATED, 0,
                             PCRE2_ANCHORED | PCRE2_ENDANCHORED, match, nullptr);
    pcre2_match_data_free(match);
    return result;
}

/* Replaces every match, as Java's replaceAll does. Returns an owned text, or nullptr on failure. */
static char *replace(const pcre2_code *pattern, const char *text, const char *replacement,
                     uint32_t options) {
    PCRE2_UCHAR out[RESULT_BYTES_MAX];
    PCRE2_SIZE size = sizeof out;
    int result =
        pcre2_substitute(pattern, (PCRE2_SPTR)text, PCRE2_ZERO_TERMINATED, 0,
                         PCRE2_SUBSTITUTE_GLOBAL | PCRE2_SUBSTITUTE_UNSET_EMPTY | options, nullptr,
                         nullptr, (PCRE2_SPTR)replacement, PCRE2_ZERO_TERMINATED, out, &size);
    return result >= 0 ? esk_text_copy((const char *)out) : nullptr;
}

/* Only a rule with a fixed name, such as RULE:^$/mesh/, can give one to an empty subject. */
static bool names_empty_subject(const struct rule *rule) {
    ESK_CLEANUP_FREE char *name =
        rule->pattern != nullptr ? replace(rule->pattern, "", rule->replacement, 0) : nullptr;
    return name != nullptr && *name != '\0';
}

char *esk_user_rules_apply(const struct esk_user_rules *rules, const char *subject,
                           const char *uri) {
    for (size_t i = 0; i < rules->count; i++) {
        const struct rule *rule = &rules->list[i];
        const char *text = rule->is_for_uri ? uri : subject;
        if (text == nullptr || (*text == '\0' && !names_empty_subject(rule))) {
            continue;
        }
        if (rule->pattern == nullptr) {
            return esk_text_copy(text);
        }
        int result = match_whole(rule->pattern, text);
        if (result == PCRE2_ERROR_NOMATCH) {
            continue;
        }
        /* After any other error, a later rule must not give the subject a different name. */
        char *name = result >= 0 ? replace(rule->pattern, text, rule->replacement, 0) : nullptr;
        if (name == nullptr || rule->case_change == nullptr) {
            return name;
        }
        char *changed =
            replace(rules->everything, name, rule->case_change, PCRE2_SUBSTITUTE_EXTENDED);
        free(name);
        return changed;
    }
    return nullptr;
}
