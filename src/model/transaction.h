/* SPDX-License-Identifier: Apache-2.0 */
/* The data that a transaction coordinator sends to the partitions of a transaction.
 *
 * The coordinator gives each of a producer's transactions a serial number. Every write carries that
 * serial, and so does the marker that ends the transaction in a partition. A partition accepts
 * neither a write nor a marker for a serial that has already ended there. A late write therefore
 * cannot open a transaction that is never ended, and a late or repeated marker cannot end the next
 * transaction. */
#pragma once

#include "base/memory.h"

/* Proof that the coordinator has added a partition to a transaction and will send it a marker. */
struct esk_verification_guard {
    uint64_t serial; /* The transaction's serial, counted from 1; 0 if there is no transaction. */
    /* The transaction has its own producer epoch (KIP-890), so its sequence numbers begin at 0. */
    bool has_own_epoch;
};

/* The producer id of the marker with which a fetch takes a client across a gap. No producer has
 * this id, so the marker ends no transaction. */
#define ESK_GAP_PRODUCER_ID INT64_MAX

struct esk_marker {
    uint64_t producer_id;
    uint64_t serial;
    int16_t epoch;
    bool commits;
};

/* Builds Kafka's control batch for the marker. The caller owns the block. */
struct esk_block *esk_marker_batch(const struct esk_marker *marker, int64_t timestamp_ms);
/* Writes the transaction's serial into the marker's coordinator epoch field, which clients ignore.
 * A recovery can then determine which transaction an old marker has ended. */
void esk_marker_batch_set_serial(struct esk_block *batch, uint64_t serial);
/* Returns whether a complete batch from esk_marker_batch is a commit marker. */
bool esk_marker_batch_commits(struct esk_slice batch);
/* Returns the serial, modulo 2^31, of the transaction that the marker ends, or 0 if the marker has
 * no serial. */
uint32_t esk_marker_batch_serial(struct esk_slice batch);
