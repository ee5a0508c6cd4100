/* SPDX-License-Identifier: Apache-2.0 */
/* Internals of the pipelined client. Requests are stored in reusable slots, so a request allocates
 * nothing once each slot has held a request of that size.
 *
 * A slot is free, then queued (in `requests`, in submission order), then sent, and free again when
 * its callback runs. A lost connection or a transient error returns a sent request to the queued
 * state at its old position. `unsent` is therefore always the first queued request in the list, and
 * no later request is in the sent state, except while `is_draining` is set. */
#pragma once

#include "base/list.h"
#include "client/channel.h"
#include "client/sequencer.h"
#include "wire/es01/gzip.h"
#include "wire/es01/headers.h"
#include "wire/es01/query.h"
#include <esker/groups.h>

#define ESKI_SLOTS_MAX 65536 /* The most requests in flight; the slot index has 16 bits. */
#define ESKI_FRAME_BYTES_MAX (1u << 30) /* The request size limit; brokers accept about 10 MiB. */
#define ESKI_PING_BYTES_MAX (64 * 1024)

enum eski_pipeline_state {
    ESKI_PIPELINE_DOWN,       /* Not connected; the next attempt is at attempt_ns. */
    ESKI_PIPELINE_CONNECTING, /* The TCP connect or TLS handshake is in progress. */
    ESKI_PIPELINE_HELLO,      /* The ES01 handshake is in progress. */
    ESKI_PIPELINE_UP,
    ESKI_PIPELINE_BROKEN, /* The connection was lost and reconnecting is disabled. */
};

struct eski_slot {
    struct esk_link link;
    uint32_t index;
    uint16_t generation; /* Counts the slot's reuses, so that a stale response is recognised. */
    enum esk_es01_opcode opcode;
    bool is_sent;
    bool is_sequenced; /* A produce with sequence numbers, so the broker deduplicates a retry. */
    /* The connection was lost before the response, so the broker may have executed the request. */
    bool is_uncertain;
    bool is_retried;       /* Was sent again after an attempt with an unknown outcome. */
    bool is_one_partition; /* All records go to the same partition. */
    uint32_t refusals;     /* Sequence-gap errors that no earlier failure explains. */
    uint32_t record_count; /* The records in a produce, or the record limit of a read. */
    struct eski_topic
        *topic; /* The sequence counters of an idempotent produce; otherwise nullptr. */
    struct esk_buffer frame;      /* The encoded, uncompressed request. */
    struct esk_buffer compressed; /* The frame as sent when gzip is in use. */
    uint32_t wait_ms;             /* How long the broker may wait for records before it responds. */
    uint64_t deadline_ns;
    esk_pipeline_callback *callback;
    void *context;
};

/* The id of a probe's ping. It is that of the last slot, so a pipeline with all slots sends none.
 */
#define ESKI_PROBE_REQUEST_ID UINT32_MAX

/* See pipeline_probe.c. */
struct eski_probe {
    enum { ESKI_PROBE_IDLE, ESKI_PROBE_WAITING, ESKI_PROBE_PINGING, ESKI_PROBE_GREETING } step;
    uint64_t due_ns; /* When the next step is taken, unless the probe is idle. */
    bool awaits_pong;
    size_t ping_unsent; /* The bytes of the ping that must be written before any request. */
    struct eski_greeting {
        struct eski_channel channel;
        const struct addrinfo *address;
        size_t hello_sent;
    } own, other; /* To the pipeline's server, and to the server of other_target. */
    struct eski_target other_target; /* A copy of the target that owns only its addresses. */
};

struct esk_pipeline {
    enum eski_pipeline_state state;
    struct eski_target target;
    struct eski_channel channel;
    const struct addrinfo *address; /* The address being tried. */
    struct eski_probe probe;

    /* The settings from struct esk_client_options: */
    char *key; /* The API key, owned; nullptr if none. */
    char *producer_id;
    bool wants_gzip;
    bool reconnects;
    /* For the blocking client: parsing stops after one callback, to keep that response valid. */
    bool is_single;
    uint64_t connect_timeout_ns;
    uint64_t request_timeout_ns;
    uint64_t backoff_ns_min;
    uint64_t backoff_ns_max;
    uint64_t answer_bytes_max;
    uint32_t slots_max;

    /* The descriptors and times that wake the pipeline: */
    int epoll_fd;
    int timer_fd;
    uint64_t timer_ns; /* The timer's expiry time; 0 if unarmed. */
    uint32_t events;   /* The epoll events registered for the socket; 0 if unregistered. */
    uint64_t now_ns;   /* The time at which the current call into the pipeline began. */
    /* In state DOWN, when to connect; otherwise the deadline of the connection attempt. */
    uint64_t attempt_ns;
    uint32_t attempts;         /* Connection attempts since the last successful response. */
    uint32_t servers_tried;    /* Servers that have failed in the current attempt. */
    uint64_t expiry_ns;        /* A lower bound on the deadlines of all requests. */
    bool was_in_frame;         /* A frame was on its way when the deadlines were last checked. */
    uint64_t backoff_until_ns; /* Nothing is sent before this time; 0 if not backing off. */
    bool has_hole; /* An idempotent produce has failed since sequences were last reassigned. */
    /* The server was unavailable or timed out, so another node may do better. */
    bool is_server_failing;
    uint32_t backoff_count; /* Backoffs since the last acknowledged idempotent produce. */
    uint64_t random;

    /* The requests and their slots: */
    struct eski_slot **slots; /* owned */
    uint32_t slot_count;
    struct esk_link free;
    struct esk_link requests;
    struct eski_slot *unsent; /* The first queued request; nullptr if all are sent. */
    size_t unsent_sent; /* The bytes of `unsent` that are already written to the connection. */
    uint32_t in_flight;
    uint32_t sent;
    size_t callbacks; /* The number of callbacks run in the current call. */
    bool in_callback;

    /* The state of idempotent produces: */
    bool is_idempotent;
    struct eski_sequencer sequencer;
    /* Sending is paused until all sent requests have responses; then sequences are reassigned. */
    bool is_draining;
    bool needs_new_id; /* The next reassignment of sequences must use a new producer id. */

    /* The buffers for the handshake and for responses: */
    uint8_t hello[ESK_ES01_HELLO_BYTES_MAX];
    size_t hello_size;
    size_t hello_sent;
    bool has_gzip;
    struct esk_es01_deflater *deflater;
    struct esk_es01_inflater *inflater;
    struct esk_buffer input;
    size_t input_begin;      /* The offset of the first unparsed byte in `input`. */
    struct esk_buffer plain; /* The decompressed payload of a response. */
    struct esk_client_written *written;
    size_t written_capacity;
    struct esk_client_message *messages;
    size_t messages_capacity;

    struct esk_client_error error; /* Why the last attempt failed or the connection was lost. */
    struct esk_client_error broker_error; /* An error from the broker that matches no request. */
};

static inline struct eski_slot *eski_slot_at(struct esk_link *link) {
    return ESK_CONTAINER(link, struct eski_slot, link);
}

/* Creates a pipeline in state DOWN, without connecting (pipeline.c). */
enum esk_client_code eski_pipeline_create(const struct esk_client_options *options,
                                          struct esk_pipeline **pipeline,
                                          struct esk_client_error *error);

/* Submits a query with its row_count rows (pipeline_submit.c). The callback receives the payload of
 * a well-formed reply as `echo`. */
enum esk_client_code eski_pipeline_query(struct esk_pipeline *pipeline,
                                         const struct esk_es01_query *query,
                                         const struct esk_es01_row *rows,
                                         esk_pipeline_callback *callback, void *context,
                                         struct esk_client_error *error);
static inline struct esk_slice eski_text_or_empty(const char *text) {
    return esk_slice_text(text ? text : "");
}

/* pipeline_requests.c: completion, failure and retry of requests. */
/* Frees the slot, then runs its callback. */
void eski_request_end(struct esk_pipeline *pipeline, struct eski_slot *slot,
                      const struct esk_pipeline_answer *answer);
void eski_request_fail(struct esk_pipeline *pipeline, struct eski_slot *slot,
                       enum esk_client_code code, const char *text);
void eski_requests_fail_all(struct esk_pipeline *pipeline, enum esk_client_code code,
                            const char *text);
/* Handles a lost connection: fails the sent requests that are unsafe to retry and queues the others
 * again. */
void eski_requests_lost(struct esk_pipeline *pipeline);
void eski_requests_expire(struct esk_pipeline *pipeline);
/* Handle an error response and an append's mismatch, by failing or retrying a request. */
void eski_request_refused(struct esk_pipeline *pipeline, struct eski_slot *slot,
                          enum esk_client_code code, const char *text);
void eski_request_mismatch(struct esk_pipeline *pipeline, struct eski_slot *slot, uint64_t end);
/* Resumes sending after a drain (see is_draining) if no sent request is awaiting a response. */
void eski_requests_finish_drain(struct esk_pipeline *pipeline);
/* Fills slot->compressed, unless it is already filled. For connections that use gzip. */
void eski_request_compress(struct esk_pipeline *pipeline, struct eski_slot *slot);

/* Parses the responses in `input` (pipeline_answers.c). Returns false, with pipeline->error set, if
 * the connection must be closed. */
bool eski_pipeline_take(struct esk_pipeline *pipeline);
struct esk_client_written *eski_written_grow(struct esk_pipeline *pipeline, size_t count);

/* pipeline_connect.c: connecting and disconnecting. */
void eski_pipeline_start(struct esk_pipeline *pipeline);
void eski_pipeline_connect(struct esk_pipeline *pipeline); /* Continues a connection attempt. */
/* Sends the unsent part of the hello. */
void eski_pipeline_send_hello(struct esk_pipeline *pipeline);
/* Fails a connection attempt that has timed out. */
void eski_pipeline_check_attempt(struct esk_pipeline *pipeline);
/* Disconnects from a failing server, in order to try the next, once no sent request is awaiting a
 * response. A broker that is cut off from its cluster still accepts connections. */
void eski_pipeline_leave_failing(struct esk_pipeline *pipeline);
/* Closes the connection or abandons the attempt. `error` may point to pipeline->error. */
void eski_pipeline_disconnect(struct esk_pipeline *pipeline, const struct esk_client_error *error);
/* Returns the exponential backoff, with jitter, before retry `number` (counted from 0). */
uint64_t eski_pipeline_pause_ns(struct esk_pipeline *pipeline, uint32_t number);

/* pipeline_probe.c: leaving a silent server. The first two functions may disconnect. */
void eski_probe_run(struct esk_pipeline *pipeline);
/* Writes the rest of the ping, if any. Returns whether requests may be written next. */
bool eski_probe_send_ping(struct esk_pipeline *pipeline);
/* Ends the probe, because the server has sent something or the connection has ended. */
void eski_probe_reset(struct esk_pipeline *pipeline);

/* pipeline_run.c: reading, writing and wake-ups. */
uint64_t eski_clock_ns(void);
void eski_pipeline_step(struct esk_pipeline *pipeline);
/* Blocks until the pipeline has work to do, or until until_ns at the latest. */
void eski_pipeline_sleep(struct esk_pipeline *pipeline, uint64_t until_ns);

/* Returns the client error code for a broker's error message (answer.c). Has no side effects. */
enum esk_client_code eski_code_of_error(struct esk_slice text);
