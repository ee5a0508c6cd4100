/* SPDX-License-Identifier: Apache-2.0 */
/* A producer of Kafka's kind in the simulation. It writes to one partition at a time with up to
 * five batches out, and sends them again, answered or not, in later lives too: each is in the log
 * once, and every answer names the same offset. Beside that it trims logs and searches them. */
#ifndef ESK_SIM_BROKER_NUMBERED_H
#define ESK_SIM_BROKER_NUMBERED_H

#include "broker_model.h"

#define BN_BATCHES 5

struct bn_producer {
    struct bm_topic *topic;
    uint32_t partition;
    uint64_t id; /* the last one that was given out; 0: none yet */
    int16_t epoch;
    int32_t next_sequence;
    struct bn_batch {
        struct bm_request *request;
        int32_t sequence;
    } line[BN_BATCHES]; /* the last ones, in order */
    size_t count;
    size_t sent; /* of them, since the last error or start */
    bool begun;  /* one was answered; before that, a later one would be taken as the first */
};

struct bc_client;
/* One action of a client. */
void bn_act(struct bc_client *client);

#endif
