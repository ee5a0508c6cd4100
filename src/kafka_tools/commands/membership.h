/* SPDX-License-Identifier: Apache-2.0 */
/* The membership of kafka-console-consumer in a group, with the classic protocol and the range
 * assignor, so that it can share a group with Kafka's own consumers. */
#pragma once

#include "kafka_tools/partitions.h"

struct esk_membership {
    const char *group;
    const char *topic;         /* The subscription: one topic, which is created if it may be, */
    struct esk_regex *pattern; /* or else a pattern. */
    int32_t session_timeout_ms;

    char *id; /* Owned; nullptr before the first join. */
    int32_t generation;
    int32_t partition_count; /* Of the subscribed topics, at the last join. */
};

/* Joins or rejoins the group, and returns the assigned partitions. */
struct esk_partitions esk_membership_join(struct esk_membership *member);
/* Returns false if the member must rejoin, also because its topics have changed. */
bool esk_membership_heartbeat(const struct esk_membership *member);
void esk_membership_leave(struct esk_membership *member);
