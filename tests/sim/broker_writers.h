/* SPDX-License-Identifier: Apache-2.0 */
/* Simulates Esker's named idempotent producers, here called writers. A writer uses one topic at a
 * time and sends its records in order. It resends failed and unanswered requests, also after
 * restarts, and sometimes acknowledged ones. Whenever the broker is killed, each record must be in
 * the log once, and every response must name the same offset.
 *
 * Some writers send large requests one at a time, repeat each, and sometimes append more records to
 * the repeat. Other producer ids are removed and used again. */
#pragma once

#include "broker_model.h"

#define WRITERS 2
#define WRITER_QUEUE_MAX 24 /* The most requests that a writer keeps for resending. */
#define WRITER_PENDING 12   /* A writer waits when this many are unacknowledged. */

/* A request and its sequences. Its outcome is kept in the model. */
struct writer_request {
    struct model_request *request;
    uint64_t sequences[MODEL_LARGE];
    bool sent; /* It was sent to this process, and no error followed. */
    unsigned in_flight;
};

struct idempotent_writer {
    struct model_topic *topic;
    unsigned number; /* Part of the producer id, which changes with each topic. */
    /* The writer sends large requests; its queue holds only the parts of the last produce. */
    bool large;
    uint64_t next[MODEL_PARTITIONS];
    struct writer_request queue[WRITER_QUEUE_MAX]; /* In order of sending. */
    size_t count;
    bool begun[MODEL_PARTITIONS]; /* A record was acknowledged, so the broker now detects gaps. */
    bool failed; /* A request failed, so later requests may be refused and are sent again. */
    /* Some error was not a sequence error. It may arrive after the sequence errors that it
     * caused. */
    bool explained;
    char text[SIM_TEXT_BYTES]; /* The text of the last error. */
    unsigned in_flight;        /* The number of produces in flight. */
    const void *held;          /* A produce that must finish before another is sent, or nullptr. */
};

struct broker_sim;
struct sim_client;

/* Performs one action of the writer. */
void writer_step(struct sim_client *client, struct idempotent_writer *writer);
/* Forgets the requests in flight when the broker process has ended. */
void writers_on_broker_exit(struct idempotent_writer *writers);
