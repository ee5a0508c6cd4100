/* SPDX-License-Identifier: Apache-2.0 */
/* A mirror's patterns of topics or groups, each of which must match a whole name. */
#ifndef ESK_BROKER_MIRROR_CONTROL_PATTERNS_H
#define ESK_BROKER_MIRROR_CONTROL_PATTERNS_H

#include "base/regex.h"

#define ESK_MIRROR_PATTERNS_MAX 256

struct esk_mirror_patterns {
    struct esk_regex *all[ESK_MIRROR_PATTERNS_MAX];
    size_t count;
};

/* Compiles a list in which a newline follows each pattern. Returns ESK_ERR_INVALID with the reason.
 * esk_mirror_patterns_fini must follow in either case. */
enum esk_err esk_mirror_patterns_init(struct esk_mirror_patterns *patterns, struct esk_slice list,
                                      struct esk_error *error);
void esk_mirror_patterns_fini(struct esk_mirror_patterns *patterns);
/* A character outside ASCII matches only a dot or a negated class. */
bool esk_mirror_patterns_match(struct esk_mirror_patterns *patterns, struct esk_slice name);

#endif
