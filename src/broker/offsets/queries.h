/* SPDX-License-Identifier: Apache-2.0 */
/* Queries offsets in many partitions at once: the log start and end, and offsets by timestamp or by
 * leader epoch. trim.h advances log starts with them. The operation follows the conventions of
 * broker.h. The calling protocol server is responsible for authorization. */
#pragma once

#include "base/error.h"
#include "base/memory.h"
#include "model/offset_gaps.h"

struct esk_backlog;
struct esk_broker_shard;
struct esk_rpc;

enum esk_offset_kind : uint8_t {
    ESK_OFFSET_START,
    /* The log end. If the client holds an offset, `value` names it. Bounds that end below `value`
     * are confirmed first (model/offset_range.h). */
    ESK_OFFSET_END,
    ESK_OFFSET_TIME,         /* The first record whose timestamp is at least `value`. */
    ESK_OFFSET_LARGEST_TIME, /* The first record with the largest timestamp. */
    ESK_OFFSET_EPOCH_END,    /* The end of leader epoch `value`; see partition/search.h. */
    /* Durably deletes the records before offset `value`, and returns the new log start. Fails with
     * ESK_ERR_OUT_OF_RANGE, or with ESK_ERR_POLICY if the topic's cleanup policy is only "compact".
     */
    ESK_OFFSET_TRIM,
    ESK_OFFSET_PRODUCERS,   /* Like ESK_OFFSET_END, and also returns the producer states. */
    ESK_OFFSET_LOCAL_START, /* The first record on the leader's disk. */
    ESK_OFFSET_REMOTE_LAST, /* The last record in tiered storage; not found if there is none. */
    /* The offset after the last record in tiered storage; not found if there is none. */
    ESK_OFFSET_REMOTE_END,
    /* Like ESK_OFFSET_END, and also returns the backlog from offset `value` on. */
    ESK_OFFSET_BACKLOG,
    /* An offset from which no batch has a delayed job. */
    ESK_OFFSET_UNDELAYED,
};

/* The part of a query that only trim.c uses. */
struct esk_trim_step {
    /* The query belongs to a trim, so a leader that full disks keep from committing may serve it.
     * ESK_OFFSET_END and ESK_OFFSET_TIME then find the end of the trim's extent, which may lie
     * above the high watermark (partition/trim.h). */
    bool is_used;
    bool is_done;      /* The query is skipped, and keeps its result. */
    uint64_t topic_id; /* Set by the first query. A re-created topic fails the later ones. */
    int32_t epoch;     /* If not 0, ESK_OFFSET_TRIM keeps the records of later leader epochs. */
    uint32_t blocking_node; /* Output: a voter without room for which the leader waits, or 0. */
};

struct esk_offset_query {
    struct esk_slice topic; /* Borrowed only during the starting call. */
    uint32_t partition;
    enum esk_offset_kind kind;
    int64_t value;
    /* If set, the query fails with ESK_ERR_EPOCH_FENCED or ESK_ERR_EPOCH_UNKNOWN unless
     * current_epoch is the leader's epoch or -1. */
    bool checks_epoch;
    int32_t current_epoch;
    bool is_local;    /* This node's replica answers at once, even if it does not lead. */
    enum esk_err err; /* Input and output. A query that already has an error is skipped. */
    struct esk_trim_step trim;
    /* Outputs: */
    bool is_found;
    uint64_t offset; /* The offset that was found or, if none was, the partition's end offset. */
    int64_t timestamp_ms; /* The timestamp of a record that was found by time, or else -1. */
    /* The epoch of a search's result, or the current epoch for other queries. */
    int32_t leader_epoch;
    uint64_t start_offset, stable_offset, high_watermark;
    struct esk_offset_gaps gaps;
    /* An array of struct esk_producer_state_view, which the caller frees. */
    struct esk_buffer producers;
    /* The caller frees it with free().
     */
    struct esk_backlog *backlog;
    bool keeps_jobs;               /* The topic's retention by age stops at unfinished jobs. */
    const struct esk_error *cause; /* Internal: the details of ESK_ERR_COLD_STORAGE. */
    uint64_t group_id;             /* The partition's Raft group. */
};

struct esk_offset_queries {
    struct esk_offset_query *items;
    size_t count;
    void (*done)(struct esk_offset_queries *queries);
    /* For a partition that another node leads, fail with ESK_ERR_NOT_LEADER instead of
     * forwarding. */
    bool no_forwarding;
    bool finds_offsets_view; /* Queries may name offsets_view.h's topic. Needs no_forwarding. */
    /* Internal: the first tiered-storage error, which is reported for all such failures. */
    struct esk_error remote_error;
};
void esk_broker_query_offsets(struct esk_broker_shard *shard, struct esk_offset_queries *queries);

/* Fills in `error` for a failed query and returns the error code. The query's topic name must still
 * be valid. */
enum esk_err esk_offset_query_explain(const struct esk_broker_shard *shard,
                                      const struct esk_offset_query *query,
                                      struct esk_error *error);

/* Encodes or decodes a partition's gaps as the last field of a response. An empty list is left out.
 */
void esk_rpc_serde_gaps(struct esk_serde *serde, struct esk_offset_gaps *gaps);

extern const struct esk_rpc_kind esk_offsets_rpc;
