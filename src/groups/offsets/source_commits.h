/* SPDX-License-Identifier: Apache-2.0 */
/* Where a client has committed on a mirrored topic, a group keeps the position of the mirror's
 * source too, in `source_commits`, so that a fail-over can choose it without the source.
 *
 * Such a row exists only beside a client's commit. A negative offset in it means that the source
 * has the group, but no commit for that partition. Only tracked commits (commits.h) become rows,
 * and those wait for their feature level. Not thread-safe. */
#pragma once

#include "groups/offsets/offsets.h"

/* Call it before `changes` are applied to the group's commits. It keeps each tracked commit that a
 * client replaces, and drops the rows beside commits that stop being a client's. */
void esk_source_commits_preserve(struct esk_consumer_group_state *group,
                                 const struct esk_committed *changes, size_t count);
/* Applies those of a mirror's changes that are tracked and meet a client's commit. */
void esk_source_commits_follow(struct esk_consumer_group_state *group,
                               const struct esk_committed *changes, size_t count);
/* Emits the rows, which must follow the group's commits and windows in a snapshot. */
void esk_source_commits_snapshot(const struct esk_consumer_group_state *group,
                                 void (*emit)(void *context, struct esk_slice payload),
                                 void *context);
