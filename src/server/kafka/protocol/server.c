/* SPDX-License-Identifier: Apache-2.0 */
/* Connects the Kafka protocol to the connection layer. Requests that a client sent before it
 * disconnected are still executed, because acks=0 producers rely on that. Calls that are only
 * waiting are expedited. */
#include "server/kafka/protocol/server_private.h"

#include "base/assert.h"
#include "base/min_max.h"
#include "server/connection/listener.h"
#include "server/connection/pause.h"
#include "server/connection/server_name.h"
#include "server/login/login.h"

#include <stdlib.h>

#define ADMISSION_MS 10000 /* Time allowed from connecting until authentication is complete. */
#define FRAME_MS 30000 /* Time allowed to receive a frame, plus one second per 16 KiB received. */
#define LISTINGS_MAX 4 /* The most listings that one shard collects at a time. */

static struct eski_kafka_shard *shard_of(const struct esk_connection *connection) {
    struct esk_kafka *kafka = esk_connection_protocol(connection)->context;
    return &kafka->shards[esk_connection_shard(connection)];
}

static void on_opened(struct esk_connection *connection) {
    struct eski_kafka_shard *shard = shard_of(connection);
    struct eski_kafka_client *client = eski_kafka_client_create(shard, connection);
    struct esk_peer peer = esk_connection_peer(connection);
    esk_connection_set_data(connection, client);
    esk_connection_outlive_pauses(connection);
    esk_connection_set_deadline(connection, ADMISSION_MS);
    esk_counter_add(&shard->connections, 1);
    /* Connections beyond the connection limit are reserved for health checks and administration
     * over HTTP. */
    if (esk_connection_is_overflow(connection)) {
        esk_connection_abort(connection);
        return;
    }
    client->is_counted = esk_addresses_enter(shard->kafka->addresses, &peer);
    if (!client->is_counted) {
        static const char reason[] =
            "its address has too many connections; see --kafka-max-connections-per-ip";
        eski_kafka_count_disconnect(client, ESK_ERR_POLICY, "none", reason);
        eski_kafka_client_disconnect(client, reason);
        esk_connection_abort(connection);
    }
}

static void expedite_newest(struct eski_kafka_client *client) {
    struct eski_kafka_request *request = eski_kafka_newest(client);
    if (request != nullptr) {
        eski_kafka_request_expedite(request);
    }
}

static void on_closed(struct esk_connection *connection) {
    struct eski_kafka_client *client = esk_connection_data(connection);
    struct eski_kafka_shard *shard = client->shard;
    struct esk_peer peer = esk_connection_peer(connection);
    if (client->is_counted) {
        esk_addresses_leave(shard->kafka->addresses, &peer);
    }
    esk_counter_set(&shard->connections, esk_counter_get(&shard->connections) - 1);
    eski_kafka_frames_drop(client);
    expedite_newest(client);
    for (struct esk_link *link = client->requests.next; link != &client->requests;) {
        struct eski_kafka_request *request = ESK_CONTAINER(link, struct eski_kafka_request, link);
        link = link->next;
        if (request->is_ended) {
            eski_kafka_request_destroy(request);
        }
    }
    eski_kafka_client_release(client);
}

static uint32_t read_timeout_ms(const struct eski_kafka_client *client) {
    uint32_t idle_ms = client->shard->kafka->options.idle_ms;
    const struct eski_kafka_request *incoming = client->incoming;
    if (client->partial_since_ns == 0) {
        bool is_busy = client->holds > 1 || esk_connection_has_spill(client->session.connection);
        return is_busy || client->is_throttled ? 0 : idle_ms;
    }
    uint32_t frame_ms =
        esk_connection_receive_ms(esk_loop_now_ns(client->shard->loop) - client->partial_since_ns,
                                  FRAME_MS, incoming != nullptr && incoming->reservation.is_granted,
                                  incoming != nullptr ? incoming->frame.size : 0);
    /* However many bytes have arrived, a client that stops sending times out. */
    uint32_t inactive_ms = ESK_MIN(idle_ms, FRAME_MS);
    return ESK_MIN(frame_ms, inactive_ms);
}

static void on_serve(struct esk_connection *connection) {
    struct eski_kafka_client *client = esk_connection_data(connection);
    client->is_serving = true;
    client->is_ending |= esk_connection_stopping(connection);
    eski_kafka_answers_write(client);
    eski_kafka_frames_take(client);
    if (client->is_ending || esk_connection_input_ending(connection)) {
        expedite_newest(client);
    }
    client->is_serving = false;
    if (client->is_ending && esk_list_empty(&client->requests)) {
        esk_connection_set_deadline(connection, 0);
        esk_connection_finish(connection);
    } else if (client->session.is_admitted || esk_login_needs_no_secret(connection)) {
        esk_connection_set_deadline(connection, read_timeout_ms(client));
    }
}

static void on_expired(struct esk_connection *connection) {
    struct eski_kafka_client *client = esk_connection_data(connection);
    if (client->partial_since_ns != 0) {
        eski_kafka_client_disconnect(client, "the rest of a request did not come in time");
    }
    client->is_ending = true;
}

static void on_blocked(struct esk_connection *connection) {
    struct eski_kafka_client *client = esk_connection_data(connection);
    struct esk_link *oldest = esk_list_first(&client->requests);
    if (oldest != nullptr) {
        eski_kafka_request_await_client(ESK_CONTAINER(oldest, struct eski_kafka_request, link));
    }
}

static uint64_t awaited_bytes(struct esk_connection *connection) {
    struct eski_kafka_client *client = esk_connection_data(connection);
    uint64_t bytes = 0;
    for (struct esk_link *link = client->requests.next; link != &client->requests;
         link = link->next) {
        bytes += esk_reservation_awaited_bytes(
            &ESK_CONTAINER(link, struct eski_kafka_request, link)->records);
    }
    return bytes;
}

static bool may_pause(struct esk_connection *connection) {
    const struct eski_kafka_client *client = esk_connection_data(connection);
    return (client->session.is_admitted || esk_login_needs_no_secret(connection)) &&
           !esk_request_memory_is_short(client->shard->broker, ESK_BUDGET_GENERAL) &&
           !esk_request_memory_is_short(client->shard->broker, ESK_BUDGET_FETCHES);
}

static void on_handshake_ended(struct esk_connection *connection, bool succeeded) {
    struct eski_kafka_shard *shard = shard_of(connection);
    esk_counter_add(succeeded ? &shard->handshakes_done : &shard->handshakes_failed, 1);
    if (succeeded && esk_connection_listener(connection)->advertised == nullptr) {
        /* Advertise the TLS server name: the client checks the certificate against the host in
         * Metadata. */
        struct eski_kafka_client *client = esk_connection_data(connection);
        esk_connection_server_name(connection, client->session.host, sizeof client->session.host);
    }
}

/* --- life cycle --- */

static void init_shard(struct esk_kafka *kafka, uint32_t number) {
    struct eski_kafka_shard *shard = &kafka->shards[number];
    shard->kafka = kafka;
    shard->broker = esk_broker_shard(kafka->options.broker, number);
    shard->loop = esk_broker_shard_loop(shard->broker);
    esk_list_init(&shard->pool);
    esk_semaphore_init(&shard->listing_permits, &shard->loop->executor, LISTINGS_MAX);
    shard->counters = esk_alloc_zeroed(kafka->api_count, sizeof *shard->counters);
    struct esk_metrics *metrics = shard->metrics = esk_metrics_create(number);
    for (uint32_t i = 0; i < kafka->api_count; i++) {
        const char *labels[] = {"kafka", kafka->options.apis[i].name};
        const struct eski_kafka_counters *counters = &shard->counters[i];
        esk_metrics_add(metrics, ESK_METRIC_REQUESTS_TOTAL, labels, &counters->requests);
        esk_metrics_add(metrics, ESK_METRIC_REQUEST_ERRORS_TOTAL, labels, &counters->errors);
        esk_metrics_add_histogram(metrics, ESK_METRIC_REQUEST_DURATION_SECONDS, labels,
                                  &counters->durations);
    }
    esk_refusals_register(&shard->refusals, metrics, "kafka");
    const char *done[] = {"kafka", "done"};
    const char *failed[] = {"kafka", "failed"};
    esk_metrics_add(metrics, ESK_METRIC_CONNECTIONS, done, &shard->connections);
    esk_metrics_add(metrics, ESK_METRIC_TLS_HANDSHAKES_TOTAL, done, &shard->handshakes_done);
    esk_metrics_add(metrics, ESK_METRIC_TLS_HANDSHAKES_TOTAL, failed, &shard->handshakes_failed);
}

static void index_api(struct esk_kafka *kafka, const struct esk_kafka_api *api) {
    const struct esk_kafka_message *message =
        esk_kafka_api_find(api->name, ESK_KAFKA_REQUEST, false);
    ESK_ASSERT(message != nullptr);
    ESK_ASSERT(message->api_key < ESKI_KAFKA_KEYS);
    ESK_ASSERT(api->version_max <= message->version_max);
    ESK_ASSERT(esk_kafka_message_find(ESK_KAFKA_REQUEST, message->api_key, api->version_min));
    kafka->by_key[message->api_key] = api;
    kafka->needs[message->api_key] = esk_need_find(ESK_NEED_KAFKA, api->name);
    kafka->api_count++;
}

struct esk_kafka *esk_kafka_create(const struct esk_kafka_options *options) {
    static const struct esk_protocol_ops ops = {on_opened, on_serve, on_expired, on_closed};
    struct esk_kafka *kafka = esk_alloc_zeroed(1, sizeof *kafka);
    kafka->options = *options;
    kafka->protocol.ops = &ops;
    kafka->protocol.context = kafka;
    kafka->protocol.blocked = on_blocked;
    kafka->protocol.awaited_bytes = awaited_bytes;
    kafka->protocol.may_pause = may_pause;
    kafka->protocol.handshake_ended = on_handshake_ended;
    for (const struct esk_kafka_api *api = options->apis; api->name != nullptr; api++) {
        index_api(kafka, api);
    }
    pthread_mutex_init(&kafka->producers_lock, nullptr);
    kafka->share_sessions = eski_share_sessions_create();
    kafka->addresses = esk_addresses_create(options->connections_per_address_max,
                                            ESK_LIMIT_KAFKA_CONNECTIONS_PER_ADDRESS);
    kafka->shards = esk_alloc_zeroed(options->shard_count, sizeof *kafka->shards);
    for (uint32_t i = 0; i < options->shard_count; i++) {
        init_shard(kafka, i);
    }
    return kafka;
}

void esk_kafka_destroy(struct esk_kafka *kafka) {
    for (uint32_t i = 0; i < kafka->options.shard_count; i++) {
        eski_kafka_pool_fini(&kafka->shards[i]);
        esk_metrics_destroy(kafka->shards[i].metrics);
        free(kafka->shards[i].counters);
    }
    pthread_mutex_destroy(&kafka->producers_lock);
    eski_share_sessions_destroy(kafka->share_sessions);
    esk_addresses_destroy(kafka->addresses);
    free(kafka->shards);
    free(kafka);
}

struct esk_protocol_server *esk_kafka_server(struct esk_kafka *kafka) {
    return &kafka->protocol;
}

const struct esk_metrics *esk_kafka_metrics(const struct esk_kafka *kafka, uint32_t shard) {
    return kafka->shards[shard].metrics;
}
