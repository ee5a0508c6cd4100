/* SPDX-License-Identifier: Apache-2.0 */
/* Internal state and functions of the Kafka protocol server. From top to bottom, the files are
 * server.c (life cycle and connection events), frames.c (input to requests), dispatch.c (requests
 * to handlers), answer.c, request.c and client.c. Each shard, client and request belongs to one
 * loop. */
#pragma once

#include "broker/access/refusals.h"
#include "broker/core/memory.h"
#include "server/connection/addresses.h"
#include "server/connection/semaphore.h"
#include "server/kafka/protocol/server.h"
#include "server/trace/trace.h"
#include "wire/kafka/codec.h"

#include <pthread.h>

#define ESKI_KAFKA_KEYS 128 /* Greater than the number (ApiKey) of every Kafka API. */
#define ESKI_KAFKA_API_VERSIONS_KEY 18
#define ESKI_KAFKA_BARE_KEY 36 /* SASL tokens without a header count as SaslAuthenticate. */
#define ESKI_KAFKA_SIZE_BYTES 4

/* The most entries in librdkafka's cache of coordinators (rd_kafka_coord_cache_add). */
#define ESKI_CACHED_COORDINATORS 11

/* The groups for which a transactional producer cannot hang; see offsets_watch.c. */
struct eski_safe_groups {
    uint64_t id_hash;     /* Of the transactional id. */
    uint32_t event_count; /* The list is void once the producer's count differs from this. */
    uint32_t count;       /* A full list stands for all groups. */
    uint32_t hashes[ESKI_CACHED_COORDINATORS];
};

struct eski_kafka_request {
    struct esk_kafka_call call;
    struct esk_link link; /* In client->requests, or in the shard's pool. */
    struct eski_kafka_client *client;
    int16_t key;
    int32_t correlation_id;
    bool is_bare;
    bool is_failed;
    bool is_forbidden; /* The authorizer refused a part of the request. */
    bool has_audited_refusal;
    bool is_audited;        /* The handler has written an audit line. */
    enum esk_err first_err; /* The first error that esk_kafka_fail received. */
    struct esk_slice refused_name;
    struct esk_slice forbidden_text; /* The authorizer's first message. */
    struct esk_slice close_reason;   /* See esk_kafka_close_after_response; ends with a NUL. */
    bool has_counted_error;          /* The client's account has an error of this request. */
    bool is_ended;
    uint32_t overlap_max; /* See esk_kafka_overlap; 0 if the next request must wait. */
    uint64_t started_ns;
    /* For each slot of a tap (one reader of the live trace): the tap's id if it selected this
     * request, UINT64_MAX if it had no capacity for the request, and otherwise 0. */
    uint64_t taps[ESK_TRACE_TAPS_MAX];
    struct esk_trace_event *traced; /* nullptr if no tap traces this request. */

    uint32_t frame_bytes;          /* The length from the frame's size prefix. */
    struct esk_buffer frame;       /* The bytes received so far. */
    enum esk_memory_budget budget; /* Of charged_bytes and `reservation`. */
    uint64_t charged_bytes;
    struct esk_reservation records; /* The memory of the records in the response. */
    uint64_t arena_charged_bytes;   /* The part of charged_bytes that covers the arena. */
    /* Reserves the rest of the frame when memory is short. */
    struct esk_memory_reservation reservation;
    bool is_reserving;
    /* Makes a call finish early (call.expedite) if it holds its memory reservation for too long. */
    struct esk_timer reservation_timer;
    struct esk_permit permit; /* See esk_kafka_queue_listing. */

    struct esk_buffer answer; /* The encoded response, kept until all earlier responses are sent. */
    struct esk_mail mail;
    void (*work)(struct esk_kafka_call *call);
    void (*back)(struct esk_kafka_call *call);
};

struct eski_kafka_client {
    struct esk_kafka_session session;
    struct eski_kafka_shard *shard;
    /* The share sessions opened on this connection; guarded by the session table's lock. */
    struct esk_link share_sessions;
    struct eski_offsets_watch *offsets_watch; /* See offsets_watch.c; may be nullptr. */
    struct eski_safe_groups safe_groups;
    struct eski_producer_slot *offsets_slot; /* Of the last TxnOffsetCommit here; may be nullptr. */
    struct esk_key_watch key_watch, token_watch;
    bool is_counted; /* The connection counts towards its address's connection limit. */
    bool is_ending;  /* No more input is read; the connection closes after the last response. */
    bool is_serving; /* The serve callback is running, so responses need not wake the connection. */
    bool has_requested; /* The client has sent a valid request. */
    bool may_be_kafkajs;
    bool is_throttled;
    uint32_t refused_commit_count; /* The commits in a row that were refused; see accounting.c. */
    struct esk_timer throttle;
    struct esk_fetch_throttle fetches;
    bool has_small_buffer;     /* The socket's receive buffer is limited for a produce quota. */
    uint64_t partial_since_ns; /* When the current incomplete frame began; 0 if there is none. */
    size_t usual_frame_bytes;  /* The largest of the recent complete frames. */
    struct eski_kafka_request *incoming; /* The request whose frame is being read, or nullptr. */
    struct esk_link requests; /* Requests whose responses are not yet sent, in arrival order. */
    uint32_t holds; /* Reference count: one per request, plus one until the connection closes. */
};

struct eski_kafka_counters {
    struct esk_counter requests;
    struct esk_counter errors;
    struct esk_histogram durations;
};

struct eski_kafka_shard {
    struct esk_kafka *kafka;
    struct esk_broker_shard *broker;
    struct esk_loop *loop;
    struct esk_link pool;
    uint32_t pool_count;
    struct esk_semaphore listing_permits;
    struct esk_metrics *metrics;
    struct eski_kafka_counters *counters; /* Indexed like options.apis. */
    struct esk_counter connections;
    struct esk_counter handshakes_done;
    struct esk_counter handshakes_failed;
    struct esk_refusals refusals;
};

/* What offsets_watch.c knows about the transactional ids with one hash, across connections. */
#define ESKI_PRODUCER_SLOTS 4096
struct eski_producer_slot {
    atomic_uint_fast64_t closures;       /* Of connections that have carried TxnOffsetCommit. */
    struct eski_safe_groups safe_groups; /* For a disconnected producer's next connection. */
};

struct esk_kafka {
    struct esk_kafka_options options;
    struct esk_protocol_server protocol;
    const struct esk_kafka_api *by_key[ESKI_KAFKA_KEYS];
    const struct esk_need *needs[ESKI_KAFKA_KEYS];
    uint32_t api_count;
    struct esk_addresses *addresses;
    struct eski_share_sessions *share_sessions;
    atomic_uint_fast64_t client_count; /* Connections accepted since startup. */
    atomic_uint_fast64_t logged_ns;    /* When a forced disconnect was last logged. */
    struct eski_kafka_shard *shards;
    pthread_mutex_t producers_lock; /* Guards the slots' safe_groups. */
    struct eski_producer_slot producers[ESKI_PRODUCER_SLOTS];
};

static inline struct eski_kafka_request *eski_kafka_request_of(struct esk_kafka_call *call) {
    return ESK_CONTAINER(call, struct eski_kafka_request, call);
}

/* Returns the client's newest request, or nullptr. All older requests have let later requests start
 * (esk_kafka_overlap). */
static inline struct eski_kafka_request *eski_kafka_newest(const struct eski_kafka_client *client) {
    return esk_list_empty(&client->requests)
               ? nullptr
               : ESK_CONTAINER(client->requests.previous, struct eski_kafka_request, link);
}

/* client.c */
struct eski_kafka_client *eski_kafka_client_create(struct eski_kafka_shard *shard,
                                                   struct esk_connection *connection);
void eski_kafka_client_release(struct eski_kafka_client *client);
void eski_kafka_client_wake(struct eski_kafka_client *client);
/* Stops reading from the client and logs `reason`, at most once a second across all clients. */
void eski_kafka_client_disconnect(struct eski_kafka_client *client, const char *reason);
/* Makes a stop wait for --stop-delay while this client is connected. Repeated calls do nothing. */
void eski_kafka_client_delay_stops(struct eski_kafka_client *client);

/* throttle.c */
void eski_kafka_throttle_init(struct eski_kafka_client *client);
/* Fits the socket's receive buffer to the client's produce quota. `start` is what has arrived of
 * the next frame, from its size on. */
void eski_kafka_throttle_fit_buffer(struct eski_kafka_client *client, struct esk_slice start);

/* api_versions.c */
/* Recognises a client that does not name its software, by its first requests. */
void eski_kafka_infer_software(const struct eski_kafka_request *request);

/* offsets_watch.c */
/* Called when the connection has closed. */
void eski_offsets_watch_end(struct eski_kafka_client *client);

/* share_sessions.c */
struct eski_share_sessions *eski_share_sessions_create(void);
void eski_share_sessions_destroy(struct eski_share_sessions *table);
/* Called after the client's last request. */
void eski_share_sessions_end(struct eski_kafka_client *client);

/* request.c */
struct eski_kafka_request *eski_kafka_request_create(struct eski_kafka_client *client);
void eski_kafka_request_destroy(struct eski_kafka_request *request);
/* Calls the handler's expedite callback, if set, which makes a waiting call finish now. The request
 * may be freed afterwards. */
void eski_kafka_request_expedite(struct eski_kafka_request *request);
/* Gives up the response's transient memory, because the client's socket is full. */
void eski_kafka_request_await_client(struct eski_kafka_request *request);
void eski_kafka_pool_fini(struct eski_kafka_shard *shard);

/* Sends the finished responses at the front of the client's queue (answer.c). */
void eski_kafka_answers_write(struct eski_kafka_client *client);
/* Appends a placeholder for the response's size, and the header. Returns the body's layout. */
const struct esk_kafka_layout *eski_kafka_write_head(const struct eski_kafka_request *request,
                                                     struct esk_buffer *out);

/* Traces a request (tracing.c). `problem` is the reason why decoding failed, or nullptr. */
void eski_kafka_trace_request(struct eski_kafka_request *request, const char *problem);
/* Traces a response. request->answer must already begin with the frame's size. */
void eski_kafka_trace_response(struct eski_kafka_request *request, const void *response,
                               bool lacks_records);

/* Decodes a complete frame and runs its handler (dispatch.c). */
void eski_kafka_dispatch(struct eski_kafka_request *request);

/* frames.c */
void eski_kafka_frames_take(struct eski_kafka_client *client);
void eski_kafka_frames_drop(struct eski_kafka_client *client); /* Discards the incomplete frame. */

/* accounting.c */
#define ESKI_KAFKA_ERRORS_MAX 32 /* The further errors of one response are not counted. */
struct eski_kafka_errors {
    size_t count;
    struct eski_kafka_error {
        int16_t code;
        struct esk_slice topic, group, text;
        const struct esk_kafka_uuid *topic_id;
        uint64_t records;
    } items[ESKI_KAFKA_ERRORS_MAX];
};
/* Lists the errors in a response, whose texts they borrow. Any thread may call it. */
void eski_kafka_errors_find(const struct eski_kafka_request *request,
                            const struct esk_kafka_layout *layout, const void *response,
                            struct eski_kafka_errors *errors);
void eski_kafka_errors_count(struct eski_kafka_request *request,
                             const struct eski_kafka_errors *errors);
/* Counts an error that only a disconnect reports. `operation` must be static. */
void eski_kafka_count_disconnect(struct eski_kafka_client *client, enum esk_err err,
                                 const char *operation, const char *reason);
void eski_kafka_count_throttle(struct esk_kafka_call *call, enum esk_quota quota,
                               uint32_t delay_ms);

/* audit.c: writes the audit line for a request that was refused and has no such line yet. */
void eski_kafka_audit_refusal(struct eski_kafka_request *request);
/* Writes the audit line for a request of an audited API, unless its handler has written one. */
void eski_kafka_audit_answer(struct eski_kafka_request *request, const void *response);
