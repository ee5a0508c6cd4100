/* SPDX-License-Identifier: Apache-2.0 */
/* A set of names, in which those that an ACL matches are found by binary search. */
#pragma once

#include "security/acl.h"

/* A zeroed struct is empty. The names are borrowed. */
struct esk_acl_names {
    struct esk_buffer slices;
    bool is_sorted;
};

/* Consecutive names of a set, valid until the set changes. */
struct esk_acl_name_range {
    const struct esk_slice *first;
    size_t count;
};

void esk_acl_names_add(struct esk_acl_names *names, struct esk_slice name);
void esk_acl_names_fini(struct esk_acl_names *names);
struct esk_acl_name_range esk_acl_names_all(struct esk_acl_names *names); /* In order. */
/* Returns the names that the ACL's resource pattern matches, whatever its resource type is. */
struct esk_acl_name_range esk_acl_names_match(struct esk_acl_names *names,
                                              const struct esk_acl *acl);

static inline bool esk_stored_acl_decode(struct esk_slice stored, struct esk_acl *acl) {
    struct esk_reader reader = esk_reader(stored);
    return esk_acl_decode(&reader, acl);
}
