/* SPDX-License-Identifier: Apache-2.0 */
/* Where the Kafka door leaves copies of its messages for those who watch it. A watcher opens a tap
 * and drains it from time to time; the door never waits for one. What is beyond a tap's rate or
 * room is counted and dropped. Any thread: one lock, which the door takes only while a tap is open.
 */
#ifndef ESK_SERVER_TRACE_TRACE_H
#define ESK_SERVER_TRACE_TRACE_H

#include "base/list.h"
#include "base/memory.h"

#define ESK_TRACE_TAPS_MAX 4
#define ESK_TRACE_NAME_BYTES 256 /* with a NUL */

struct esk_trace_filter {
    uint64_t tap;                         /* never used again; 0: the place is free */
    int16_t api_key;                      /* -1: any */
    char client_id[ESK_TRACE_NAME_BYTES]; /* empty: any */
    char topic[ESK_TRACE_NAME_BYTES];     /* likewise */
    uint32_t rate;                        /* requests a second */
};

struct esk_trace_event {
    struct esk_link link;
    bool is_response;
    const char *api; /* static */
    int16_t api_key;
    int16_t version;
    int32_t correlation_id;
    int64_t time_ms;      /* since 1970 */
    uint64_t duration_ns; /* of a response: since its request began */
    uint64_t connection;
    uint64_t wire_bytes; /* of the real frame */
    char host[48];
    char client_id[ESK_TRACE_NAME_BYTES];
    char note[512];          /* how `frame` differs from the real one; empty: not at all */
    struct esk_block *frame; /* NULL: there is none to show */
};

struct esk_trace;
struct esk_trace *esk_trace_create(void);
void esk_trace_destroy(struct esk_trace *trace); /* its taps are closed; NULL does nothing */

/* --- for watchers --- */

/* Sets filter->tap; false: all are taken. */
bool esk_trace_open(struct esk_trace *trace, struct esk_trace_filter *filter);
void esk_trace_close(struct esk_trace *trace, uint64_t tap);
/* The oldest event, owned; or NULL. */
struct esk_trace_event *esk_trace_next(struct esk_trace *trace, uint64_t tap);
void esk_trace_event_destroy(struct esk_trace_event *event);
/* What was dropped since the last call: requests with their responses, or single messages. */
uint64_t esk_trace_take_skipped(struct esk_trace *trace, uint64_t tap);

/* --- for the door --- */

/* One load. trace may be NULL. */
bool esk_trace_is_watched(const struct esk_trace *trace);
void esk_trace_filters(struct esk_trace *trace,
                       struct esk_trace_filter filters[ESK_TRACE_TAPS_MAX]);
/* Draws one request on the tap's rate; false: it is skipped. */
bool esk_trace_admit(struct esk_trace *trace, uint64_t tap, uint64_t now_ns);
/* Copies the event, and shares its frame. The tap may have been closed. */
void esk_trace_put(struct esk_trace *trace, uint64_t tap, const struct esk_trace_event *event);

#endif
