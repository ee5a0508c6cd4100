/* SPDX-License-Identifier: Apache-2.0 */
/* Simulates the members of a classic group. These invariants must hold across all restarts:
 * - The members of a generation each receive their own part of one and the same assignment.
 * - The group never returns to a generation older than one whose assignment was delivered.
 * - While the group is stable in that generation, it keeps every member that received an
 *   assignment, with that assignment, through kills and power losses. */
#pragma once

#include "broker/groups/classic.h"

#define CLASSIC_MEMBERS 3 /* The last member is static. */
#define CLASSIC_ID_BYTES 48

struct broker_sim;
struct sim_client;

struct classic_member {
    char id[CLASSIC_ID_BYTES]; /* Empty if the member has no id. */
    int32_t generation;
    enum esk_classic_action next;     /* The next call; a heartbeat once it has its assignment. */
    struct esk_classic_answer joined; /* The response to the last join. */
    struct esk_classic_operation *waiting; /* The call in flight in this process, or nullptr. */
    struct sim_client *canceller;          /* The client that may still cancel that call. */
};

struct classic_model {
    struct classic_member members[CLASSIC_MEMBERS];
    /* The number of assignments that leaders have made, which also identifies them. */
    uint64_t plans;
    int32_t reported_generation; /* The newest generation whose assignment was delivered. */
    struct esk_u64_map reported; /* Maps a generation to its assignment's number. */
};

/* Performs one client action. */
void classic_step(struct sim_client *client);
/* Checks the group against the assignments that its members received. Runs in the shard's loop. */
void classic_check(struct broker_sim *broker_sim, struct esk_broker_shard *shard);
/* Forgets the calls in flight when the broker process has ended. */
void classic_on_broker_exit(struct broker_sim *broker_sim);
