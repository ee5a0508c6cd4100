/* SPDX-License-Identifier: Apache-2.0 */
/* Determines the partitions of a Fetch: those in the request and, with a fetch session (KIP-227),
 * those from earlier requests. A connection has at most one session, which ends with the
 * connection. A client that reconnects gets FETCH_SESSION_ID_NOT_FOUND and starts a new session. */
#pragma once

#include "base/map.h"
#include "server/kafka/protocol/call.h"

struct eski_fetch_entry {
    struct esk_slice name; /* The topic's name; later versions use `id` instead. */
    struct esk_kafka_uuid id;
    int32_t partition;
    int32_t leader_epoch;
    int32_t bytes_max;
    bool is_forgotten; /* The current request removes the partition from the session. */
    uint32_t row;      /* The entry's index among the items of its fetch. */
    int64_t offset;
    /* The high watermark that was last sent to the client; -1 if nothing or an error was sent. */
    int64_t sent_high_watermark;
    int64_t sent_start_offset;
};

/* What a session remembers of its last Fetch. */
struct eski_fetch_progress {
    bool is_caught_up;
    struct eski_fetch *kept; /* The last fetch, if it still watches its partitions; or nullptr. */
};

/* Frees a fetch that a session has kept. Does nothing for nullptr. */
void eski_fetch_discard(struct eski_fetch *fetch);

struct eski_fetch_list {
    /* In serving order, which the caller may change. A linked list would be slower to walk, because
     * each cache miss would have to wait for the previous one. */
    struct eski_fetch_entry **entries;
    size_t count;
    int32_t session_id;  /* 0 if there is no session. */
    bool is_incremental; /* Unchanged partitions are omitted from the response. */
    /* The request neither adds nor removes partitions. It updates the entries in `updated`. */
    bool has_same_partitions;
    struct eski_fetch_entry **updated;
    size_t updated_count;
    struct eski_fetch_progress *progress; /* The session's, or nullptr. */
};

/* Fills `list`, which stays valid until the call ends. Returns NONE, or a fetch session error for
 * the whole request. */
int16_t eski_fetch_list_of(struct esk_kafka_call *call, struct eski_fetch_list *list);
