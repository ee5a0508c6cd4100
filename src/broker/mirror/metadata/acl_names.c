/* SPDX-License-Identifier: Apache-2.0 */
/* Finds the names that an ACL matches. In a sorted array, the names with one prefix are adjacent.
 */
#include "broker/mirror/metadata/acl_names.h"

#include <stdlib.h>

void esk_acl_names_add(struct esk_acl_names *names, struct esk_slice name) {
    esk_buffer_append(&names->slices, &name, sizeof name);
    names->is_sorted = false;
}

void esk_acl_names_fini(struct esk_acl_names *names) {
    esk_buffer_fini(&names->slices);
    *names = (struct esk_acl_names){0};
}

static int compare_names(const void *a, const void *b) {
    return esk_slice_compare(*(const struct esk_slice *)a, *(const struct esk_slice *)b);
}

struct esk_acl_name_range esk_acl_names_all(struct esk_acl_names *names) {
    static const struct esk_slice none;
    size_t count = names->slices.size / sizeof none;
    if (count == 0) {
        return (struct esk_acl_name_range){&none, 0};
    }
    if (!names->is_sorted) {
        qsort(names->slices.data, count, sizeof none, compare_names);
        names->is_sorted = true;
    }
    return (struct esk_acl_name_range){(const void *)names->slices.data, count};
}

/* Counts the names that sort before those that the ACL matches, or also those. */
static size_t count_before(struct esk_acl_name_range all, const struct esk_acl *acl,
                           bool counts_matches) {
    size_t low = 0;
    for (size_t high = all.count; low < high;) {
        size_t middle = low + (high - low) / 2;
        struct esk_slice name = all.first[middle];
        if (acl->pattern == ESK_PATTERN_PREFIXED && name.size > acl->name.size) {
            name.size = acl->name.size;
        }
        if (esk_slice_compare(name, acl->name) < (int)counts_matches) {
            low = middle + 1;
        } else {
            high = middle;
        }
    }
    return low;
}

struct esk_acl_name_range esk_acl_names_match(struct esk_acl_names *names,
                                              const struct esk_acl *acl) {
    const struct esk_acl_name_range all = esk_acl_names_all(names);
    if (esk_acl_is_wildcard(acl)) {
        return all;
    }
    size_t first = count_before(all, acl, false);
    return (struct esk_acl_name_range){all.first + first, count_before(all, acl, true) - first};
}
