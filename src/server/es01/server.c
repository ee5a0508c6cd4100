/* SPDX-License-Identifier: Apache-2.0 */
/* The ES01 callbacks for the connection layer: the handshake, then frames until the connection
 * closes.
 *
 * The client struct is created with the connection, and outlives it until the last request
 * completes. Requests received before a disconnect are still executed, and their responses are
 * discarded. */
#include "server/es01/wait_private.h"

#include "base/assert.h"
#include "base/min_max.h"
#include "model/limits.h"
#include "model/option_defaults.h"
#include "server/connection/description.h"
#include "server/login/login.h"

#include <stdlib.h>

#define HELLO_MS_DEFAULT 10000
#define FRAME_MS_DEFAULT 30000
/* A client may pause with this many bytes of responses, which a default socket of Linux holds. */
#define PAUSED_BYTES_MAX (4u << 20)
/* A shard logs a refused connection at most once a minute. */
#define REFUSAL_LOG_INTERVAL_NS 60000000000

static struct eski_es01_shard *shard_of(const struct esk_connection *connection) {
    struct esk_es01 *es01 = esk_connection_protocol(connection)->context;
    return &es01->shards[esk_connection_shard(connection)];
}

static const struct esk_es01_options *options_of(const struct eski_es01_client *client) {
    return &client->shard->es01->options;
}

/* --- client life cycle --- */

static void free_if_done(struct eski_es01_client *client) {
    if (client->is_closed && client->in_flight == 0) {
        struct esk_connection *connection = client->connection;
        esk_caller_release(&client->caller);
        free(client->access);
        free(client);
        esk_connection_release(connection);
    }
}

void eski_es01_client_wake(struct eski_es01_client *client) {
    if (!client->is_closed && !client->is_serving) {
        esk_connection_wake(client->connection);
    }
}

void eski_es01_client_done(struct eski_es01_client *client) {
    ESK_ASSERT(client->in_flight > 0);
    client->in_flight--;
    eski_es01_client_wake(client);
    free_if_done(client);
}

/* Logs a refused connection at most once a minute, because refused clients may retry at once. */
static void log_refusal(struct eski_es01_shard *shard) {
    uint64_t now_ns = esk_loop_now_ns(shard->loop);
    if (shard->refusal_logged_ns == 0 ||
        now_ns - shard->refusal_logged_ns > REFUSAL_LOG_INTERVAL_NS) {
        shard->refusal_logged_ns = now_ns;
        ESK_LOG(shard->es01->options.log, ESK_LOG_WARN, "connection-refused",
                "an address has too many connections; see --binary-max-connections-per-ip",
                esk_field_text("door", "binary"),
                esk_field_u64("connections", shard->es01->options.connections_per_address_max));
    }
}

static void on_opened(struct esk_connection *connection) {
    struct eski_es01_shard *shard = shard_of(connection);
    struct eski_es01_client *client = esk_alloc_zeroed(1, sizeof *client);
    client->shard = shard;
    client->connection = connection;
    client->peer = esk_connection_peer(connection);
    esk_list_init(&client->produces);
    esk_list_init(&client->consumes);
    esk_list_init(&client->reads);
    esk_list_init(&client->waits);
    esk_list_init(&client->answers);
    esk_connection_set_data(connection, client);
    esk_connection_retain(connection);
    esk_counter_add(&shard->connections, 1);
    /* ES01 has no administrative requests, so an overflow connection is refused. */
    bool is_overflow = esk_connection_is_overflow(connection);
    client->is_counted = !is_overflow && esk_addresses_enter(shard->es01->addresses, &client->peer);
    if (!client->is_counted) { /* The handshake has no status code for this refusal. */
        if (!is_overflow) {
            log_refusal(shard);
        }
        esk_connection_abort(connection);
        return;
    }
    const struct esk_es01_options *options = &shard->es01->options;
    esk_connection_set_deadline(connection, ESK_MIN(options->hello_ms, options->idle_ms));
}

static void destroy_all(struct esk_link *list) {
    struct esk_link *link;
    while ((link = esk_list_first(list))) {
        eski_es01_request_destroy(ESK_CONTAINER(link, struct eski_es01_request, link));
    }
}

static void on_closed(struct esk_connection *connection) {
    struct eski_es01_client *client = esk_connection_data(connection);
    struct eski_es01_shard *shard = client->shard;
    client->in_flight++; /* Keep the client alive until this function ends. */
    client->is_closed = true;
    if (client->is_counted) {
        esk_addresses_leave(shard->es01->addresses, &client->peer);
    }
    esk_counter_set(&shard->connections, esk_counter_get(&shard->connections) - 1);
    if (client->incoming) {
        eski_es01_request_destroy(client->incoming);
        client->incoming = nullptr;
    }
    destroy_all(&client->answers);
    destroy_all(&client->consumes);
    eski_es01_waits_cancel_if_closing(client);
    eski_es01_client_done(client);
}

/* --- The ES01 handshake --- */

static void welcome(struct eski_es01_client *client, enum esk_es01_status status, uint32_t features,
                    const char *text) {
    uint8_t out[ESK_ES01_WELCOME_HEAD_BYTES + ESK_ERROR_TEXT_BYTES];
    const struct esk_es01_welcome answer = {(uint8_t)status, features, esk_slice_text(text)};
    esk_connection_write(client->connection, out, esk_es01_welcome_write(&answer, out));
    client->is_ending |= status != ESK_ES01_STATUS_OK;
    client->is_handshake_done = status == ESK_ES01_STATUS_OK;
    if (client->is_handshake_done) {
        esk_connection_set_user(client->connection, esk_caller_name(&client->caller));
    }
}

static void end_handshake(struct eski_es01_client *client, enum esk_err err, const char *text) {
    if (err != ESK_OK) {
        eski_es01_record_refusal(client, 0, err, text);
        welcome(client, ESK_ES01_STATUS_AUTH_FAILED, 0, text);
        return;
    }
    welcome(client, ESK_ES01_STATUS_OK, client->gzip ? ESK_ES01_FEATURE_GZIP : 0, "");
}

static void on_logged_in(void *context, enum esk_err err, const struct esk_error *error) {
    struct eski_es01_client *client = context;
    if (!client->is_closed) {
        end_handshake(client, err, error->text);
    }
    eski_es01_client_done(client);
}

static void log_in(struct eski_es01_client *client, struct esk_slice token) {
    struct esk_error error;
    const struct esk_login login = {.logins = options_of(client)->logins,
                                    .shard = client->shard->broker,
                                    .connection = client->connection,
                                    .secret = token,
                                    .mechanism = token.size > 0 ? "ES01" : nullptr,
                                    .caller = &client->caller,
                                    .error = &error,
                                    .done = on_logged_in,
                                    .context = client};
    enum esk_err err = esk_login_start(&login);
    if (err == ESK_ERR_AGAIN) {
        client->in_flight++; /* The login counts as a request until on_logged_in. */
        esk_connection_want_input(client->connection, false);
    } else if (err != ESK_OK && token.size == 0 && !esk_login_has_certificate(client->connection)) {
        static const char text[] = "a key is required: send it as the handshake's token";
        eski_es01_record_refusal(client, 0, err, text);
        welcome(client, ESK_ES01_STATUS_AUTH_REQUIRED, 0, text);
    } else {
        end_handshake(client, err, error.text);
    }
}

static void read_handshake(struct eski_es01_client *client) {
    struct esk_connection *connection = client->connection;
    struct esk_es01_hello hello;
    struct esk_error error;
    size_t size;
    enum esk_err err =
        esk_es01_hello_parse(esk_connection_input(connection), &hello, &size, &error);
    if (err == ESK_ERR_AGAIN) {
        client->is_ending |= esk_connection_input_ended(connection);
        return;
    }
    if (err != ESK_OK) {
        welcome(client,
                err == ESK_ERR_INVALID ? ESK_ES01_STATUS_BAD_MAGIC : ESK_ES01_STATUS_AUTH_FAILED, 0,
                error.text);
        return;
    }
    client->gzip = (hello.features & ESK_ES01_FEATURE_GZIP) != 0;
    log_in(client, hello.token);
    esk_connection_consume(connection, size);
}

/* --- Serving a connection --- */

/* Returns how many payload bytes of the incomplete frame have arrived. */
static uint64_t received_bytes(const struct eski_es01_client *client) {
    if (client->incoming) {
        return client->incoming->body.size;
    }
    return client->skip_bytes < client->partial_bytes ? client->partial_bytes - client->skip_bytes
                                                      : 0;
}

/* A frame that misses its deadline may go on at a sixteenth of the rate, unless it pauses, or holds
 * memory while that is short. */
static uint32_t frame_left_ms(const struct eski_es01_client *client) {
    const uint64_t passed_ns = esk_loop_now_ns(client->shard->loop) - client->partial_since_ns;
    const uint32_t base_ms = options_of(client)->frame_ms;
    const bool holds = client->incoming && client->incoming->reservation.is_granted;
    const uint32_t left_ms =
        esk_connection_receive_ms(passed_ns, base_ms, holds, received_bytes(client));
    const uint32_t slow_ms =
        esk_connection_receive_ms(passed_ns, base_ms, holds, 16 * received_bytes(client));
    const uint32_t pause_ms = esk_connection_receive_ms(0, base_ms, holds, 0);
    const uint32_t grace_ms = ESK_MIN(slow_ms, pause_ms);
    return holds && esk_request_memory_is_short(client->shard->broker, ESK_BUDGET_GENERAL)
               ? left_ms
               : ESK_MAX(left_ms, grace_ms);
}

static void set_deadline(struct eski_es01_client *client) {
    struct esk_connection *connection = client->connection;
    if (!client->is_handshake_done) {
        return; /* on_opened set the handshake's deadline. */
    }
    if (client->partial_since_ns) {
        esk_connection_set_deadline(connection, frame_left_ms(client));
    } else {
        bool is_busy = client->in_flight > 0 || esk_connection_has_spill(connection);
        esk_connection_set_deadline(connection, is_busy ? 0 : options_of(client)->idle_ms);
    }
}

static bool is_at_end(const struct eski_es01_client *client) {
    const struct esk_connection *connection = client->connection;
    if (client->in_flight) {
        return false;
    }
    return client->is_ending || esk_connection_stopping(connection);
}

static void on_serve(struct esk_connection *connection) {
    struct eski_es01_client *client = esk_connection_data(connection);
    client->is_serving = true;
    if (!client->is_handshake_done && client->in_flight == 0 && !client->is_ending) {
        read_handshake(client);
    }
    eski_es01_answers_write(client);
    if (client->is_handshake_done) {
        eski_es01_consume_waiting(client);
        eski_es01_frames_take(client);
        eski_es01_waits_cancel_if_closing(client);
        uint32_t in_flight = client->in_flight;
        eski_es01_answers_write(client);
        if (client->in_flight < in_flight) {
            esk_connection_wake(connection); /* There is now room for more requests. */
        }
        if (!eski_es01_frames_may_take(client)) {
            /* Stop reading, which also avoids copying the unconsumed input in and out of the
             * shard's window. */
            esk_connection_want_input(connection, false);
        }
    }
    client->is_serving = false;
    if (is_at_end(client)) {
        esk_connection_finish(connection);
        return;
    }
    set_deadline(client);
}

static uint64_t awaited_bytes(struct esk_connection *connection) {
    struct eski_es01_client *client = esk_connection_data(connection);
    uint64_t bytes = 0;
    for (struct esk_link *link = client->answers.next; link != &client->answers;
         link = link->next) {
        const struct eski_es01_request *request =
            ESK_CONTAINER(link, struct eski_es01_request, link);
        if (esk_es01_reads_records(request->opcode)) {
            bytes += esk_reservation_awaited_bytes(&request->consume.memory);
        }
        bytes += esk_reservation_awaited_bytes(&request->read_memory);
    }
    return bytes;
}

static bool may_pause(struct esk_connection *connection) {
    struct eski_es01_client *client = esk_connection_data(connection);
    uint64_t bytes = esk_connection_output_bytes(connection);
    bool may = esk_list_empty(&client->consumes);
    for (struct esk_link *link = client->answers.next; link != &client->answers;
         link = link->next) {
        const struct eski_es01_request *request =
            ESK_CONTAINER(link, struct eski_es01_request, link);
        bytes += request->answer_bytes - request->written_bytes;
        may &= esk_es01_reads_records(request->opcode);
    }
    return may && bytes <= PAUSED_BYTES_MAX;
}

static void on_expired(struct esk_connection *connection) {
    struct eski_es01_client *client = esk_connection_data(connection);
    if (client->incoming && client->incoming->state == ESKI_ES01_RESERVING) {
        struct esk_error error;
        enum esk_err err = eski_es01_out_of_memory(&error);
        eski_es01_frames_refuse(client, err, error.text);
        return;
    }
    if (client->in_flight == 0 || client->partial_since_ns) {
        client->is_ending = true;
        /* With is_ending set, this starts no frame and only frees the incomplete frame's memory. */
        eski_es01_frames_take(client);
        esk_connection_finish(connection);
    }
}

/* Ends the connection after input was lost for lack of memory, because the later input cannot be
 * parsed. */
static void on_overloaded(struct esk_connection *connection) {
    struct eski_es01_client *client = esk_connection_data(connection);
    struct esk_error error;
    if (client->is_handshake_done && !client->is_ending) {
        enum esk_err err = eski_es01_out_of_memory(&error);
        eski_es01_frames_end(client, 0, err, error.text);
    }
    client->is_ending = true;
    esk_connection_wake(connection);
}

static void on_handshake_ended(struct esk_connection *connection, bool succeeded) {
    struct eski_es01_shard *shard = shard_of(connection);
    esk_counter_add(succeeded ? &shard->handshakes_done : &shard->handshakes_failed, 1);
}

static const struct esk_protocol_ops ops = {on_opened, on_serve, on_expired, on_closed};

/* --- Creating and destroying the ES01 server --- */

void esk_es01_options_init(struct esk_es01_options *options) {
    *options = (struct esk_es01_options){
        .body_bytes_max = ESK_DEFAULT_MAX_REQUEST_BODY_BYTES,
        .connections_per_address_max = ESK_DEFAULT_BINARY_MAX_CONNECTIONS_PER_IP,
        .idle_ms = ESK_DEFAULT_BINARY_IDLE_TIMEOUT,
        .hello_ms = HELLO_MS_DEFAULT,
        .frame_ms = FRAME_MS_DEFAULT,
    };
}

static void register_metrics(struct eski_es01_shard *shard) {
    shard->metrics = esk_metrics_create(shard->number);
    for (int i = 0; i < ESKI_ES01_CALL_COUNT; i++) {
        const char *labels[] = {"es01", eski_es01_calls[i].name};
        esk_metrics_add(shard->metrics, ESK_METRIC_REQUESTS_TOTAL, labels, &shard->requests[i]);
        esk_metrics_add(shard->metrics, ESK_METRIC_REQUEST_ERRORS_TOTAL, labels, &shard->errors[i]);
        esk_metrics_add_histogram(shard->metrics, ESK_METRIC_REQUEST_DURATION_SECONDS, labels,
                                  &shard->durations[i]);
    }
    esk_refusals_register(&shard->refusals, shard->metrics, "es01");
    const char *protocol[] = {"es01"};
    esk_metrics_add(shard->metrics, ESK_METRIC_CONNECTIONS, protocol, &shard->connections);
    const char *done[] = {"es01", "done"};
    const char *failed[] = {"es01", "failed"};
    esk_metrics_add(shard->metrics, ESK_METRIC_TLS_HANDSHAKES_TOTAL, done, &shard->handshakes_done);
    esk_metrics_add(shard->metrics, ESK_METRIC_TLS_HANDSHAKES_TOTAL, failed,
                    &shard->handshakes_failed);
}

struct esk_es01 *esk_es01_create(const struct esk_es01_options *options) {
    struct esk_es01 *es01 = esk_alloc_zeroed(1, sizeof *es01);
    es01->options = *options;
    es01->protocol.ops = &ops;
    es01->protocol.context = es01;
    es01->protocol.overloaded = on_overloaded;
    es01->protocol.awaited_bytes = awaited_bytes;
    es01->protocol.may_pause = may_pause;
    es01->protocol.handshake_ended = on_handshake_ended;
    es01->addresses = esk_addresses_create(options->connections_per_address_max,
                                           ESK_LIMIT_BINARY_CONNECTIONS_PER_ADDRESS);
    es01->shards = esk_alloc_zeroed(options->shard_count, sizeof *es01->shards);
    for (uint32_t i = 0; i < options->shard_count; i++) {
        struct eski_es01_shard *shard = &es01->shards[i];
        shard->es01 = es01;
        shard->broker = esk_broker_shard(options->broker, i);
        shard->loop = esk_broker_shard_loop(shard->broker);
        shard->number = i;
        shard->deflater = esk_es01_deflater_create();
        esk_buffer_init(&shard->inflated);
        esk_buffer_init(&shard->encoded);
        esk_buffer_init(&shard->deflated);
        eski_es01_merge_init(shard);
        register_metrics(shard);
    }
    return es01;
}

static void free_pool(struct eski_es01_shard *shard) {
    while (shard->pool) {
        struct eski_es01_request *next = shard->pool->next;
        esk_buffer_fini(&shard->pool->body);
        esk_buffer_fini(&shard->pool->plain);
        esk_buffer_fini(&shard->pool->text);
        free(shard->pool);
        shard->pool = next;
    }
}

void esk_es01_destroy(struct esk_es01 *es01) {
    for (uint32_t i = 0; i < es01->options.shard_count; i++) {
        struct eski_es01_shard *shard = &es01->shards[i];
        free_pool(shard);
        eski_es01_merge_fini(shard);
        esk_es01_inflater_destroy(shard->inflater);
        esk_es01_deflater_destroy(shard->deflater);
        esk_buffer_fini(&shard->inflated);
        esk_buffer_fini(&shard->encoded);
        esk_buffer_fini(&shard->deflated);
        esk_metrics_destroy(shard->metrics);
    }
    esk_addresses_destroy(es01->addresses);
    free(es01->shards);
    free(es01);
}

struct esk_protocol_server *esk_es01_server(struct esk_es01 *es01) {
    return &es01->protocol;
}

const struct esk_metrics *esk_es01_metrics(const struct esk_es01 *es01, uint32_t shard) {
    return es01->shards[shard].metrics;
}
