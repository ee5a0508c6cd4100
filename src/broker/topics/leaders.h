/* SPDX-License-Identifier: Apache-2.0 */
/* What only a group's leader knows or can do. Operations as in broker.h. */
#ifndef ESK_BROKER_TOPICS_LEADERS_H
#define ESK_BROKER_TOPICS_LEADERS_H

#include "broker/shards/ask.h"
#include "partition/replicas.h"

/* For esk_broker_ask, of the kind esk_quorum_ask: how far the group's replicas have come. */
struct esk_quorum {
    struct esk_ask ask;
    /* out */
    uint32_t leader;
    int32_t epoch;
    uint64_t commit_index;
    size_t count;
    struct esk_replica_progress replicas[ESK_REPLICAS_MAX];
};
extern const struct esk_ask_kind esk_quorum_ask;

/* A bare ask: the leader hands over to the preferred replica. ESK_OK: that one leads. */
extern const struct esk_ask_kind esk_election_ask;

#endif
