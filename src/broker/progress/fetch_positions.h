/* SPDX-License-Identifier: Apache-2.0 */
/* Where each Kafka connection reads in each partition. A Fetch names no group, so the diagnosis of
 * a group looks for the connections that have the client id and the host of one of its members.
 *
 * A small cache keeps positions of closed connections that got records. Once a shard's budget is
 * used up, further positions stay unknown. All functions run in the shard's loop, and none can
 * fail. */
#pragma once

#include "broker/rpc/rpc.h"

struct esk_fetch_position {
    uint64_t reader;                     /* The connection's esk_client_key. */
    uint64_t group_id;                   /* The partition's Raft group. */
    uint64_t first_offset, asked_offset; /* Where the first and the last Fetch began. */
    uint64_t next_offset;                /* The offset after the last batch that was sent. */
    bool began_at_end; /* The first Fetch skipped records, and began at the end of the log. */
    /* Unless it is 0, this many connections in a row got records from first_offset on, and closed.
     * served_ms is then that of the first, and all else is that of the last. */
    uint32_t ended_count;
    /* The client has gone back to repeated_offset this many times in a row. */
    uint32_t repeat_count;
    uint64_t repeated_offset;
    /* The first Fetch, the first that got records, the last one, and the last that went back. A
     * connection keeps monotonic times, and a listing turns them into ages. */
    uint64_t opened_ms, served_ms, asked_ms, repeated_ms;
};

struct esk_fetch_reader;
/* One partition of a Fetch response. */
struct esk_fetch_note {
    uint64_t group_id;
    uint64_t asked_offset, next_offset; /* They are equal if no batch was sent. */
    uint64_t start_offset, stable_offset;
    bool is_refused; /* The client got an error, or was sent to another replica. */
};

struct esk_fetch_reader *esk_fetch_reader_create(struct esk_broker_shard *shard, uint64_t key);
void esk_fetch_reader_destroy(struct esk_fetch_reader *reader); /* Accepts nullptr. */
/* Begins the notes of one response. Returns whether partitions without records should be noted too,
 * which is due a few times a second, and only if the Fetch has examined all its partitions. */
bool esk_fetch_reader_begin(struct esk_fetch_reader *reader, bool has_all_partitions);
void esk_fetch_reader_note(struct esk_fetch_reader *reader, const struct esk_fetch_note *note);
/* Notes that ListOffsets gave this offset as the end, which may have moved on by the first Fetch.
 */
void esk_fetch_reader_note_end(struct esk_fetch_reader *reader, uint64_t group_id, uint64_t offset);

struct esk_fetch_listing {
    struct esk_buffer readers; /* The keys to look for, as an array of uint64_t. */
    void (*done)(struct esk_fetch_listing *listing);
    /* Output: an array of struct esk_fetch_position. The caller frees both buffers. */
    struct esk_buffer positions;
};
/* Asks all shards of the live nodes. This is an
 * operation as described in broker.h. It leaves out a node that does not respond. */
void esk_broker_list_fetches(struct esk_broker_shard *shard, struct esk_fetch_listing *listing);

extern const struct esk_rpc_kind esk_fetches_rpc;
