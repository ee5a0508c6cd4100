/* SPDX-License-Identifier: Apache-2.0 */
/* A load generator: many connections send prebuilt requests and parse only what they need of the
 * responses. A run blocks until it is complete.
 *
 * In a closed loop, a connection sends its next request when the previous response arrives, and
 * latency is measured from the send. In an open loop, requests fall due on a fixed schedule and
 * wait for a free connection, and latency is measured from the due time. */
#pragma once

#include "esk/commands/bench/latency.h"
#include "esk/http/client.h"
#include <esker/client.h>

#include <stdatomic.h>

struct esk_load {
    const struct esk_http_server *server;
    /* How long to wait for a connection, and for the responses still outstanding at the end of the
     * run. */
    uint32_t timeout_ms;
    uint32_t connections;
    uint32_t threads;
    uint64_t rate;     /* Requests per second; 0 for a closed loop. */
    uint64_t warmup_s; /* The initial seconds of the run, which are not measured. */
    uint64_t measured_s;
    /* The exact number of requests to send, all measured; 0 for a run of fixed duration. */
    uint64_t requests;
    bool shows_progress;

    /* For produce: the prebuilt requests, sent round-robin. */
    const struct esk_slice *variants;
    uint32_t variant_count; /* 0 for a consume load */
    uint64_t records_per_request;
    uint64_t bytes_per_request; /* Counts record values only. */

    /* For consume: each connection reads one partition. */
    const char *consume_path; /* The path up to and including "partition=". */
    const char *consume_more; /* The query parameters after the offset. */
    uint32_t partitions;

    /* The options for ES01, or nullptr for HTTP. With ES01 each connection is a pipeline with
     * in_flight requests, and `records` holds the variants consecutively, records_per_request
     * records each. */
    const struct esk_client_options *binary;
    const char *topic;
    const struct esk_client_record *records;
    uint32_t max_records; /* for consume */
    uint32_t max_bytes;

    uint32_t in_flight; /* Requests in flight per connection; 1 for HTTP. */

    atomic_ullong answered; /* Responses so far, for the progress display. */
};

struct esk_load_result {
    /* `requests`, `records` and `bytes` count only the successful requests in the measuring
     * period. */
    uint64_t requests;
    uint64_t records;
    uint64_t bytes; /* Bytes of record values produced, or of bodies consumed. */
    uint64_t errors;
    uint64_t elapsed_ns;
    uint64_t client_cpu_ns; /* The CPU time of this process during the run. */
    struct esk_latency latency;
    char first_error[256]; /* empty if there was no error */
};

/* Runs the load. Returns ESK_ERR_UNAVAILABLE, and ends the run, if a connection cannot be made. */
enum esk_err esk_load_run(struct esk_load *load, struct esk_load_result *result,
                          struct esk_error *error);
