/* SPDX-License-Identifier: Apache-2.0 */
/* Puts the diagnoses of groups into words. Any thread may call these functions. */
#pragma once

#include "broker/report/groups/diagnosis.h"
#include "broker/report/problems.h"

#define ESKI_NAMED_GROUPS_MAX 5

/* The caller zeroes everything but the first three fields. */
struct eski_group_wording {
    struct esk_problems *problems;
    struct esk_buffer *remarks; /* Each remark ends with a zero byte. nullptr if none are wanted. */
    bool is_for_admin; /* Others get no texts of clients or errors, which can name any topic. */
    /* The groups without members share one warning, which names those that stopped last. */
    struct eski_empty_group {
        const char *name;
        struct esk_finding finding;
    } empty[ESKI_NAMED_GROUPS_MAX + 1];
    uint64_t empty_count, empty_removed_count;
    bool is_empty_near_retention;
};

/* Borrows the view until eski_group_wording_end. */
void eski_group_wording_add(struct eski_group_wording *wording, const struct esk_group_view *view,
                            const struct esk_group_diagnosis *diagnosis);
/* Adds the warning about the groups without members. */
void eski_group_wording_end(struct eski_group_wording *wording);
