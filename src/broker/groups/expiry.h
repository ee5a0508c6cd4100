/* SPDX-License-Identifier: Apache-2.0 */
/* The expiry of committed offsets, as far as reports need to know it. */
#pragma once

#include "groups/offsets/offsets.h"

struct esk_broker_shard;

/* A commit is dormant if Kafka would have expired it: its group has been empty for seven days, and
 * nobody has chosen that retention. It stays for the group's return, but raises no warning. Call
 * this in the loop of the group's coordinator. */
bool esk_commit_is_dormant(const struct esk_broker_shard *shard,
                           const struct esk_consumer_group_state *state,
                           const struct esk_committed *commit);
