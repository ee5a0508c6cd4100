/* SPDX-License-Identifier: Apache-2.0 */
/* Computes the lag of groups from their views and from the log bounds of their topics. A partition
 * whose query has failed is counted as unavailable, and adds to no figure. The functions use only
 * their arguments, so a helper thread may call them. */
#pragma once

#include "broker/progress/log_bounds_private.h"

/* Makes the queries return the backlogs that these groups need, and no more. */
void eski_lag_request_backlogs(const struct eski_log_bounds *bounds,
                               const struct esk_group_view *views, size_t view_count);

/* The lags of a group without commits. With these, the cost of a group's lag depends on its number
 * of commits, and not on its topics' numbers of partitions. Both arrays are indexed like the
 * queries. */
struct eski_lag_baseline {
    struct eski_uncommitted *partitions;
    const struct eski_uncommitted **oldest; /* Each topic's partitions by descending age. */
};
/* This function and the following ones need the answered queries. */
struct eski_lag_baseline eski_lag_baseline_create(const struct eski_log_bounds *bounds);
void eski_lag_baseline_fini(struct eski_lag_baseline *baseline);

struct esk_group_lag eski_lag_of_group(const struct eski_log_bounds *bounds,
                                       const struct eski_lag_baseline *baseline,
                                       const struct esk_group_view *view);
/* Returns an array in the arena, which is indexed like the view's offsets. */
struct esk_commit_lag *eski_lag_of_commits(const struct eski_log_bounds *bounds,
                                           const struct eski_lag_baseline *baseline,
                                           const struct esk_group_view *view,
                                           struct esk_arena *arena);
