/* SPDX-License-Identifier: Apache-2.0 */
/* Splits a connection's input into request frames. The first eight bytes of a frame are validated
 * before anything is allocated.
 *
 * A frame's buffer grows with the bytes actually received, so announcing a large size does not take
 * memory from other clients. When the budget has no spare memory, the frame requests a reservation
 * for all its remaining bytes, and reading from the client pauses until that is granted. One
 * reservation is always granted, so partly read frames cannot deadlock. */
#include "server/kafka/protocol/server_private.h"

#include "base/min_max.h"
#include "model/limits.h"
#include "observe/limits.h"
#include "server/connection/client_certificate.h"
#include "server/connection/proxy_header.h"
#include "server/login/login.h"

/* A frame begins with its size, the API's number (Kafka's ApiKey) and the version. */
#define HEAD_BYTES 8
/* The API's number, the version, the correlation id and a null client id. */
#define HEADER_BYTES_MIN 10
/* The largest frame accepted before authentication, as in Kafka. */
#define UNAUTHENTICATED_BYTES_MAX (512 * 1024)
/* A frame up to this size may use the whole memory budget. A larger frame needs a reservation
 * unless three quarters of the shard's share stay free. */
#define SMALL_BYTES_MAX (64 * 1024)
/* A Fetch up to this size never waits for the budget, so that a consumer of a few partitions does
 * not queue behind those of thousands. Its state is small, or bounded like that of its session. */
#define NARROW_FETCH_BYTES_MAX 2048
#define FETCH_KEY 1
#define SHARE_FETCH_KEY 78
/* A frame's buffer gets this many bytes of extra room for each byte received. */
#define AHEAD_FACTOR 64
/* Caps that extra room at a typical request's size. Once more than this has been received, the
 * buffer doubles instead. */
#define AHEAD_BYTES_MAX (1280 * 1024)
/* With at least this much room, the socket is read straight into the frame. */
#define DIRECT_BYTES_MIN (16 * 1024)
/* The most bytes read straight into a frame in one loop iteration. */
#define DIRECT_BYTES_MAX (1280 * 1024)
#define FRAMES_PER_ITERATION 64
#define RESERVATION_WAIT_NS UINT64_C(5000000000)

/* --- reading a frame --- */

/* Detaches and returns the incoming request, and stops socket reads into its buffer. */
static struct eski_kafka_request *take_incoming(struct eski_kafka_client *client) {
    struct eski_kafka_request *request = client->incoming;
    client->incoming = nullptr;
    client->partial_since_ns = 0;
    esk_connection_read_into(client->session.connection, nullptr, 0);
    return request;
}

void eski_kafka_frames_drop(struct eski_kafka_client *client) {
    struct eski_kafka_request *request = take_incoming(client);
    if (request != nullptr) {
        eski_kafka_request_destroy(request);
    }
}

static void on_granted(struct esk_memory_reservation *reservation) {
    struct eski_kafka_request *request =
        ESK_CONTAINER(reservation, struct eski_kafka_request, reservation);
    request->is_reserving = false;
    eski_kafka_client_wake(request->client);
}

/* Charges the first `bytes` of the frame to the memory budget. Returns false if the frame must wait
 * for a reservation. */
static bool reserve_frame_bytes(struct eski_kafka_request *request, size_t bytes) {
    struct esk_broker_shard *broker = request->call.broker;
    if (request->reservation.is_granted || bytes <= request->charged_bytes) {
        return true;
    }
    uint64_t more = bytes - request->charged_bytes;
    if (request->key == FETCH_KEY && request->frame_bytes <= NARROW_FETCH_BYTES_MAX) {
        esk_kafka_charge(&request->call, more);
        return true;
    }
    if (request->frame_bytes <= SMALL_BYTES_MAX
            ? esk_request_memory_acquire(broker, request->budget, more)
            : esk_request_memory_acquire_spare(broker, request->budget, more)) {
        request->charged_bytes = bytes;
        return true;
    }
    request->reservation = (struct esk_memory_reservation){
        .kind = ESK_MEMORY_BODY,
        .bytes = request->frame_bytes - request->charged_bytes,
        .granted = on_granted,
        .budget = request->budget,
    };
    request->is_reserving = !esk_broker_memory_reserve(broker, &request->reservation);
    return !request->is_reserving;
}

/* Grows the buffer to hold `have` bytes plus some that are expected. Returns false if the frame
 * must wait for memory. */
static bool make_room(struct eski_kafka_request *request, size_t have) {
    struct esk_buffer *frame = &request->frame;
    if (have < frame->capacity && frame->size > 0) {
        return true;
    }
    size_t ahead = have > AHEAD_BYTES_MAX ? have : ESK_MIN(have * AHEAD_FACTOR, AHEAD_BYTES_MAX);
    /* Growing copies the buffer, so a client that has just sent large frames starts with as much.
     */
    size_t usual = request->client->usual_frame_bytes;
    ahead = usual > AHEAD_BYTES_MAX && ahead < 2 * usual && have >= DIRECT_BYTES_MIN ? 2 * usual
                                                                                     : ahead;
    size_t capacity = ESK_MIN(have + ahead, request->frame_bytes);
    if (!reserve_frame_bytes(request, capacity)) {
        return false;
    }
    if (capacity > frame->capacity) {
        frame->data = esk_realloc(frame->data, capacity);
        frame->capacity = capacity;
    }
    return true;
}

static void on_reservation_overdue(struct esk_timer *timer) {
    eski_kafka_request_expedite(ESK_CONTAINER(timer, struct eski_kafka_request, reservation_timer));
}

/* Limits how long a call may wait, for example for records, while it holds a memory reservation.
 * Request bodies of all protocols queue for reservations, so a client must not control that
 * time. */
static void limit_wait(struct eski_kafka_request *request) {
    struct esk_loop *loop = request->client->shard->loop;
    if (request->reservation.is_granted) {
        request->reservation_timer.run = on_reservation_overdue;
        esk_timer_start(loop, &request->reservation_timer,
                        esk_loop_now_ns(loop) + RESERVATION_WAIT_NS);
    }
}

/* Moves received bytes into the incoming frame. Returns true if the frame was completed and
 * dispatched. */
static bool collect_frame(struct eski_kafka_client *client) {
    struct esk_connection *connection = client->session.connection;
    struct eski_kafka_request *request = client->incoming;
    struct esk_buffer *frame = &request->frame;
    struct esk_slice input = esk_connection_input(connection);
    frame->size += esk_connection_read_count(connection);
    esk_connection_read_into(connection, nullptr, 0);
    size_t size = ESK_MIN(input.size, request->frame_bytes - frame->size);
    if (!make_room(request, frame->size + size)) {
        return false;
    }
    if (size > 0) {
        esk_buffer_append(frame, input.data, size);
        esk_connection_consume(connection, size);
    }
    if (frame->size == request->frame_bytes) {
        size_t faded = client->usual_frame_bytes / 8 * 7;
        client->usual_frame_bytes = ESK_MAX(frame->size, faded);
        limit_wait(request);
        eski_kafka_dispatch(take_incoming(client));
        return true;
    }
    size_t room = ESK_MIN(frame->capacity, request->frame_bytes) - frame->size;
    if (room >= DIRECT_BYTES_MIN) {
        esk_connection_read_into(connection, frame->data + frame->size,
                                 ESK_MIN(room, DIRECT_BYTES_MAX));
    }
    return false;
}

/* --- starting a frame --- */

/* Returns whether the client needs no SASL, because of its certificate or its listener. */
static bool may_skip_sasl(const struct esk_kafka_session *session) {
    return session->sasl == nullptr && esk_login_needs_no_secret(session->connection);
}

/* Admits a client that has not used SASL. This happens only at its first request that needs a user,
 * so a client can present a key instead, and a connection never serves two principals. */
static enum esk_err admit_without_sasl(struct eski_kafka_client *client, struct esk_error *error) {
    struct esk_caller caller;
    const struct esk_login login = {.logins = client->shard->kafka->options.logins,
                                    .shard = client->shard->broker,
                                    .connection = client->session.connection,
                                    .caller = &caller,
                                    .error = error};
    enum esk_err err = esk_login_start(&login);
    if (err == ESK_OK) {
        esk_kafka_session_admit(&client->session, &caller);
    } else {
        esk_connection_deny_certificate(client->session.connection);
    }
    return err;
}

static enum esk_err check_size(const struct eski_kafka_client *client, const uint8_t *head,
                               struct esk_error *error) {
    uint32_t size = esk_load_u32(head);
    bool is_bare = client->session.bare_handler != nullptr;
    bool is_known = client->session.is_admitted || may_skip_sasl(&client->session);
    uint32_t most = is_known && !is_bare ? ESK_KAFKA_REQUEST_BYTES_MAX : UNAUTHENTICATED_BYTES_MAX;
    if (size <= most && (size >= HEADER_BYTES_MIN || is_bare)) {
        return ESK_OK;
    }
    if (head[0] == 0x16 && head[1] == 3) {
        return esk_fail(error, ESK_ERR_INVALID,
                        "the client speaks TLS, but this listener does not; change the client's "
                        "port or security.protocol, or set --tls-cert");
    }
    if (head[0] >= 'A' && head[0] <= 'Z' && head[1] >= 'A' && head[1] <= 'Z') {
        return esk_fail(
            error, ESK_ERR_INVALID,
            "the client speaks HTTP or another protocol; this listener expects Kafka's protocol");
    }
    if (size > most) {
        esk_limit_refuse(ESK_LIMIT_REQUEST_SIZE);
    }
    return esk_fail(error, ESK_ERR_INVALID,
                    "a request of %d bytes is outside the allowed range of %d to %u", (int32_t)size,
                    HEADER_BYTES_MIN, most);
}

static enum esk_err check_api(struct eski_kafka_client *client, int16_t key, int16_t version,
                              struct esk_error *error) {
    const struct esk_kafka_api *api =
        key >= 0 && key < ESKI_KAFKA_KEYS ? client->shard->kafka->by_key[key] : nullptr;
    if (api == nullptr) {
        return esk_fail(error, ESK_ERR_UNSUPPORTED,
                        "API key %d is not supported; ApiVersions lists the supported keys", key);
    }
    if ((version < api->version_min || version > api->version_max) &&
        key != ESKI_KAFKA_API_VERSIONS_KEY) {
        return esk_fail(error, ESK_ERR_UNSUPPORTED, "%s v%d is not supported; use v%d to v%d",
                        api->name, version, api->version_min, api->version_max);
    }
    if (!client->session.is_admitted && api->grant != ESK_KAFKA_ANYONE) {
        return may_skip_sasl(&client->session)
                   ? admit_without_sasl(client, error)
                   : esk_fail(error, ESK_ERR_UNAUTHENTICATED,
                              "the client sent %s before authentication; it must log in with SASL",
                              api->name);
    }
    if (client->session.expires_ns != 0 && api->grant != ESK_KAFKA_ANYONE &&
        esk_loop_now_ns(client->shard->loop) >= client->session.expires_ns) {
        return esk_fail(error, ESK_ERR_UNAUTHENTICATED,
                        "the client sent %s after its session expired; it must authenticate again",
                        api->name);
    }
    return ESK_OK;
}

/* Creates client->incoming for the next frame once its first bytes have arrived. Disconnects the
 * client if the size, API or version is not acceptable. */
static void open_frame(struct eski_kafka_client *client) {
    struct esk_slice input = esk_connection_input(client->session.connection);
    bool is_bare = client->session.bare_handler != nullptr;
    struct esk_error error;
    if (!client->has_requested && esk_is_proxy_header(input)) {
        client->is_ending = true; /* The connection layer has reported the cause. */
        eski_kafka_client_wake(client);
        return;
    }
    if (input.size >= ESKI_KAFKA_SIZE_BYTES && check_size(client, input.data, &error) != ESK_OK) {
        eski_kafka_count_disconnect(client, error.code, "none", error.text);
        eski_kafka_client_disconnect(client, error.text);
        return;
    }
    if (input.size < (is_bare ? ESKI_KAFKA_SIZE_BYTES : HEAD_BYTES)) {
        return;
    }
    int16_t key = (int16_t)(is_bare ? ESKI_KAFKA_BARE_KEY : esk_load_u16(input.data + 4));
    int16_t version = (int16_t)(is_bare ? 0 : esk_load_u16(input.data + 6));
    if (check_api(client, key, version, &error) != ESK_OK) {
        eski_kafka_count_disconnect(client, error.code, "none", error.text);
        eski_kafka_client_disconnect(client, error.text);
        return;
    }
    if (!is_bare) {
        eski_kafka_throttle_fit_buffer(client, input);
    }
    struct eski_kafka_request *request = eski_kafka_request_create(client);
    request->key = key;
    request->budget =
        key == FETCH_KEY || key == SHARE_FETCH_KEY ? ESK_BUDGET_FETCHES : ESK_BUDGET_GENERAL;
    request->call.version = version;
    request->is_bare = is_bare;
    request->frame_bytes = esk_load_u32(input.data);
    client->incoming = request;
    esk_connection_consume(client->session.connection, ESKI_KAFKA_SIZE_BYTES);
}

/* Returns whether the broker is holding back the next request, as opposed to waiting for input. */
static bool is_held_back(const struct eski_kafka_client *client) {
    const struct esk_connection *connection = client->session.connection;
    if (client->incoming != nullptr) {
        return client->incoming->is_reserving;
    }
    if (client->is_throttled ||
        esk_connection_output_bytes(connection) >= ESK_CONNECTION_OUTPUT_BYTES_MAX) {
        return true;
    }
    const struct eski_kafka_request *newest = eski_kafka_newest(client);
    if (newest == nullptr) {
        return false;
    }
    struct esk_slice input = esk_connection_input(connection);
    return client->holds > newest->overlap_max ||
           (input.size >= HEAD_BYTES && esk_load_u16(input.data + 4) != newest->key);
}

void eski_kafka_frames_take(struct eski_kafka_client *client) {
    struct esk_connection *connection = client->session.connection;
    for (unsigned taken = 0; !client->is_ending && !is_held_back(client); taken++) {
        if (taken == FRAMES_PER_ITERATION) {
            esk_connection_wake(connection);
            return;
        }
        if (client->incoming == nullptr) {
            open_frame(client);
        }
        if (client->incoming == nullptr || !collect_frame(client)) {
            break;
        }
        eski_kafka_answers_write(client);
    }
    bool awaits_client = !client->is_ending && !is_held_back(client);
    bool is_partial = client->incoming != nullptr || esk_connection_input(connection).size > 0;
    client->is_ending |= awaits_client && esk_connection_input_ended(connection);
    esk_connection_want_input(connection, awaits_client);
    if (client->is_ending) {
        eski_kafka_frames_drop(client);
    } else if (!awaits_client || !is_partial) {
        client->partial_since_ns = 0;
    } else if (client->partial_since_ns == 0) {
        client->partial_since_ns = esk_loop_now_ns(client->shard->loop);
    }
}
