/* SPDX-License-Identifier: Apache-2.0 */
/* The users that a listener's file names. They are in no catalogue, so they last only while the
 * file names them. The list never changes, and any thread may read it. */
#pragma once

#include "security/scram.h"

struct esk_file_user {
    const struct esk_file_user *next;
    const char *name;
    uint64_t owner; /* See esk_principal_owner. */
    struct esk_scram_verifier verifiers[ESK_SCRAM_HASHES];
};

/* Returns nullptr if the list, which may be nullptr, lacks the user. */
static inline const struct esk_file_user *esk_file_user_find(const struct esk_file_user *list,
                                                             struct esk_slice name) {
    while (list != nullptr && !esk_slice_equal(esk_slice_text(list->name), name)) {
        list = list->next;
    }
    return list;
}
