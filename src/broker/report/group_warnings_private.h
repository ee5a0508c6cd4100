/* SPDX-License-Identifier: Apache-2.0 */
/* The checks of one group. They run in the loop where the health query began. */
#ifndef ESK_BROKER_REPORT_GROUP_WARNINGS_PRIVATE_H
#define ESK_BROKER_REPORT_GROUP_WARNINGS_PRIVATE_H

#include "broker/progress/progress.h"
#include "broker/report/health_private.h"

struct eski_group_check {
    const struct eski_checks *checks;
    const struct esk_group_view *view;
    const struct esk_group_lag *lag; /* With `commits`. */
};

/* Adds a case whose subject is the group. If `commit` is not NULL, the detail is its partition, and
 * the figure is `number`. */
void eski_group_warn(const struct eski_group_check *check, enum esk_reason reason, uint64_t weight,
                     const struct esk_offset_view *commit, uint64_t number,
                     struct esk_problem_values values);

void eski_check_queue(const struct eski_group_check *check); /* queue_warnings.c */
/* Returns whether it has warned (rebalance_warnings.c). */
bool eski_check_rebalances(const struct eski_group_check *check);

#endif
