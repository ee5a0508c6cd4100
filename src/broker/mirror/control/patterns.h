/* SPDX-License-Identifier: Apache-2.0 */
/* A mirror's patterns of topics or groups, each of which must match a whole name. */
#pragma once

#include "base/regex.h"

#define ESK_MIRROR_PATTERNS_MAX 256

/* In a stored list, this byte begins a pattern that excludes names. */
#define ESK_MIRROR_EXCLUSION '\t'

struct esk_mirror_patterns {
    struct esk_mirror_pattern {
        struct esk_regex *regex;
        bool excludes;
        bool has_underscores; /* The pattern begins with two underscores. */
    } all[2 * ESK_MIRROR_PATTERNS_MAX];
    size_t count, included_count;
};

/* Compiles a list in which a newline follows each pattern. Returns ESK_ERR_INVALID with the reason.
 * esk_mirror_patterns_fini must follow in either case. */
enum esk_err esk_mirror_patterns_init(struct esk_mirror_patterns *patterns, struct esk_slice list,
                                      struct esk_error *error);
void esk_mirror_patterns_fini(struct esk_mirror_patterns *patterns);
/* Returns whether a pattern includes the name and none excludes it. A character outside ASCII
 * matches only a dot or a negated class. */
bool esk_mirror_patterns_match(struct esk_mirror_patterns *patterns, struct esk_slice name);

/* Also requires that a name with two leading underscores matches a pattern that has them too. */
bool esk_mirror_patterns_match_topic(struct esk_mirror_patterns *patterns, struct esk_slice name);
/* Also includes the hidden group of an included queue's redrives. */
bool esk_mirror_patterns_match_group(struct esk_mirror_patterns *patterns, struct esk_slice name);
bool esk_mirror_patterns_exclude(struct esk_mirror_patterns *patterns, struct esk_slice name);

/* Takes the next including or excluding pattern from a stored list, or returns false. */
bool esk_mirror_patterns_next(struct esk_slice *list, bool excludes, struct esk_slice *pattern);
