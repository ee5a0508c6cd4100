/* SPDX-License-Identifier: Apache-2.0 */
/* Simulates the HTTP members of consumer groups. These invariants must hold across all restarts:
 * - A partition has at most one owner in a generation.
 * - Generations never decrease.
 * - A member whose join succeeded remains a member, through kills and power losses, until it leaves
 *   or its session expires, or one of its topics is deleted. */
#pragma once

#include "broker_model.h"

#include "base/map.h"
#include "broker/groups/membership.h"

#define HTTP_MEMBERS 6

struct broker_sim;
struct sim_client;

struct http_member {
    char id[ESK_MEMBER_ID_BYTES + 1]; /* Empty if it is not a member. */
    uint32_t group;
    bool busy;           /* It has an operation in flight in this process. */
    bool leaving;        /* It has sent a leave request. */
    bool uncertain;      /* Its session may have expired. */
    uint64_t sign_ns;    /* When its last successful join or heartbeat was sent. */
    uint64_t generation; /* The last generation that it received. */
    /* For each name, the first topic that its last successful join or a later one has named. */
    const struct model_topic *topics[MODEL_NAMES];
};

struct members_model {
    struct http_member members[HTTP_MEMBERS];
    uint64_t generations[2];    /* The newest generation in any response, for each group. */
    struct esk_u64_map holders; /* (group, generation, topic, partition) -> member */
};

/* Performs one client action. */
void members_step(struct sim_client *client);
/* Updates the members when the broker process has ended. */
void members_on_broker_exit(struct broker_sim *broker_sim);
