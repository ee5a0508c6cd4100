/* SPDX-License-Identifier: Apache-2.0 */
/* The state of the ES01 server: shards, clients, requests and merges. es01_private.h explains these
 * terms. */
#pragma once

#include "base/list.h"
#include "broker/access/refusals.h"
#include "broker/consume/walk.h"
#include "broker/core/memory.h"
#include "broker/produce/produce.h"
#include "server/connection/addresses.h"
#include "server/es01/es01.h"
#include "wire/es01/consume.h"
#include "wire/es01/gzip.h"
#include "wire/es01/headers.h"

/* A frame up to this size stays in the connection's input until it is complete. A larger frame is
 * collected in a request. */
#define ESKI_ES01_SMALL_BYTES 4096
/* A larger frame is read only after memory is reserved for it. Reservations are granted in
 * order. */
#define ESKI_ES01_UNRESERVED_BYTES_MAX (64 * 1024)
/* A larger produce frame is not merged with other frames, because it would gain nothing. */
#define ESKI_ES01_MERGED_FRAME_BYTES_MAX (16 * 1024)
#define ESKI_ES01_MERGE_BYTES_MAX (256 * 1024)
/* The most records in a merge of frames. All are answered in one loop iteration (0.2 ms). */
#define ESKI_ES01_MERGE_RECORDS_MAX 2048
#define ESKI_ES01_MERGES_MAX 8 /* The most merges that collect frames at once in one shard. */
/* The most bytes that the loop itself inflates or deflates for one frame (about 0.1 ms each).
 * Larger payloads go to the helper thread. */
#define ESKI_ES01_INFLATE_BYTES_MAX (36 * 1024)
#define ESKI_ES01_DEFLATE_BYTES_MAX (4 * 1024)
/* A produce with more records is parsed on the helper thread. */
#define ESKI_ES01_LOOP_RECORDS_MAX 4096
#define ESKI_ES01_FRAMES_PER_ITERATION 64 /* The most taken from one connection. */

#define ESKI_ES01_CALL_COUNT 24 /* The rows of eski_es01_calls. */

enum eski_es01_state {
    ESKI_ES01_COLLECTING, /* The frame is incomplete. */
    ESKI_ES01_RESERVING,  /* The frame waits for its memory reservation. */
    ESKI_ES01_PREPARING,  /* The helper thread inflates or parses the payload. */
    ESKI_ES01_WAITING,    /* Waits for an earlier produce to the same topic, or for read budget. */
    ESKI_ES01_RUNNING,    /* The broker is executing the request. */
    ESKI_ES01_ENCODING,   /* The helper thread compresses the response. */
    ESKI_ES01_ANSWERING,
};

enum eski_es01_answer {
    ESKI_ES01_ANSWER_BYTES,   /* The payload is request->text. */
    ESKI_ES01_ANSWER_RESULTS, /* The payload is the results of a produce. */
    ESKI_ES01_ANSWER_RECORDS, /* The payload is the records of a consume. */
};

struct eski_es01_request {
    struct eski_es01_request *next; /* In the shard's pool. */
    struct esk_link link;           /* In one of the client's lists. */
    struct eski_es01_shard *shard;
    struct eski_es01_client *client;
    struct esk_mail mail;
    uint32_t id;
    enum esk_es01_opcode opcode;
    enum eski_es01_state state;
    bool is_queued;     /* The request is in client->produces. */
    bool is_authorised; /* The early check of the incomplete frame's topic is done. */
    uint64_t started_ns;
    struct esk_memory_reservation reservation; /* For `body`. */
    uint64_t charged_bytes; /* Memory charged to the budget in addition to the reservation. */
    uint8_t topic[ESK_TOPIC_NAME_BYTES_MAX];
    uint32_t topic_bytes;

    /* The following members hold the client's frame. */
    uint32_t payload_bytes;      /* The size on the wire. */
    struct esk_buffer body;      /* The payload bytes received so far. */
    struct esk_buffer plain;     /* The inflated payload; unused without gzip. */
    struct esk_slice compressed; /* The part of `body` that is not inflated yet. */
    struct esk_es01_inflater *inflater;
    /* The helper's result; before the helper runs, the result of opening the produce. */
    enum esk_err result;
    bool is_malformed; /* The error closes the connection. */
    struct esk_error error;

    /* The following members hold the response. */
    enum eski_es01_answer answer;
    enum esk_es01_opcode answer_opcode;
    bool is_compressed; /* The payload is sent unchanged, without further compression. */
    bool is_head_sent;
    bool has_borrowed_output; /* The output queue refers to the consume's memory. */
    uint64_t answer_bytes;    /* The size of the payload. */
    uint64_t written_bytes;   /* The payload bytes written so far. */
    /* For ESKI_ES01_ANSWER_RESULTS: the unwritten rest of a run of one partition's results. */
    struct esk_produce_run run;
    struct esk_buffer text; /* The payload for ESKI_ES01_ANSWER_BYTES. */
    struct esk_es01_fetched fetched;
    uint64_t record_bytes; /* The size of the fetched records, as quotas count it. */
    struct esk_consume_walk walk;
    bool has_record; /* The consumed record that is being encoded is not completely written. */
    /* The bytes of that record written so far. For a write, the number of results. */
    size_t record_position;
    uint64_t read_bytes;    /* This request's share of client->read_bytes. */
    uint32_t wait_ms;       /* How long a fetch may wait for records; 0 once it has waited. */
    bool shows_nulls;       /* The fetch has the flag ESK_ES01_NULLS. */
    struct esk_arena arena; /* The record array of a write, or the items of a query. */
    struct esk_reservation read_memory; /* Covers the jobs of a take in `text`. */

    union {
        struct esk_produce produce;
        struct esk_consume consume;
    };
};

/* One broker produce made of many frames, in arrival order, from clients with the same API key. */
struct eski_es01_merge {
    struct eski_es01_merge *next; /* In the shard's pool. */
    struct esk_link link;         /* In shard->merges while the merge is open. */
    struct eski_es01_shard *shard;
    struct esk_produce produce;
    struct esk_caller caller; /* Retained while the merge is in use. */
    uint8_t topic[ESK_TOPIC_NAME_BYTES_MAX];
    uint32_t partition_count;
    bool may_adopt;         /* The topic may still adopt a partitioner. */
    uint64_t charged_bytes; /* Memory charged to the budget. */
    uint64_t used_bytes;    /* The part of charged_bytes that frames have used. */
    uint32_t frame_count;
    uint32_t frame_capacity;
    struct eski_es01_merged {
        struct eski_es01_client *client; /* nullptr once the frame is answered. */
        uint32_t id;
        uint32_t record_count;
        uint32_t bytes;
        uint64_t started_ns;
    } *frames;
    uint32_t record_count;
    uint32_t data_bytes; /* The total wire size of the frames' records. */
};

struct eski_es01_client {
    struct eski_es01_shard *shard;
    struct esk_connection *connection;
    struct esk_peer peer;
    bool is_counted; /* The connection counts towards its address's limit (es01->addresses). */
    bool is_handshake_done;
    bool gzip;
    bool is_ending; /* Reading has stopped; the connection closes after the last response. */
    bool is_closed;
    bool is_serving;    /* `serve` is running, so a response need not wake the connection. */
    uint32_t in_flight; /* The number of live requests and unanswered merged frames. */
    /* The sum of bytes_max over the consumes that are reading or hold records. */
    uint64_t read_bytes;
    uint64_t skip_bytes;       /* Input still to discard, of a frame that was already answered. */
    uint64_t partial_since_ns; /* When the incomplete frame began; 0 if there is none. */
    uint64_t partial_bytes;    /* The payload size of the incomplete frame. */
    struct eski_es01_request
        *incoming; /* The request whose frame is being collected, or nullptr. */
    /* Produces that wait, or that later produces must wait for, in order. */
    struct esk_link produces;
    struct esk_link consumes; /* Consumes that wait until read_bytes has fallen enough. */
    struct esk_link reads;    /* Consumes that the broker is executing. */
    struct esk_link waits;    /* Requests that wait for records (wait_private.h). */
    struct esk_link answers;  /* Responses to write, in order. The first may be partly written. */
    struct esk_caller caller; /* Set by a successful handshake. */
    struct eski_es01_access *access; /* See authorize.c; nullptr at first. */
    /* What the error that is reported next concerns, where its request does not say so. The names
     * are borrowed until that report, which zeroes the struct. */
    struct eski_es01_subject {
        struct esk_slice topic, group;
        uint32_t record_count;
    } subject;
};

struct eski_es01_shard {
    struct esk_es01 *es01;
    struct esk_broker_shard *broker;
    struct esk_loop *loop;
    uint32_t number;
    uint64_t record_bytes_max;
    struct eski_es01_request *pool;
    uint32_t pool_count;
    struct esk_link merges; /* The open merges, oldest first. */
    uint32_t merge_count;
    struct eski_es01_merge *merge_pool;
    uint32_t merge_pool_count;
    /* A decaying maximum of recent merge sizes, used to size the next merge. */
    uint32_t merged_bytes;
    struct esk_mail flush; /* Posted to this shard to submit the open merges. */
    bool is_flush_posted;
    struct esk_es01_inflater *inflater; /* nullptr after a request took it; created on demand. */
    struct esk_es01_deflater *deflater;
    struct esk_buffer inflated; /* Scratch space for an inflated payload. */
    struct esk_buffer encoded;  /* Scratch space for an encoded response. */
    struct esk_buffer deflated; /* Scratch space for a compressed response. */
    struct esk_metrics *metrics;
    struct esk_counter requests[ESKI_ES01_CALL_COUNT];
    struct esk_counter errors[ESKI_ES01_CALL_COUNT];
    struct esk_histogram durations[ESKI_ES01_CALL_COUNT];
    struct esk_counter connections;
    struct esk_counter handshakes_done;
    struct esk_counter handshakes_failed;
    struct esk_refusals refusals;
    /* When a refusal for the per-address connection limit was last logged. */
    uint64_t refusal_logged_ns;
};

struct esk_es01 {
    struct esk_es01_options options;
    struct esk_protocol_server protocol;
    struct esk_addresses *addresses;
    struct eski_es01_shard *shards;
};
