/* SPDX-License-Identifier: Apache-2.0 */
/* One HTTP request from its head to its response, shared by the protocol layer and the route
 * handlers.
 *
 * The path, query and body are first read into `input` (input.h), which the route's `prepare` may
 * check further and turn into the handler's state (esk_request_call). A route with its own `read`
 * does all that by itself. Both must touch nothing else, because a large body is parsed on the
 * helper thread. `run` acts on the result in the connection's loop: it responds at once, or starts
 * a broker operation whose `done` responds later.
 *
 * A response is built whole with esk_respond*, or piece by piece by a `fill` function, so that one
 * loop iteration encodes at most about ESK_FILL_BYTES. */
#pragma once

#include "base/assert.h"
#include "broker/access/keys.h"
#include "broker/access/needs.h"
#include "broker/core/memory.h"
#include "platform/compute_pool.h"
#include "server/connection/semaphore.h"
#include "server/http/protocol/route.h"
#include "server/http/protocol/server.h"
#include "wire/http/coding.h"
#include "wire/http/response.h"
#include "wire/json/document.h"

#define ESK_FILL_BYTES (ESK_CONNECTION_BLOCK_BYTES - 16)

enum esk_request_state {
    ESK_REQUEST_RESERVING_BODY,   /* Waiting for memory for the body. */
    ESK_REQUEST_BODY,             /* Receiving the body. */
    ESK_REQUEST_RESERVING_PARSER, /* Waiting for memory for the JSON parser. */
    ESK_REQUEST_READING, /* On a worker, for parsing, decompression, a host lookup or a token. */
    ESK_REQUEST_RUNNING, /* The handler or the broker is executing the request. */
    ESK_REQUEST_ANSWERING,
};

/* Appends the next piece of the response body, and returns true if it is the last. A piece may be
 * empty when more must be computed. Until something is sent, the function may replace the response
 * with esk_respond_error. */
typedef bool (*esk_request_fill)(struct esk_request *request, struct esk_buffer *out);

/* A slow body's timeout restarts each time this many more bytes have arrived. */
#define ESK_REQUEST_PACE_BYTES 4096
struct esk_request_pace {
    /* When the wait for the next ESK_REQUEST_PACE_BYTES began; 0 if not started. */
    uint64_t since_ns;
    uint64_t bytes; /* The body bytes that had been received at since_ns. */
};

struct esk_json_writer;

struct esk_request {
    struct esk_request *next;      /* In the shard's pool. */
    struct eski_http_shard *shard; /* Private to the protocol layer. */
    struct esk_broker_shard *broker;
    struct esk_connection *connection;
    const struct esk_route *route; /* nullptr if no route matches. */
    enum esk_request_state state;
    bool keep_alive;
    bool is_head;
    bool is_registry_client; /* Accept or Content-Type names the schema registry's media type. */
    bool is_from_broker;     /* The User-Agent is that of a mirror. */
    bool is_from_console;
    bool accepts_all_fields; /* The registry's client is known to accept unknown fields. */
    bool accepts_gzip;       /* Set only for /metrics. */
    bool is_http_1_0;
    /* The encoding that a REST Proxy's Content-Type of a produce stands for; nullptr if none. */
    const char *proxy_encoding;
    bool expects_continue;
    bool is_chunked;
    bool is_waiting; /* The response waits for its next piece; the request must not be destroyed. */
    /* The JSON document lives as long as the request, so its strings need no copy. */
    bool keeps_document;
    struct esk_arena arena;
    /* The path parameters, percent-encoded until the handler decodes them. */
    struct esk_slice parameters[ESK_ROUTE_PARAMETERS_MAX];
    struct esk_slice path;
    struct esk_slice query;
    /* The Last-Event-ID header; set only for a route that streams records (a tail). */
    struct esk_slice last_event_id;
    struct esk_slice idempotency_key; /* The header of that name; set only for a produce. */
    struct esk_slice accept;          /* The Accept header; set only for the console. */
    struct esk_slice unverified_host; /* A Host to verify in the hosts file; empty if none. */
    /* While a token is checked, the head's bytes, from which routing continues afterwards. */
    struct esk_slice head_text;
    bool is_logging_in;
    bool is_challenged; /* The request has no credentials, and its user is asked for them. */
    struct esk_caller caller;
    /* The decoded names that the request was authorized for, and the ACLs' version at that time.
     * `topic` may also be a schema subject. */
    struct esk_slice topic, group;
    uint64_t acl_version;
    struct esk_group_access group_access; /* For a route with a group in its path. */
    struct esk_key_watch watch;           /* See esk_request_watch_key. */
    /* If set, the response is this error with `error`, once the body has arrived. */
    enum esk_err refusal;
    /* The target of an administrative action for the audit log; empty to log the path. */
    struct esk_slice target;
    const char *error_extent; /* For the error of an unfinished trim; otherwise nullptr. */
    bool skips_audit; /* The request is a dry run or a look-up, or already has its audit line. */
    /* The read memory of a response with records, which takes no request memory; or nullptr. */
    const struct esk_reservation *read_memory;
    uint64_t started_ns;
    uint64_t charged_bytes;                         /* Memory charged to the broker's budget. */
    struct esk_memory_reservation body_reservation; /* The memory for a large body. */
    struct esk_memory_reservation parser;           /* The memory for a large body's parser. */
    /* Called when the awaited reservation is granted. */
    void (*granted)(struct esk_request *request);
    struct esk_permit permit; /* For a route with a concurrency limit. */

    /* The following members hold the request body. */
    enum esk_http_coding coding; /* The body's Content-Encoding, until it is decompressed. */
    /* Continues after decompression. */
    void (*decompressed)(struct esk_request *request, struct esk_slice body);
    uint64_t content_length;
    uint64_t body_bytes;   /* The size of the complete body, before decompression. */
    uint32_t record_count; /* The records that a produce has parsed, for the client's account. */
    struct esk_http_chunks *chunks;
    struct esk_buffer body;  /* The bytes collected so far, followed by padding. */
    struct esk_slice source; /* The body's JSON text; valid only while `read` runs. */
    uint64_t body_started_ns;
    struct esk_request_pace pace;
    bool is_queued; /* The request waits for body_reservation. */

    /* The following members are for work on the helper thread. */
    struct esk_mail mail;
    struct esk_json_document *document;
    enum esk_err read_result;
    struct esk_error error;

    /* The following members hold the response. */
    struct esk_http_response response;
    /* The next two members add to an error response; see esk_error_write_code. */
    bool is_written_in_part;
    const char *error_resource;
    /* Adds the handler's own members to an error response; may be nullptr. */
    void (*add_to_error)(struct esk_request *request, struct esk_json_writer *writer);
    bool is_head_sent;
    bool is_sent; /* The whole response is in the output queue. */
    esk_request_fill fill;
    size_t position;                  /* For the fill function to track its progress. */
    struct esk_output_pieces *pieces; /* Private to output.c. */
    /* The body of a response that is built whole; it is sent in pieces if large. */
    struct esk_buffer text;
    void (*cancel)(struct esk_request *request);
    /* Called when the caller loses its access during the response. If it returns true, `fill`
     * reports the refusal and ends the response. If it returns false or is nullptr, the connection
     * is aborted. */
    bool (*cut_off)(struct esk_request *request);
    /* Frees the handler's resources when the request is destroyed. */
    void (*clean)(struct esk_request *request);

    void *input; /* See input.h. */
    void *call;  /* The handler's state; see esk_request_call. */
    size_t call_bytes;
};

void esk_request_destroy(struct esk_request *request);
void esk_request_call_create(struct esk_request *request, size_t size);
/* Charges `bytes` more to the memory budget. Returns false if that exceeds the budget; the earlier
 * charge is then released too, unless the request has a parser reservation. Any thread may call
 * it. */
bool esk_request_try_charge(struct esk_request *request, uint64_t bytes);
/* Like esk_request_try_charge, but responds with 503 on failure. Call it in the loop. */
bool esk_request_charge(struct esk_request *request, uint64_t bytes);
/* Returns the handler's state, a struct of `size` bytes whose first member points to the request.
 * The first call allocates it, zeroed, in the request's arena. */
static inline void *esk_request_call(struct esk_request *request, size_t size) {
    if (!request->call) {
        esk_request_call_create(request, size);
    }
    ESK_ASSERT(request->call_bytes == size);
    return request->call;
}
/* Checks the operation that the route needs on a topic that is not in the path. The name must stay
 * valid as long as the request. On failure, responds with an error and returns false. */
bool esk_request_authorize(struct esk_request *request, struct esk_slice topic);
/* Works like esk_request_authorize, but returns the error instead of responding. */
enum esk_err esk_request_check_topic(struct esk_request *request, struct esk_slice topic,
                                     struct esk_error *error);
/* Checks the operation that the route needs on a subject. Returns ESK_OK or ESK_ERR_FORBIDDEN. */
enum esk_err esk_request_check_subject(const struct esk_request *request, struct esk_slice subject,
                                       struct esk_error *error);
/* Responds with 403 and returns true if esk_caller_is_denied. */
bool esk_request_refuse_if_denied(struct esk_request *request, enum esk_acl_operation operation,
                                  enum esk_acl_resource resource, struct esk_slice name);
/* Checks that the caller's key has not been revoked, and that ACLs have not changed so as to refuse
 * the request. Call it before sending records that the request has waited for. Returns
 * ESK_ERR_UNAUTHENTICATED or ESK_ERR_FORBIDDEN. `error` may be nullptr. */
enum esk_err esk_request_authorize_again(struct esk_request *request, struct esk_error *error);
/* Makes a revocation of the caller's key wake the connection, which then cancels a waiting
 * request. */
void esk_request_watch_key(struct esk_request *request);
/* Counts an error in the client's account. esk_respond_error does so by itself. */
void esk_request_count_error(struct esk_request *request, enum esk_err err, const char *text);
/* Returns the HTTP server's options. */
const struct esk_http_options *esk_request_options(const struct esk_request *request);
/* Runs the mail in the compute pool, where the callers take turns. */
void esk_request_to_helper(struct esk_request *request, enum esk_work_class work_class,
                           struct esk_mail *mail);
/* Appends the metrics of the HTTP server, of the other protocol servers and of client telemetry. */
void esk_request_write_metrics(struct esk_request *request, struct esk_buffer *text);
