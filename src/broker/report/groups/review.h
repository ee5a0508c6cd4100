/* SPDX-License-Identifier: Apache-2.0 */
/* Gathers the fetches of groups whose lag is known, diagnoses the groups, and puts the result into
 * words. A review is an operation as described in broker.h, and cannot fail. */
#pragma once

#include "broker/progress/progress.h"
#include "broker/report/problems.h"

#define ESK_STUCK_AFTER_MS_USUAL 300000

struct esk_group_diagnosis;

struct esk_group_review {
    /* Both arrays are borrowed, and come from progress.h with signs. The review changes the signs
     * and the lags of single commits. */
    struct esk_group_view *views;
    struct esk_group_lag *lags;
    size_t count;
    uint64_t stuck_after_ms;
    bool is_for_admin;
    struct esk_problems *problems; /* Receives the warnings. */
    struct esk_buffer *remarks; /* Receives the remarks, each with a zero byte. May be nullptr. */
    bool *has_warnings;         /* Receives a value for each group. May be nullptr. */
    /* Receives each group's diagnosis. May be nullptr. */
    void (*judged)(struct esk_group_review *review, const struct esk_group_view *view,
                   const struct esk_group_diagnosis *diagnosis);
    void (*done)(struct esk_group_review *review);
};
void esk_broker_review_groups(struct esk_broker_shard *shard, struct esk_group_review *review);
