/* SPDX-License-Identifier: Apache-2.0 */
/* Matches names against a list of regular expressions. */
#include "broker/mirror/control/patterns.h"

#include "broker/groups/redrive_groups.h"
#include "broker/mirror/control/mirrors.h"

bool esk_mirror_patterns_next(struct esk_slice *list, bool excludes, struct esk_slice *pattern) {
    while (esk_mirror_list_next(list, pattern)) {
        if ((pattern->size > 0 && pattern->data[0] == ESK_MIRROR_EXCLUSION) == excludes) {
            *pattern = esk_slice(pattern->data + excludes, pattern->size - excludes);
            return true;
        }
    }
    return false;
}

static bool has_underscores(struct esk_slice text) {
    return text.size >= 2 && memcmp(text.data, "__", 2) == 0;
}

static enum esk_err compile(struct esk_mirror_patterns *patterns, struct esk_slice list,
                            bool excludes, struct esk_error *error) {
    for (struct esk_slice text; esk_mirror_patterns_next(&list, excludes, &text);
         patterns->count++) {
        if (patterns->count - patterns->included_count == ESK_MIRROR_PATTERNS_MAX) {
            return esk_fail(error, ESK_ERR_INVALID,
                            "there are more than %d patterns; join some with |",
                            ESK_MIRROR_PATTERNS_MAX);
        }
        struct esk_mirror_pattern *pattern = &patterns->all[patterns->count];
        *pattern = (struct esk_mirror_pattern){nullptr, excludes, has_underscores(text)};
        if (esk_regex_compile(text, &pattern->regex, error) != ESK_OK) {
            esk_wrap(error, "'%.*s' is not a regular expression",
                     text.size < 100 ? (int)text.size : 100, (const char *)text.data);
            return ESK_ERR_INVALID;
        }
    }
    return ESK_OK;
}

enum esk_err esk_mirror_patterns_init(struct esk_mirror_patterns *patterns, struct esk_slice list,
                                      struct esk_error *error) {
    patterns->count = patterns->included_count = 0;
    enum esk_err err = compile(patterns, list, false, error);
    patterns->included_count = patterns->count;
    return err ? err : compile(patterns, list, true, error);
}

void esk_mirror_patterns_fini(struct esk_mirror_patterns *patterns) {
    while (patterns->count > 0) {
        esk_regex_destroy(patterns->all[--patterns->count].regex);
    }
}

static bool has_match(struct esk_mirror_patterns *patterns, struct esk_slice name, bool excludes,
                      bool needs_underscores) {
    for (size_t i = 0; i < patterns->count; i++) {
        const struct esk_mirror_pattern *pattern = &patterns->all[i];
        if (pattern->excludes == excludes && (pattern->has_underscores || !needs_underscores) &&
            esk_regex_matches(pattern->regex, name)) {
            return true;
        }
    }
    return false;
}

bool esk_mirror_patterns_exclude(struct esk_mirror_patterns *patterns, struct esk_slice name) {
    return has_match(patterns, name, true, false);
}

bool esk_mirror_patterns_match(struct esk_mirror_patterns *patterns, struct esk_slice name) {
    return has_match(patterns, name, false, false) && !esk_mirror_patterns_exclude(patterns, name);
}

bool esk_mirror_patterns_match_topic(struct esk_mirror_patterns *patterns, struct esk_slice name) {
    return has_match(patterns, name, false, has_underscores(name)) &&
           !esk_mirror_patterns_exclude(patterns, name);
}

bool esk_mirror_patterns_match_group(struct esk_mirror_patterns *patterns, struct esk_slice name) {
    const struct esk_slice queue = esk_redrive_group_queue(name);
    return esk_mirror_patterns_match(patterns, name) ||
           (queue.size > 0 && esk_mirror_patterns_match(patterns, queue) &&
            !esk_mirror_patterns_exclude(patterns, name));
}
