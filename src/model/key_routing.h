/* SPDX-License-Identifier: Apache-2.0 */
/* Samples whether a batch's keys are in the partition that the topic's partitioner gives them, and
 * infers a producer's hash function from the partitions of its keys. */
#pragma once

#include "model/partitioner.h"

/* The producer names of `esk topic erase` begin with this. Its tombstones go wherever their keys
 * were found, so they show nothing about how HTTP clients route keys. */
#define ESK_ERASURE_PRODUCER_PREFIX "esk-erase-"

enum esk_key_routing {
    ESK_KEYS_NOT_SAMPLED, /* The records have no keys, or the topic has one partition. */
    ESK_KEYS_BY_PARTITIONER,
    ESK_KEYS_ELSEWHERE,
};

/* Examines the first few of a batch's `record_count` uncompressed records. Any thread may call it.
 */
enum esk_key_routing esk_key_routing_sample(struct esk_slice records, int32_t record_count,
                                            enum esk_partitioner partitioner, uint32_t partition,
                                            uint32_t partition_count);

/* A partitioner is inferred from this many distinct keys, or from twice as many once a key has
 * contradicted the earlier ones. With two partitions, a producer that hashes in its own way passes
 * the first test by a chance of three in a million. */
#define ESK_INFERENCE_KEYS 20

struct esk_key_evidence {
    uint32_t fingerprints[2 * ESK_INFERENCE_KEYS]; /* Of distinct keys. */
    uint8_t count;
    uint8_t ruled_out; /* A bit for each partitioner that would put one of the keys elsewhere. */
    bool was_contradicted;
};

/* Fills the zeroed `evidence` from a batch's uncompressed records. Any thread may call it. */
void esk_key_evidence_collect(struct esk_slice records, int32_t record_count, uint32_t partition,
                              uint32_t partition_count, struct esk_key_evidence *evidence);
/* Adds a batch's evidence to a topic's. Returns whether that now shows *partitioner. */
bool esk_key_evidence_add(struct esk_key_evidence *topic, const struct esk_key_evidence *batch,
                          enum esk_partitioner *partitioner);
