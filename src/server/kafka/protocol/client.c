/* SPDX-License-Identifier: Apache-2.0 */
/* Per-connection state. A client is created with its connection, and is freed once the connection
 * has closed and its last request has ended. */
#include "server/kafka/protocol/server_private.h"

#include "base/address.h"
#include "base/assert.h"
#include "base/time_units.h"
#include "broker/cluster/planned_restart.h"
#include "broker/progress/fetch_positions.h"
#include "model/client_id.h"
#include "server/connection/description.h"
#include "server/connection/listener.h"

#include <stdio.h>
#include <stdlib.h>

#define LOG_INTERVAL_NS ESK_NS_PER_S
#define FETCH_KEY 1
#define SHARE_FETCH_KEY 78

static void set_addresses(struct esk_kafka_session *session, const char *advertised) {
    struct esk_peer peer = esk_connection_peer(session->connection);
    session->client_host[0] = '/';
    esk_peer_format(&peer, session->client_host + 1);
    if (advertised == nullptr) {
        struct esk_peer local;
        session->port = esk_connection_local(session->connection, &local);
        esk_peer_format(&local, session->host);
        return;
    }
    const struct esk_address address = esk_address_of(advertised);
    (void)snprintf(session->host, sizeof session->host, "%.*s", (int)address.host.size,
                   (const char *)address.host.data);
    session->port = address.port;
}

/* Refuses further requests until the client authenticates again, and ends a wait for records. The
 * connection stays open: a write needs its response, and a share consumer's locks would end with
 * it. Java's clients renew a token on a connection only when they next use that connection. */
static void expire_session(struct eski_kafka_client *client) {
    struct eski_kafka_request *newest = eski_kafka_newest(client);
    client->session.expires_ns = esk_loop_now_ns(client->shard->loop);
    if (newest != nullptr && (newest->key == FETCH_KEY || newest->key == SHARE_FETCH_KEY)) {
        eski_kafka_request_expedite(newest);
    }
}

static void on_token_expired(struct esk_key_watch *watch) {
    expire_session(ESK_CONTAINER(watch, struct eski_kafka_client, token_watch));
}

static void on_key_ended(struct esk_key_watch *watch) {
    struct eski_kafka_client *client = ESK_CONTAINER(watch, struct eski_kafka_client, key_watch);
    int64_t now_ms = esk_wall_ms(esk_broker_shard_options(client->shard->broker)->platform);
    if (esk_key_has_expired(client->session.caller.key, now_ms)) {
        expire_session(client);
        return;
    }
    eski_kafka_client_disconnect(client, "its key was revoked");
    esk_connection_abort(client->session.connection);
}

static void forget_caller(struct eski_kafka_client *client) {
    esk_key_watch_end(&client->key_watch);
    esk_key_watch_end(&client->token_watch);
    esk_caller_release(&client->session.caller);
}

struct eski_kafka_client *eski_kafka_client_create(struct eski_kafka_shard *shard,
                                                   struct esk_connection *connection) {
    struct eski_kafka_client *client = esk_alloc_zeroed(1, sizeof *client);
    client->shard = shard;
    client->holds = 1;
    client->session.number = atomic_fetch_add(&shard->kafka->client_count, 1) + 1;
    eski_kafka_throttle_init(client);
    client->key_watch.revoked = on_key_ended;
    client->token_watch.revoked = on_token_expired;
    esk_list_init(&client->requests);
    esk_list_init(&client->share_sessions);
    client->session.connection = connection;
    client->session.is_admitted = !esk_broker_auth_required(shard->broker);
    client->session.caller.admin = client->session.is_admitted;
    esk_caller_set_address(&client->session.caller, esk_connection_peer(connection).bytes);
    if (client->session.is_admitted) {
        esk_connection_set_user(connection, esk_caller_name(&client->session.caller));
    }
    set_addresses(&client->session, esk_connection_listener(connection)->advertised);
    esk_connection_retain(connection);
    return client;
}

void eski_kafka_client_release(struct eski_kafka_client *client) {
    ESK_ASSERT(client->holds > 0);
    if (--client->holds > 0) {
        return;
    }
    struct esk_connection *connection = client->session.connection;
    eski_share_sessions_end(client);
    eski_offsets_watch_end(client);
    if (client->has_requested) {
        esk_broker_count_kafka_clients(client->shard->broker, -1);
    }
    esk_timer_stop(client->shard->loop, &client->throttle);
    forget_caller(client);
    free(client->session.sasl);
    esk_u64_map_fini(&client->session.unwritten_batches);
    esk_u64_map_fini(&client->session.fetch_order.turns);
    esk_request_memory_release(client->shard->broker, ESK_BUDGET_FETCHES,
                               client->session.fetch_order.charged_bytes);
    if (client->session.fetch != nullptr) {
        client->session.end_fetch(&client->session);
    }
    esk_fetch_reader_destroy(client->session.reader);
    free(client);
    esk_connection_release(connection);
}

void eski_kafka_client_wake(struct eski_kafka_client *client) {
    if (!client->is_serving) {
        esk_connection_wake(client->session.connection);
    }
}

void eski_kafka_client_delay_stops(struct eski_kafka_client *client) {
    if (!client->has_requested) {
        client->has_requested = true;
        esk_broker_count_kafka_clients(client->shard->broker, 1);
    }
}

void eski_kafka_client_disconnect(struct eski_kafka_client *client, const char *reason) {
    struct esk_kafka *kafka = client->shard->kafka;
    uint64_t now_ns = esk_loop_now_ns(client->shard->loop);
    uint_fast64_t logged_ns = atomic_load(&kafka->logged_ns);
    client->is_ending = true;
    eski_kafka_client_wake(client);
    if ((logged_ns == 0 || now_ns >= logged_ns + LOG_INTERVAL_NS) &&
        atomic_compare_exchange_strong(&kafka->logged_ns, &logged_ns, now_ns)) {
        ESK_LOG(kafka->options.log, ESK_LOG_WARN, "connection-closed", reason,
                esk_field_text("door", "kafka"),
                esk_field_text("client", client->session.client_host + 1));
    }
}

void esk_kafka_session_admit(struct esk_kafka_session *session, struct esk_caller *caller) {
    struct eski_kafka_client *client = ESK_CONTAINER(session, struct eski_kafka_client, session);
    forget_caller(client);
    session->caller = *caller;
    *caller = (struct esk_caller){0};
    esk_caller_set_address(&session->caller, esk_connection_peer(session->connection).bytes);
    esk_connection_set_user(session->connection, esk_caller_name(&session->caller));
    session->is_admitted = true;
    if (session->caller.key != nullptr) {
        esk_key_watch(session->caller.key, &client->key_watch);
    }
    if (session->caller.expiry != nullptr) {
        esk_expiry_watch(session->caller.expiry, &client->token_watch);
    }
}

void esk_kafka_close_after_response(struct esk_kafka_call *call, const char *reason) {
    struct eski_kafka_request *request = eski_kafka_request_of(call);
    if (request->close_reason.size == 0) {
        request->close_reason =
            esk_slice_text(esk_arena_text(&call->arena, esk_slice_text(reason)));
    }
    eski_kafka_client_disconnect(request->client, reason);
}

struct esk_fetch_reader *esk_kafka_fetch_reader(const struct esk_kafka_call *call) {
    struct esk_kafka_session *session = call->session;
    if (session->reader == nullptr) {
        session->reader = esk_fetch_reader_create(
            call->broker, esk_client_key(call->client_id, esk_slice_text(session->client_host)));
    }
    return session->reader;
}
