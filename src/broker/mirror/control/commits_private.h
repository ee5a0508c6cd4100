/* SPDX-License-Identifier: Apache-2.0 */
/* What a promotion and a fail-over both ask about a group, in its coordinator's loop. */
#pragma once

#include "broker/groups/coordinator_private.h"

/* Returns whether a client has committed here on a topic that the mirror has already switched. */
bool eski_mirrored_group_has_moved(const struct esk_broker_shard *shard, uint64_t mirror_id,
                                   const struct esk_commits *commits);
/* Either argument may be nullptr. */
bool eski_mirrored_group_has_members(const struct esk_consumer_group_state *state,
                                     const struct eski_consumer_group *running);
