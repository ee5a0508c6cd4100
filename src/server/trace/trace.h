/* SPDX-License-Identifier: Apache-2.0 */
/* Passes copies of Kafka requests and responses from the Kafka protocol server to trace readers. A
 * reader opens a tap, which is a filtered queue, and drains it periodically. The server never waits
 * for a reader: messages beyond a tap's rate or capacity are counted and dropped. Any thread may
 * call these functions. There is one lock, which the server takes only while a tap is open. */
#pragma once

#include "base/list.h"
#include "base/memory.h"

#define ESK_TRACE_TAPS_MAX 4
#define ESK_TRACE_NAME_BYTES 256 /* Includes the NUL. */

struct esk_trace_filter {
    uint64_t tap;    /* The tap's id, which is never reused; 0 for a free slot. */
    int16_t api_key; /* -1 matches any API. */
    char client_id[ESK_TRACE_NAME_BYTES]; /* Empty matches any client. */
    char topic[ESK_TRACE_NAME_BYTES];     /* Empty matches any topic. */
    uint32_t rate;                        /* The most requests per second that the tap traces. */
};

struct esk_trace_event {
    struct esk_link link;
    bool is_response;
    const char *api; /* A static string. */
    int16_t api_key;
    int16_t version;
    int32_t correlation_id;
    int64_t time_ms;      /* Unix time. */
    uint64_t duration_ns; /* For a response, the time since its request began. */
    uint64_t connection;
    uint64_t wire_bytes; /* The size of the original frame. */
    char host[48];
    char client_id[ESK_TRACE_NAME_BYTES];
    char note[512];          /* How `frame` differs from the original; empty if it is identical. */
    struct esk_block *frame; /* nullptr if no frame can be shown. */
};

struct esk_trace;
struct esk_trace *esk_trace_create(void);
/* Frees the trace, whose taps must all be closed. Accepts nullptr. */
void esk_trace_destroy(struct esk_trace *trace);

/* --- for trace readers --- */

/* Opens a tap and stores its id in filter->tap. Returns false if all taps are in use. */
bool esk_trace_open(struct esk_trace *trace, struct esk_trace_filter *filter);
void esk_trace_close(struct esk_trace *trace, uint64_t tap);
/* Removes and returns the tap's oldest event, which the caller then owns, or returns nullptr. */
struct esk_trace_event *esk_trace_next(struct esk_trace *trace, uint64_t tap);
void esk_trace_event_destroy(struct esk_trace_event *event);
/* Returns the number of drops since the previous call. A drop is either a request with its
 * response, or a single message. */
uint64_t esk_trace_take_skipped(struct esk_trace *trace, uint64_t tap);

/* --- for the Kafka protocol server --- */

/* Returns whether any tap is open, at the cost of one atomic load. `trace` may be nullptr. */
bool esk_trace_is_watched(const struct esk_trace *trace);
void esk_trace_filters(struct esk_trace *trace,
                       struct esk_trace_filter filters[ESK_TRACE_TAPS_MAX]);
/* Charges one request to the tap's rate limit. Returns false if the request must not be traced. */
bool esk_trace_admit(struct esk_trace *trace, uint64_t tap, uint64_t now_ns);
/* Queues a copy of the event, which shares the event's frame. Does nothing if the tap was
 * closed. */
void esk_trace_put(struct esk_trace *trace, uint64_t tap, const struct esk_trace_event *event);
