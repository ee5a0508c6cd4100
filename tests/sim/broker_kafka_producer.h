/* SPDX-License-Identifier: Apache-2.0 */
/* Simulates an idempotent Kafka producer. It writes to one partition at a time with up to five
 * batches in flight, and resends batches, acknowledged or not, also after restarts. Each batch must
 * be in the log once, and every response must name the same offset. The client also trims and
 * searches logs. */
#pragma once

#include "broker_model.h"

#define KAFKA_PRODUCER_BATCHES 5

struct kafka_producer {
    struct model_topic *topic;
    uint32_t partition;
    uint64_t id; /* The last producer id that was allocated; 0 if there is none yet. */
    int16_t epoch;
    int32_t next_sequence;
    struct kafka_producer_batch {
        struct model_request *request;
        int32_t sequence;
    } queue[KAFKA_PRODUCER_BATCHES]; /* The latest batches, in order. */
    size_t count;
    size_t sent; /* The number of those batches sent since the last error or restart. */
    /* A batch was acknowledged. Until then, the broker would accept a later batch as the first. */
    bool begun;
};

struct sim_client;
/* Performs one client action. */
void kafka_producer_step(struct sim_client *client);
