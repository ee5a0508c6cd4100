/* SPDX-License-Identifier: Apache-2.0 */
/* Attributes a connection's traffic to a client's account; see account.h. A request arrives before
 * its user is known, so received bytes wait in the connection's meter until something is sent or
 * counted. A connection that neither logs in nor fails, such as a probe's, gets no account. */
#include "server/connection/account.h"

#include "broker/report/clients/advice.h"
#include "runtime/loop.h"
#include "server/connection/connection_private.h"

#include <stdlib.h>

#define AGENT_BYTES 64

static const char *or_empty(const char *text) {
    return text != nullptr ? text : "";
}

/* HTTP has no client id, so the product in User-Agent, such as "curl", takes its place. */
static const char *id_of(const struct esk_connection *connection, char agent[AGENT_BYTES]) {
    if (connection->client_id != nullptr || connection->software == nullptr ||
        strcmp(or_empty(connection->listener->protocol_name), "http") != 0) {
        return or_empty(connection->client_id);
    }
    size_t size = strcspn(connection->software, "/ ");
    size = size < AGENT_BYTES ? size : AGENT_BYTES - 1;
    agent[size] = '\0';
    return memcpy(agent, connection->software, size);
}

static void open_account(struct esk_connection *connection, uint64_t now_ns) {
    char address[ESK_PEER_TEXT_BYTES], agent[AGENT_BYTES];
    esk_peer_format(&connection->peer, address);
    const struct esk_clients_identity identity = {
        .user = connection->claimed_user != nullptr ? connection->claimed_user
                                                    : or_empty(connection->user),
        .client_id = id_of(connection, agent),
        .software = or_empty(connection->software),
        .address = address,
        .protocol = or_empty(connection->listener->protocol_name),
        .is_unserved = connection->meter.totals[ESK_TRAFFIC_REQUESTS] == 0 &&
                       connection->claimed_user == nullptr,
    };
    connection->account =
        esk_clients_table_open(connection->shard->source.clients, &identity, now_ns);
}

/* Returns nullptr if the server has no broker. */
static inline struct esk_client_account *account_of(struct esk_connection *connection,
                                                    uint64_t now_ns) {
    if (!esk_clients_handle_is_valid(&connection->account) &&
        connection->shard->source.clients != nullptr) {
        open_account(connection, now_ns);
    }
    return connection->account.account;
}

void eski_account_settle(struct esk_connection *connection, uint64_t now_ns) {
    uint64_t amounts[ESK_TRAFFIC_COUNT], any = 0;
    for (unsigned t = 0; t < ESK_TRAFFIC_COUNT; t++) {
        any |= amounts[t] = connection->meter.totals[t] - connection->settled[t];
    }
    bool is_known =
        connection->account.account != nullptr ||
        (connection->user != nullptr && connection->meter.totals[ESK_TRAFFIC_REQUESTS] > 0);
    struct esk_client_account *account = any && is_known ? account_of(connection, now_ns) : nullptr;
    if (account != nullptr) {
        memcpy(connection->settled, connection->meter.totals, sizeof connection->settled);
        connection->settled_ns = now_ns;
        esk_clients_count_traffic(account, amounts, now_ns);
    }
}

void esk_connection_claim_user(struct esk_connection *connection, struct esk_slice name) {
    free(connection->claimed_user);
    connection->claimed_user = esk_text_format("%.*s", (int)name.size, (const char *)name.data);
    connection->account = (struct esk_clients_handle){0};
}

const char *esk_connection_claimed_user(const struct esk_connection *connection) {
    return connection->claimed_user;
}

void esk_connection_count_topic(struct esk_connection *connection, struct esk_slice topic,
                                enum esk_clients_flow flow, uint64_t bytes) {
    uint64_t now_ns = esk_loop_now_ns(connection->shard->loop);
    struct esk_client_account *account = account_of(connection, now_ns);
    if (account == nullptr) {
        return;
    }
    esk_clients_count_topic(account, topic, flow, bytes, now_ns);
    if (now_ns > connection->settled_ns + ESKI_TICK_MS * UINT64_C(1000000)) {
        eski_account_settle(connection, now_ns); /* A producer with acks=0 is sent nothing. */
    }
}

void esk_connection_count_throttle(struct esk_connection *connection, uint64_t delay_ms,
                                   const char *reason) {
    uint64_t now_ns = esk_loop_now_ns(connection->shard->loop);
    struct esk_client_account *account = account_of(connection, now_ns);
    if (account != nullptr) {
        esk_clients_count_throttle(account, delay_ms, reason, now_ns);
    }
}

void esk_connection_count_error(struct esk_connection *connection,
                                const struct esk_clients_error *error) {
    uint64_t now_ns = esk_loop_now_ns(connection->shard->loop);
    struct esk_client_account *account = account_of(connection, now_ns);
    char agent[AGENT_BYTES];
    if (account != nullptr) {
        esk_clients_count_error(account, id_of(connection, agent), error, now_ns);
    }
}

struct esk_clients_error esk_clients_error_of(enum esk_err err, const char *operation,
                                              const char *text) {
    const char *kind = esk_err_name(esk_err_http_status(err) == 500 ? ESK_ERR_INTERNAL : err);
    return (struct esk_clients_error){
        .kind = kind,
        .operation = operation,
        .text = esk_slice_text(text != nullptr && *text != '\0' ? text : esk_err_meaning(err)),
        .is_transient = esk_clients_error_is_transient(kind, esk_err_retriable(err)),
    };
}
