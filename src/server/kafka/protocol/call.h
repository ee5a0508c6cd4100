/* SPDX-License-Identifier: Apache-2.0 */
/* One Kafka request, as its API handler sees it. All functions run in the connection's loop.
 *
 * A handler ends its call exactly once, immediately or later, with esk_kafka_answer, even if the
 * client has disconnected. The call, its request, its arena and its session are valid until then,
 * and must not be used afterwards. As in Kafka, a connection's next request starts only after the
 * current call has ended, unless the handler calls esk_kafka_overlap. */
#pragma once

#include "base/map.h"
#include "broker/access/client_throttle.h"
#include "broker/access/needs.h"
#include "broker/core/shards.h"
#include "model/client_remedies.h"
#include "platform/compute_pool.h"
#include "platform/read_memory.h"
#include "server/kafka/protocol/send_pattern.h"
#include "wire/kafka/codes.h"
#include "wire/kafka/messages.h"

struct esk_kafka_call;
struct esk_kafka_options;
struct esk_connection;

#define ESK_KAFKA_HOST_BYTES 256

/* Per-connection state that handlers can use. */
struct esk_kafka_session {
    struct esk_connection *connection;
    uint64_t number;          /* Identifies the connection in traces and in a group's rebalances. */
    uint64_t next_arrival_ns; /* See esk_kafka_note_arrival. */
    /* The client's permissions: none before esk_kafka_session_admit, or all if authentication is
     * off. */
    struct esk_caller caller;
    bool is_admitted;
    /* From this time the client must re-authenticate (KIP-368); 0 means never. */
    uint64_t expires_ns;
    /* When a request of this connection first found that this node cannot reach a majority
     * (isolation.h); 0 if none has. */
    uint64_t isolated_ns;
    /* How many FindCoordinator requests in a row have found no coordinator for a group. */
    uint32_t failed_lookups;
    /* The hash of the group whose offsets this client last set without being a member, and the time
     * until which repeats are left out of the audit trail. */
    uint64_t moved_group, moved_until_ns;
    /* This broker's address for this client: its listener's advertised address, or the address that
     * the client connected to. */
    char host[ESK_KAFKA_HOST_BYTES];
    int32_t port;
    char client_host[48]; /* The client's address in Kafka's format: "/127.0.0.1". */
    char software_name[48], software_version[48]; /* From ApiVersions; empty if not sent. */
    uint32_t remedies; /* The bits of enum esk_remedy_flag for that software. */
    /* While this is set, frames have no header and go to this handler. The request and the response
     * are each a struct esk_slice. */
    void (*bare_handler)(struct esk_kafka_call *call);
    /* State of an authentication in progress; one allocation, freed with the connection. */
    void *sasl;
    uint64_t share_delivery_ns; /* When a ShareFetch last returned records; 0 if none has. */
    struct esk_send_pattern produces;
    /* See records/fetch_order_private.h. */
    struct esk_kafka_fetch_order {
        struct esk_u64_map turns; /* For each partition, the `turn` at which it last got records. */
        uintptr_t turn;
        uint64_t charged_bytes;  /* In ESK_BUDGET_FETCHES. */
        int32_t bytes_max;       /* The MaxBytes of the last request whose response was capped. */
        uint32_t responses_left; /* Until the order is forgotten. */
    } fetch_order;
    struct esk_u64_map unwritten_batches; /* See records/batch_order_private.h. */
    void *fetch;                          /* The fetch session, or nullptr; freed by end_fetch. */
    void (*end_fetch)(struct esk_kafka_session *session);
    struct esk_fetch_reader *reader; /* See esk_kafka_fetch_reader. */
};

/* Makes `caller` the connection's identity, and takes ownership of it. The connection closes when
 * the caller's API key is revoked. When the key or the token expires, the requests in progress get
 * their responses, and the client must authenticate again before its next request. */
void esk_kafka_session_admit(struct esk_kafka_session *session, struct esk_caller *caller);

/* Returns the connection's fetch positions, which it creates on the first call. */
struct esk_fetch_reader *esk_kafka_fetch_reader(const struct esk_kafka_call *call);

struct esk_kafka_call {
    /* The API's request struct from wire/kafka/messages.h. One struct serves all versions,
     * including those that Kafka has dropped. */
    const void *request;
    int16_t version;
    struct esk_slice client_id; /* Empty, not null, if the client sent none. */
    struct esk_kafka_session *session;
    const struct esk_caller *caller; /* Points at session->caller. */
    const struct esk_need *need;     /* What the API needs from the authorizer. */
    struct esk_broker_shard *broker;
    const struct esk_kafka_options *options; /* See server.h. */
    struct esk_arena arena;                  /* Allocations from this arena never return nullptr. */
    void *state;                             /* For the handler's own use. */
    /* Set by a handler that may wait a long time. Called at most once, when the client has
     * disconnected, the broker is stopping or memory is short. The handler must then end the call
     * soon, and may do so inside this callback. */
    void (*expedite)(struct esk_kafka_call *call);
};

static inline bool esk_kafka_has_remedy(const struct esk_kafka_call *call,
                                        enum esk_remedy_flag flag) {
    return (call->session->remedies & (uint32_t)flag) != 0;
}

/* Allocates a zeroed array in the call's arena. */
void *esk_kafka_alloc(struct esk_kafka_call *call, size_t count, size_t size);
#define ESK_KAFKA_NEW(call, pointer, count)                                                        \
    ((pointer) = esk_kafka_alloc((call), (size_t)(count), sizeof *(pointer)))
/* Formats a string in the call's arena. */
[[gnu::format(printf, 2, 3)]]
struct esk_slice esk_kafka_format(struct esk_kafka_call *call, const char *format, ...);

/* Returns the Kafka error for a broker error, as mapped in definitions/errors.toml. Unless `err` is
 * ESK_OK, marks the call as failed and records a refusal as the other protocols do. `text` may be
 * nullptr. */
int16_t esk_kafka_fail(struct esk_kafka_call *call, enum esk_err err, const char *text);
/* Checks the operation that the API needs on a topic. Returns ESK_OK or ESK_ERR_FORBIDDEN, which
 * the handler passes to esk_kafka_fail. `error` may be nullptr. */
enum esk_err esk_kafka_authorize_topic(struct esk_kafka_call *call, struct esk_slice topic,
                                       struct esk_error *error);
/* Returns the rule for the operation that the API needs on a transactional id. If the rule refuses,
 * fills in `error`, which may be nullptr. */
enum esk_rule esk_kafka_authorize_transactional_id(struct esk_kafka_call *call, struct esk_slice id,
                                                   struct esk_error *error);
/* Names the resource for the audit line of a call that fails with ESK_ERR_FORBIDDEN. The first name
 * counts. The two functions above call this one. */
void esk_kafka_note_refused(struct esk_kafka_call *call, struct esk_slice name);
/* Writes an administrative action on a topic, user or group, or its refusal, to the audit log. */
void esk_kafka_audit(struct esk_kafka_call *call, struct esk_slice target, enum esk_err err);

/* Ends the call with the API's response struct, which is encoded before this function returns. If
 * `response` is nullptr, nothing is sent. A zeroed slice is encoded as null. A null in a field that
 * is not nullable in this version is a broker bug: it is logged and the connection closes. */
void esk_kafka_answer(struct esk_kafka_call *call, const void *response);
/* Runs `start`, at once or after earlier listings have ended. A listing's memory grows with the
 * broker's contents and is not charged while it is collected, so only a few may run at a time. */
void esk_kafka_queue_listing(struct esk_kafka_call *call,
                             void (*start)(struct esk_kafka_call *call));
/* Ends the call like esk_kafka_answer, for a listing of `entry_count` entries. `build` returns the
 * response, allocated in the call's arena. For a long listing, `build` and the encoding run on a
 * helper thread. */
void esk_kafka_answer_listing(struct esk_kafka_call *call, size_t entry_count,
                              const void *(*build)(struct esk_kafka_call *call));
/* Sends a response whose record data is stored elsewhere. Each non-empty `records` slice is a
 * placeholder that is passed to `send`, which must queue records.size bytes on the connection. End
 * the call afterwards with esk_kafka_answer(call, nullptr). Not allowed after esk_kafka_overlap. */
void esk_kafka_send_records(struct esk_kafka_call *call, const void *response,
                            void (*send)(struct esk_connection *connection,
                                         struct esk_slice records));

/* Closes the connection after this call's response, and logs `reason`. Call this before
 * esk_kafka_answer. */
void esk_kafka_close_after_response(struct esk_kafka_call *call, const char *reason);
/* The next three functions apply the caller's quotas (client_throttle.h). Each gives the response's
 * ThrottleTimeMs, and delays the connection's next request by that time (KIP-219). */
int32_t esk_kafka_throttle_produce(struct esk_kafka_call *call, uint64_t bytes);
/* Call this before reading records. If it returns false, respond without any. */
bool esk_kafka_reserve_fetch(struct esk_kafka_call *call, int32_t *throttle_ms);
/* Call this before sending the records that were read. Returns false if they must be withheld,
 * because of the quota or because the caller's token has expired meanwhile. */
bool esk_kafka_settle_fetch(struct esk_kafka_call *call, struct esk_fetch_yield yield,
                            int32_t *throttle_ms);
/* Lets later requests of the same API start before this call has ended, until the connection has
 * requests_max of them. Responses stay in order, and a request of another API waits for all. */
void esk_kafka_overlap(struct esk_kafka_call *call, uint32_t requests_max);
/* Frees the request's bytes. call->request and call->client_id are invalid afterwards. */
void esk_kafka_release_request(struct esk_kafka_call *call);
/* Charges the memory of one of several concurrent broker operations. Returns false instead if
 * request memory is short, in which case the operations should run one at a time. */
bool esk_kafka_charge_concurrent(struct esk_kafka_call *call);
/* Charges memory that the call holds to the request memory budget, until the call ends. */
void esk_kafka_charge(struct esk_kafka_call *call, uint64_t bytes);
/* Takes over the memory of the response's records, until the client has read them. Records in the
 * transient pools must be queued with esk_connection_write_evictable. */
void esk_kafka_hold_records(struct esk_kafka_call *call, struct esk_reservation *memory);

/* Runs `work` in the compute pool, then `back` in the connection's loop. */
void esk_kafka_defer(struct esk_kafka_call *call, enum esk_work_class work_class,
                     void (*work)(struct esk_kafka_call *call),
                     void (*back)(struct esk_kafka_call *call));
