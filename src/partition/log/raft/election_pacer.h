/* SPDX-License-Identifier: Apache-2.0 */
/* The state of election pacing, which partition/replication/election_pacing.c explains. */
#pragma once

#include "base/list.h"

#include <stdint.h>

#define ESKI_CAMPAIGN_RANKS 5 /* The most voters that a group normally has. */

/* The reason why a replica plans to start an election. */
enum eski_campaign_cause {
    ESKI_CAUSE_FIRST_RANK, /* No other voter is expected to campaign. */
    /* The replica campaigns first, unless a leader answers its ESKI_REPLICA_LEADER_QUERY. */
    ESKI_CAUSE_NO_ANSWER,
    ESKI_CAUSE_TIMEOUT, /* Another voter's campaign, or an election, has not succeeded. */
};

enum eski_campaign_slot { ESKI_SLOT_NONE, ESKI_SLOT_QUEUED, ESKI_SLOT_GRANTED, ESKI_SLOT_RUNNING };

/* The pacing state of one replica. */
struct eski_campaign_pace {
    struct esk_link link; /* The link in the pacer's queue, while the slot is ESKI_SLOT_QUEUED. */
    enum eski_campaign_slot slot;
    enum eski_campaign_cause cause;
    uint32_t rank;      /* How many voters campaign before this one; below ESKI_CAMPAIGN_RANKS. */
    bool is_leaderless; /* The replica is counted in the pacer's `leaderless`. */
    bool saw_campaign;  /* This replica or another one has campaigned since there was a leader. */
};

struct eski_election_progress {
    uint64_t last_ns;
    /* For each rank, when its quiet period was last found to be over. Campaigns that were due by
     * then are no longer deferred. */
    uint64_t released_ns[ESKI_CAMPAIGN_RANKS];
};

/* The pacing state of a shard. */
struct eski_election_pacer {
    size_t leaderless; /* The number of replicas that plan a campaign. */
    size_t slots_taken;
    uint64_t lateness_ns; /* A moving average of how late the shard's timer fires. */
    struct esk_link queue;
    struct eski_election_progress leaders; /* Updated when a replica loses or gets a leader. */
    /* Like `leaders`, but not updated when a replica gets its leader through an election. */
    struct eski_election_progress answers;
};
