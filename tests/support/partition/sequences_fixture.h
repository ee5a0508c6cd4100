/* SPDX-License-Identifier: Apache-2.0 */
/* Test helpers that produce records with sequence numbers. */
#pragma once

#include "support/partition/shard_fixture.h"

#include "partition/log/log.h"

#include <stdlib.h>

#define ITEMS_MAX 400

/* One produce request for one partition, handled as the broker handles it. */
struct produce {
    struct esk_sequences sequences;
    struct esk_sequence items[ITEMS_MAX];
    struct esk_submit submit;
    enum esk_sequence_verdict verdict;
    unsigned taken, done;
    enum esk_err err;
};

/* Returns a record value that identifies the producer and the sequence. */
uint64_t value_of(uint64_t producer, int64_t sequence);

void on_taken(struct esk_sequences *sequences, enum esk_err err);

/* Starts a produce request with one record for each sequence number. */
void begin(struct world *world, unsigned partition, struct produce *produce, uint64_t producer,
           const int64_t *sequences, uint32_t count);

/* Returns the offset that an item of a completed request was given. */
uint64_t offset_of(const struct produce *produce, uint32_t item);

/* Produces one record and returns the validation result, along with *duplicate and *offset. */
enum esk_sequence_verdict one(struct world *world, uint64_t producer, int64_t sequence,
                              bool *duplicate, uint64_t *offset);

void expect_new(struct world *world, uint64_t producer, int64_t sequence, uint64_t at);

void expect_duplicate(struct world *world, uint64_t producer, int64_t sequence, uint64_t at);

void expect_verdict(struct world *world, uint64_t producer, int64_t sequence,
                    enum esk_sequence_verdict verdict);

int setup_world(void **state);

int teardown_world(void **state);
