/* SPDX-License-Identifier: Apache-2.0 */
/* Assigns sequence numbers to idempotent produces: one counter per topic and partition, under a
 * random producer id. It has a single owner and does no I/O except to get random bytes.
 *
 * A broker accepts any first sequence from a producer that is new to a partition. Nothing may
 * therefore be sent to a partition after sequence 0 until that is acknowledged: if the first
 * request were rejected, a later request would be written ahead of it. */
#pragma once

#include "base/bytes.h"

#define ESKI_PRODUCER_ID_BYTES 34 /* "c-" and 32 hexadecimal digits */

struct eski_sequence_counter {
    uint64_t next;         /* the next record's sequence */
    uint64_t acknowledged; /* The broker has acknowledged all sequences below this one. */
    uint32_t opener;       /* The id of the request that has sequence 0. */
};

struct eski_topic {
    struct eski_topic *next;
    char *name;                             /* owned */
    struct eski_sequence_counter *counters; /* by partition; owned */
    uint32_t count;
    /* The number of counters whose sequence 0 is assigned but not yet acknowledged. */
    uint32_t opening;
};

struct eski_sequencer {
    char id[ESKI_PRODUCER_ID_BYTES + 1];
    struct eski_topic *topics; /* most recently used first */
};

void eski_sequencer_init(struct eski_sequencer *sequencer); /* Generates a random producer id. */
void eski_sequencer_fini(struct eski_sequencer *sequencer);
/* Generates a new producer id and resets all counters to 0. */
void eski_sequencer_renew(struct eski_sequencer *sequencer);
/* Rewinds each counter to its first unacknowledged sequence. */
void eski_sequencer_rewind(struct eski_sequencer *sequencer);

struct eski_topic *eski_sequencer_topic(struct eski_sequencer *sequencer, struct esk_slice name);
/* Returns the partition's counter, creating it if needed. `partition` must be below
 * ESK_TOPIC_PARTITIONS_MAX. */
struct eski_sequence_counter *eski_topic_counter(struct eski_topic *topic, uint32_t partition);

/* Counts one more record of the partition as acknowledged by the broker. Returns false if no record
 * was awaiting an acknowledgement. */
bool eski_topic_acknowledge(struct eski_topic *topic, uint32_t partition);
/* Returns whether the produce in `frame` may be sent, which is when none of its partitions has an
 * unacknowledged sequence 0 in another request. */
bool eski_topic_may_send(const struct eski_topic *topic, const uint8_t *frame, size_t frame_size);

/* Writes the producer id and the next sequences into a produce frame. The frame must include its
 * header, be uncompressed, and already hold an id of the same length. */
void eski_sequencer_assign(struct eski_sequencer *sequencer, struct eski_topic *topic,
                           uint8_t *frame, size_t frame_size);
