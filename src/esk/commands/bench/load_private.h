/* SPDX-License-Identifier: Apache-2.0 */
/* The state of one load generator thread and its connections. */
#pragma once

#include "esk/commands/bench/load.h"

struct eski_load_connection {
    struct esk_http_stream stream;
    uint32_t variant;       /* Selects the next produce request, or the partition to consume. */
    bool is_busy;           /* A request is in flight. */
    struct esk_slice out;   /* The unsent part of the request. */
    uint64_t due_ns;        /* When the request was sent, or was due in an open loop. */
    uint64_t offset;        /* For consume: the next offset. */
    struct esk_buffer text; /* For consume: the request. */
    struct esk_pipeline *pipeline; /* ES01 only */
    bool has_news; /* ES01: requests were submitted since the pipeline was last processed. */
    struct esk_http_answer answer;
};

/* ES01: one of a connection's in-flight requests, which is reused for each submit. */
struct eski_load_request {
    struct eski_load_thread *thread;
    struct eski_load_connection *connection;
    uint32_t variant; /* As in struct eski_load_connection. */
    uint64_t due_ns;
    uint64_t offset;
};

struct eski_load_thread {
    struct esk_load *load;
    uint32_t index;
    uint64_t start_ns;   /* When the run's first request is due. */
    uint64_t measure_ns; /* When measuring begins. */
    uint64_t end_ns;     /* When measuring ends; no later request is sent. */
    uint64_t last_ns;    /* When the last measured response arrived. */
    uint64_t quota;      /* This thread's number of requests; UINT64_MAX for a timed run. */
    uint64_t issued;
    uint32_t busy; /* The number of requests in flight. */
    struct eski_load_connection *connections;
    uint32_t connection_count;
    uint32_t *idle; /* A ring of the indexes of idle connections (ES01: of idle requests). */
    uint32_t idle_first;
    uint32_t idle_count;
    struct eski_load_request *requests; /* ES01 only */
    uint32_t request_count;
    uint64_t now_ns; /* ES01: when the current processing began. */
    bool is_over;    /* ES01: further responses are ignored. */
    int epoll_fd;
    int timer_fd;
    uint64_t timer_ns; /* The timer's expiry time; 0 if unarmed. */
    uint8_t *input;    /* The receive buffer. */
    enum esk_err err;
    struct esk_error error;
    struct esk_load_result result;
};

uint64_t eski_load_now_ns(void);
/* Opens the thread's connections; afterwards they are all idle. */
enum esk_err eski_load_open(struct eski_load_thread *thread);
void eski_load_close(struct eski_load_thread *thread);
/* Runs the thread's load until every request has a response or the timeout has passed. */
void eski_load_loop(struct eski_load_thread *thread);
/* Prepares and sends the connection's next request. */
void eski_load_send(struct eski_load_thread *thread, struct eski_load_connection *connection,
                    uint64_t due_ns);
/* Handles an epoll event on the connection. */
void eski_load_ready(struct eski_load_thread *thread, struct eski_load_connection *connection);

/* Returns when the thread's next request is due, or 0 in a closed loop. The threads share the
 * schedule round-robin. */
uint64_t eski_load_due_ns(const struct eski_load_thread *thread);
/* Returns whether a request that is due at due_ns should still be sent. */
static inline bool eski_load_has_more(const struct eski_load_thread *thread, uint64_t due_ns) {
    return thread->issued < thread->quota && due_ns < thread->end_ns && thread->err == ESK_OK;
}
enum esk_err eski_load_open_epoll(struct eski_load_thread *thread);
void eski_load_set_timer(struct eski_load_thread *thread, uint64_t at_ns);
/* Counts the requests that are still in flight, or were due but never sent, as errors. */
void eski_load_count_unanswered(struct eski_load_thread *thread);
bool eski_load_is_too_late(const struct eski_load_thread *thread);
void eski_load_count(struct eski_load_thread *thread, uint64_t due_ns, uint64_t now_ns,
                     uint64_t records, uint64_t bytes);
void eski_load_count_error(struct eski_load_thread *thread, const char *text, int size);

/* load_binary.c: the equivalent functions for ES01. */
enum esk_err eski_load_binary_open(struct eski_load_thread *thread);
void eski_load_binary_close(struct eski_load_thread *thread);
void eski_load_binary_loop(struct eski_load_thread *thread);
