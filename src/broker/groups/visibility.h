/* SPDX-License-Identifier: Apache-2.0 */
/* Restricts a listing of groups to those that a caller may describe. Other nodes know only the
 * caller's owner id, so they list generously, and the caller's node applies the ACLs afterwards.
 * Both functions run in the caller's loop. `sees_all` says that the caller may list every group
 * that no DENY hides. */
#pragma once

#include "broker/access/authorizer.h"
#include "broker/groups/views.h"

/* Sets the listing's `owner` and `admin`. Call it before esk_broker_group_list. */
void esk_group_listing_prepare(struct esk_group_listing *listing, const struct esk_caller *caller,
                               bool sees_all);
/* Removes the groups that the caller may not see from a completed listing. */
void esk_group_listing_filter(const struct esk_broker_shard *shard,
                              struct esk_group_listing *listing, const struct esk_caller *caller,
                              bool sees_all);
