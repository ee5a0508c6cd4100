/* SPDX-License-Identifier: Apache-2.0 */
/* Learns a transaction's outcome from its marker in this node's replica of a record partition. The
 * functions run in the loop of the partition's shard. An unreadable batch counts as no marker. */
#pragma once

#include "broker/core/shards.h"
#include "model/participants.h"
#include "partition/read.h"

/* These values are sent between nodes. Where sources disagree, the higher value holds: a marker may
 * abort a transaction for lack of knowledge, but only its coordinator's decision commits it. */
enum esk_marker_outcome { ESK_MARKER_UNKNOWN, ESK_MARKER_ABORTS, ESK_MARKER_COMMITS };

/* The caller zeroes the struct, sets the members up to `done`, and keeps it until then. */
struct esk_marker_search {
    struct esk_broker_shard *shard;
    uint64_t group_id;
    uint64_t producer_id, serial;
    uint64_t bytes_max; /* A search gives up after reading this much; 0 means never. */
    void (*done)(struct esk_marker_search *search); /* Never runs inside the starting call. */
    enum esk_marker_outcome outcome;                /* Output. */
    bool is_interrupted; /* Output: the partition was removed, or the broker stops. */
    /* Internal state: */
    struct esk_mail mail;
    struct esk_read read;
    uint64_t range_start, range_end; /* The offsets that are being read. */
    uint64_t read_bytes;
    bool is_last_range;
};

/* Reads the marker that the partition's state places at `offset`. */
void esk_marker_read(struct esk_marker_search *search, uint64_t offset);
/* Searches the local files for the marker, backwards from end_offset. */
void esk_marker_search(struct esk_marker_search *search, uint64_t end_offset);

/* Returns whether a partition may have expired a producer whose transaction was opened at
 * opened_ms, by the clock of another partition. */
bool esk_marker_may_be_forgotten(const struct esk_participants *participants, int64_t opened_ms);
