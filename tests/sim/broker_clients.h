/* SPDX-License-Identifier: Apache-2.0 */
/* The clients of a simulated broker. Each client is a timer in one shard's loop that starts
 * operations and checks their results against broker_model.h. The scanner reads everything after
 * each start. */
#pragma once

#include "broker_classic.h"
#include "broker_kafka_producer.h"
#include "broker_members.h"
#include "broker_model.h"
#include "broker_writers.h"

#define BROKER_SHARDS 3
#define BROKER_CLIENTS 8

enum sim_client_kind {
    CLIENT_PRODUCER,
    CLIENT_KAFKA_PRODUCER,
    CLIENT_CONSUMER,
    CLIENT_ADMIN,
    CLIENT_COMMITTER,
    CLIENT_MEMBER,
    CLIENT_WRITER
};

struct broker_sim;
struct sim_client {
    struct broker_sim *broker_sim;
    enum sim_client_kind kind;
    uint32_t id; /* Unique across restarts. */
    struct esk_loop *loop;
    struct esk_broker_shard *shard;
    struct esk_timer timer;
    struct esk_mail start;
    uint64_t actions; /* The number of actions left. */
    unsigned in_flight, in_flight_max;
    struct idempotent_writer *writer; /* Only for a CLIENT_WRITER. */
    struct model_topic *committing;   /* The topic of a committer's commit in flight. */
};

/* The current broker process, and the model that spans all restarts. */
struct broker_sim {
    struct sim_run *run;
    struct broker_model model;
    struct members_model members;
    struct classic_model classic;
    struct idempotent_writer writers[WRITERS];
    struct kafka_producer kafka_writer;
    bool forgetful; /* Producers expire quickly, so no client relies on their state. */
    uint32_t client_ids;
    unsigned in_flight; /* Operations without a response. */
    /* The state of the current broker process. */
    struct esk_broker_options options;
    struct esk_loop *loops[BROKER_SHARDS];
    struct esk_broker *broker;
    struct sim_client clients[BROKER_CLIENTS];
    size_t client_count;
    uint64_t delay_ns;
    bool damaged_segment;
    bool stopping, failed;
    unsigned counts[SIM_FAULT_COUNT]; /* The world's fault counts when the process began. */
    struct esk_error error;
    /* The scanner's state. */
    struct esk_mail scan_mail;
    bool scanned;
    size_t scan_name, scan_group;
    uint32_t scan_partition;
    uint64_t scan_offset, scan_start;
    bool scan_begun;
};

/* Returns whether an injected fault, a stop or a topic deletion explains this error. */
bool broker_sim_tolerates(const struct broker_sim *broker_sim, enum esk_err err,
                          const struct model_topic *topic);
unsigned broker_sim_faults(const struct broker_sim *broker_sim, bool space);

/* Starts reading every topic, partition and commit in loop 0, which sets `scanned` at the end. */
void broker_sim_scan(struct broker_sim *broker_sim);
/* Marks the records that are in the segments below `folder`, after a process has ended. Only
 * durable entries are written to segments, so the next start must have these records. */
void broker_sim_record_segments(struct broker_sim *broker_sim, const struct sim_inode *folder);
/* Posts the client's first mail to its loop. */
void sim_client_start(struct sim_client *client);

/* Checks the batches that were read, and sets *next to the offset after the last record. */
void broker_sim_check_parts(struct broker_sim *broker_sim, struct model_topic *topic,
                            const struct esk_consume *consume, uint64_t *next);
